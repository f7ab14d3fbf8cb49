package dml

import (
	"context"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
)

// lockCursorRows locks the rows that WHERE CURRENT OF addresses through cursors without a locking clause. It fails if another
// transaction has written one since the cursor read it. A row has no identity other than its key, so an update looks like a change
// of the key that is followed by an insert of the old one. The higher isolation levels detect such writes anyway.
func (wr *Writer) lockCursorRows(ctx context.Context) error {
	if len(wr.Plan.CursorRows) == 0 || !wr.Tx.BelowSerializable() || wr.Tx.RepeatableRead() || wr.Tx.ReadOnly() {
		return nil
	}
	for _, row := range wr.Plan.CursorRows {
		id, err := row.ID.Eval(&wr.Env)
		if err != nil {
			return err
		}
		if id.IsNull() {
			continue
		}
		revision, err := row.Revision.Eval(&wr.Env)
		if err != nil {
			return err
		}
		unchanged, err := wr.lockIfRevision(ctx, row.Table, object.ID(id.ByteString()), object.Revision(revision.Int()))
		if err != nil {
			return err
		}
		if !unchanged {
			return pgerror.New(pgerror.SerializationFailure, "could not serialize access due to concurrent update").
				WithDetail("Another transaction has changed the cursor's current row in table %q.", row.Table.Name).
				WithHint("Declare the cursor FOR UPDATE, or retry the transaction.")
		}
	}
	return nil
}

// lockIfRevision locks a row, and reports whether only this transaction has written it since it had the given revision.
func (wr *Writer) lockIfRevision(ctx context.Context, t *catalog.Table, id object.ID, seen object.Revision) (bool, error) {
	if own, written := wr.Tx.ReadWriteSet().OwnWrite(id); written { // the cursor may have read that write
		return seen == own.Revision || seen == 0 || command.IsChosenRevision(seen) && seen == wr.Tx.ChooseRevision(), nil
	}
	found, err := wr.Scanner.ReadByIDs(ctx, t, []int{len(t.Columns) + catalog.RevisionColumn}, []object.ID{id}, command.ForNoKeyUpdate)
	row := found[id]
	return row != nil && object.Revision(row[len(row)-1].Int()) == seen, err
}
