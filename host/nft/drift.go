package nft

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/maphash"
	"maps"
	"os"
	"runtime"

	"golang.org/x/sys/unix"
)

// ruleTag is user data of a type that nft(8) ignores. A rule that was replaced, or reloaded from
// a saved ruleset, no longer has it.
var ruleTag = []byte{'S', 1, 1}

// summary describes a table's contents in a few bytes per chain and set.
type summary struct {
	exists bool
	flags  uint32
	chains map[string]chainSummary
	// sets holds the sum of each set's key hashes, or 0 for a set that the kernel fills.
	sets map[string]uint64
	// handles is a digest of the table's and rules' handles, which only scan knows.
	handles uint64
}

type chainSummary struct {
	rules, tagged int
	drops         bool // by policy
}

func newSummary() *summary {
	return &summary{chains: map[string]chainSummary{}, sets: map[string]uint64{}}
}

func (s *summary) equal(o *summary) bool {
	return s.exists == o.exists && s.flags == o.flags && maps.Equal(s.chains, o.chains) && maps.Equal(s.sets, o.sets)
}

var keySeed = maphash.MakeSeed()

func hashKey(key []byte) uint64 { return maphash.Bytes(keySeed, key) }

// record adds a committed batch to the table's expected contents.
func (b *Batch) record() {
	if b.reset {
		b.t.expected = newSummary()
	}
	s := b.t.expected
	if s == nil {
		return
	}
	s.exists = true
	for name, n := range b.newRules {
		n += s.chains[name].rules
		s.chains[name] = chainSummary{rules: n, tagged: n}
	}
	for name := range b.newSets {
		if _, exists := s.sets[name]; !exists {
			s.sets[name] = 0
		}
	}
	for name, e := range b.more {
		if !b.t.sets[name].Timeout {
			s.sets[name] += e.sum
		}
	}
	for name, e := range b.less {
		if !b.t.sets[name].Timeout {
			s.sets[name] -= e.sum
		}
	}
	for _, name := range b.oldChains {
		delete(s.chains, name)
	}
	for _, name := range b.oldSets {
		delete(s.sets, name)
	}
}

// Drifted reports whether the kernel's table differs from what was committed since the last Reset.
// It costs one netlink request unless another writer has changed the host's ruleset.
//
// It is meant to be polled. While anything subscribes to nftables events instead, the kernel
// allocates a page for every element of every transaction on the host.
func (t *Table) Drifted() (bool, error) {
	if t.expected == nil {
		return false, nil
	}
	generation, err := t.Generation()
	if err != nil || generation == t.verified {
		return false, err
	}
	// A dump can skip or repeat elements while the kernel resizes a set, so confirm a difference.
	for range 2 {
		have, err := t.scan(func(uint16, []byte) {})
		if err != nil {
			return false, err
		}
		if have.equal(t.expected) {
			t.verified = generation
			return false, nil
		}
	}
	return true, nil
}

// Observe follows a table that another program owns. It reports whether the table exists and its
// chains, rules or elements have changed since the last call.
func (t *Table) Observe() (bool, error) {
	generation, err := t.Generation()
	if err != nil || t.expected != nil && generation == t.verified {
		return false, err
	}
	have, err := t.scan(func(uint16, []byte) {})
	if err != nil {
		return false, err
	}
	changed := t.expected == nil || !have.equal(t.expected) || have.handles != t.expected.handles
	t.expected, t.verified = have, generation
	return changed && have.exists, nil
}

// Generation returns the counter that every nftables transaction in the namespace increments.
func (t *Table) Generation() (generation uint32, err error) {
	w := newWire()
	w.message(unix.NFT_MSG_GETGEN, unix.NLM_F_ACK, unix.AF_UNSPEC)
	w.end()
	err = t.query(w.buf, make([]byte, 256), func(payload []byte) error {
		generation = numberAttribute(payload, unix.NFTA_GEN_ID)
		return nil
	})
	if err != nil {
		return 0, fmt.Errorf("read the nftables generation: %w", err)
	}
	return generation, nil
}

// query sends a request on the table's socket.
func (t *Table) query(request, buf []byte, f func([]byte) error) error {
	fd, err := t.connect()
	if err != nil {
		return err
	}
	defer runtime.KeepAlive(t.socket)
	if err = exchange(fd, request, buf, f); err != nil {
		t.disconnect()
	}
	return err
}

