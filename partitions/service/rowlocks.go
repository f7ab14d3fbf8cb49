package service

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/coordination/deadlock"
	"github.com/ssmr/ssmr/internal/coordination/rowlocks"
	"github.com/ssmr/ssmr/internal/lib/backoff"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/observe/waits"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/internal/testhooks/inject"
	"github.com/ssmr/ssmr/partitions/rpc"
	"github.com/ssmr/ssmr/partitions/state"
)

// deadlockCheckDelay is how long a lock request waits before the first deadlock check. The delay doubles after each
// check, up to maxDeadlockCheckDelay.
const (
	deadlockCheckDelay    = 50 * time.Millisecond
	maxDeadlockCheckDelay = time.Second
)

// rowLocks returns the lock table of the partition's Raft group, or an error if this node is not the leader. The
// partitions of a Raft group share one table, so that a request that spans them can wait for all its locks at once.
func (r *replica) rowLocks() (*rowlocks.Table, error) {
	role := r.group.Role()
	if !role.Leading {
		return nil, r.notLeader()
	}
	r.locks.begin(role.Term)
	return &r.locks.Table, nil
}

// awaitLock waits until q is granted. It fails if ctx ends, if it detects a deadlock (40P01), if this node loses
// leadership, or if the partition leaves the Raft group. After an error, q holds no locks.
func (r *replica) awaitLock(ctx context.Context, table *rowlocks.Table, q *rowlocks.Request) error {
	// Most transactions are spared. Otherwise every restart of a statement with hundreds of requests would be a victim.
	if !q.Owner.IsZero() && q.Owner.Sequence%5 == 0 && len(q.IDs)+len(q.Spans) > 0 && inject.Now(inject.Deadlock) {
		return deadlock.Error(nil)
	}
	q.Session = waits.Session(ctx)
	if table.Acquire(q) {
		return nil
	}
	r.lockWaits.Add(1)
	defer waits.Begin(ctx, waits.RowLock).End()
	roles, stop := r.group.Roles()
	defer stop()
	var delay backoff.Exponential
	timer := time.NewTimer(delay.Next(deadlockCheckDelay, maxDeadlockCheckDelay))
	defer timer.Stop()
	var schedule rowlocks.YieldSchedule
	yield := schedule.ShouldYield()
	for {
		select {
		case <-q.Ready():
			if table.Granted(q) {
				return nil
			}
			if cycle := q.Deadlock(); cycle != nil {
				return deadlock.Error(cycle)
			}
			return r.notLeader()
		case <-timer.C:
			if err := r.group.CheckOwned(); err != nil && table.Cancel(q) {
				return err
			}
			if cycle := table.DetectDeadlock(q); cycle != nil {
				return deadlock.Error(cycle)
			}
			if now := schedule.ShouldYield(); now != yield && len(q.Spans) > 0 && !q.Owner.IsZero() {
				yield = now
				table.SetYielding(q, yield)
			}
			timer.Reset(delay.Next(deadlockCheckDelay, maxDeadlockCheckDelay))
		case <-ctx.Done():
			if !table.Cancel(q) && table.Granted(q) {
				return nil
			}
			return ctx.Err()
		case role := <-roles:
			if !role.Leading && table.Cancel(q) {
				return r.notLeader()
			}
		}
	}
}

// acquireSessionLocks takes row locks for a session's transaction.
func (r *replica) acquireSessionLocks(ctx context.Context, l *command.LockRequest) (*command.LockResponse, error) {
	table, err := r.rowLocks()
	if err != nil {
		return nil, err
	}
	q := &rowlocks.Request{Owner: l.Owner, Mode: l.Mode, IDs: l.IDs, Spans: l.Spans, Partition: r.id}
	answer := new(command.LockResponse)
	if q.Escalates() {
		answer.Skipped = table.Escalate(q)
	} else if l.Wait == command.LockWaits || l.Wait == command.LockWaitsIfExists {
		err = r.awaitLock(ctx, table, q)
		if e := pgerror.As(err); e != nil {
			return &command.LockResponse{Err: e}, nil
		}
		if err != nil {
			return nil, err
		}
	} else if answer.Skipped, err = r.tryLock(ctx, table, q, l.Wait == command.LockSkips); err != nil {
		return nil, err
	} else if len(answer.Skipped) > 0 && l.Wait == command.LockFails {
		return &command.LockResponse{Err: pgerror.New(pgerror.LockNotAvailable, "could not obtain lock on row")}, nil
	}
	// Check after the grant, not before. If this node still leads now, a successor's copy of the table has the lock.
	if err := r.checkLocksUsable(ctx, q); err != nil {
		return nil, err
	}
	if len(l.IDs)+len(l.Spans) > 0 {
		answer.Grant = q.IssuedGrant()
		return answer, nil
	}
	// A request without objects or spans only asks for the transaction's current lock grant. Confirm leadership
	// first, because a newer leader could have granted the same locks to another transaction.
	err = r.group.Read(ctx, func() error { return nil })
	return table.Copies(l.Owner), err
}

