package dml

import (
	"context"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/planner/execute/constraint"
	"github.com/ssmr/ssmr/planner/plans/plan"
)

// A transaction can replace any number of rows by other versions, in three passes over batches of changes: DeleteOldVersions,
// CreateNewVersions and constraint.Enforcer.CheckReplaced. Each pass covers all changes before the next one starts, so only the
// final state must satisfy the constraints. No trigger fires.
//
// The rows have a value for every column, including the hidden ones. Both versions in a change have the same storage key.

// RenewHiddenKey changes the hidden key of a row that returns to its placement group, if t has one. A row keeps that key when it
// joins another placement group, and no index prevents two rows from having it. The row keeps its place in the table order.
func (wr *Writer) RenewHiddenKey(t *catalog.Table, row []datum.Datum) {
	if last := t.PrimaryKey[len(t.PrimaryKey)-1]; t.Columns[last].Hidden && t.Columns[last].Type.Is(datum.UUID) && !t.Columns[last].GroupCopy {
		row[last] = wr.redrawTail(row[last])
	}
}

// DeleteOldVersions deletes the old rows of changes, which must exist with exactly these values.
func (wr *Writer) DeleteOldVersions(ctx context.Context, t *catalog.Table, changes []constraint.RowChange) error {
	var ids []object.ID
	for _, c := range changes {
		if c.Old == nil {
			continue
		}
		id, err := plan.IDOf(t, c.Old)
		if err != nil {
			return err
		}
		ids = append(ids, id)
	}
	if err := wr.deleteExisting(ctx, t, ids); err != nil {
		return err
	}
	wr.CountChanges(t, int64(len(changes)))
	return wr.maintainChangedEntries(ctx, t, changes, func(c constraint.RowChange) constraint.RowChange { return constraint.RowChange{Old: c.Old} })
}

// CreateNewVersions creates the new rows of changes, and checks all of their constraints except foreign keys.
func (wr *Writer) CreateNewVersions(ctx context.Context, t *catalog.Table, changes []constraint.RowChange) error {
	constraints, err := command.NewRowConstraints(wr.Catalog().ResolveDomains(t))
	if err != nil {
		return err
	}
	in := &insertExecution{wr: wr, n: &plan.Insert{Table: t}}
	for _, c := range changes {
		if c.New == nil {
			continue
		}
		wr.Settings.Values.Release()
		wr.Env.Row = c.New
		if err := constraints.Test(&wr.Env); err != nil {
			return err
		}
		row, err := rowInGroup(ctx, t, c.New, nil)
		if err != nil {
			return err
		}
		in.newRows = append(in.newRows, row)
	}
	if in.newRows == nil {
		return nil
	}
	if err := in.create(ctx, nil); err != nil {
		return err
	}
	if in.notice != "" {
		wr.WarnOfFallback(t, in.notice)
	}
	return wr.maintainChangedEntries(ctx, t, changes, func(c constraint.RowChange) constraint.RowChange { return constraint.RowChange{New: c.New} })
}

// maintainChangedEntries applies one half of each change to the global indexes. It skips the entries that stay as they are,
// because many locks on entries would escalate to ranges, which block the writers of other rows.
func (wr *Writer) maintainChangedEntries(ctx context.Context, t *catalog.Table, changes []constraint.RowChange, half func(constraint.RowChange) constraint.RowChange) error {
	for i := range t.Indexes {
		x := &t.Indexes[i]
		if !x.DeletesEntries() {
			continue
		}
		var halves []constraint.RowChange
		for _, c := range changes {
			if !c.Keeps(x.Reads) {
				halves = append(halves, half(c))
			}
		}
		if err := wr.Constraints.MaintainIndexEntries(ctx, t, x, halves); err != nil {
			return err
		}
	}
	return nil
}
