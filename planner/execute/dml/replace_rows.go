package dml

import (
	"context"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/planner/execute/constraint"
	"github.com/ssmr/ssmr/planner/plans/plan"
)

// ReplaceRows deletes some rows of t and then creates others, with their entries in the global indexes. It needs a transaction.
// Each row has a value for every column, including the hidden ones. The rows to delete must exist with exactly these values.
// ReplaceRows calls the placement policy, but enforces no foreign key and fires no trigger.
func (wr *Writer) ReplaceRows(ctx context.Context, t *catalog.Table, deleted, created [][]datum.Datum) (err error) {
	var changes []constraint.RowChange
	ids, rows := make([]object.ID, len(deleted)), make([]plan.InsertedRow, len(created))
	for i, row := range deleted {
		if ids[i], err = plan.IDOf(t, row); err != nil {
			return err
		}
		changes = append(changes, constraint.RowChange{Old: row})
	}
	for i, row := range created {
		if rows[i], err = rowInGroup(ctx, t, row, nil); err != nil {
			return err
		}
		changes = append(changes, constraint.RowChange{New: row})
	}
	if err := wr.deleteExisting(ctx, t, ids); err != nil {
		return err
	}
	in := &insertExecution{wr: wr, n: &plan.Insert{Table: t}, newRows: rows}
	err = in.create(ctx, nil)
	for i := range t.Indexes {
		if x := &t.Indexes[i]; x.DeletesEntries() && err == nil {
			err = wr.Constraints.MaintainIndexEntries(ctx, t, x, changes)
		}
	}
	if err == nil && in.notice != "" {
		wr.WarnOfFallback(t, in.notice)
	}
	return err
}

func (wr *Writer) deleteExisting(ctx context.Context, t *catalog.Table, ids []object.ID) error {
	if len(ids) == 0 {
		return nil
	}
	w := &writeOperation{}
	if err := w.prepare(ctx, wr, t, command.Delete, &plan.PushdownExpr{}, ids); err != nil {
		return err
	}
	if err := w.run(ctx); err != nil || w.affected == int64(len(ids)) {
		return err
	}
	return pgerror.New(pgerror.InternalError, "found only %d of %d rows to replace in table %q", w.affected, len(ids), t.Name)
}
