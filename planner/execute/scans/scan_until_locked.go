package scans

import (
	"context"
	"errors"
	"hash/maphash"
	"slices"

	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/resource/retry"
	"github.com/ssmr/ssmr/planner/execute/routing"
	"github.com/ssmr/ssmr/planner/execute/stmt"
	"github.com/ssmr/ssmr/planner/execute/txn/locking"
)

// MaxSearches limits how often a statement repeats its search for rows that appeared while it was locking the
// others. After that, READ COMMITTED ignores newer rows. PostgreSQL never repeats the search, so it always ignores
// them.
const MaxSearches = 2

const rowsKeepChanging = "the rows to lock keep changing concurrently"

// errManyRows ends a search whose rows do not fit into one batch.
var errManyRows = errors.New("scans: the rows must be locked in batches")

// ignoresNewRows reports whether the scan may miss rows that appear while it runs. A referential action must reach all rows.
func (r *lockingScan) ignoresNewRows() bool {
	return r.tx.BelowSerializable() && r.sc.Purpose != stmt.ReferentialAction
}

// searchUntilLocked searches the key ranges and locks the matching rows, until a search finds only rows that are
// already locked. Under READ COMMITTED, and outside a transaction, it repeats at most MaxSearches times.
func (r *lockingScan) searchUntilLocked(ctx context.Context) error {
	wait := r.sc.svc.router.NewBackoff()
	for round := 0; ; round++ {
		ctx := wait.Attempt(ctx)
		found := locking.ObjectPartitions{}
		missing, err := r.searchForUnlocked(ctx, found)
		if errors.Is(err, errManyRows) {
			return r.searchInBatches(ctx)
		}
		if err == nil && missing == nil && len(r.result.ids) < len(r.named) {
			err = r.sc.RestartIfRekeyed(ctx, r.s.Access, r.named)
		}
		if err != nil || missing == nil {
			return err
		}
		if r.sc.Tx == nil && round >= MaxSearches { // the rows are consistent, and their locks would be released immediately
			return nil
		}
		if r.tx.BelowSerializable() && round > 0 && !r.s.Lock.Implied { // a new row may precede some that are locked
			first := slices.Index(r.result.ids, missing[0])
			if missing = r.result.ids[first:]; round >= MaxSearches {
				first = 0
			}
			if err := r.tx.Locks.UnlockOthers(ctx, r.since, r.result.ids[:first]); err != nil {
				return err
			}
		}
		if r.ignoresNewRows() && round >= MaxSearches {
			r.result.discard()
			return r.search(ctx)
		}
		if err := r.lockFound(ctx, missing, found); err != nil {
			return err
		}
		wait.ShouldWait = round > 3
		if err := wait.Next(ctx, retry.Doubtful, rowsKeepChanging); err != nil {
			return err
		}
	}
}

// lockFound locks objects in the partitions in which a search has found them. A write locks them in partition order, like
// other writes, because its search returns them in any order.
func (r *lockingScan) lockFound(ctx context.Context, ids []object.ID, found locking.ObjectPartitions) (err error) {
	if lock, mode := r.s.Lock, r.tx.Locks.ModeOf(r.s.Lock); lock.Wait == command.LockWaits && len(ids) > 1 && !lock.Implied {
		err = r.tx.Locks.LockInOrder(ctx, r.sc.Stats, r.s.Table, ids, found, mode)
	} else {
		_, err = r.tx.Locks.LockIDs(ctx, r.sc.Stats, r.s.Table, ids, found, mode, lock.Wait)
	}
	return lockError(r.s, err)
}

