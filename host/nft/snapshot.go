package nft

import (
	"fmt"
	"slices"

	"golang.org/x/sys/unix"
)

// Snapshot is a copy of a table that an earlier process programmed. It keeps that table in force
// until its owner has the data to program it again.
type Snapshot struct {
	table *Table
	batch *wire
}

// replayed lists, by message type, the attributes of a dump that define an object. The others are
// handles and counters that the kernel assigns.
var replayed = map[uint16][]uint16{
	unix.NFT_MSG_NEWTABLE: {tableAttribute, unix.NFTA_TABLE_FLAGS},
	unix.NFT_MSG_NEWSET: {tableAttribute, unix.NFTA_SET_NAME, unix.NFTA_SET_FLAGS, unix.NFTA_SET_KEY_TYPE, unix.NFTA_SET_KEY_LEN,
		unix.NFTA_SET_DATA_TYPE, unix.NFTA_SET_DATA_LEN, unix.NFTA_SET_DESC},
	unix.NFT_MSG_NEWCHAIN:   {tableAttribute, unix.NFTA_CHAIN_NAME, unix.NFTA_CHAIN_HOOK, unix.NFTA_CHAIN_POLICY, unix.NFTA_CHAIN_TYPE},
	unix.NFT_MSG_NEWRULE:    {tableAttribute, unix.NFTA_RULE_CHAIN, unix.NFTA_RULE_EXPRESSIONS, unix.NFTA_RULE_USERDATA},
	unix.NFT_MSG_NEWSETELEM: {tableAttribute, unix.NFTA_SET_ELEM_LIST_SET, unix.NFTA_SET_ELEM_LIST_ELEMENTS},
}

// Snapshot copies the table from the kernel. The snapshot of a missing table restores nothing.
func (t *Table) Snapshot() (*Snapshot, error) {
	copied := NewTable(t.family, t.name)
	w := copied.Reset().sets
	var sets uint32
	have, err := copied.scan(func(create uint16, payload []byte) {
		w.message(create, unix.NLM_F_CREATE|unix.NLM_F_APPEND, t.family.proto())
		_ = attributes(payload, func(kind uint16, data []byte) error { // the kernel validates the copy
			if slices.Contains(replayed[create], kind) {
				w.bytes(kind, data)
			}
			return nil
		})
		if create == unix.NFT_MSG_NEWSET {
			sets++
			w.u32(unix.NFTA_SET_ID, sets)
		}
		w.end()
	})
	if err != nil {
		return nil, err
	}
	if have.exists {
		copied.expected = have
	}
	return &Snapshot{table: copied, batch: w}, nil
}

// Repair writes the snapshot back if the table differs from it, and reports whether it did.
func (s *Snapshot) Repair() (bool, error) {
	if drifted, err := s.table.Drifted(); !drifted {
		return false, err
	}
	if err := s.table.transact([]*wire{s.batch}, true); err != nil {
		return false, fmt.Errorf("restore nftables table %s: %w", s.table.name, err)
	}
	return true, nil
}
