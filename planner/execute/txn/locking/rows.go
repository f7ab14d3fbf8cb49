package locking

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/coordination/rowlocks"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/planner/execute/interrupt"
	"github.com/ssmr/ssmr/planner/execute/routing"
	"github.com/ssmr/ssmr/planner/execute/spilled"
	"github.com/ssmr/ssmr/planner/execute/txn/txnstate"
)

// MaxLocks is the default of Config.RowLocks. Each lock beyond it charges lockBytes to the session's memory.
const (
	MaxLocks  = 1 << 16
	lockBytes = 256
)

// Rows tracks the locks that a transaction holds. The locks themselves are in the memory of the partition
// leaders.
type Rows struct {
	ledger
	mgr            *Manager
	state          *txnstate.State
	losesDeadlocks bool

	timeout    time.Duration // lock_timeout of the latest statement
	escalation escalationState
	leases     leases
	// savepoints holds the result of Count at each savepoint.
	savepoints []int
	// keptForRestart marks the first lock that a statement keeps when it is restarted, or is 0.
	// When the next attempt begins, the mark moves to keptFromLastAttempt.
	keptForRestart, keptFromLastAttempt int
	// clientRelies is true if the client requested locks (FOR UPDATE), which matter even if the transaction writes nothing.
	clientRelies bool
	// lost is true if some of the locks in objects may have been lost.
	lost         bool
	failedByLoss bool               // see WereLost
	lockedLayout object.PartitionID // see LockedLayout
	checkedIn    object.PartitionID // the partition whose copy the latest foreign key check has locked, or 0
	// unlocking delivers the unconfirmed releases of a background unlock, left behind by a canceled statement, when that
	// has finished. It is nil if there is none.
	unlocking chan []object.ID
}

// NewRows returns the row locks of a new transaction. They must not be copied after their first use. losesDeadlocks makes the
// transaction the preferred victim of a deadlock.
func (mgr *Manager) NewRows(state *txnstate.State, timeout time.Duration, losesDeadlocks bool) Rows {
	return Rows{mgr: mgr, state: state, timeout: timeout, losesDeadlocks: losesDeadlocks}
}

// forgetAll is called after all locks were released. A later commit of writes fails.
func (l *Rows) forgetAll() {
	l.ledger = ledger{}
	l.escalation = escalationState{}
	clear(l.savepoints)
	l.keptForRestart, l.keptFromLastAttempt = 0, 0
	l.unlocking = nil
	l.lost = true
}

// Savepoint marks the locks that precede a new savepoint.
func (l *Rows) Savepoint() {
	l.savepoints = append(l.savepoints, l.Count())
}

// Release is called after RELEASE SAVEPOINT, with the number of savepoints that remain. It forgets the later
// savepoints and releases no locks.
func (l *Rows) Release(savepoints int) {
	l.savepoints = l.savepoints[:savepoints]
}

// RollbackTo releases the locks that were acquired after the given savepoint.
func (l *Rows) RollbackTo(savepoints int) {
	l.Release(savepoints)
	l.keptForRestart = 0
	_ = l.UnlockOthers(context.Background(), l.savepoints[savepoints-1], nil)
}

// KeepPastSavepoint makes the current locks survive a rollback to the latest savepoint, if there is one.
func (l *Rows) KeepPastSavepoint() {
	if len(l.savepoints) > 0 {
		l.savepoints[len(l.savepoints)-1] = l.Count()
	}
}

// UnlockExcept releases the locks taken after Count returned since, except those for which keep returns true. The lock
// of a copy is kept with that of its original, and escalated ranges are always kept. If ctx ends, it fails and the
// unprocessed locks stay held.
func (l *Rows) UnlockExcept(ctx context.Context, since int, keep func(object.ID) bool) error {
	return l.unlockSince(ctx, since, func(id object.ID) bool { return rowlocks.IsRangeName(id) || keep(id.Original()) })
}

func (l *Rows) unlockSince(ctx context.Context, since int, keep func(object.ID) bool) (err error) {
	var byPartition map[object.PartitionID][]object.ID
	rest := l.takenSince(since)
	kept := l.order[:len(l.order)-len(rest)]
	for i := 0; len(rest) > 0 && err == nil; i, rest = i+1, rest[1:] {
		if id := rest[0].id; keep(id) {
			kept = append(kept, rest[0])
		} else {
			if byPartition == nil {
				byPartition = make(map[object.PartitionID][]object.ID)
			}
			l.addByPartition(id, byPartition)
			l.forget(id)
		}
		err = interrupt.Poll(ctx, i)
	}
	l.order = append(kept, rest...)
	return cmp.Or(l.unlockIn(ctx, byPartition), err)
}