// searchForUnlocked runs one search, returns the matching objects that are not locked yet, and records their
// partitions in found. If there are none, the rows of this search are the result.
func (r *lockingScan) searchForUnlocked(ctx context.Context, found locking.ObjectPartitions) (missing []object.ID, err error) {
	mode := r.tx.Locks.ModeOf(r.s.Lock)
	batches := r.first < 0 || r.ignoresNewRows() // with a limit, two searches need not find the same rows
	err = r.collect(ctx, func(id object.ID, in object.PartitionID) error {
		if batches && r.batchIsFull() {
			return errManyRows
		}
		if !r.tx.Locks.HoldsIn(in, id, mode) {
			missing = append(missing, id)
		}
		if missing != nil {
			found[id] = in
		}
		return nil
	}, func() bool { return missing == nil })
	return missing, err
}

func (r *lockingScan) batchIsFull() bool {
	return fillsLockBatch(r.tx, len(r.result.ids), r.result.bytes)
}

// collect replaces the result by the rows of one search, and calls added after each row. If isFinal then returns true, the
// search enters the read set.
func (r *lockingScan) collect(ctx context.Context, added func(object.ID, object.PartitionID) error, isFinal func() bool) error {
	input, scan, err := r.open(r.read.PushdownExpr, searchLimit{rows: r.first})
	if err != nil {
		return err
	}
	defer scan.Close()
	defer input.Close()
	for r.result.discard(); r.needed() != 0; {
		row, ok, err := input.Next(ctx)
		if err != nil {
			return r.searchError(ctx, scan, err)
		}
		if !ok {
			break
		}
		c, err := r.candidate(row)
		if err != nil {
			return err
		}
		if err := r.result.add(ctx, c.id, c.row); err != nil {
			return err
		}
		if err := added(c.id, c.partition); err != nil {
			return err
		}
	}
	if r.sc.Tx == nil || !isFinal() {
		return nil
	}
	return scan.addToReadSet(ctx, true)
}

// rowDigest summarizes a set of objects and their partitions.
type rowDigest struct {
	seed maphash.Seed
	sum  uint64
}

func (d *rowDigest) add(id object.ID, in object.PartitionID) {
	d.sum += maphash.String(d.seed, string(id)) * (2*uint64(in) + 1)
}

// searchInBatches replaces searchUntilLocked for many rows. Escalated locks do not show which rows are locked. So one search
// locks the rows, and the next one is the result if it finds the same rows.
func (r *lockingScan) searchInBatches(ctx context.Context) error {
	r.result.discard()
	if err := r.trimLocks(ctx); err != nil {
		return err
	}
	if r.ignoresNewRows() {
		return r.search(ctx)
	}
	var loop retry.Loop
	for round := 0; round == 0 || loop.Retry(ctx, retry.Doubtful); round++ {
		ctx := loop.Attempt(ctx)
		locked, err := r.lockMatches(ctx)
		if err != nil {
			return err
		}
		found := rowDigest{seed: locked.seed}
		err = r.collect(ctx, func(id object.ID, in object.PartitionID) error {
			if found.add(id, in); !r.batchIsFull() {
				return nil
			}
			return r.result.store(ctx, &r.sc.Run)
		}, func() bool { return found == locked })
		if err != nil || found == locked || r.sc.Tx == nil && round+1 >= MaxSearches {
			return err
		}
	}
	return routing.ErrRetryBudgetExhausted(rowsKeepChanging)
}

// lockMatches locks the rows of one search in batches, without keeping them.
func (r *lockingScan) lockMatches(ctx context.Context) (rowDigest, error) {
	locked, found := rowDigest{seed: maphash.MakeSeed()}, locking.ObjectPartitions{}
	lockBatch := func() error {
		defer clear(found)
		defer r.result.discard()
		if err := r.lockFound(ctx, r.result.ids, found); err != nil {
			return err
		}
		return r.trimLocks(ctx)
	}
	err := r.collect(ctx, func(id object.ID, in object.PartitionID) error {
		locked.add(id, in)
		if found[id] = in; !r.batchIsFull() {
			return nil
		}
		return lockBatch()
	}, func() bool { return false })
	if err != nil {
		return locked, err
	}
	return locked, lockBatch()
}
