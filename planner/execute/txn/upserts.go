package txn

import (
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/planner/execute/txn/txnstate"
)

// upserts records where a transaction has used ON CONFLICT. A large transaction releases the locks on its new rows, so another one
// can insert the same key first. That is no unique violation, because ON CONFLICT would have found the row.
type upserts struct {
	tables []object.TableID // includes entry tables
	// keepsLocks makes the new rows of these tables get range locks, so that a second attempt cannot fail in the same way.
	keepsLocks bool
}

// NoteUpsert must be called before an INSERT with ON CONFLICT writes rows. restarted is true if the statement or the transaction
// has failed before.
func (buf *Buffer) NoteUpsert(table *catalog.Table, restarted bool) {
	u := &buf.upserts
	u.keepsLocks = u.keepsLocks || restarted
	if u.has(table.ID) {
		return
	}
	u.tables = append(u.tables, table.ID)
	for i := range table.Indexes {
		if entries := table.Indexes[i].Entries; entries != 0 {
			u.tables = append(u.tables, entries)
		}
	}
}

// noteEvictedInsert lets the next escalation release the lock of a new row that has spilled.
func (buf *Buffer) noteEvictedInsert(id object.ID) {
	if !buf.upserts.keepsLocks || !buf.upserts.has(id.Table()) {
		buf.locks.MarkInserted(id)
	}
}

func (u *upserts) has(table object.TableID) bool { return slices.Contains(u.tables, table) }

func errUpsertOvertaken(t *catalog.Table) error {
	return pgerror.New(pgerror.SerializationFailure, "could not serialize access due to a concurrent insert into table %q", t.Name).
		WithDetail("Another transaction has taken a key that this large transaction has inserted. The transaction did not take effect.").
		WithHint(txnstate.RetryHint)
}