// unlockIn releases locks in the given partitions. For a large number of locks it waits only until ctx ends, and
// the release then continues in the background.
func (l *Rows) unlockIn(ctx context.Context, byPartition map[object.PartitionID][]object.ID) error {
	if len(byPartition) == 0 {
		return nil
	}
	// The caller has already forgotten the locks. If a leader fails during the release, they are therefore not reclaimed.
	owner, count := l.Owner(), 0
	for p, ids := range byPartition {
		count += len(ids)
		l.dropGrant(p)
	}
	unlock := func() (unconfirmed []object.ID) {
		for p, ids := range byPartition {
			if inFlight := l.mgr.deps.Partitions.UnlockObjects(p, owner, ids); inFlight {
				unconfirmed = append(unconfirmed, ids...)
			}
		}
		return unconfirmed
	}
	if count <= routing.MaxLockTargets() || l.state.Borrowed { // no release may outlive a delegated statement
		l.noteUnconfirmed(unlock())
		return nil
	}
	done := make(chan []object.ID, 1)
	go func() {
		defer close(done)
		defer l.mgr.router.RecoverPanic(new(error))
		done <- unlock()
	}()
	select {
	case unconfirmed := <-done:
		l.noteUnconfirmed(unconfirmed)
		return nil
	case <-ctx.Done():
		l.unlocking = done
		return context.Cause(ctx)
	}
}

// Request returns a request to lock the objects that a call addresses.
func (l *Rows) Request(mode command.RowLockMode, wait command.LockWaitPolicy) *command.LockRequest {
	return &command.LockRequest{Owner: l.Owner(), Mode: mode, Wait: wait}
}

// awaitUnlocked waits for any background unlock to finish, so that the same locks can be requested again.
func (l *Rows) awaitUnlocked() {
	if l.unlocking != nil {
		l.noteUnconfirmed(<-l.unlocking)
		l.unlocking = nil
	}
}

// Owner returns the id under which the transaction holds locks, allocating it on first use.
func (l *Rows) Owner() object.TransactionID {
	// Every request gets the ID here, so none can overtake the release of the same lock.
	l.awaitUnlocked()
	if l.owner.IsZero() {
		if l.losesDeadlocks {
			l.setOwner(l.mgr.deps.Partitions.NewRestartableTransaction())
		} else {
			l.setOwner(l.mgr.deps.Partitions.NewTransaction())
		}
		// This precedes the first request, because the leader may fail as soon as it has granted a lock.
		l.mgr.deps.Partitions.SetReclaimer(l.owner, l)
	}
	return l.owner
}

// Record records that a partition has locked the items of a batch. A zero grant means that it has locked nothing.
func (l *Rows) Record(batch routing.Batch, items []routing.Item, mode command.RowLockMode, grant command.LockGrant) error {
	if grant == (command.LockGrant{}) {
		return nil
	}
	unprotected := false
	for _, i := range batch.Items {
		unprotected = unprotected || l.unconfirmed[items[i].ID]
		if id := items[i].ID; l.state.Serializable && !l.has(id, command.ForShare) {
			l.state.Set.MarkLocked(id)
		}
		l.note(items[i].ID, mode, batch.Partition)
	}
	if unprotected {
		return l.lose()
	}
	// The grant comes after its locks. Otherwise Reclaim could run in between, and renew the grant without listing them.
	return l.recordGrant(batch.Partition, grant)
}

// LockBatches locks items at their presumed locations, in ascending partition order. Call it before reading the
// items from a snapshot. With the wait policy LockSkips, it does not wait for objects that other transactions have
// locked, and returns them instead.
func (l *Rows) LockBatches(ctx context.Context, items []routing.Item, batches []routing.Batch, mode command.RowLockMode, wait command.LockWaitPolicy) (skipped []object.ID, err error) {
	// All transactions visit the partitions in the same order, so that two such calls do not deadlock across partitions.
	batches = slices.Clone(batches)
	slices.SortStableFunc(batches, func(a, b routing.Batch) int { return int(a.Partition) - int(b.Partition) })
	for _, batch := range batches {
		request := l.Request(mode, wait)
		for _, i := range batch.Items {
			request.IDs = append(request.IDs, items[i].ID)
		}
		answer, err := l.lockIn(ctx, batch.Partition, request)
		if err != nil {
			return nil, err
		}
		got := routing.Batch{Partition: batch.Partition}
		for n, i := range batch.Items {
			if _, others := slices.BinarySearch(answer.Skipped, n); others {
				skipped = append(skipped, request.IDs[n])
			} else {
				got.Items = append(got.Items, i)
			}
		}
		if len(got.Items) == 0 { // the grant covers only locks in other partitions, and may end with them
			continue
		}
		if err := l.Record(got, items, mode, answer.Grant); err != nil {
			return nil, err
		}
	}
	return skipped, nil
}

func (l *Rows) lockIn(ctx context.Context, p object.PartitionID, request *command.LockRequest) (*command.LockResponse, error) {
	if ctx.Err() != nil { // a free lock never blocks, so check for cancellation here
		return nil, interrupt.Cause(ctx, ctx.Err())
	}
	ctx, stop := routing.WithLockTimeout(ctx, l.timeout)
	defer stop()
	answer, err := l.mgr.deps.Partitions.Lock(ctx, p, request)
	if err != nil {
		return nil, interrupt.Cause(ctx, err)
	}
	if answer.Err != nil {
		return nil, answer.Err
	}
	return answer, nil
}

