package policy

import (
	"errors"

	"github.com/skiff-k8s/skiff/host/nft"
)

// inherit copies the tables of an earlier process, so that they can be restored until policies,
// pods and namespaces are known.
func (e *Enforcer) inherit() {
	tables := []*nft.Table{nft.NewTable(nft.Bridge, e.cfg.Table)}
	for _, t := range e.tables {
		tables = append(tables, t.nft)
	}
	for _, t := range tables {
		snapshot, err := t.Snapshot()
		if err != nil {
			e.cfg.Logger.Warn("cannot read the NetworkPolicy rules of the previous run", "err", err)
			continue
		}
		e.inherited = append(e.inherited, snapshot)
	}
}

// repair restores tables that another program changed, or has the next sync rebuild them.
func (e *Enforcer) repair() (repaired bool, err error) {
	note := func(did bool, failure error) { repaired, err = repaired || did, errors.Join(err, failure) }
	for _, snapshot := range e.inherited {
		note(snapshot.Repair())
	}
	for _, t := range e.tables {
		if t.held == nil || t.held.none {
			continue
		}
		drifted, failure := t.nft.Drifted()
		if note(drifted, failure); drifted {
			t.held = nil
			e.wake()
		}
	}
	if e.near.apart {
		drifted, failure := e.near.table.Drifted()
		if note(drifted, failure); drifted {
			e.near.known = false
			e.wake()
		}
	}
	return repaired, err
}

// resetState discards everything derived from the feeds, which a panic may have left half updated.
func (e *Enforcer) resetState() {
	e.dir, e.local, e.plans = newDirectory(), map[name]*pod{}, nil
	e.policies.replay()
	e.namespaces.replay()
	e.pods.replay()
	for _, t := range e.tables {
		t.held = nil
	}
}
