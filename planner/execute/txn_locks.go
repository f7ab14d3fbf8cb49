package execute

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"time"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/pgerror"
	"github.com/ssmr/ssmr/internal/rowlocks"
	"github.com/ssmr/ssmr/planner/execute/interrupt"
	"github.com/ssmr/ssmr/planner/execute/routing"
	"github.com/ssmr/ssmr/planner/plan"
)

// maxLocks limits the number of objects that a transaction locks for writing. Further objects are written without
// locks and only validated at COMMIT. READ COMMITTED and replayed transactions must not fail that validation, so
// they are exempt from the limit (see exceedsLimit). Each lock beyond maxLocks charges lockBytes to the session's
// memory.
const (
	maxLocks  = 1 << 16
	lockBytes = 256
)

// rowLocks tracks the locks that a transaction holds. The locks themselves are in the memory of the partition
// leaders.
type rowLocks struct {
	tx      *Transaction
	timeout time.Duration        // lock_timeout of the latest statement
	owner   object.TransactionID // zero until the transaction first needs an id
	objects map[object.ID]heldLock
	countIn map[object.PartitionID]int // number of objects that are locked in each partition
	order   []object.ID                // locked objects, in order of first acquisition
	// savepoints holds the length of l.order at each savepoint.
	savepoints []int
	// keptForRestart is the number of locks, at the end of l.order, that a statement keeps when it is restarted.
	// When the next attempt begins, the number moves to keptFromLastAttempt.
	keptForRestart, keptFromLastAttempt int
	// kept holds the locks from the previous attempt that the current attempt has not requested yet.
	kept map[object.ID]bool
	// ranges holds the partitions in which key ranges are locked. Range locks are held until the transaction ends.
	ranges map[object.PartitionID]bool
	// grants identifies the transaction's locks in each partition. clientRelies is true if the client requested
	// locks (FOR UPDATE), and must therefore get an error if they are lost.
	grants       map[object.PartitionID]command.LockGrant
	clientRelies bool
	// foreignKeyRelies is true if a foreign key depends on the locks, so that COMMIT must fail if they were lost.
	// For example, the lock on a deleted parent row is all that keeps a READ COMMITTED transaction from finding the row
	// and committing a child later. That holds at any isolation level of the delete, whose validation misses such a child.
	foreignKeyRelies bool
	// lost is true if some of the locks in objects may have been lost.
	lost bool
	// unlocking is closed when a background unlock, left behind by a canceled statement, has finished. It is nil if
	// there is none.
	unlocking chan struct{}
}

type heldLock struct {
	mode command.RowLockMode
	in   object.PartitionID
}

// unlockAll releases all locks. It does not wait.
func (l *rowLocks) unlockAll() {
	if !l.owner.IsZero() {
		l.tx.x.deps.Partitions.Unlock(l.owner)
		l.tx.x.tableLocks.Release(l.owner)
		*l = rowLocks{tx: l.tx, timeout: l.timeout, savepoints: make([]int, len(l.savepoints)),
			clientRelies: l.clientRelies, foreignKeyRelies: l.foreignKeyRelies, lost: true}
	}
}

// savepoint records the number of locks for a new savepoint.
func (l *rowLocks) savepoint() { l.savepoints = append(l.savepoints, len(l.order)) }

// release is called after RELEASE SAVEPOINT, with the number of savepoints that remain. It forgets the later
// savepoints and releases no locks.
func (l *rowLocks) release(savepoints int) { l.savepoints = l.savepoints[:savepoints] }

// rollbackTo releases the locks that were acquired after the given savepoint.
func (l *rowLocks) rollbackTo(savepoints int) {
	l.savepoints, l.keptForRestart = l.savepoints[:savepoints], 0
	_ = l.unlockExcept(context.Background(), l.savepoints[savepoints-1], func(object.ID) bool { return false })
}

// keepPastSavepoint makes the current locks survive a rollback to the latest savepoint.
func (l *rowLocks) keepPastSavepoint() { l.savepoints[len(l.savepoints)-1] = len(l.order) }

// unlockExcept releases the locks in l.order[since:], except those for which keep returns true. The lock of a
// copy is kept with that of its original. If ctx ends, it fails and the unprocessed locks stay held.
func (l *rowLocks) unlockExcept(ctx context.Context, since int, keep func(object.ID) bool) (err error) {
	var byPartition map[object.PartitionID][]object.ID
	kept, rest := l.order[:since], l.order[since:]
	for i := 0; len(rest) > 0 && err == nil; i, rest = i+1, rest[1:] {
		if id := rest[0]; keep(id.Original()) {
			kept = append(kept, id)
		} else if held, ok := l.objects[id]; ok {
			if byPartition == nil {
				byPartition = make(map[object.PartitionID][]object.ID)
			}
			byPartition[held.in] = append(byPartition[held.in], id)
			delete(l.objects, id)
			l.countIn[held.in]--
		}
		err = interrupt.Poll(ctx, i)
	}
	l.order = append(kept, rest...)
	return cmp.Or(l.unlockIn(ctx, byPartition), err)
}