// UnlockOthers is like UnlockExcept, with a list of the objects to keep. If the list is empty, it also releases the
// escalated ranges that replace only locks taken since.
func (l *Rows) UnlockOthers(ctx context.Context, since int, ids []object.ID) error {
	if slices.EqualFunc(l.takenSince(since), ids, func(lock orderedLock, id object.ID) bool { return lock.id == id }) {
		return nil
	}
	if len(ids) == 0 {
		return l.unlockSince(ctx, since, func(object.ID) bool { return false })
	}
	keep, err := IDSet(ctx, ids)
	if err != nil {
		return err
	}
	for _, id := range ids {
		if id.Table().HoldsCopies() { // UnlockExcept asks about the original
			keep[id.Original()] = true
		}
	}
	return l.UnlockExcept(ctx, since, func(id object.ID) bool { return keep[id] })
}

// IDSet returns the ids as a set. It fails if ctx ends.
func IDSet(ctx context.Context, ids []object.ID) (map[object.ID]bool, error) {
	set := make(map[object.ID]bool, min(len(ids), interrupt.MaxPresized))
	for i, id := range ids {
		if err := interrupt.Poll(ctx, i); err != nil {
			return nil, err
		}
		set[id] = true
	}
	return set, nil
}

// ObjectPartitions maps objects to the partitions in which a search found them. The directory cache may not know
// these locations.
type ObjectPartitions map[object.ID]object.PartitionID

// LockIDs locks objects in the partitions given by found, or otherwise at their presumed locations. FOR UPDATE also locks
// the copies of a reference table's objects.
func (l *Rows) LockIDs(ctx context.Context, stats *routing.Stats, table *catalog.Table, ids []object.ID, found ObjectPartitions, mode command.RowLockMode, wait command.LockWaitPolicy) (skipped []object.ID, err error) {
	if len(ids) == 0 {
		return nil, nil
	}
	var tr routing.Tracker
	if err := tr.Begin(ctx, l.mgr.router, stats, l.state.Set, table, ids); err != nil {
		return nil, err
	}
	for i, id := range ids {
		if part, ok := found[id]; ok {
			tr.Items[i].Partition = part
		}
	}
	if err := tr.Locate(ctx); err != nil {
		return nil, err
	}
	batches, err := tr.Batches(ctx, nil, routing.MaxLockTargets())
	if err != nil {
		return nil, err
	}
	for round, since := 0, l.Count(); ; round++ {
		skipped, err = l.LockBatches(ctx, tr.Items, batches, mode, wait)
		if err != nil || !table.Placement.Replicated || mode.Strength() != command.ForUpdate {
			return skipped, err
		}
		if wait == command.LockSkips || wait == command.LockFails {
			return l.tryCopies(ctx, table, ids, skipped, wait)
		}
		if again, err := l.LockCopies(ctx, table, ids, since, round); err != nil || !again {
			return nil, err
		}
	}
}

// CountAtSavepoint returns the result that Count had at the latest savepoint, or 0 if there is none.
func (l *Rows) CountAtSavepoint() int {
	if len(l.savepoints) == 0 {
		return 0
	}
	return l.savepoints[len(l.savepoints)-1]
}

// LosesDeadlocks reports whether the transaction is the preferred victim of a deadlock.
func (l *Rows) LosesDeadlocks() bool { return l.losesDeadlocks }

// WithTimeout applies the lock_timeout of the latest statement to ctx.
func (l *Rows) WithTimeout(ctx context.Context) (_ context.Context, stop func()) {
	return routing.WithLockTimeout(ctx, l.timeout)
}

// SetTimeout limits later lock waits, until the next statement begins. 0 means no limit.
func (l *Rows) SetTimeout(d time.Duration) { l.timeout = d }

// LockSpilled is like LockIDs, but does not load the writes into the read/write set.
func (l *Rows) LockSpilled(ctx context.Context, table *catalog.Table, rows []spilled.Row) error {
	ids := make([]object.ID, len(rows))
	for i := range rows {
		ids[i] = rows[i].ID
	}
	var tr routing.Tracker
	if err := tr.Begin(ctx, l.mgr.router, nil, nil, table, ids); err != nil {
		return err
	}
	for i := range rows {
		tr.Items[i].Partition = rows[i].At.Partition
	}
	if err := tr.Locate(ctx); err != nil {
		return err
	}
	batches, err := tr.Batches(ctx, nil, routing.MaxLockTargets())
	if err == nil {
		_, err = l.LockBatches(ctx, tr.Items, batches, command.ForNoKeyUpdate, command.LockWaits)
	}
	return err
}

// Timeout returns the limit of lock waits.
func (l *Rows) Timeout() time.Duration { return l.timeout }

// UsedPartition returns a partition that the transaction's commit would involve, or 0.
func (l *Rows) UsedPartition() object.PartitionID {
	if objects := l.state.Set.Objects(); len(objects) > 0 && objects[len(objects)-1].Partition != 0 {
		return objects[len(objects)-1].Partition
	}
	if ranges := l.state.Set.Ranges(); len(ranges) > 0 {
		return ranges[len(ranges)-1].Partition
	}
	if len(l.order) > 0 {
		return l.objects[l.order[len(l.order)-1].id].in
	}
	return 0
}
