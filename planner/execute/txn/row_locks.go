package txn

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/coordination/rowlocks"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/internal/testhooks/planted"
	"github.com/ssmr/ssmr/planner/execute/interrupt"
	"github.com/ssmr/ssmr/planner/execute/routing"
	"github.com/ssmr/ssmr/planner/execute/txn/txnstate"
	"github.com/ssmr/ssmr/planner/plan"
)

// MaxLocks is the default of Config.RowLocks. Each lock beyond it charges lockBytes to the session's memory.
const (
	MaxLocks  = 1 << 16
	lockBytes = 256
)

// RowLocks tracks the locks that a transaction holds. The locks themselves are in the memory of the partition
// leaders.
type RowLocks struct {
	// mu excludes Reclaim. It is held to use grants, and to change objects, alsoIn and spans.
	mu sync.Mutex

	tx         *Transaction
	timeout    time.Duration        // lock_timeout of the latest statement
	owner      object.TransactionID // zero until the transaction first needs an id
	objects    map[object.ID]heldLock
	countIn    map[object.PartitionID]int // number of objects and tables that are locked in each partition
	order      []orderedLock              // the keys of objects, sorted by mark
	acquired   int                        // see Count
	escalation escalationState
	// alsoIn holds the other partitions in which an object was locked before. They stay in countIn, because only their
	// grants can show that the lock was never interrupted.
	alsoIn map[object.ID][]object.PartitionID
	// savepoints holds the result of Count at each savepoint.
	savepoints []int
	// keptForRestart marks the first lock that a statement keeps when it is restarted, or is 0.
	// When the next attempt begins, the mark moves to keptFromLastAttempt.
	keptForRestart, keptFromLastAttempt int
	// kept holds the locks from the previous attempt that the current attempt has not requested yet.
	kept map[object.ID]bool
	// ranges holds the partitions in which key ranges are locked. Range locks are held until the transaction ends.
	ranges map[object.PartitionID]bool
	spans  map[heldSpan]struct{} // all locked key ranges, including those of table locks
	// grants identifies the transaction's locks in each partition. clientRelies is true if the client requested
	// locks (FOR UPDATE), which matter even if the transaction writes nothing.
	grants       map[object.PartitionID]command.LockGrant
	clientRelies bool
	// lost is true if some of the locks in objects may have been lost.
	lost bool
	// unlocking is closed when a background unlock, left behind by a canceled statement, has finished. It is nil if
	// there is none.
	unlocking chan struct{}
}

type heldLock struct {
	mode     command.RowLockMode
	inserted bool // see markInserted
	in       object.PartitionID
}

type heldSpan struct {
	span command.Span
	mode command.RowLockMode
	in   object.PartitionID
}

type orderedLock struct {
	id   object.ID
	mark int // the result of Count just before the lock was first acquired
}

// takenSince returns the end of l.order that has the locks taken after Count returned mark.
func (l *RowLocks) takenSince(mark int) []orderedLock {
	first, _ := slices.BinarySearchFunc(l.order, mark, func(lock orderedLock, mark int) int { return lock.mark - mark })
	return l.order[first:]
}

// compactOrder removes the forgotten locks from l.order.
func (l *RowLocks) compactOrder() {
	l.order = slices.DeleteFunc(l.order, func(lock orderedLock) bool { return l.objects[lock.id].mode == 0 })
}

// unlockAll releases all locks. It waits for other nodes only if the transaction has sent them a claim.
func (l *RowLocks) unlockAll() {
	if !l.owner.IsZero() && l.tx.loan == nil {
		l.tx.mgr.deps.Partitions.Unlock(l.owner)
		l.tx.Tables.unlockAll()
		*l = RowLocks{tx: l.tx, timeout: l.timeout, savepoints: make([]int, len(l.savepoints)),
			clientRelies: l.clientRelies, lost: true}
	}
}

// savepoint marks the locks that precede a new savepoint.
func (l *RowLocks) savepoint() {
	l.savepoints = append(l.savepoints, l.Count())
}

// release is called after RELEASE SAVEPOINT, with the number of savepoints that remain. It forgets the later
// savepoints and releases no locks.
func (l *RowLocks) release(savepoints int) {
	l.savepoints = l.savepoints[:savepoints]
}

// rollbackTo releases the locks that were acquired after the given savepoint.
func (l *RowLocks) rollbackTo(savepoints int) {
	l.release(savepoints)
	l.keptForRestart = 0
	_ = l.UnlockOthers(context.Background(), l.savepoints[savepoints-1], nil)
}