// unlockKept releases locks that a statement kept from its previous attempt. Their ids stay in l.order, because
// other code holds indexes into that slice.
func (l *rowLocks) unlockKept(ctx context.Context, ids map[object.ID]bool) error {
	byPartition := make(map[object.PartitionID][]object.ID)
	for id := range ids {
		if held, ok := l.objects[id]; ok {
			byPartition[held.in] = append(byPartition[held.in], id)
			delete(l.objects, id)
			l.countIn[held.in]--
		}
	}
	l.kept = nil
	return l.unlockIn(ctx, byPartition)
}

// unlockIn releases locks in the given partitions. For a large number of locks it waits only until ctx ends, and
// the release then continues in the background.
func (l *rowLocks) unlockIn(ctx context.Context, byPartition map[object.PartitionID][]object.ID) error {
	if len(byPartition) == 0 {
		return nil
	}
	owner, count := l.ownerID(), 0
	for p, ids := range byPartition {
		count += len(ids)
		l.dropGrant(l.grants[p])
	}
	unlock := func() {
		for p, ids := range byPartition {
			l.tx.x.deps.Partitions.UnlockObjects(p, owner, ids)
		}
	}
	if count <= routing.MaxLockTargets {
		unlock()
		return nil
	}
	done := make(chan struct{})
	go func() {
		defer close(done)
		defer l.tx.x.router.RecoverPanic(new(error))
		unlock()
	}()
	select {
	case <-done:
		return nil
	case <-ctx.Done():
		l.unlocking = done
		return context.Cause(ctx)
	}
}

// dropGrant removes the given grant from l.grants for each partition in which the transaction no longer holds locks.
// The next lock in such a partition may come with a different grant, which would otherwise look like a loss of
// locks. Several partitions can have the same grant, because an object that has moved may have been locked in each
// of them.
func (l *rowLocks) dropGrant(grant command.LockGrant) {
	maps.DeleteFunc(l.grants, func(p object.PartitionID, g command.LockGrant) bool {
		return rowlocks.SameGrant(g, grant) && !l.hasIn(p)
	})
}

func (l *rowLocks) hasIn(p object.PartitionID) bool { return l.ranges[p] || l.countIn[p] > 0 }

// note records an acquired lock.
func (l *rowLocks) note(id object.ID, mode command.RowLockMode, in object.PartitionID) {
	held, known := l.objects[id]
	if known {
		l.countIn[held.in]--
	} else {
		l.order = append(l.order, id)
	}
	l.countIn[in]++
	l.objects[id] = heldLock{mode.Stronger(held.mode), in}
	delete(l.kept, id)
}

// request returns a request to lock the objects that a call addresses.
func (l *rowLocks) request(mode command.RowLockMode, wait command.LockWaitPolicy) *command.LockRequest {
	return &command.LockRequest{Owner: l.ownerID(), Mode: mode, Wait: wait}
}

// awaitUnlocked waits for any background unlock to finish, so that the same locks can be requested again.
func (l *rowLocks) awaitUnlocked() {
	if l.unlocking != nil {
		<-l.unlocking
		l.unlocking = nil
	}
}

// ownerID returns the id under which the transaction holds locks, allocating it on first use.
func (l *rowLocks) ownerID() object.TransactionID {
	l.awaitUnlocked()
	if l.owner.IsZero() {
		l.owner = l.tx.x.deps.Partitions.NewTransaction()
		l.objects, l.countIn = make(map[object.ID]heldLock), make(map[object.PartitionID]int)
		l.grants = make(map[object.PartitionID]command.LockGrant)
	}
	return l.owner
}

// record records that a partition has locked the items of a batch.
func (l *rowLocks) record(batch routing.Batch, items []routing.Item, mode command.RowLockMode, grant command.LockGrant) error {
	for _, i := range batch.Items {
		if id := items[i].ID; !l.tx.opts.ReadCommitted && !l.has(id, command.ForShare) {
			l.tx.readWriteSet.MarkLocked(id)
		}
		l.note(items[i].ID, mode, batch.Partition)
	}
	return l.recordGrant(batch.Partition, grant)
}

