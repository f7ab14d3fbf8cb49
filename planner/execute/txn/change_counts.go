package txn

import "github.com/ssmr/ssmr/internal/object"

// changeCounts holds the number of rows that a transaction has changed in each table. It must not be copied.
type changeCounts struct {
	tables []changeCount
	first  [2]changeCount // backs tables, so that most transactions allocate nothing
}

type changeCount struct {
	table object.OID
	rows  int64
}

func (c *changeCounts) add(table object.OID, rows int64) {
	if c.tables == nil {
		c.tables = c.first[:0]
	}
	for i := range c.tables {
		if c.tables[i].table == table {
			c.tables[i].rows += rows
			return
		}
	}
	c.tables = append(c.tables, changeCount{table, rows})
}

// CountChanges passes changed rows to Dependencies.CountChanges when t commits. It does so at once if t is nil or has
// committed. The rows of a borrowed transaction are counted by AdoptChanges instead.
func (mgr *Manager) CountChanges(t *Transaction, table object.OID, rows int64) {
	switch {
	case rows == 0 || mgr.deps.CountChanges == nil:
	case t == nil || t.state.Ended:
		mgr.deps.CountChanges(table, rows)
	default:
		t.changed.add(table, rows)
	}
}

// reportChanges must be called after the commit.
func (t *Transaction) reportChanges() {
	for _, n := range t.changed.tables {
		t.mgr.deps.CountChanges(n.table, n.rows)
	}
}
