package service

import (
	"cmp"
	"context"

	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/lib/fanout"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/replication"
	"github.com/ssmr/ssmr/internal/resource/memory"
	"github.com/ssmr/ssmr/internal/testhooks/inject"
	"github.com/ssmr/ssmr/internal/transport"
)

// linearizableRead calls the pin callback once the replica has the latest state. The argument named following allows
// a follower read: the replica may then be a follower that is confirmed to be up to date. Otherwise the replica must
// be the leader, and the read relies on the leader lease.
func (r *replica) linearizableRead(ctx context.Context, following bool, pin func() error) error {
	fanout.From(ctx).Leave()
	if inject.Now(inject.NotLeader) {
		return &transport.NotLeader{}
	}
	if following {
		return r.group.ReadOnFollower(ctx, pin)
	}
	return r.group.Read(ctx, pin)
}

// confirmLeadership fails unless this replica is still the leader. It is called after a read has seen a state that
// may be newer than the one pinned by linearizableRead. A follower read cannot be confirmed in this way, and always
// fails with replication.ErrBehind.
func (r *replica) confirmLeadership(ctx context.Context, following bool) error {
	if following {
		return replication.ErrBehind
	}
	return r.group.Read(ctx, func() error { return nil })
}

// pinnedComputation is a read-only computation on a pinned state. It does not go through the log.
type pinnedComputation[T any] interface {
	Pin() error
	Run(ctx context.Context) (*T, error)
	MayBeNewerThanPin() bool
	Close()
}

// computeOnLatestState creates a computation with the begin callback and runs it on the latest state. If the
// computation is rejected with command.NotArrived, it is repeated whenever awaited objects arrive, unless noWait is
// set.
func computeOnLatestState[T any](ctx context.Context, r *replica, following, noWait bool, begin func() pinnedComputation[T], getRejection func(*T) *command.Rejection) (out *T, err error) {
	compute := func() (awaited bool, err error) {
		q := begin()
		defer q.Close()
		if err := r.linearizableRead(ctx, following, q.Pin); err != nil {
			return false, err
		}
		if out, err = q.Run(ctx); err == nil && q.MayBeNewerThanPin() {
			err = r.confirmLeadership(ctx, following)
		}
		if err = cmp.Or(err, r.checkOpen()); err != nil {
			return false, err
		}
		rejection := getRejection(out)
		return rejection != nil && rejection.Reason == command.NotArrived, nil
	}
	awaited, err := compute()
	if err == nil && awaited && !noWait {
		_, err = r.park(ctx, compute)
	}
	if err != nil {
		return nil, err
	}
	r.answered.Add(1)
	return out, nil
}

// evaluate computes the effects of a Write without applying them. It first takes row locks if e requests them.
func (r *replica) evaluate(ctx context.Context, e *command.EvaluateRequest, following bool) (*command.EvaluateResult, error) {
	r.tableLoad.recordWrite(e.Write)
	if e.View.Lock == nil {
		return r.evaluateOnce(ctx, e, following)
	}
	if r.checksBeforeWaiting(e.View.Lock, e.Write.Targets) {
		if answer, err := r.evaluateOnce(ctx, e, false); err != nil || matchesNothing(answer) {
			return answer, err
		}
	}
	locked, err := r.lockTargets(ctx, e.View.Lock, e.Write.Targets)
	if err != nil {
		return nil, err
	}
	if locked.Err != nil {
		return &command.EvaluateResult{Err: locked.Err}, nil
	}
	answer, err := r.evaluateOnce(ctx, e, false)
	if err != nil {
		return nil, err
	}
	answer.Grant, err = r.currentGrant(e.View.Lock.Owner, locked.Grant)
	return answer, err
}

func (r *replica) evaluateOnce(ctx context.Context, e *command.EvaluateRequest, following bool) (*command.EvaluateResult, error) {
	held := r.cfg.openMemoryHold()
	defer closeMemoryHold(&held) // the result is small, and the receiver accounts for it from here on
	return computeOnLatestState(ctx, r, following, false, func() pinnedComputation[command.EvaluateResult] { return r.machine.Evaluate(e, &held) },
		func(out *command.EvaluateResult) *command.Rejection { return out.Rejection })
}

// evaluateForProposal evaluates a Write on the leader so that its effects can be proposed. Set locked if the
// transaction has already locked the affected objects. The memory for the result rows is charged to the given
// reservation.
func (r *replica) evaluateForProposal(ctx context.Context, e *command.EvaluateRequest, held *memory.Reservation, noWait, locked bool) (*command.EvaluateResult, error) {
	begin := r.machine.Evaluate
	if locked {
		begin = r.machine.EvaluateLocked
	}
	return computeOnLatestState(ctx, r, false, noWait, func() pinnedComputation[command.EvaluateResult] { return begin(e, held) },
		func(out *command.EvaluateResult) *command.Rejection { return out.Rejection })
}

// validate checks whether a transaction's read set is unchanged in the latest state.
func (r *replica) validate(ctx context.Context, v *command.ValidateRequest, following bool) (*command.ValidateResult, error) {
	return computeOnLatestState(ctx, r, following, false, func() pinnedComputation[command.ValidateResult] { return r.machine.Validate(v) },
		func(out *command.ValidateResult) *command.Rejection { return out.Rejection })
}

// validateForProposal is like validate, for a commit that the leader is about to propose.
func (r *replica) validateForProposal(ctx context.Context, v *command.ValidateRequest, noWait bool) (*command.ValidateResult, error) {
	return computeOnLatestState(ctx, r, false, noWait, func() pinnedComputation[command.ValidateResult] { return r.machine.ValidateForProposal(v) },
		func(out *command.ValidateResult) *command.Rejection { return out.Rejection })
}

// Evaluate implements rpc.Service.
func (s *Service) Evaluate(ctx context.Context, p object.PartitionID, e *command.EvaluateRequest, following bool) (*command.EvaluateResult, error) {
	if e.View.Pin != (command.SnapshotPin{}) {
		return s.evaluatePinned(ctx, p, e)
	}
	r, err := s.replica(p)
	if err != nil {
		return nil, err
	}
	return r.evaluate(ctx, e, following)
}

// Validate implements rpc.Service.
func (s *Service) Validate(ctx context.Context, p object.PartitionID, v *command.ValidateRequest, following bool) (*command.ValidateResult, error) {
	r, err := s.replica(p)
	if err != nil {
		return nil, err
	}
	return r.validate(ctx, v, following)
}
