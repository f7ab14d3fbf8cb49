package partitions

import (
	"context"
	"encoding/binary"

	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/memory"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/replication"
)

// linearizableRead calls pin on the latest state. It uses the leader's lease or, if following is set, a follower
// that is known to be up to date.
func (r *replica) under(ctx context.Context, following bool, pin func() error) error {
	if following {
		return r.group.ReadFollowing(ctx, pin)
	}
	return r.group.Read(ctx, pin)
}

// confirmLeadership fails unless this replica still leads. It is called after a read has seen a state that may be
// newer than the one pinned by linearizableRead.
func (r *replica) confirmLater(ctx context.Context, following bool) error {
	if following {
		return replication.ErrBehind
	}
	return r.group.Read(ctx, func() error { return nil })
}

// pinnedComputation is a read-only computation on a pinned state. It does not go through the log.
type asking[T any] interface {
	Pin() error
	Run(ctx context.Context) (*T, error)
	Later() bool
	Close()
}

// computeOnLatestState runs the computation that begin creates on the latest state. If it is rejected with
// command.Awaited, it is run again whenever awaited objects arrive, unless hasty (no-wait) is set.
func outside[T any](ctx context.Context, r *replica, following, hasty bool, begin func() asking[T], refusal func(*T) *command.Refusal) (out *T, err error) {
	compute := func() (awaited bool, err error) {
		q := begin()
		defer q.Close()
		if err := r.under(ctx, following, q.Pin); err != nil {
			return false, err
		}
		if out, err = q.Run(ctx); err == nil && q.Later() {
			err = r.confirmLater(ctx, following)
		}
		if err != nil {
			return false, err
		}
		refused := refusal(out)
		return refused != nil && refused.Reason == command.Awaited, nil
	}
	awaited, err := compute()
	if err == nil && awaited && !hasty {
		_, err = r.park(ctx, compute)
	}
	if err != nil {
		return nil, err
	}
	r.answered.Add(1)
	return out, nil
}

// evaluate computes the effects of a Write without applying them. It first takes row locks if e requests them.
func (r *replica) evaluate(ctx context.Context, e *command.Evaluate, following bool) (*command.Evaluation, error) {
	if e.View.Lock == nil {
		return r.evaluateOnce(ctx, e, following)
	}
	locked, err := r.lockTargets(ctx, e.View.Lock, e.Write.Targets)
	if err != nil {
		return nil, err
	}
	if locked.Err != nil {
		return &command.Evaluation{Err: locked.Err}, nil
	}
	answer, err := r.evaluateOnce(ctx, e, false)
	if err != nil {
		return nil, err
	}
	answer.Grant, err = r.standing(e.View.Lock.Owner, locked.Grant)
	return answer, err
}

func (r *replica) evaluateOnce(ctx context.Context, e *command.Evaluate, following bool) (*command.Evaluation, error) {
	held := r.cfg.hold()
	defer release(&held) // the result is small, and the receiver accounts for it from here on
	return outside(ctx, r, following, false, func() asking[command.Evaluation] { return r.machine.Evaluate(e, &held) },
		func(out *command.Evaluation) *command.Refusal { return out.Refusal })
}

// evaluateForProposal evaluates a Write on the leader so that its effects can be proposed. locked means that the
// transaction has already locked the affected objects. The memory for the result rows is charged to held.
func (r *replica) evaluateBeside(ctx context.Context, e *command.Evaluate, held *memory.Hold, hasty, locked bool) (*command.Evaluation, error) {
	begin := r.machine.Evaluate
	if locked {
		begin = r.machine.EvaluateLocked
	}
	return outside(ctx, r, false, hasty, func() asking[command.Evaluation] { return begin(e, held) },
		func(out *command.Evaluation) *command.Refusal { return out.Refusal })
}

// validate checks whether a transaction's read set is unchanged in the latest state.
func (r *replica) validate(ctx context.Context, v *command.Validate, following, hasty bool) (*command.Validation, error) {
	return outside(ctx, r, following, hasty, func() asking[command.Validation] { return r.machine.Validate(v) },
		func(out *command.Validation) *command.Refusal { return out.Refusal })
}

func (s *Service) evaluate(ctx context.Context, p object.PartitionID, e *command.Evaluate, following bool) (*command.Evaluation, error) {
	r, err := s.replica(p)
	if err != nil {
		return nil, err
	}
	return r.evaluate(ctx, e, following)
}

func (s *Service) validate(ctx context.Context, p object.PartitionID, v *command.Validate, following bool) (*command.Validation, error) {
	r, err := s.replica(p)
	if err != nil {
		return nil, err
	}
	return r.validate(ctx, v, following, false)
}

