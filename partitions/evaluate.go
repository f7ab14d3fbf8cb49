package partitions

import (
	"context"
	"encoding/binary"

	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/memory"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/replication"
)

// under runs pin on the newest state, under the leader's lease or on a replica that
// is known to hold the same.
func (r *replica) under(ctx context.Context, following bool, pin func() error) error {
	if following {
		return r.group.ReadFollowing(ctx, pin)
	}
	return r.group.Read(ctx, pin)
}

// confirmLater is called where a state was seen that may be later than the one that was pinned under. It fails unless
// the replica leads.
func (r *replica) confirmLater(ctx context.Context, following bool) error {
	if following {
		return replication.ErrBehind
	}
	return r.group.Read(ctx, func() error { return nil })
}

// asking is something that is computed of a pinned state, outside the log.
type asking[T any] interface {
	Pin() error
	Run(ctx context.Context) (*T, error)
	Later() bool
	Close()
}

// outside computes something of the newest state: begin makes it ready. Where it is
// refused as Awaited it is computed again when something has come, unless it is hasty.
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

// evaluate computes what a Write would do.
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
	defer release(&held) // the answer is small, and its receiver takes it from there
	return outside(ctx, r, following, false, func() asking[command.Evaluation] { return r.machine.Evaluate(e, &held) },
		func(out *command.Evaluation) *command.Refusal { return out.Refusal })
}

// evaluateBeside is evaluate on the leader, for a command that is to be proposed. locked says that its
// transaction has locked what it means. The rows of the answer are taken from held.
func (r *replica) evaluateBeside(ctx context.Context, e *command.Evaluate, held *memory.Hold, hasty, locked bool) (*command.Evaluation, error) {
	begin := r.machine.Evaluate
	if locked {
		begin = r.machine.EvaluateLocked
	}
	return outside(ctx, r, false, hasty, func() asking[command.Evaluation] { return begin(e, held) },
		func(out *command.Evaluation) *command.Refusal { return out.Refusal })
}

// validate compares what a transaction has read.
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

// question is something that is asked outside the log.
type question[T any] struct {
	method uint16
	local  func(following bool) (*T, error)
	encode func(dst []byte) []byte
	decode func([]byte) (*T, error)
	// leader says that no other can answer.
	leader bool
}

// answer asks this node's replica, if it knows what the leader knows, else the leader.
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

// Evaluate computes what a Write would do in the newest state, with the View's own
// objects, and changes nothing. It waits for transactions that have staged changes of
// its objects; where that takes long it is refused as Awaited.
func (c *Client) Evaluate(ctx context.Context, p object.PartitionID, e *command.Evaluate) (*command.Evaluation, error) {
	if !validWrite(e.Write) {
		return nil, errMalformed
	}
	if e.View.Lock != nil {
		return c.evaluateLocked(ctx, p, e)
	}
	return c.evaluate(ctx, p, e)
}

// evaluateLocked is Evaluate that may wait for locks.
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

// Near reports whether this node leads a partition, as far as it knows.
func (c *Client) Near(p object.PartitionID) bool {
	return c.service != nil && c.lane(p).hint() == c.node
}

// Validate compares what a transaction has read with the newest state. It changes and locks nothing.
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
