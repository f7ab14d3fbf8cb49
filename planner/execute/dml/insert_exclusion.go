package dml

import (
	"context"
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/planner/execute/constraint"
)

// exclusionArbiter is an exclusion constraint that ON CONFLICT DO NOTHING uses to detect conflicts.
type exclusionArbiter struct {
	*constraint.ExclusionCheck
	rows      []constraint.GuardedRow // the new rows
	conflicts []object.ID             // for each new row, an existing row that it conflicts with, or ""
	admitted  []constraint.GuardedRow // the new rows that will be inserted
}

type exclusionArbiters []*exclusionArbiter

func (in *insertExecution) isExclusionArbiter(x *catalog.Index) bool {
	return x.IsExclusion() && in.n.IsArbiter(x)
}

// exclusionArbiters locks the guards of the new rows, and finds the existing rows that they conflict with. The transaction keeps
// the guards, so the check at the end of the statement cannot fail.
func (in *insertExecution) exclusionArbiters(ctx context.Context, c *constraint.Set) (list exclusionArbiters, err error) {
	for _, x := range c.Indexes {
		if !in.isExclusionArbiter(x) {
			continue
		}
		a := &exclusionArbiter{rows: make([]constraint.GuardedRow, len(in.newRows)), conflicts: make([]object.ID, len(in.newRows))}
		if a.ExclusionCheck, err = in.wr.Constraints.NewExclusionCheck(c.Table, x); err != nil {
			return nil, err
		}
		if x.Deferrable { // admit rejects every row that reaches this constraint
			return append(list, a), nil
		}
		for i := range in.newRows {
			if a.rows[i], err = a.Guarded("", in.newRows[i].Values); err != nil {
				return nil, err
			}
		}
		if err := a.findConflicts(ctx, in.wr); err != nil {
			return nil, err
		}
		list = append(list, a)
	}
	return list, nil
}

// findConflicts sets a.conflicts. If another transaction is writing one of those rows, a waiting pass waits for it and is repeated.
func (a *exclusionArbiter) findConflicts(ctx context.Context, wr *Writer) error {
	since := wr.Tx.Locks.Count()
	if err := a.LockGuards(ctx, a.rows, wr.lockWait); err != nil {
		return err
	}
	err := a.Search(ctx, a.rows, func(found constraint.GuardedRow) (more bool, _ error) {
		for i := range a.rows {
			if at, err := a.FirstConflict(found, a.rows[i:i+1]); err != nil {
				return false, err
			} else if at == 0 {
				a.conflicts[i] = found.ID
			}
		}
		return slices.Contains(a.conflicts, ""), nil
	})
	existing := slices.DeleteFunc(slices.Clone(a.conflicts), func(id object.ID) bool { return id == "" })
	if err != nil || len(existing) == 0 {
		return err
	}
	if wr.lockWait != command.LockWaits {
		_, err = wr.Scanner.CheckKeys(ctx, a.Table, nil, existing, wr.lockWait)
		return err
	}
	if waited, err := a.AwaitWriter(ctx, existing[0], since); !waited || err != nil { // a waiting pass has one row
		return err
	}
	return errRetryPass
}

// admit returns a row that the new row i conflicts with. If there is none, later rows are compared with row i too, which has the
// given id.
func (list exclusionArbiters) admit(i int, id object.ID) (conflict object.ID, _ error) {
	for _, a := range list {
		if a.Def.Deferrable {
			return "", errDeferrableArbiter(a.Index)
		}
		if a.conflicts[i] != "" {
			return a.conflicts[i], nil
		}
		if at, err := a.FirstConflict(a.rows[i], a.admitted); err != nil {
			return "", err
		} else if at >= 0 {
			return a.admitted[at].ID, nil
		}
	}
	for _, a := range list {
		a.rows[i].ID = id
		a.admitted = append(a.admitted, a.rows[i])
	}
	return "", nil
}
