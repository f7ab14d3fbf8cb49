package scans

import (
	"context"
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/resource/memory"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/planner/execute/interrupt"
	"github.com/ssmr/ssmr/planner/execute/operator"
	"github.com/ssmr/ssmr/planner/execute/routing"
	"github.com/ssmr/ssmr/planner/execute/txn"
	"github.com/ssmr/ssmr/planner/execute/txn/locking"
	"github.com/ssmr/ssmr/planner/plans/plan"
)

// readLocked locks objects in order, using the scan's lock mode, and returns their rows as read under the lock. The
// width argument is the number of columns in each row, and key is the position of the first primary key column. locations
// may be nil.
func (sc *Scanner) readLocked(ctx context.Context, tx *txn.Transaction, s *plan.Scan, ids []object.ID, locations locking.ObjectPartitions, read command.Read, width, key int) (map[object.ID][]datum.Datum, error) {
	defer sc.releaseReads(sc.Held.Bytes())
	lock := s.Lock
	if lock != nil {
		lock = &plan.Lock{Mode: tx.Locks.ModeOf(lock), Wait: lock.Wait, Implied: lock.Implied}
		if err := sc.failBeforeWaiting(ctx, s.Table, ids, lock.Mode); err != nil {
			return nil, err
		}
	}
	// LockWaitsIfExists does not apply to these locks, which must not conflict with an uncommitted INSERT either.
	if lock != nil && len(ids) == 1 && (lock.Wait == command.LockFails || s.Table.Placement.Replicated) &&
		(sc.Tx == nil || tx.BelowSerializable() && sc.Snapshot == nil) {
		if existing, err := sc.svc.Existing(ctx, sc.Stats, sc.Tx, s.Table, ids); len(existing) == 0 || err != nil {
			return nil, err
		}
	}
	if lock.SkipsLocked() {
		skipped, err := tx.Locks.LockIDs(ctx, sc.Stats, s.Table, ids, locations, lock.Mode, lock.Wait)
		if err != nil {
			return nil, err
		}
		others, err := locking.IDSet(ctx, skipped)
		if err != nil {
			return nil, err
		}
		ids = slices.DeleteFunc(ids, func(id object.ID) bool { return others[id] })
		lock.Wait = command.LockWaits
	} else if len(ids)+tx.Locks.Retained() > 1 && lock != nil && lock.Wait == command.LockWaits && !lock.Implied {
		err := tx.Locks.InOrder(ctx, ids, func(ids []object.ID, wait command.LockWaitPolicy) ([]object.ID, error) {
			return sc.lockInOrderStep(ctx, tx, s.Table, ids, locations, plan.Lock{Mode: lock.Mode, Wait: wait})
		})
		if err != nil {
			return nil, err
		}
	} else if lock != nil && s.Table.Placement.Replicated { // the read below would not lock the copies
		if _, err := tx.Locks.LockIDs(ctx, sc.Stats, s.Table, ids, locations, lock.Mode, lock.Wait); err != nil {
			return nil, lockError(s, err)
		}
	} else if lock != nil {
		lock.Wait = tx.Locks.IfExists(lock.Wait)
	}
	if len(ids) == 0 {
		return nil, nil
	}
	if lock != nil && sc.searchesTxnSnapshot(s.Table) {
		if err := sc.lockUnchanged(ctx, s.Table, ids, lock); err != nil {
			return nil, lockError(s, err)
		}
		if lock.Mode == command.ForKeyShare { // the other columns may have changed
			return sc.rereadInSnapshot(ctx, s.Table, ids, read, width, key)
		}
	}
	held := memory.Reservation{Account: sc.Settings.Memory}
	defer held.Release()
	k := &pointReadRows{read: read, width: width, lock: lock, held: &held}
	if err := k.begin(ctx, sc.svc, sc.Stats, tx, s.Table, ids); err != nil {
		return nil, err
	}
	defer k.Close()
	found := make(map[object.ID][]datum.Datum, min(len(ids), interrupt.MaxPresized))
	for {
		row, ok, err := k.Next(ctx)
		if !ok {
			sc.attempt.existing += k.existing
			return found, lockError(s, err)
		}
		if err := sc.Env.Spend(lockWork); err != nil {
			return nil, err
		}
		id, err := plan.KeyOf(s.Table, row[key:])
		if err != nil {
			return nil, err
		}
		found[id] = operator.Clone(row)
	}
}

// lockError adds the table name to a NOWAIT error.
func lockError(s *plan.Scan, err error) error {
	if pgerror.HasCode(err, pgerror.LockNotAvailable) && s.Lock != nil && s.Lock.Wait == command.LockFails {
		return errNoWait(s.Table.Name)
	}
	return err
}

func errNoWait(table string) *pgerror.Error {
	return pgerror.New(pgerror.LockNotAvailable, "could not obtain lock on row in relation %q", table)
}

// ErrRegrouped restarts a statement that has found a row, but could not lock it under the same id.
func ErrRegrouped(t *catalog.Table) error {
	return routing.MarkRestartable(txn.ErrConflict(t, &command.Conflict{}))
}

// restartIfGone returns ErrRegrouped if another transaction has removed one of the ids, which the caller has locked.
func (sc *Scanner) restartIfGone(ctx context.Context, t *catalog.Table, ids []object.ID) error {
	if gone, err := sc.countGone(ctx, t, ids); gone == 0 {
		return err
	}
	return ErrRegrouped(t)
}

// countGone returns how many of the ids, which the caller has locked, other transactions have removed. It modifies ids.
func (sc *Scanner) countGone(ctx context.Context, t *catalog.Table, ids []object.ID) (int, error) {
	ids = slices.DeleteFunc(ids, func(id object.ID) bool { _, own := sc.Tx.ReadWriteSet().OwnWrite(id); return own })
	existing, err := sc.ReadByIDs(ctx, t, nil, ids, 0)
	if err != nil {
		return 0, err
	}
	return len(slices.DeleteFunc(ids, func(id object.ID) bool { return existing[id] != nil })), nil
}

// releaseReads releases the memory that finished reads have charged to the statement since it held the given bytes.
func (sc *Scanner) releaseReads(held int64) {
	_ = sc.Held.Set(context.Background(), min(held, sc.Held.Bytes())) // releasing memory cannot fail
}

// KeyColumns returns the columns that FOR KEY SHARE protects because of an index. As in PostgreSQL, there are none unless the
// index is unique and has neither a predicate nor an expression.
func KeyColumns(t *catalog.Table, x *catalog.Index) []int {
	computed := func(k catalog.IndexKey) bool { return k.Column < 0 || t.Columns[k.Column].IndexValue }
	if !x.Unique || x.Where != nil || slices.ContainsFunc(x.Keys, computed) {
		return nil
	}
	return x.Columns()
}