// fullyLockedPartitions returns the partitions in which every object that the transaction read is locked under the
// given grant. Those reads cannot have changed while the grant was valid.
func (l *rowLocks) fullyLockedPartitions(validGrant command.LockGrant) (parts []object.PartitionID) {
	if validGrant == (command.LockGrant{}) || l.lost || rowlocks.IsCopied(validGrant) {
		return nil
	}
	for p, grant := range l.grants {
		if grant == validGrant && l.tx.readWriteSet.AllReadsLocked(p, func(id object.ID) bool { return l.has(id, command.ForShare) }) {
			parts = append(parts, p)
		}
	}
	return parts
}

// recordGrant records a partition's lock grant. A grant that differs from the previous one means that the earlier
// locks were lost.
func (l *rowLocks) recordGrant(p object.PartitionID, grant command.LockGrant) error {
	before := l.grants[p]
	l.grants[p] = grant
	if before == (command.LockGrant{}) || rowlocks.SameGrant(before, grant) {
		return nil
	}
	if l.lost = true; l.clientRelies {
		return l.tx.LocksLost()
	}
	return nil
}

// LocksLost fails the transaction because its locks were lost.
func (t *Transaction) LocksLost() error {
	if t.failed == nil {
		t.x.locksLost.Add(1)
	}
	return t.fail(errLocksLost())
}

// relyOn records that the transaction must fail if the given lock is lost. It normally ignores a lock that the
// client did not request (plan.Lock.Implied), because COMMIT validates the written row anyway. Under READ COMMITTED,
// losing such a lock fails the transaction too.
func (l *rowLocks) relyOn(lock *plan.Lock) {
	l.clientRelies = l.clientRelies || !lock.Implied || l.tx.opts.ReadCommitted
}

// ReliesOnLocks reports whether the client has requested locks (FOR UPDATE). They may protect something outside the
// database, so the client must get an error if they are lost, even briefly.
func (t *Transaction) ReliesOnLocks() bool { return t.locks.clientRelies }

// attachGrants adds the lock grants that the client or a foreign key relies on to the parts of a commit. It
// adds parts for partitions that would otherwise not participate.
func (l *rowLocks) attachGrants(parts []command.ParticipantPart) []command.ParticipantPart {
	if !l.clientRelies && !l.foreignKeyRelies {
		return parts
	}
	for p, grant := range l.grants {
		if grant == (command.LockGrant{}) {
			continue
		}
		i := slices.IndexFunc(parts, func(s command.ParticipantPart) bool { return s.Partition == p })
		if i < 0 {
			i, parts = len(parts), append(parts, command.ParticipantPart{Partition: p})
		}
		parts[i].Grant = grant
	}
	return parts
}

// confirm verifies that the locks that the client relies on are still held.
func (l *rowLocks) confirm(ctx context.Context) error {
	if !l.clientRelies {
		return nil
	}
	for p := range l.grants {
		answer, err := l.lockIn(ctx, p, l.request(command.ForKeyShare, command.LockWaits))
		if err != nil {
			return err
		}
		if err := l.recordGrant(p, answer.Grant); err != nil {
			return err
		}
	}
	return nil
}

// has reports whether an object is locked in the given mode or a stronger one.
func (l *rowLocks) has(id object.ID, mode command.RowLockMode) bool {
	held := l.objects[id].mode
	return held != 0 && held.Stronger(mode) == held
}

// exceedsLimit reports whether locking count additional objects would exceed maxLocks. If so, the objects must be
// written without locks. READ COMMITTED and replayed transactions have no limit.
func (l *rowLocks) exceedsLimit(count int) bool {
	return len(l.objects)+count > maxLocks && !l.tx.opts.ReadCommitted && !l.tx.opts.Replay
}

// bytes returns the approximate memory of the locks beyond maxLocks, on this node and on the leaders.
func (l *rowLocks) bytes() int64 { return lockBytes * int64(max(0, len(l.objects)-maxLocks)) }

// lockBatches locks items at their presumed locations, in ascending partition order. Call it before reading the
// items from a snapshot. With the wait policy LockSkips, it does not wait for objects that other transactions have
// locked, and returns them instead.
func (l *rowLocks) lockBatches(ctx context.Context, items []routing.Item, batches []routing.Batch, mode command.RowLockMode, wait command.LockWaitPolicy) (skipped []object.ID, err error) {
	batches = slices.Clone(batches)
	slices.SortStableFunc(batches, func(a, b routing.Batch) int { return int(a.Partition) - int(b.Partition) })
	for _, batch := range batches {
		request := l.request(mode, wait)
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
		if err := l.record(got, items, mode, answer.Grant); err != nil {
			return nil, err
		}
	}
	return skipped, nil
}