// tryLock is like rowlocks.Table.Try, but waits for the end of a drain, and ignores the locks of ended transactions.
func (r *replica) tryLock(ctx context.Context, table *rowlocks.Table, q *rowlocks.Request, skip bool) (taken []int, _ error) {
	r.releaseEndedHolders(ctx, q)
	if err := r.awaitLock(ctx, table, &rowlocks.Request{Owner: q.Owner, Partition: r.id}); err != nil {
		return nil, err
	}
	return table.Try(q, skip), nil
}

// lockTargets locks the targets of a read or write as part of the same RPC.
func (r *replica) lockTargets(ctx context.Context, l *command.LockRequest, targets []command.Target) (*command.LockResponse, error) {
	ids := make([]object.ID, len(targets))
	for i := range targets {
		ids[i] = targets[i].ID
	}
	return r.lock(ctx, &command.LockRequest{Owner: l.Owner, Mode: l.Mode, Wait: l.Wait, IDs: ids})
}

// checksBeforeWaiting reports whether a request with LockWaitsIfExists may have to wait for its only target.
func (r *replica) checksBeforeWaiting(l *command.LockRequest, targets []command.Target) bool {
	return l.Wait == command.LockWaitsIfExists && len(targets) == 1 &&
		(r.locks.HeldByOther(l.Owner, targets[0].ID) || r.isBeingLoaded(targets[0].ID))
}

// matchesNothing reports whether all targets of a write are absent or fail its condition.
func matchesNothing(answer *command.EvaluateResult) bool {
	return answer.Err == nil && answer.Result != nil && answer.Result.Affected == 0
}

// resultIfUnmatched returns the result of an UPDATE or DELETE whose only target is locked, but is absent or fails the condition.
// Such a command has no effect, and must not wait for the holder. The result is nil for any other command.
func (r *replica) resultIfUnmatched(ctx context.Context, body command.Body) *command.Result {
	w, ok := body.(*command.Write)
	if !ok || w.Kind == command.Create || len(w.Targets) != 1 || !r.locks.HeldByOther(object.TransactionID{}, w.Targets[0].ID) {
		return nil
	}
	answer, err := r.evaluateOnce(ctx, &command.EvaluateRequest{Write: w}, false)
	if err != nil || !matchesNothing(answer) {
		return nil
	}
	return answer.Result
}

// currentGrant returns the transaction's current lock grant. Call it after a read, and pass the grant from before
// the read as granted. If the grant has changed during the read, the result is one that no lock table honors.
func (r *replica) currentGrant(owner object.TransactionID, granted command.LockGrant) (command.LockGrant, error) {
	table, err := r.rowLocks()
	if err != nil {
		return command.LockGrant{}, err
	}
	now := table.GrantOf(owner)
	if granted != (command.LockGrant{}) && !rowlocks.SameGrant(now, granted) {
		// Even reclaimed locks lack the lock of this read, which the transaction does not know yet.
		return unmatchableGrant, nil
	}
	return now, nil
}

// unmatchableGrant is neither zero nor equal to any real grant, because no leader has the term 0.
var unmatchableGrant = command.LockGrant{Number: 1}

// lockRequestPool recycles the lock requests of commands and of direct requests.
var lockRequestPool = sync.Pool{New: func() any { return new(rowlocks.Request) }}

// rejectionError is an error that carries the reason why commands must not be proposed.
type rejectionError command.RejectionReason

func (b rejectionError) Error() string {
	return "commands rejected: " + command.RejectionReason(b).String()
}