// KeepPastSavepoint makes the current locks survive a rollback to the latest savepoint.
func (l *RowLocks) KeepPastSavepoint() { l.savepoints[len(l.savepoints)-1] = l.Count() }

// UnlockExcept releases the locks taken after Count returned since, except those for which keep returns true. The lock
// of a copy is kept with that of its original, and escalated ranges are always kept. If ctx ends, it fails and the
// unprocessed locks stay held.
func (l *RowLocks) UnlockExcept(ctx context.Context, since int, keep func(object.ID) bool) error {
	return l.unlockSince(ctx, since, func(id object.ID) bool { return rowlocks.IsRangeName(id) || keep(id.Original()) })
}

func (l *RowLocks) unlockSince(ctx context.Context, since int, keep func(object.ID) bool) (err error) {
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

// addByPartition adds an object to the lists of the partitions in which it is locked.
func (l *RowLocks) addByPartition(id object.ID, byPartition map[object.PartitionID][]object.ID) {
	if held, ok := l.objects[id]; ok {
		byPartition[held.in] = append(byPartition[held.in], id)
	}
	for _, p := range l.alsoIn[id] {
		byPartition[p] = append(byPartition[p], id)
	}
}

// forget removes the record of an object's lock, except from l.order.
func (l *RowLocks) forget(id object.ID) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if held, ok := l.objects[id]; ok {
		l.countIn[held.in]--
	}
	for _, p := range l.alsoIn[id] {
		l.countIn[p]--
	}
	delete(l.objects, id)
	delete(l.alsoIn, id)
	delete(l.kept, id)
}

