package dml

import (
	"context"
	"slices"

	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/planner/execute/interrupt"
	"github.com/ssmr/ssmr/planner/execute/routing"
	"github.com/ssmr/ssmr/planner/execute/scans"
	"github.com/ssmr/ssmr/planner/execute/txn"
	"github.com/ssmr/ssmr/planner/execute/txn/locking"
	"github.com/ssmr/ssmr/planner/plans/plan"
)

// lockChangedKeys locks the rows FOR UPDATE in which the write changes a unique key, as PostgreSQL does. If again is true, it
// has waited, and the write must be evaluated again. since is the number of locks held before the write.
//
// It releases a row before it waits, because the holder of FOR KEY SHARE may update that row next. A statement that has
// already relied on the lock must then restart. If it is its own transaction, the restart loses the new lock, so after a few
// restarts it keeps the row instead.
func (w *writeOperation) lockChangedKeys(ctx context.Context, answers []partitionEvaluation, since int) (again bool, err error) {
	ids, found, err := w.rowsWithChangedKeys(ctx, answers)
	if err != nil || len(ids) == 0 {
		return false, err
	}
	locks := &w.tx.Locks
	shared, err := locks.LockIDs(ctx, w.Stats, w.Table, ids, found, command.ForUpdate, command.LockSkips)
	if err != nil || len(shared) == 0 {
		return false, err
	}
	yields := w.tx.OfClient() || locks.LosesDeadlocks()
	restarts := w.evaluation.lockedEarlier && w.evaluation.wait != command.LockFails && yields
	if restarts {
		since = locks.CountAtSavepoint() // a statement that writes index entries has a savepoint, or is its own transaction
	}
	released, err := locking.IDSet(ctx, shared)
	if err == nil {
		err = locks.UnlockExcept(ctx, since, func(id object.ID) bool { return !released[id] })
	}
	if err == nil {
		_, err = locks.LockIDs(ctx, w.Stats, w.Table, shared, found, command.ForUpdate, w.evaluation.wait)
	}
	if err == nil && restarts {
		locks.KeepPastSavepoint()
		err = routing.MarkRestartable(txn.ErrConflict(w.Table, &command.Conflict{}))
	}
	return true, err
}

// rowsWithChangedKeys returns the rows that lockChangedKeys has yet to lock.
func (w *writeOperation) rowsWithChangedKeys(ctx context.Context, answers []partitionEvaluation) (ids []object.ID, found locking.ObjectPartitions, _ error) {
	c := w.output.constraints
	if c == nil || w.cmd.Kind != command.Update && w.cmd.Conflict != command.ConflictUpdates {
		return nil, nil, nil
	}
	var columns []int
	for _, x := range c.Indexes {
		columns = append(columns, scans.KeyColumns(w.Table, x)...)
	}
	if len(columns) == 0 {
		return nil, nil, nil
	}
	found = locking.ObjectPartitions{}
	for _, a := range answers {
		for i, row := range a.got.Result.Rows {
			if err := interrupt.Poll(ctx, i); err != nil {
				return nil, nil, err
			}
			change, err := w.decodeChange(ctx, c, row)
			if err != nil {
				return nil, nil, err
			}
			if change.Old == nil || !slices.ContainsFunc(columns, func(k int) bool { return !datum.Equal(change.Old[k], change.New[k]) }) {
				continue
			}
			id, err := plan.IDOf(w.Table, change.Old)
			if err != nil {
				return nil, nil, err
			}
			if !w.tx.Locks.HoldsIn(a.batch.Partition, id, command.ForUpdate) {
				ids, found[id] = append(ids, id), a.batch.Partition
			}
		}
	}
	return ids, found, nil
}