// acquireCommandLocks locks the objects that the commands write, before they are proposed. It waits for
// transactions that hold conflicting row locks. Later lock requests wait for the commands until releaseCommandLocks
// is called. After an error the commands must not be proposed. The error is a rejectionError in these cases:
//
//   - command.LocksLost: the transaction has lost locks that it depends on, or must verify them after a split.
//   - command.RowLocked: a transaction that spans Raft groups or has staged effects hit a row lock, which it must not
//     wait for. Or a write by key range did, which may not need that row. Or a resent command did.
//   - command.Busy: the transaction's node has not confirmed its leases in time.
//   - command.Cancelled: the commands do not fit in one log entry.
//
// A command does not wait if an earlier attempt may be in the log (resent), because the lock's holder may be waiting for that
// attempt. After a rejection, the caller must only fetch the outcome of that attempt (see rpc.OutcomeProbes).
//
// A schema change does not wait either, because it already waited for its table lock. If that lock was lost, the schema change
// revokes the row locks on the table, because they no longer protect the rows that their holders read.
func (r *replica) acquireCommandLocks(ctx context.Context, resent bool, commands ...command.Body) (*rowlocks.Request, error) {
	table, err := r.rowLocks()
	if inject.Enabled && err == nil && !resent {
		err = injectedRejection(commands)
	}
	if err != nil {
		return nil, err
	}
	q := lockRequestPool.Get().(*rowlocks.Request)
	*q = rowlocks.Request{IDs: q.IDs[:0], Spans: q.Spans[:0], Partition: r.id, Mode: command.ForNoKeyUpdate}
	spansRaftGroups, noWait, sameGrant := false, false, true
	for _, body := range commands {
		switch b := body.(type) {
		case *command.InstallTable:
			r.seizeFencedTables(table, q, b)
			return q, nil
		case *command.TableBatch:
			r.seizeFencedTables(table, q, b.Commands...)
			return q, nil
		case *command.Write:
			rpc.AddWriteLocks(q, b)
			noWait = b.NoWait
		case *command.Prepare:
			rpc.AddPrepareLocks(q, b)
			noWait = b.Continues || b.Owner.IsZero() && len(b.Part.Writes) > 0 && len(q.Spans) > 0
			spansRaftGroups = spansRaftGroups || len(b.Participants) > len(commands)
			if b.Grant != (command.LockGrant{}) {
				sameGrant = sameGrant && (q.Grant == command.LockGrant{} || rowlocks.SameGrant(q.Grant, b.Grant))
				q.Grant = b.Grant
			}
		}
	}
	if q.Owner.IsZero() && !slices.ContainsFunc(commands, changesExistingRows) {
		q.Mode = command.ForUniqueCheck
	}
	if !spansRaftGroups && r.machine.ExceedsEntryBudget(commands...) {
		q.Grant = command.LockGrant{}
		return q, rejectionError(command.Cancelled)
	}
	// BeginCommit checks the grant and protects the locks in one step, so they cannot be revoked between the check and
	// the proposal.
	if q.Grant != (command.LockGrant{}) && !(sameGrant && table.BeginCommit(q)) {
		q.Grant = command.LockGrant{}
		return q, rejectionError(command.LocksLost)
	}
	switch {
	case len(q.IDs)+len(q.Spans) == 0:
	case !resent && !spansRaftGroups && !noWait:
		err = r.awaitLock(ctx, table, q)
	case !table.Acquire(q) && (table.Cancel(q) || !table.Granted(q)):
		err = rejectionError(command.RowLocked)
	}
	if err == nil && q.Grant != (command.LockGrant{}) { // after the wait, during which a lease may have lapsed
		err = r.checkLeases(ctx, q.Owner)
	}
	if err != nil && q.Grant != (command.LockGrant{}) {
		table.EndCommit(q)
		q.Grant = command.LockGrant{} // or releaseCommandLocks would end the commit again
	}
	return q, err
}

