package locking

import (
	"context"
	"maps"
	"slices"

	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/coordination/rowlocks"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/internal/testhooks/planted"
	"github.com/ssmr/ssmr/planner/execute/txn/txnstate"
	"github.com/ssmr/ssmr/planner/plans/plan"
)

// recordGrant records a partition's lock grant. A grant that differs from the previous one means that the earlier
// locks were lost.
func (l *Rows) recordGrant(p object.PartitionID, grant command.LockGrant) error {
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
	return l.lose()
}

// lose records that the transaction cannot rely on its locks, and fails it.
func (l *Rows) lose() error {
	l.lost = true
	return l.FailAsLost()
}

// FullyLockedPartitions returns the partitions in which every object that the transaction read is locked under the
// given grant. Those reads cannot have changed while the grant was valid.
func (l *Rows) FullyLockedPartitions(validGrant command.LockGrant) (parts []object.PartitionID) {
	if validGrant == (command.LockGrant{}) || l.lost || rowlocks.IsCopied(validGrant) {
		return nil
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	for p, grant := range l.grants {
		if grant == validGrant && l.state.Set.AllReadsLocked(p, func(id object.ID) bool { return l.has(id, command.ForShare) }) {
			parts = append(parts, p)
		}
	}
	return parts
}

// RelyOn records that the transaction must not be replayed, and must verify its locks even if it writes nothing. A serializable
// transaction ignores a lock that the client did not request (plan.Lock.Implied), because it validates the row anyway.
func (l *Rows) RelyOn(lock *plan.Lock) {
	l.clientRelies = l.clientRelies || !lock.Implied || !l.state.Serializable
}

// ClientRelies reports whether the client has requested locks (FOR UPDATE). They may protect something outside the
// database, so the client must get an error if they are lost, even briefly.
func (l *Rows) ClientRelies() bool { return l.clientRelies }

// BeginCommit returns the owner of the locks, which is zero if there are none. It fails if a loss of locks is already known.
func (l *Rows) BeginCommit() (object.TransactionID, error) {
	if l.lost {
		return l.owner, l.FailAsLost()
	}
	// A release that is still in flight could otherwise remove a lock that the commit has taken again.
	l.awaitUnlocked()
	for id := range l.unconfirmed {
		if _, writes := l.state.Set.OwnWrite(id); writes {
			return l.owner, l.lose()
		}
	}
	return l.owner, nil
}

// AttachGrants adds the lock grants to the parts of a commit, which then fails if any lock was lost. It
// adds parts for partitions that would otherwise not participate.
func (l *Rows) AttachGrants(ctx context.Context, parts []command.ParticipantPart) ([]command.ParticipantPart, error) {
	if planted.Is(planted.LostWriteLock) && !l.clientRelies {
		return parts, nil
	}
	// A split has copied locks to a Raft group that l.grants may not list. Verify adds it, so that it checks its copy too.
	if l.hasCopiedGrant() {
		if err := l.Verify(ctx); err != nil {
			return nil, err
		}
	}
	// This check follows all lock requests, because a leader counts a transaction's first request as a confirmation of its leases.
	if err := l.VerifyLeases(ctx); err != nil {
		return nil, err
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	for p, grant := range l.grants {
		if grant == (command.LockGrant{}) {
			continue
		}
		i := slices.IndexFunc(parts, func(s command.ParticipantPart) bool { return s.Partition == p })
		if i < 0 {
			i = len(parts)
			parts = append(parts, command.ParticipantPart{Partition: p})
		}
		parts[i].Grant = grant
	}
	return parts, nil
}

// Confirm verifies that the locks that the client relies on are still held.
func (l *Rows) Confirm(ctx context.Context) error {
	if !l.clientRelies {
		return nil
	}
	return l.Verify(ctx)
}

// Verify fails the transaction if it has lost locks.
func (l *Rows) Verify(ctx context.Context) error {
	if held, err := l.stillHeld(ctx); err != nil || held {
		return err
	}
	return l.lose()
}

// stillHeld asks the leaders whether the transaction has all its locks. If so, it completes l.grants (see rowlocks.Verify).
func (l *Rows) stillHeld(ctx context.Context) (bool, error) {
	ask := func(p object.PartitionID) (*command.LockResponse, error) {
		if err := l.mgr.router.AwaitLayout(ctx, p); err != nil {
			return nil, err
		}
		return l.lockIn(ctx, p, l.Request(command.ForKeyShare, command.LockWaits))
	}
	for { // only another change of leader repeats the loop
		// The mutex is not held during the calls, because a new leader calls Reclaim before it answers. If Reclaim has
		// replaced a grant meanwhile, the answers were compared with an outdated one and prove nothing.
		old := l.currentGrants()
		grants := maps.Clone(old)
		if held, err := rowlocks.Verify(grants, ask); err != nil || l.swapGrants(old, grants) {
			return held, err
		}
	}
}

// FailAsLost fails the transaction because its locks were lost.
func (l *Rows) FailAsLost() error {
	if l.state.Err() == nil {
		l.mgr.Lost.Add(1)
		l.failedByLoss = l.lost
	}
	return l.state.Fail(errLocksLost())
}

// WereLost reports whether the transaction has failed because a leader no longer had its locks.
func (l *Rows) WereLost() bool { return l.failedByLoss }

func errLocksLost() *pgerror.Error {
	return pgerror.New(pgerror.SerializationFailure, "the locks of this transaction were lost").
		WithDetail("The node that held the locks, or this node, was unreachable for too long. The transaction did not take effect.").
		WithHint(txnstate.RetryHint)
}

// Reclaim implements rowlocks.Reclaimer. Another goroutine calls it. A lock must be recorded before its
// grant, so that Reclaim never replaces the grant of a lock that it has not listed.
func (l *Rows) Reclaim(c *rowlocks.Checkpoint, grant command.LockGrant) (list []*rowlocks.Request) {
	l.mu.Lock()
	defer l.mu.Unlock()
	// The grants are replaced and the locks are listed in one critical section. A late answer of the old leader then still
	// has the old grant, and recordGrant fails the transaction instead of relying on a lock that was not reclaimed.
	admitted := make(map[object.PartitionID]bool)
	for p, old := range l.grants {
		if c.Admits(l.owner, old) {
			admitted[p] = true
			l.grants[p] = grant
		}
	}
	if len(admitted) == 0 {
		return nil
	}
	l.mgr.Reclaimed.Add(1)

	newRequest := func(lock heldLock) *rowlocks.Request {
		return &rowlocks.Request{Owner: l.owner, Grant: grant, Mode: lock.mode, Partition: lock.in}
	}
	shared := make(map[heldLock]*rowlocks.Request)
	requestFor := func(lock heldLock) *rowlocks.Request {
		if shared[lock] == nil {
			shared[lock] = newRequest(lock)
		}
		return shared[lock]
	}
	for id, held := range l.objects {
		for _, p := range append([]object.PartitionID{held.in}, l.alsoIn[id]...) {
			switch lock := (heldLock{mode: held.mode, in: p}); {
			case !admitted[p]:
			case rowlocks.IsRangeName(id): // only the leader knew the bounds of an escalated range
				r := newRequest(lock)
				r.IDs = []object.ID{id}
				r.Spans = []command.Span{command.TableSpan(rowlocks.TableOf(id))}
				list = append(list, r)
			default:
				r := requestFor(lock)
				r.IDs = append(r.IDs, id)
			}
		}
	}
	for s := range l.spans {
		if admitted[s.in] {
			r := requestFor(heldLock{mode: s.mode, in: s.in})
			r.Spans = append(r.Spans, s.span)
		}
	}
	return slices.AppendSeq(list, maps.Values(shared))
}