func (l *rowLocks) lockIn(ctx context.Context, p object.PartitionID, request *command.LockRequest) (*command.LockResponse, error) {
	if ctx.Err() != nil { // a free lock never blocks, so check for cancellation here
		return nil, interrupt.Cause(ctx, ctx.Err())
	}
	ctx, stop := routing.WithLockTimeout(ctx, l.timeout)
	defer stop()
	answer, err := l.tx.x.deps.Partitions.Lock(ctx, p, request)
	if err != nil {
		return nil, interrupt.Cause(ctx, err)
	}
	if answer.Err != nil {
		return nil, answer.Err
	}
	return answer, nil
}

// lockInOrder is like lockIDs, but behaves as if it locked the objects one by one: while it waits for an object, it
// holds none of the later ones. Applications rely on this to avoid deadlocks. Uncontended objects are still locked
// in batches.
func (l *rowLocks) lockInOrder(ctx context.Context, stats *routing.Stats, table *catalog.Table, ids []object.ID, found objectPartitions, mode command.RowLockMode) error {
	const afterWaiting = 64 // batch size after a wait; small, to avoid releasing many locks repeatedly
	all, kept := ids, maps.Clone(l.kept)
	for limit := len(ids); len(ids) > 0; {
		since, tried := len(l.order), ids[:min(limit, len(ids))]
		skipped, err := l.lockIDs(ctx, stats, table, tried, found, mode, command.LockSkips)
		if err != nil {
			return err
		}
		if len(skipped) == 0 {
			ids, limit = ids[len(tried):], 2*limit
			continue
		}
		others, err := idSet(ctx, skipped)
		if err != nil {
			return err
		}
		first := slices.IndexFunc(tried, func(id object.ID) bool { return others[id] })
		if err := l.unlockOthers(ctx, since, tried[:first]); err != nil {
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
		if _, err := l.lockIDs(ctx, stats, table, tried[first:first+1], found, mode, command.LockWaits); err != nil {
			return err
		}
		ids, limit = ids[first+1:], afterWaiting
	}
	return nil
}

// unlockOthers is like unlockExcept, with a list of the objects to keep.
func (l *rowLocks) unlockOthers(ctx context.Context, since int, ids []object.ID) error {
	keep, err := idSet(ctx, ids)
	if err != nil {
		return err
	}
	return l.unlockExcept(ctx, since, func(id object.ID) bool { return keep[id] })
}

func idSet(ctx context.Context, ids []object.ID) (map[object.ID]bool, error) {
	set := make(map[object.ID]bool, min(len(ids), maxPresized))
	for i, id := range ids {
		if err := interrupt.Poll(ctx, i); err != nil {
			return nil, err
		}
		set[id] = true
	}
	return set, nil
}

// objectPartitions maps objects to the partitions in which a search found them. The directory cache may not know
// these locations.
type objectPartitions map[object.ID]object.PartitionID

// lockIDs locks objects in the partitions given by found, or otherwise at their presumed locations. FOR UPDATE also locks
// the copies of a reference table's objects.
func (l *rowLocks) lockIDs(ctx context.Context, stats *routing.Stats, table *catalog.Table, ids []object.ID, found objectPartitions, mode command.RowLockMode, wait command.LockWaitPolicy) (skipped []object.ID, err error) {
	if len(ids) == 0 {
		return nil, nil
	}
	var tr routing.Tracker
	if err := tr.Begin(ctx, l.tx.x.router, stats, l.tx.readWriteSet, table, ids); err != nil {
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
	batches, err := tr.Batches(ctx, nil, routing.MaxLockTargets)
	if err != nil {
		return nil, err
	}
	skipped, err = l.lockBatches(ctx, tr.Items, batches, mode, wait)
	if err != nil || !table.Placement.Replicated || mode != command.ForUpdate {
		return skipped, err
	}
	others, err := idSet(ctx, skipped)
	if err != nil {
		return nil, err
	}
	inUse, err := l.tx.copies.lockCopies(ctx, table, slices.DeleteFunc(slices.Clone(ids), func(id object.ID) bool { return others[id] }), wait)
	return append(skipped, inUse...), err
}

func errNoWait(table string) *pgerror.Error {
	return pgerror.New(pgerror.LockNotAvailable, "could not obtain lock on row in relation %q", table)
}

func errLocksLost() *pgerror.Error {
	return pgerror.New(pgerror.SerializationFailure, "the locks of this transaction were lost").
		WithDetail("The node that held the locks, or this node, was unreachable for too long. The transaction did not take effect.").
		WithHint(retryHint)
}
