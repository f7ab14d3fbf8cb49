package partitions

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/ssmr/ssmr/internal/cluster"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/pgerror"
)

// Bounds of the backoff after all replicas have been tried without success.
const (
	backoffFirst = 5 * time.Millisecond
	backoffMost  = 200 * time.Millisecond
	// maxRedirects limits how many leader hints are followed in a row without a backoff.
	followed = 3
	// maxUnexpectedErrors limits the attempts that may fail with an error that is not known to be transient.
	brokenCalls = 4
)

// leaderRouter holds the retry state of one call to a partition, and picks the node for each attempt.
type route struct {
	c *Client
	p object.PartitionID
	l *lane
	// noSideEffects means that a failed attempt is never reported as having an unknown outcome.
	harmless bool
	tried    int // failed attempts; selects the next replica in round-robin order
	followed int
	broken   int
	pause    time.Duration
	since    time.Time // time of the first failure
	last     time.Time // time of the latest failure
	// outcomeUnknown means that an earlier attempt may have taken effect.
	unknown bool
}

// callLeader calls ask on one node after another, until an attempt succeeds or the router gives up.
func reach[T any](ctx context.Context, r *route, ask func(node object.NodeID) (T, error)) (T, error) {
	for {
		node := r.node()
		answer, err := ask(node)
		if err == nil {
			if r.l.hint() != node {
				r.l.learn(node)
			}
			return answer, nil
		}
		if err = r.failed(ctx, node, err); err != nil {
			var none T
			return none, err
		}
	}
}

// isLocal reports whether node is this node and has a Service that can be called directly.
func (r *route) here(node object.NodeID) bool { return node == r.c.node && r.c.service != nil }

// node returns the node to try next, or "" if no replica of the partition is known.
func (r *route) node() object.NodeID {
	if hint := r.l.hint(); hint != "" {
		return hint
	}
	if r.tried == 0 && r.c.service != nil {
		if leader := r.c.service.Leader(r.p); leader != "" {
			return leader
		}
	}
	replicas := r.c.cfg.Replicas(r.p)
	if len(replicas) == 0 {
		return ""
	}
	return replicas[r.tried%len(replicas)]
}

// handleError processes the error of a failed attempt. It returns nil if the caller should retry, after backing off
// if necessary. Otherwise it returns the final error of the call.
func (r *route) failed(ctx context.Context, node object.NodeID, err error) error {
	now := r.c.cfg.Clock.Now()
	if r.since.IsZero() || now.Sub(r.last) > r.c.cfg.Patience { // the last attempt was waiting at a live leader
		r.since = now
	}
	r.last = now
	var notLeader *cluster.NotLeader
	switch {
	case errors.As(err, &notLeader):
		r.l.learn("")
		if leader := notLeader.Leader; leader != "" && leader != node && r.followed < followed {
			r.followed++
			r.l.learn(leader)
			return r.again()
		}
	case errors.Is(err, cluster.ErrInterrupted):
		r.unknown = true
		r.l.learn("")
	case errors.Is(err, cluster.ErrUnreachable), errors.Is(err, cluster.ErrClosed):
		r.l.learn("")
	case errors.Is(err, cluster.ErrOverloaded):
	case errors.Is(err, context.Canceled), errors.Is(err, context.DeadlineExceeded):
		return r.over(ctx, err)
	case pgerror.As(err) != nil:
		return err
	default:
		r.unknown = true
		if r.broken++; r.broken >= brokenCalls || ctx.Err() != nil {
			return r.over(ctx, err)
		}
		r.l.learn("")
	}
	if now.Sub(r.since) > r.c.cfg.Patience {
		return r.over(ctx, errors.Join(errPatience, err))
	}
	r.tried++
	if wait := r.wait(ctx); wait != nil {
		return r.over(ctx, err)
	}
	return r.again()
}

func (r *route) again() error {
	if r.c.cfg.Events.Retried != nil {
		r.c.cfg.Events.Retried(r.p)
	}
	return nil
}

// errLeaderTimeout ends a call to a partition that has had no leader for ClientConfig.LeaderTimeout, regardless of
// the call's deadline.
var errPatience = errors.New("timed out waiting for a leader")

// wait backs off each time all replicas have been tried.
func (r *route) wait(ctx context.Context) error {
	if ctx.Err() != nil {
		return ctx.Err()
	}
	if n := len(r.c.cfg.Replicas(r.p)); n > 1 && r.tried%n != 0 {
		return nil
	}
	r.followed = 0
	r.pause = min(max(2*r.pause, backoffFirst), backoffMost)
	timer := time.NewTimer(r.pause/2 + r.c.jitter(r.pause/2))
	defer timer.Stop()
	select {
	case <-timer.C:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	case <-r.c.closing:
		return cluster.ErrClosed
	}
}

// noResponse returns the final error of a call that got no response.
func (r *route) over(ctx context.Context, cause error) error {
	if ctx.Err() != nil {
		cause = errors.Join(context.Cause(ctx), cause)
	}
	return &Unanswered{Partition: r.p, Unknown: r.unknown && !r.harmless, Cause: cause}
}

// NoResponseError is returned if a partition did not respond in time, because its leader was unreachable or could
// not replicate.
type Unanswered struct {
	Partition object.PartitionID
	// Unknown means that the command may have been executed, or may still be executed.
	Unknown bool
	Cause   error
}

// Error returns a message that states whether the command may have taken effect.
func (e *Unanswered) Error() string { return e.postgres().Message + ": " + e.Cause.Error() }

// SQLState returns 40003 if the command may have taken effect. Otherwise it returns 57P03 if the partition has been
// without a leader for longer than an election takes, and 40001 in all other cases.
func (e *Unanswered) SQLState() string { return e.postgres().Code }

// Unwrap returns the PostgreSQL error for the client and the underlying cause.
func (e *Unanswered) Unwrap() []error { return []error{e.postgres(), e.Cause} }

func (e *Unanswered) postgres() *pgerror.Error {
	switch {
	case e.Unknown:
		unknown := pgerror.New(pgerror.StatementCompletionUnknown,
			"partition %d did not answer; it is not known whether the statement took effect there", e.Partition)
		if errors.Is(e.Cause, errPatience) {
			unknown.Detail = pgerror.NoLeader
		}
		return unknown
	case errors.Is(e.Cause, errPatience):
		return pgerror.Unavailable(fmt.Sprintf("partition %d", e.Partition))
	}
	return pgerror.New(pgerror.SerializationFailure, "partition %d did not answer; the statement took no effect there", e.Partition)
}