// checkLeases rejects the commit of a transaction that may have lost table locks or advisory locks. It rarely sends a request. See
// "Leased locks" in package rowlocks.
func (r *replica) checkLeases(ctx context.Context, owner object.TransactionID) error {
	if r.locks.LeasesConfirmed(owner) {
		return nil
	}
	sent := time.Now()
	answers, err := r.locks.service.queryCoordinator(ctx, owner.Node, []object.TransactionID{owner})
	if err != nil {
		return rejectionError(command.Busy)
	}
	if answers[0] != rpc.CoordinatorSessionOpen {
		return rejectionError(command.LocksLost)
	}
	r.locks.ConfirmLeases(owner, sent)
	if !r.locks.LeasesConfirmed(owner) { // the answer is already too old
		return rejectionError(command.Busy)
	}
	return nil
}

// beginMove returns body if it moves objects to another Raft group, whose leader would not know about their locks. During
// a split, that may become true of any move. A move within the Raft group delays splits until end is called.
func (r *replica) beginMove(body command.Body) (leaving *command.Depart, end func()) {
	b, ok := body.(*command.Depart)
	if ok && b.To == 0 {
		// A released ID may get its next location in any Raft group, and a transaction that inserts its row has locked it here.
		return b, func() {}
	}
	if !ok || b.To == 0 || b.CopyOnly {
		return nil, func() {}
	}
	r.locks.localMoves.Add(1) // before the check, so that either the move or the split sees the other
	if !r.locks.IsSplitting() && r.inSameRaftGroup(b.To) {
		return nil, func() { r.locks.localMoves.Add(-1) }
	}
	r.locks.localMoves.Add(-1)
	return b, func() {}
}

// acquireMoveLocks acquires the locks for a move to another Raft group, waiting for a limited time. If other
// transactions still have some of the objects locked then, the returned request has only the other objects. It
// does not wait if resent is set, which means that an earlier attempt may be in the log.
func (r *replica) acquireMoveLocks(ctx context.Context, b *command.Depart, resent bool) (*rowlocks.Request, error) {
	table, err := r.rowLocks()
	if err != nil {
		return nil, err
	}
	q := &rowlocks.Request{Partition: r.id, TimesOut: true}
	addMoveLocks(q, b)
	releasesGroups := b.To == 0 && len(b.Spans) > 0 // the oracle also tries that for placement groups that have rows and clients
	if resent || releasesGroups {
		table.SkipHeld(q)
		return q, nil
	}
	table.SkipSlow(q)
	omitPartialGroups(q, b)
	awaited, timeout := slices.Clone(q.IDs), r.locks.moveWaits.timeout(q.IDs, time.Now())
	if b.To == 0 {
		timeout = releaseWait
	}
	waiting, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	if err := r.awaitLock(waiting, table, q); err != nil {
		if ctx.Err() != nil || waiting.Err() == nil {
			return q, err
		}
		table.SkipHeld(q)
	}
	r.locks.moveWaits.record(awaited, excludeLockedObjects(*b, q).Locked, time.Now())
	return q, nil
}

// omitPartialGroups removes from q the placement groups of b for which q lacks a lock. They cannot move, so a wait for their other
// locks would only block clients.
func omitPartialGroups(q *rowlocks.Request, b *command.Depart) {
	if len(b.Spans) == 0 {
		return
	}
	stays := make(map[string]bool)
	for _, id := range excludeLockedObjects(*b, q).Locked {
		stays[id.Key()] = true
	}
	q.IDs = slices.DeleteFunc(q.IDs, func(id object.ID) bool { return stays[id.Key()] })
	q.Spans = slices.DeleteFunc(q.Spans, func(s command.Span) bool { return stays[s.Start.Key()] })
}

// excludeLockedObjects returns a copy of b whose Locked field lists the objects whose locks were not granted, so
// that they do not move. A placement group moves only if the locks on all its spans were granted. The command must
// still go through the log, because an earlier attempt may already have moved the excluded objects.
func excludeLockedObjects(b command.Depart, granted *rowlocks.Request) *command.Depart {
	free := make(map[object.ID]bool)
	for _, id := range granted.IDs {
		free[id] = true
	}
	for _, s := range granted.Spans {
		free[s.Start] = true
	}
	held := make(map[string]bool) // keys of the placement groups that are still locked
	for _, s := range b.Spans {
		if !free[s.Start] {
			held[s.Start.Key()] = true
		}
	}
	b.Locked = slices.DeleteFunc(slices.Clone(b.Objects), func(id object.ID) bool { return free[id] && !held[id.Key()] })
	return &b
}