// tableAttribute names the table in messages about tables, chains, rules, sets and elements alike.
const tableAttribute = unix.NFTA_TABLE_NAME

// scan summarizes the kernel's table. It calls visit with each object in dependency order, and
// with the type of the message that creates it.
func (t *Table) scan(visit func(create uint16, payload []byte)) (*summary, error) {
	s, buf := newSummary(), make([]byte, 32<<10)
	var err error
	list := func(get, create uint16, set string, f func([]byte)) {
		if err != nil {
			return
		}
		w := newWire()
		w.message(get, unix.NLM_F_DUMP, t.family.proto())
		w.text(tableAttribute, t.name)
		if set != "" {
			w.text(unix.NFTA_SET_ELEM_LIST_SET, set)
		}
		w.end()
		err = t.query(w.buf, buf, func(payload []byte) error {
			if textAttribute(payload, tableAttribute) == t.name {
				f(payload)
				visit(create, payload)
			}
			return nil
		})
	}
	list(unix.NFT_MSG_GETTABLE, unix.NFT_MSG_NEWTABLE, "", func(p []byte) {
		s.exists, s.flags = true, numberAttribute(p, unix.NFTA_TABLE_FLAGS)
		const tableHandle = 4 // NFTA_TABLE_HANDLE
		s.handles = hashKey(attribute(p, tableHandle))
	})
	if err == nil && !s.exists {
		return s, nil
	}
	var static []string
	list(unix.NFT_MSG_GETSET, unix.NFT_MSG_NEWSET, "", func(p []byte) {
		name := textAttribute(p, unix.NFTA_SET_NAME)
		s.sets[name] = 0
		if numberAttribute(p, unix.NFTA_SET_FLAGS)&unix.NFT_SET_TIMEOUT == 0 {
			static = append(static, name)
		}
	})
	list(unix.NFT_MSG_GETCHAIN, unix.NFT_MSG_NEWCHAIN, "", func(p []byte) {
		drops := attribute(p, unix.NFTA_CHAIN_POLICY) != nil && numberAttribute(p, unix.NFTA_CHAIN_POLICY) == nfDrop
		s.chains[textAttribute(p, unix.NFTA_CHAIN_NAME)] = chainSummary{drops: drops}
	})
	list(unix.NFT_MSG_GETRULE, unix.NFT_MSG_NEWRULE, "", func(p []byte) {
		name := textAttribute(p, unix.NFTA_RULE_CHAIN)
		c := s.chains[name]
		c.rules++
		s.handles += hashKey(attribute(p, unix.NFTA_RULE_HANDLE))
		if bytes.Equal(attribute(p, unix.NFTA_RULE_USERDATA), ruleTag) {
			c.tagged++
		}
		s.chains[name] = c
	})
	for _, name := range static {
		list(unix.NFT_MSG_GETSETELEM, unix.NFT_MSG_NEWSETELEM, name, func(p []byte) {
			// A truncated list shows as a different sum.
			_ = attributes(attribute(p, unix.NFTA_SET_ELEM_LIST_ELEMENTS), func(_ uint16, item []byte) error {
				s.sets[name] += hashKey(attribute(attribute(item, unix.NFTA_SET_ELEM_KEY), unix.NFTA_DATA_VALUE))
				return nil
			})
		})
	}
	if errors.Is(err, os.ErrNotExist) { // deleted during the scan
		return newSummary(), nil
	}
	if err != nil {
		return nil, fmt.Errorf("read nftables table %s: %w", t.name, err)
	}
	return s, nil
}

// attribute returns the value of an attribute, or nil if it is missing or truncated.
func attribute(b []byte, want uint16) (value []byte) {
	_ = attributes(b, func(kind uint16, data []byte) error {
		if kind == want {
			value = data
		}
		return nil
	})
	return value
}

func textAttribute(b []byte, kind uint16) string {
	return string(bytes.TrimRight(attribute(b, kind), "\x00"))
}

func numberAttribute(b []byte, kind uint16) uint32 {
	if v := attribute(b, kind); len(v) == 4 {
		return binary.BigEndian.Uint32(v)
	}
	return 0
}