func (s *Service) handleEvaluate(ctx context.Context, _ object.NodeID, req []byte) ([]byte, error) {
	p, encoded, err := decodePartition(req)
	if err != nil {
		return nil, err
	}
	e, err := command.DecodeEvaluate(encoded)
	if err != nil {
		return nil, err
	}
	var out *command.Evaluation
	if e.View.Pin != (command.Pin{}) {
		out, err = s.evaluatePinned(ctx, p, e)
	} else {
		out, err = s.evaluate(ctx, p, e, false)
	}
	if err != nil {
		return nil, err
	}
	return command.AppendEvaluation(nil, out), nil
}

func (s *Service) handleValidate(ctx context.Context, _ object.NodeID, req []byte) ([]byte, error) {
	p, encoded, err := decodePartition(req)
	if err != nil {
		return nil, err
	}
	v, err := command.DecodeValidate(encoded)
	if err != nil {
		return nil, err
	}
	out, err := s.validate(ctx, p, v, false)
	if err != nil {
		return nil, err
	}
	return command.AppendValidation(nil, out), nil
}

// readOnlyRequest describes a request that does not go through the log, in both its local and its RPC form.
type question[T any] struct {
	method uint16
	local  func(following bool) (*T, error)
	encode func(dst []byte) []byte
	decode func([]byte) (*T, error)
	// leaderOnly means that a follower cannot serve the request.
	leader bool
}

// sendReadOnly runs q on the local replica if that is up to date, and otherwise sends it to the leader.
func answer[T any](ctx context.Context, c *Client, p object.PartitionID, q question[T]) (*T, error) {
	l := c.lane(p)
	if leads := l.hint() == c.node; c.service != nil && (leads || !q.leader) {
		out, err := q.local(!leads)
		if err == nil {
			return out, nil
		}
		if leads && ctx.Err() == nil {
			l.learn("")
		}
	}
	r := route{c: c, p: p, l: l, harmless: true}
	var request []byte
	return reach(ctx, &r, func(node object.NodeID) (*T, error) {
		if r.here(node) {
			return q.local(false)
		}
		if request == nil {
			request = q.encode(binary.AppendUvarint(make([]byte, 0, 256), uint64(p)))
		}
		b, err := c.call(ctx, node, q.method, request)
		if err != nil {
			return nil, err
		}
		return q.decode(b)
	})
}

// Evaluate computes the effects of a Write without applying them. It uses the latest state, overlaid with the
// transaction's own writes from the View. It waits for transactions that have staged changes to the same objects.
// If that takes too long, it is rejected with command.Awaited.
func (c *Client) Evaluate(ctx context.Context, p object.PartitionID, e *command.Evaluate) (*command.Evaluation, error) {
	if !validWrite(e.Write) {
		return nil, errMalformed
	}
	if e.View.Lock != nil {
		return c.evaluateLocked(ctx, p, e)
	}
	return c.evaluate(ctx, p, e)
}

// evaluateLocked implements Evaluate for a request that takes row locks and may wait for them.
func (c *Client) evaluateLocked(ctx context.Context, p object.PartitionID, e *command.Evaluate) (*command.Evaluation, error) {
	owner := e.View.Lock.Owner
	if err := c.noteLock(owner, p); err != nil {
		return nil, err
	}
	ctx, stop := c.watchDeadlock(ctx, owner, false)
	defer stop()
	answer, err := c.evaluate(ctx, p, e)
	if d := deadlockOf(ctx, err); d != nil {
		return &command.Evaluation{Err: d}, nil
	}
	return answer, err
}

func (c *Client) evaluate(ctx context.Context, p object.PartitionID, e *command.Evaluate) (*command.Evaluation, error) {
	return answer(ctx, c, p, question[command.Evaluation]{
		method: methodEvaluate,
		local: func(following bool) (*command.Evaluation, error) {
			return c.service.evaluate(ctx, p, e, following)
		},
		encode: func(dst []byte) []byte { return command.AppendEvaluate(ctx, dst, e) },
		decode: command.DecodeEvaluation,
		leader: e.View.Lock != nil,
	})
}

// LeadsLocally reports whether this node is the last known leader of partition p.
func (c *Client) Near(p object.PartitionID) bool {
	return c.service != nil && c.lane(p).hint() == c.node
}

// Validate checks whether a transaction's read set is unchanged in the latest state. It changes nothing and takes
// no locks.
func (c *Client) Validate(ctx context.Context, p object.PartitionID, v *command.Validate) (*command.Validation, error) {
	if !validPart(&v.Part) {
		return nil, errMalformed
	}
	return answer(ctx, c, p, question[command.Validation]{
		method: methodValidate,
		local: func(following bool) (*command.Validation, error) {
			return c.service.validate(ctx, p, v, following)
		},
		encode: func(dst []byte) []byte { return command.AppendValidate(ctx, dst, v) },
		decode: command.DecodeValidation,
	})
}
