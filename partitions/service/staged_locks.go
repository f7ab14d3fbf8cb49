package service

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/observe/waits"
	"github.com/ssmr/ssmr/partitions/rpc"
)

// A transaction that is staged in several commands may hold no row locks on its objects, and reads do not wait for it. Its
// staged effects and the row locks of sessions therefore exclude each other as follows. A session takes its locks and then
// waits for conflicting effects. A sparse bulk load stages a batch and then looks for conflicting locks. At least one of
// them sees the other.
//
// The deadlock detector need not know of the session's wait. A transaction with staged effects never waits for a row lock,
// but discards them first (see commit/locks.go).

// awaitStaged waits until state.Machine.BlocksRowLocks is false.
func (r *replica) awaitStaged(ctx context.Context, l command.RowLocks, onlySparse bool) error {
	return r.awaitIntents(ctx, func() (bool, error) { return r.machine.BlocksRowLocks(l, onlySparse) })
}

// awaitIntents waits for write intents to change until blocked returns false. It fails if this node stops leading.
func (r *replica) awaitIntents(ctx context.Context, blocked func() (bool, error)) error {
	if waiting, err := blocked(); err != nil || !waiting {
		return err
	}
	r.lockWaits.Add(1)
	defer waits.Begin(ctx, waits.RowLock).End()
	ticker := time.NewTicker(deadlockCheckDelay)
	defer ticker.Stop()
	for r.group.IsLeader() {
		changed := r.arrived.Wait()
		waiting, err := blocked()
		if err = cmp.Or(r.group.CheckOwned(), r.checkOpen(), err); err != nil || !waiting {
			return err
		}
		select {
		case <-changed:
		case <-ticker.C:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
	return r.notLeader()
}

// lock takes row locks for a session's transaction, and waits for the staged effects that conflict with them.
func (r *replica) lock(ctx context.Context, l *command.LockRequest) (*command.LockResponse, error) {
	locks := command.RowLocks{Mode: l.Mode, IDs: l.IDs, Spans: l.Spans}
	if l.Wait == command.LockWaits || l.Wait == command.LockWaitsIfExists {
		if err := r.awaitStaged(ctx, locks, true); err != nil { // holding the locks meanwhile could restart the bulk load
			return nil, err
		}
	}
	answer, err := r.acquireSessionLocks(ctx, l)
	if err != nil || answer.Err != nil {
		return answer, err
	}
	if len(answer.Skipped) > 0 {
		locks = command.RowLocks{Mode: l.Mode}
		for i, id := range l.IDs {
			if _, skipped := slices.BinarySearch(answer.Skipped, i); !skipped {
				locks.IDs = append(locks.IDs, id)
			}
		}
	}
	return answer, r.awaitStaged(ctx, locks, false)
}

// isBeingLoaded reports whether an undecided sparse bulk load is known to write the object.
func (r *replica) isBeingLoaded(id object.ID) bool {
	blocks, err := r.machine.BlocksRowLocks(command.RowLocks{Mode: command.ForUpdate, IDs: []object.ID{id}}, true)
	return blocks && err == nil
}

// checkStagedBatch returns the outcome of an executed command. If a sparse bulk load has staged an object that another
// transaction has locked, the outcome becomes command.RowLocked, and the coordinator must abort its attempt.
func (r *replica) checkStagedBatch(body command.Body, outcome any) any {
	b, ok := body.(*command.Prepare)
	if !ok || !b.Bulk.Sparse || len(b.Part.Effects) == 0 {
		return outcome
	}
	if vote, ok := outcome.(*command.Vote); ok && vote.Yes() && r.locks.BlocksWrites(b.Owner, rpc.EffectIDs(b.Part.Effects)) {
		return rpc.RejectionVote(command.RowLocked)
	}
	return outcome
}

// awaitLargeWrites makes a write by key range wait for the large transactions that block it, before it takes any lock. If it
// waited with its locks, all other writers of its ranges would wait too. Transactions that start later are ignored, so that they
// cannot starve it. Only the first command of a statement waits here, because a later one may hold locks.
func (r *replica) awaitLargeWrites(ctx context.Context, body command.Body) error {
	b, ok := body.(*command.Prepare)
	if !ok || len(b.Part.Writes) != 1 || len(b.Part.Writes[0].Spans) == 0 {
		return nil
	}
	if !b.Wait || b.Continues || !b.Owner.IsZero() || slices.Index(b.Participants, r.id) != 0 {
		return nil
	}
	spans := b.Part.Writes[0].Spans
	earlier := r.machine.LargeWritersIn(spans)
	if len(earlier) == 0 {
		return nil
	}
	return r.awaitIntents(ctx, func() (bool, error) {
		return slices.ContainsFunc(r.machine.LargeWritersIn(spans), func(id object.TransactionID) bool {
			return id != b.Transaction && slices.Contains(earlier, id)
		}), nil
	})
}

// awaitBulkLoads waits for the sparse bulk loads that would block next, because an evaluated command cannot wait in the lock
// queue. It returns a rejection if the sender must wait instead, by taking row locks.
func (v *leaderEvaluation) awaitBulkLoads(ctx context.Context, next *command.Prepare) (*command.Vote, error) {
	r := v.r
	if next.Evaluated.SingleWrite {
		return nil, r.awaitStaged(ctx, command.RowLocks{Mode: command.ForUpdate, IDs: rpc.EffectIDs(next.Part.Effects)}, true)
	}
	if !next.Evaluated.Exclusive {
		return nil, nil
	}
	if blocks, err := r.machine.BlocksRowLocks(command.RowLocks{Mode: command.ForUpdate, Spans: v.write.Spans}, true); err != nil || blocks {
		return rpc.RejectionVote(command.RowLocked), err
	}
	return nil, r.awaitIntents(ctx, func() (bool, error) { return r.machine.InstallsBulkLoad(v.write.Spans), nil })
}

// validateReservation checks that the range of a Prepare with ReservesRange is empty. It waits for no transaction, because the
// bulk load can be staged instead.
func (v *leaderEvaluation) validateReservation(ctx context.Context, b *command.Prepare) (*command.Vote, error) {
	// The replica must have applied the entries of earlier leaders, which the read set does not know.
	if err := v.r.confirmLeadership(ctx, false); err != nil {
		return nil, err
	}
	for _, r := range v.locks {
		for _, span := range r.Spans {
			if free, err := v.r.machine.IsSpanFree(b.Transaction, span); err != nil || !free {
				return &command.Vote{Conflict: &command.Conflict{Table: r.Table}}, err
			}
		}
	}
	return &command.Vote{}, v.r.checkOpen()
}
