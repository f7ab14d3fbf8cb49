package execute

import (
	"cmp"
	"context"
	"maps"
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/pgerror"
	"github.com/ssmr/ssmr/planner/plan"
)

// maxLocks bounds the objects that a transaction locks to write them. What it writes beyond that is only checked at COMMIT, unless it
// must not fail there (see locksNoMore). Each lock beyond it takes lockBytes from the session's memory.
const (
	maxLocks  = 1 << 16
	lockBytes = 256
)

// rowLocks is what a transaction has locked, in the memory of the partitions' leaders.
type rowLocks struct {
	owner   object.TransactionID // zero: nothing yet
	objects map[object.ID]heldLock
	order   []object.ID // as they were locked first
	// savepoints tells for each savepoint how many there were.
	savepoints []int
	// forNext are so many of the last ones that a statement which is started over has kept; fromLast is that for its next start.
	forNext, fromLast int
	// kept are those from the last start that the present one has not asked for yet.
	kept map[object.ID]bool
	// ranges are the partitions in which it has locked ranges. They stay locked until it ends.
	ranges map[object.PartitionID]bool
	// grants name the locks of each partition. relies says that the client has asked for some
	// (FOR UPDATE): then it is told where they are lost.
	grants map[object.PartitionID]command.LockGrant
	relies bool
	// upholds says that a foreign key rests on them. READ COMMITTED looks for the children of a parent once, under its lock, and
	// whoever writes a child has to keep it from that. COMMIT fails where they were lost.
	upholds bool
	// lost says that some of objects may not be locked any more.
	lost bool
	// unlocking is closed when the locks are gone that an ended statement has not waited for; nil: there are none.
	unlocking chan struct{}
}

type heldLock struct {
	mode command.RowLock
	in   object.PartitionID
}

// unlockSince gives up what was locked since the newest of so many savepoints.
func (t *Transaction) unlockSince(savepoints int) {
	t.locks.savepoints, t.locks.forNext = t.locks.savepoints[:savepoints], 0
	_ = t.unlockBut(context.Background(), t.locks.savepoints[savepoints-1], func(object.ID) bool { return false })
}

// keepLocks has what is locked stay so where the newest savepoint is gone back to.
func (t *Transaction) keepLocks() { t.locks.savepoints[len(t.locks.savepoints)-1] = len(t.locks.order) }

// unlockBut gives up what was locked since there were so many locks, but for what keep names. Where ctx ends it fails,
// and what it has not come to stays locked.
func (t *Transaction) unlockBut(ctx context.Context, since int, keep func(object.ID) bool) (err error) {
	l := &t.locks
	var byPartition map[object.PartitionID][]object.ID
	kept, rest := l.order[:since], l.order[since:]
	for i := 0; len(rest) > 0 && err == nil; i, rest = i+1, rest[1:] {
		if id := rest[0]; keep(id) {
			kept = append(kept, id)
		} else if held, ok := l.objects[id]; ok {
			if byPartition == nil {
				byPartition = make(map[object.PartitionID][]object.ID)
			}
			byPartition[held.in] = append(byPartition[held.in], id)
			delete(l.objects, id)
		}
		err = look(ctx, i)
	}
	l.order = append(kept, rest...)
	return cmp.Or(t.unlockIn(ctx, byPartition), err)
}

// unlockKept gives up locks that a statement has kept from its last start. They stay in the order, whose places others remember.
func (t *Transaction) unlockKept(ctx context.Context, ids map[object.ID]bool) error {
	l := &t.locks
	byPartition := make(map[object.PartitionID][]object.ID)
	for id := range ids {
		if held, ok := l.objects[id]; ok {
			byPartition[held.in] = append(byPartition[held.in], id)
			delete(l.objects, id)
		}
	}
	l.kept = nil
	return t.unlockIn(ctx, byPartition)
}

