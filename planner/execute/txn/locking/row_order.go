package locking

import (
	"context"
	"maps"
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/planner/execute/routing"
)

// LockInOrder is like LockIDs, but behaves as if it locked the objects one by one: while it waits for an object, it
// holds none of the later ones. Applications rely on this to avoid deadlocks. Uncontended objects are still locked
// in batches.
func (l *Rows) LockInOrder(ctx context.Context, stats *routing.Stats, table *catalog.Table, ids []object.ID, found ObjectPartitions, mode command.RowLockMode) error {
	return l.InOrder(ctx, ids, func(ids []object.ID, wait command.LockWaitPolicy) ([]object.ID, error) {
		return l.LockIDs(ctx, stats, table, ids, found, mode, wait)
	})
}

// InOrder is LockInOrder for objects of several tables. The function lock must behave like LockIDs.
func (l *Rows) InOrder(ctx context.Context, ids []object.ID, lock func([]object.ID, command.LockWaitPolicy) (skipped []object.ID, _ error)) error {
	const afterWaiting = 64 // batch size after a wait; small, to avoid releasing many locks repeatedly
	all, kept := ids, maps.Clone(l.kept)
	for limit := len(ids); len(ids) > 0; {
		since, tried := l.Count(), ids[:min(limit, len(ids))]
		skipped, err := lock(tried, command.LockSkips)
		if err != nil {
			return err
		}
		if len(skipped) == 0 {
			ids, limit = ids[len(tried):], 2*limit
			continue
		}
		others, err := IDSet(ctx, skipped)
		if err != nil {
			return err
		}
		first := slices.IndexFunc(tried, func(id object.ID) bool { return others[id] })
		// The later objects are released before the wait, because the holder may need one of them next.
		if err := l.UnlockOthers(ctx, since, tried[:first]); err != nil {
			return err
		}
		if kept != nil { // this attempt may need different rows than the previous one
			for _, id := range all[:len(all)-len(ids)+first] {
				delete(kept, id)
			}
			maps.DeleteFunc(kept, func(id object.ID, _ bool) bool { return !kept[id.Original()] }) // copies stay locked with their originals
			if err := l.unlockKept(ctx, kept); err != nil {
				return err
			}
			kept = nil
		}
		if _, err := lock(tried[first:first+1], command.LockWaits); err != nil {
			return err
		}
		ids, limit = ids[first+1:], afterWaiting
	}
	return nil
}

// unlockKept releases locks that a statement kept from its previous attempt.
func (l *Rows) unlockKept(ctx context.Context, ids map[object.ID]bool) error {
	byPartition := make(map[object.PartitionID][]object.ID)
	for id := range ids {
		l.addByPartition(id, byPartition)
		l.forget(id)
	}
	l.compactOrder()
	l.kept = nil
	return l.unlockIn(ctx, byPartition)
}