// unlockIn releases locks in the given partitions. For a large number of locks it waits only until ctx ends, and
// the release then continues in the background.
func (l *RowLocks) unlockIn(ctx context.Context, byPartition map[object.PartitionID][]object.ID) error {
	if len(byPartition) == 0 {
		return nil
	}
	owner, count := l.ownerID(), 0
	for p, ids := range byPartition {
		count += len(ids)
		l.dropGrant(p)
	}
	unlock := func() {
		for p, ids := range byPartition {
			l.tx.mgr.deps.Partitions.UnlockObjects(p, owner, ids)
		}
	}
	if count <= routing.MaxLockTargets() || l.tx.loan != nil { // no release may outlive a delegated statement
		unlock()
		return nil
	}
	done := make(chan struct{})
	go func() {
		defer close(done)
		defer l.tx.mgr.router.RecoverPanic(new(error))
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

// dropGrant removes the grant of a partition from l.grants for each partition in which the transaction no longer holds locks.
// The next lock in such a partition may come with a different grant, which would otherwise look like a loss of
// locks. Several partitions can have the same grant, because an object that has moved may have been locked in each
// of them.
func (l *RowLocks) dropGrant(of object.PartitionID) {
	l.mu.Lock()
	defer l.mu.Unlock()
	grant := l.grants[of]
	maps.DeleteFunc(l.grants, func(p object.PartitionID, g command.LockGrant) bool {
		return rowlocks.SameGrant(g, grant) && !l.hasIn(p)
	})
}

func (l *RowLocks) hasIn(p object.PartitionID) bool { return l.ranges[p] || l.countIn[p] > 0 }

// note records an acquired lock.
func (l *RowLocks) note(id object.ID, mode command.RowLockMode, in object.PartitionID) {
	l.mu.Lock()
	defer l.mu.Unlock()
	held, known := l.objects[id]
	switch i := slices.Index(l.alsoIn[id], in); {
	case !known:
		l.order = append(l.order, orderedLock{id, l.Count()})
		l.acquired++
		l.countIn[in]++
	case i >= 0:
		l.alsoIn[id][i] = held.in
	case held.in != in:
		if l.alsoIn == nil {
			l.alsoIn = make(map[object.ID][]object.PartitionID)
		}
		l.alsoIn[id] = append(l.alsoIn[id], held.in)
		l.countIn[in]++
	}
	l.objects[id] = heldLock{mode.Stronger(held.mode), held.inserted, in}
	delete(l.kept, id)
}

// Request returns a request to lock the objects that a call addresses.
func (l *RowLocks) Request(mode command.RowLockMode, wait command.LockWaitPolicy) *command.LockRequest {
	return &command.LockRequest{Owner: l.ownerID(), Mode: mode, Wait: wait}
}

// awaitUnlocked waits for any background unlock to finish, so that the same locks can be requested again.
func (l *RowLocks) awaitUnlocked() {
	if l.unlocking != nil {
		<-l.unlocking
		l.unlocking = nil
	}
}

// ownerID returns the id under which the transaction holds locks, allocating it on first use.
func (l *RowLocks) ownerID() object.TransactionID {
	l.awaitUnlocked()
	if l.owner.IsZero() {
		if l.tx.opts.LosesDeadlocks {
			l.setOwner(l.tx.mgr.deps.Partitions.NewRestartableTransaction())
		} else {
			l.setOwner(l.tx.mgr.deps.Partitions.NewTransaction())
		}
		l.tx.mgr.deps.Partitions.SetReclaimer(l.owner, l)
	}
	return l.owner
}

func (l *RowLocks) setOwner(owner object.TransactionID) {
	l.owner, l.grants = owner, make(map[object.PartitionID]command.LockGrant)
	l.objects, l.countIn = make(map[object.ID]heldLock), make(map[object.PartitionID]int)
}

// Record records that a partition has locked the items of a batch. A zero grant means that it has locked nothing.
func (l *RowLocks) Record(batch routing.Batch, items []routing.Item, mode command.RowLockMode, grant command.LockGrant) error {
	if grant == (command.LockGrant{}) {
		return nil
	}
	for _, i := range batch.Items {
		if id := items[i].ID; l.tx.ValidatesReads() && !l.has(id, command.ForShare) {
			l.tx.readWriteSet.MarkLocked(id)
		}
		l.note(items[i].ID, mode, batch.Partition)
	}
	return l.recordGrant(batch.Partition, grant)
}

// fullyLockedPartitions returns the partitions in which every object that the transaction read is locked under the
// given grant. Those reads cannot have changed while the grant was valid.
func (l *RowLocks) fullyLockedPartitions(validGrant command.LockGrant) (parts []object.PartitionID) {
	if validGrant == (command.LockGrant{}) || l.lost || rowlocks.IsCopied(validGrant) {
		return nil
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	for p, grant := range l.grants {
		if grant == validGrant && l.tx.readWriteSet.AllReadsLocked(p, func(id object.ID) bool { return l.has(id, command.ForShare) }) {
			parts = append(parts, p)
		}
	}
	return parts
}

// recordGrant records a partition's lock grant. A grant that differs from the previous one means that the earlier
// locks were lost.
func (l *RowLocks) recordGrant(p object.PartitionID, grant command.LockGrant) error {
	l.mu.Lock()
	before := l.grants[p]
	l.grants[p] = grant
	l.mu.Unlock()
	if before == (command.LockGrant{}) || rowlocks.SameGrant(before, grant) {
		return nil
	}
	if planted.Is(planted.LostWriteLock) && !l.clientRelies {
		return nil
	}
	l.lost = true
	return l.tx.FailWithLostLocks()
}

// RelyOn records that the transaction must not be replayed, and must verify its locks even if it writes nothing. A serializable
// transaction ignores a lock that the client did not request (plan.Lock.Implied), because it validates the row anyway.
func (l *RowLocks) RelyOn(lock *plan.Lock) {
	l.clientRelies = l.clientRelies || !lock.Implied || l.tx.BelowSerializable()
}

// ReliesOnLocks reports whether the client has requested locks (FOR UPDATE). They may protect something outside the
// database, so the client must get an error if they are lost, even briefly.
func (t *Transaction) ReliesOnLocks() bool { return t.Locks.clientRelies }

// LostLocks reports whether the transaction has failed because a leader no longer had its locks.
func (t *Transaction) LostLocks() bool { return t.lostLocks }

// attachGrants adds the lock grants to the parts of a commit, which then fails if any lock was lost. It
// adds parts for partitions that would otherwise not participate.
func (l *RowLocks) attachGrants(ctx context.Context, parts []command.ParticipantPart) ([]command.ParticipantPart, error) {
	if planted.Is(planted.LostWriteLock) && !l.clientRelies {
		return parts, nil
	}
	if l.hasCopiedGrant() {
		if err := l.verify(ctx); err != nil {
			return nil, err
		}
	}
	l.mu.Lock()
	defer l.mu.Unlock()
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
	return parts, nil
}

func (l *RowLocks) hasCopiedGrant() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, grant := range l.grants {
		if rowlocks.IsCopied(grant) {
			return true
		}
	}
	return false
}

// confirm verifies that the locks that the client relies on are still held.
func (l *RowLocks) confirm(ctx context.Context) error {
	if !l.clientRelies {
		return nil
	}
	return l.verify(ctx)
}

// verify fails the transaction if it has lost locks.
func (l *RowLocks) verify(ctx context.Context) error {
	if held, err := l.stillHeld(ctx); err != nil || held {
		return err
	}
	l.lost = true
	return l.tx.FailWithLostLocks()
}

// stillHeld asks the leaders whether the transaction has all its locks. If so, it completes l.grants (see rowlocks.Verify).
func (l *RowLocks) stillHeld(ctx context.Context) (bool, error) {
	ask := func(p object.PartitionID) (*command.LockResponse, error) {
		if err := l.tx.mgr.router.AwaitLayout(ctx, p); err != nil {
			return nil, err
		}
		return l.lockIn(ctx, p, l.Request(command.ForKeyShare, command.LockWaits))
	}
	for { // only another change of leader repeats the loop
		old := l.currentGrants()
		grants := maps.Clone(old)
		if held, err := rowlocks.Verify(grants, ask); err != nil || l.swapGrants(old, grants) {
			return held, err
		}
	}
}

// has reports whether an object is locked in the given mode or a stronger one.
func (l *RowLocks) has(id object.ID, mode command.RowLockMode) bool {
	held := l.objects[id].mode
	return held != 0 && held.Stronger(mode) == held
}

// bytes returns the approximate memory of the locks beyond MaxLocks, on this node and on the leaders.
func (l *RowLocks) bytes() int64 {
	return lockBytes * int64(max(0, len(l.objects)+len(l.spans)-MaxLocks))
}

// LockBatches locks items at their presumed locations, in ascending partition order. Call it before reading the
// items from a snapshot. With the wait policy LockSkips, it does not wait for objects that other transactions have
// locked, and returns them instead.
func (l *RowLocks) LockBatches(ctx context.Context, items []routing.Item, batches []routing.Batch, mode command.RowLockMode, wait command.LockWaitPolicy) (skipped []object.ID, err error) {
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

func (l *RowLocks) lockIn(ctx context.Context, p object.PartitionID, request *command.LockRequest) (*command.LockResponse, error) {
	if ctx.Err() != nil { // a free lock never blocks, so check for cancellation here
		return nil, interrupt.Cause(ctx, ctx.Err())
	}
	ctx, stop := routing.WithLockTimeout(ctx, l.timeout)
	defer stop()
	answer, err := l.tx.mgr.deps.Partitions.Lock(ctx, p, request)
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
func (l *RowLocks) UnlockOthers(ctx context.Context, since int, ids []object.ID) error {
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
func (l *RowLocks) LockIDs(ctx context.Context, stats *routing.Stats, table *catalog.Table, ids []object.ID, found ObjectPartitions, mode command.RowLockMode, wait command.LockWaitPolicy) (skipped []object.ID, err error) {
	if len(ids) == 0 {
		return nil, nil
	}
	var tr routing.Tracker
	if err := tr.Begin(ctx, l.tx.mgr.router, stats, l.tx.readWriteSet, table, ids); err != nil {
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
			return l.tx.Copies.tryCopies(ctx, table, ids, skipped, wait)
		}
		if again, err := l.tx.Copies.LockCopies(ctx, table, ids, since, round); err != nil || !again {
			return nil, err
		}
	}
}

func errLocksLost() *pgerror.Error {
	return pgerror.New(pgerror.SerializationFailure, "the locks of this transaction were lost").
		WithDetail("The node that held the locks, or this node, was unreachable for too long. The transaction did not take effect.").
		WithHint(txnstate.RetryHint)
}

// Count returns a positive number that grows with each new lock. It marks the point from which UnlockExcept and
// UnlockOthers release locks.
func (l *RowLocks) Count() int { return l.acquired + 1 }

// CountAtSavepoint returns the result that Count had at the latest savepoint.
func (l *RowLocks) CountAtSavepoint() int { return l.savepoints[len(l.savepoints)-1] }

// HoldsIn reports whether an object is locked in partition p, in the given mode or a stronger one.
func (l *RowLocks) HoldsIn(p object.PartitionID, id object.ID, mode command.RowLockMode) bool {
	return l.has(id, mode) && l.objects[id].in == p
}

// WithTimeout applies the lock_timeout of the latest statement to ctx.
func (l *RowLocks) WithTimeout(ctx context.Context) (_ context.Context, stop func()) {
	return routing.WithLockTimeout(ctx, l.timeout)
}

// SetTimeout limits later lock waits, until the next statement begins. 0 means no limit.
func (l *RowLocks) SetTimeout(d time.Duration) { l.timeout = d }