// unlockIn has partitions give up locks. For many it waits only until ctx ends: then that goes on behind the statement.
func (t *Transaction) unlockIn(ctx context.Context, byPartition map[object.PartitionID][]object.ID) error {
	if len(byPartition) == 0 {
		return nil
	}
	l, owner, count := &t.locks, t.owner(), 0
	for p, ids := range byPartition {
		count += len(ids)
		l.dropGrant(l.grants[p])
	}
	unlock := func() {
		for p, ids := range byPartition {
			t.x.deps.Partitions.UnlockObjects(p, owner, ids)
		}
	}
	if count <= maxLockTargets {
		unlock()
		return nil
	}
	done := make(chan struct{})
	go func() {
		defer close(done)
		defer t.x.caught(new(error))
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

// dropGrant forgets a grant for the partitions in which nothing is locked any more: the next may be another one. An object
// may have been locked in several of them, since it has moved.
func (l *rowLocks) dropGrant(grant command.LockGrant) {
	maps.DeleteFunc(l.grants, func(p object.PartitionID, g command.LockGrant) bool { return g == grant && !l.hasIn(p) })
}

func (l *rowLocks) hasIn(p object.PartitionID) bool {
	if l.ranges[p] {
		return true
	}
	for _, held := range l.objects {
		if held.in == p {
			return true
		}
	}
	return false
}

// note takes a lock in.
func (l *rowLocks) note(id object.ID, mode command.RowLock, in object.PartitionID) {
	held, known := l.objects[id]
	if !known {
		l.order = append(l.order, id)
	}
	l.objects[id] = heldLock{mode.And(held.mode), in}
	delete(l.kept, id)
}

// lockRequest asks for locks on what a call names.
func (t *Transaction) lockRequest(mode command.RowLock, wait command.LockWait) *command.LockRequest {
	return &command.LockRequest{Owner: t.owner(), Mode: mode, Wait: wait}
}

// awaitUnlocked waits until the locks are gone that were given up: they may be asked for again.
func (l *rowLocks) awaitUnlocked() {
	if l.unlocking != nil {
		<-l.unlocking
		l.unlocking = nil
	}
}

// owner is who has the transaction's locks.
func (t *Transaction) owner() object.TransactionID {
	t.locks.awaitUnlocked()
	if t.locks.owner.IsZero() {
		t.locks.owner = t.x.deps.Partitions.NewTransaction()
		t.locks.objects = make(map[object.ID]heldLock)
		t.locks.grants = make(map[object.PartitionID]command.LockGrant)
	}
	return t.locks.owner
}

// locked notes that a partition has locked items.
func (t *Transaction) locked(g group, items []item, mode command.RowLock, grant command.LockGrant) error {
	for _, i := range g.at {
		if id := items[i].ID; !t.opts.ReadCommitted && !t.locks.has(id, command.ForShare) {
			t.print.Locked(id)
		}
		t.locks.note(items[i].ID, mode, g.part)
	}
	return t.granted(g.part, grant)
}

// guarded are partitions in which nothing has changed until a moment at which a grant stood: everything that was
// read there is locked by it.
func (t *Transaction) guarded(standing command.LockGrant) (parts []object.PartitionID) {
	if standing == (command.LockGrant{}) || t.locks.lost {
		return nil
	}
	for p, grant := range t.locks.grants {
		if grant == standing && t.print.Guarded(p, func(id object.ID) bool { return t.locks.has(id, command.ForShare) }) {
			parts = append(parts, p)
		}
	}
	return parts
}

// granted takes what names a partition's locks: another grant than before says that those of
// before were lost.
func (t *Transaction) granted(p object.PartitionID, grant command.LockGrant) error {
	before := t.locks.grants[p]
	t.locks.grants[p] = grant
	if before == (command.LockGrant{}) || before == grant {
		return nil
	}
	if t.locks.lost = true; t.locks.relies {
		return t.LocksLost()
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

// relyOn notes that rows are locked so. What is locked only to be written COMMIT checks, unless the transaction reads what is committed.
func (t *Transaction) relyOn(lock *plan.Lock) {
	t.locks.relies = t.locks.relies || !lock.Implied || t.opts.ReadCommitted
}

// ReliesOnLocks reports whether the client has asked for locks (FOR UPDATE). They may guard
// something beside the database: it has to hear where they are lost, if only for a moment.
func (t *Transaction) ReliesOnLocks() bool { return t.locks.relies }

// relying adds to what is committed which locks the client or a foreign key relies on, also in partitions that
// have no other part in it.
func (t *Transaction) relying(shares []command.Share) []command.Share {
	if !t.locks.relies && !t.locks.upholds {
		return shares
	}
	for p, grant := range t.locks.grants {
		if grant == (command.LockGrant{}) {
			continue
		}
		i := slices.IndexFunc(shares, func(s command.Share) bool { return s.Partition == p })
		if i < 0 {
			i, shares = len(shares), append(shares, command.Share{Partition: p})
		}
		shares[i].Grant = grant
	}
	return shares
}

// confirmLocks asks whether the locks that the client relies on are there still.
func (t *Transaction) confirmLocks(ctx context.Context) error {
	if !t.locks.relies {
		return nil
	}
	for p := range t.locks.grants {
		answer, err := t.lockIn(ctx, p, t.lockRequest(command.ForKeyShare, command.LockWaits))
		if err != nil {
			return err
		}
		if err := t.granted(p, answer.Grant); err != nil {
			return err
		}
	}
	return nil
}

// has reports whether an object is locked so, or more strongly.
func (l *rowLocks) has(id object.ID, mode command.RowLock) bool {
	held := l.objects[id].mode
	return held != 0 && held.And(mode) == held
}

// locksNoMore reports whether so many more objects are written without locks.
func (t *Transaction) locksNoMore(count int) bool {
	return len(t.locks.objects)+count > maxLocks && !t.opts.ReadCommitted && !t.opts.Replay
}

// bytes is about what the locks beyond maxLocks take, here and in the leaders.
func (l *rowLocks) bytes() int64 { return lockBytes * int64(max(0, len(l.objects)-maxLocks)) }

// lockGroups locks items where they are believed to live, before they are read from a snapshot:
// partition by partition, ascending. skipped are those that others have locked, where wait is
// LockSkips.
func (j *job) lockGroups(ctx context.Context, groups []group, mode command.RowLock, wait command.LockWait) (skipped []object.ID, err error) {
	groups = slices.Clone(groups)
	slices.SortStableFunc(groups, func(a, b group) int { return int(a.part) - int(b.part) })
	for _, g := range groups {
		request := j.tx.lockRequest(mode, wait)
		for _, i := range g.at {
			request.IDs = append(request.IDs, j.items[i].ID)
		}
		answer, err := j.tx.lockIn(ctx, g.part, request)
		if err != nil {
			return nil, err
		}
		got := group{part: g.part}
		for n, i := range g.at {
			if _, others := slices.BinarySearch(answer.Skipped, n); others {
				skipped = append(skipped, request.IDs[n])
			} else {
				got.at = append(got.at, i)
			}
		}
		if len(got.at) == 0 { // the grant is of locks in other partitions, and may end with these
			continue
		}
		if err := j.tx.locked(got, j.items, mode, answer.Grant); err != nil {
			return nil, err
		}
	}
	return skipped, nil
}

func (t *Transaction) lockIn(ctx context.Context, p object.PartitionID, request *command.LockRequest) (*command.LockAnswer, error) {
	if ctx.Err() != nil { // a lock that is free waits for nothing, and there may be a hundred calls
		return nil, interrupted(ctx, ctx.Err())
	}
	ctx, stop := lockTime(ctx, t.lockTime)
	defer stop()
	answer, err := t.x.deps.Partitions.Lock(ctx, p, request)
	if err != nil {
		return nil, interrupted(ctx, err)
	}
	if answer.Err != nil {
		return nil, answer.Err
	}
	return answer, nil
}

// lockInOrder is lockIDs that waits as if it locked one object after another: it holds none of the later ones meanwhile. That is how
// applications avoid deadlocks. What is free is locked many at a time.
func (t *Transaction) lockInOrder(ctx context.Context, f *facts, table *catalog.Table, ids []object.ID, found foundIn, mode command.RowLock) error {
	const afterWaiting = 64 // are tried next, so that not all are given up again and again
	all, kept := ids, maps.Clone(t.locks.kept)
	for most := len(ids); len(ids) > 0; {
		since, tried := len(t.locks.order), ids[:min(most, len(ids))]
		skipped, err := t.lockIDs(ctx, f, table, tried, found, mode, command.LockSkips)
		if err != nil {
			return err
		}
		if len(skipped) == 0 {
			ids, most = ids[len(tried):], 2*most
			continue
		}
		others, err := idSet(ctx, skipped)
		if err != nil {
			return err
		}
		first := slices.IndexFunc(tried, func(id object.ID) bool { return others[id] })
		if err := t.unlockOthers(ctx, since, tried[:first]); err != nil {
			return err
		}
		if kept != nil { // the rows may be others than at the last start
			for _, id := range all[:len(all)-len(ids)+first] {
				delete(kept, id)
			}
			if err := t.unlockKept(ctx, kept); err != nil {
				return err
			}
			kept = nil
		}
		if _, err := t.lockIDs(ctx, f, table, tried[first:first+1], found, mode, command.LockWaits); err != nil {
			return err
		}
		ids, most = ids[first+1:], afterWaiting
	}
	return nil
}

// unlockOthers is unlockBut that keeps a list of objects.
func (t *Transaction) unlockOthers(ctx context.Context, since int, ids []object.ID) error {
	keep, err := idSet(ctx, ids)
	if err != nil {
		return err
	}
	return t.unlockBut(ctx, since, func(id object.ID) bool { return keep[id] })
}

func idSet(ctx context.Context, ids []object.ID) (map[object.ID]bool, error) {
	set := make(map[object.ID]bool, min(len(ids), maxPresized))
	for i, id := range ids {
		if err := look(ctx, i); err != nil {
			return nil, err
		}
		set[id] = true
	}
	return set, nil
}

// foundIn tells in which partitions a search has found objects: the node's cache may not know.
type foundIn map[object.ID]object.PartitionID

// lockIDs locks objects where they were found, and others where they live as far as the node knows.
func (t *Transaction) lockIDs(ctx context.Context, f *facts, table *catalog.Table, ids []object.ID, found foundIn, mode command.RowLock, wait command.LockWait) (skipped []object.ID, err error) {
	if len(ids) == 0 {
		return nil, nil
	}
	var j job
	if err := j.begin(ctx, t.x, f, t, table, ids); err != nil {
		return nil, err
	}
	for i, id := range ids {
		if part, ok := found[id]; ok {
			j.items[i].part = part
		}
	}
	if err := j.locate(ctx); err != nil {
		return nil, err
	}
	groups, err := j.groups(ctx, nil, maxLockTargets)
	if err != nil {
		return nil, err
	}
	return j.lockGroups(ctx, groups, mode, wait)
}

func errNoWait(table string) *pgerror.Error {
	return pgerror.New(pgerror.LockNotAvailable, "could not obtain lock on row in relation %q", table)
}

func errLocksLost() *pgerror.Error {
	return pgerror.New(pgerror.SerializationFailure, "the locks of this transaction were lost").
		WithDetail("The node that kept them, or this one, was out of reach for too long. The transaction did not take effect.").
		WithHint(retryHint)
}
