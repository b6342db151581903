package nft

import "sync"

// Managed is a table that is always written whole and can repair itself. Safe for concurrent use.
type Managed struct {
	mu     sync.Mutex
	table  *Table
	fill   func(*Batch) // nil: there is no table
	failed bool         // the last write
}

// NewManaged names a table without touching it.
func NewManaged(family Family, name string) *Managed {
	return &Managed{table: NewTable(family, name)}
}

// Replace sets the table's contents to what fill adds to a batch. Repair calls fill again.
func (m *Managed) Replace(fill func(*Batch)) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.fill = fill
	return m.write()
}

func (m *Managed) write() error {
	b := m.table.Reset()
	m.fill(b)
	err := b.Commit()
	m.failed = err != nil
	return err
}

// Remove deletes the table.
func (m *Managed) Remove() error {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.fill = nil
	// Reading is much cheaper than a transaction that deletes.
	if have, err := m.table.scan(func(uint16, []byte) {}); err == nil && !have.exists {
		return nil
	}
	return Remove(m.table.family, m.table.name)
}

// Repair writes the table again if something else changed it or the last write failed, and
// reports whether it did.
func (m *Managed) Repair() (bool, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.fill == nil {
		return false, nil
	}
	if drifted, err := m.table.Drifted(); !drifted && !m.failed {
		return false, err
	}
	err := m.write()
	return err == nil, err
}