// changesExistingRows is false if a command can only create rows.
func changesExistingRows(body command.Body) bool {
	changes := func(w *command.Write) bool { return w.Kind != command.Create || w.Conflict == command.ConflictUpdates }
	switch b := body.(type) {
	case *command.Write:
		return changes(b)
	case *command.Prepare:
		return len(b.Part.Effects)+len(b.Bulk.Spans) > 0 || slices.ContainsFunc(b.Part.Writes, changes)
	}
	return true
}

func addMoveLocks(q *rowlocks.Request, b *command.Depart) {
	q.IDs, q.Spans, q.Mode = append(q.IDs, b.Objects...), append(q.Spans, b.Spans...), command.ForUpdate
}

// releaseCommandLocks is called when the sender stops waiting for the commands, with the error that it gets. If committed is
// true, it also releases all row locks of their transaction.
func (r *replica) releaseCommandLocks(q *rowlocks.Request, committed bool, err error) {
	inFlight, isInFlight := errors.AsType[*inFlightError](err)
	if !q.Owner.IsZero() {
		switch {
		case committed:
			r.locks.Release(q.Owner)
		case q.Grant != (command.LockGrant{}):
			r.locks.EndCommit(q)
		case isInFlight:
			// Only a lock grant keeps a transaction's locks until its commit is decided, so the commands need their own.
			r.locks.Inherit([]*rowlocks.Request{{Partition: q.Partition, Mode: q.Mode, IDs: q.IDs, Spans: q.Spans, Until: inFlight.finished}})
		}
		return // do not recycle q: the lock table may still refer to it
	}
	if isInFlight {
		// A session that got the locks now would read rows that are about to change or to leave the Raft group.
		go func() {
			<-inFlight.finished
			r.releaseCommandLocks(q, false, nil)
		}()
		return
	}
	r.locks.Done(q)
	recycleLockRequest(q)
}

func recycleLockRequest(q *rowlocks.Request) {
	clear(q.IDs)
	clear(q.Spans)
	lockRequestPool.Put(q)
}

// lockingTransactions lists the transactions that hold or wait for row locks in this partition.
func (r *replica) lockingTransactions() []state.TransactionInfo {
	table, err := r.rowLocks()
	if err != nil {
		return nil
	}
	waits := make(map[object.TransactionID][]object.TransactionID)
	for _, w := range table.Waits() {
		waits[w.Waiter] = append(waits[w.Waiter], w.Holder)
	}
	var list []state.TransactionInfo
	for _, o := range r.locks.ownersIn(r) {
		info := state.TransactionInfo{ID: o.ID, State: command.TransactionLocking, Waiting: o.Waiting}
		if o.Waiting {
			info.WaitsFor = waits[o.ID]
		}
		list = append(list, info)
	}
	return list
}

// Lock implements rpc.Service.
func (s *Service) Lock(ctx context.Context, p object.PartitionID, l *command.LockRequest) (*command.LockResponse, error) {
	r, err := s.replica(p)
	if err != nil {
		return nil, err
	}
	return r.lock(ctx, l)
}

// Unlock implements rpc.Service.
func (s *Service) Unlock(_ context.Context, p object.PartitionID, owner object.TransactionID, ids []object.ID) error {
	r, err := s.replica(p)
	if err != nil {
		return err
	}
	table, err := r.rowLocks()
	if err != nil {
		return err
	}
	if ids == nil {
		table.Release(owner)
	} else {
		table.ReleaseObjects(owner, ids)
	}
	return r.group.CheckOwned() // otherwise a child may have copied the locks
}

// seizeFencedTables gives q the row locks on the tables that the commands fence. A transaction keeps its locks if it holds all of
// those tables.
func (r *replica) seizeFencedTables(table *rowlocks.Table, q *rowlocks.Request, commands ...command.Body) {
	for _, c := range commands {
		b, installs := c.(*command.InstallTable)
		if !installs || !r.machine.Fences(b) {
			continue
		}
		if len(q.Spans) == 0 {
			q.Exempt = b.Table.Holder
		} else if q.Exempt != b.Table.Holder {
			q.Exempt = object.TransactionID{}
		}
		q.Spans = append(q.Spans, command.TableSpans(b.Table)...)
	}
	if len(q.Spans) > 0 {
		q.Mode = command.ForUpdate
		table.Seize(q)
	}
}
