package partitions

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/ssmr/ssmr/internal/lib/backoff"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/observe/waits"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/internal/testhooks/inject"
	"github.com/ssmr/ssmr/internal/transport"
)

// Bounds of the backoff after all replicas have been tried without success.
const (
	minRouteBackoff = 5 * time.Millisecond
	maxRouteBackoff = 200 * time.Millisecond
	// maxRedirects limits how many leader hints are followed in a row without a backoff.
	maxRedirects = 3
	// maxUnexpectedErrors limits the attempts that may fail with an error that is not known to be transient.
	maxUnexpectedErrors = 4
)

// leaderRouter holds the retry state of one call to a partition, and picks the node for each attempt.
type leaderRouter struct {
	c *Client
	p object.PartitionID
	l *clientSession
	// noSideEffects means that the call changes no data, so its failure is never reported as an unknown outcome.
	noSideEffects    bool
	tried            int // failed attempts; selects the next replica in round-robin order
	redirects        int
	unexpectedErrors int
	delay            backoff.Exponential
	since            time.Time // time of the first failure
	last             time.Time // start of the latest attempt that followed a failure
	// outcomeUnknown means that an earlier attempt may have taken effect.
	outcomeUnknown bool
}

// callLeader calls ask on one node after another, until an attempt succeeds or the router gives up.
func callLeader[T any](ctx context.Context, r *leaderRouter, ask func(node object.NodeID) (T, error)) (T, error) {
	if inject.Enabled {
		ask = withInjectedErrors(ctx, r, ask)
	}
	for {
		node := r.node()
		answer, err := ask(node)
		if err == nil {
			if r.l.cachedLeader() != node {
				r.l.setLeader(node)
			}
			return answer, nil
		}
		if err = r.handleError(ctx, node, err); err != nil {
			var none T
			return none, err
		}
	}
}

// isLocal reports whether node is this node and has a Service that can be called directly.
func (r *leaderRouter) isLocal(node object.NodeID) bool {
	return node == r.c.node && r.c.service != nil
}

// node returns the node to try next, or "" if no replica of the partition is known.
func (r *leaderRouter) node() object.NodeID {
	if hint := r.l.cachedLeader(); hint != "" {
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
func (r *leaderRouter) handleError(ctx context.Context, node object.NodeID, err error) error {
	now := r.c.cfg.Clock.Now()
	if r.since.IsZero() || now.Sub(r.last) > r.c.cfg.LeaderTimeout { // the last attempt was waiting at a live leader
		r.since = now
	}
	r.last = now
	var notLeader *transport.NotLeader
	switch {
	case errors.As(err, &notLeader):
		r.l.setLeader("")
		if leader := notLeader.Leader; leader != "" && leader != node && r.redirects < maxRedirects {
			r.redirects++
			r.l.setLeader(leader)
			return nil
		}
	case errors.Is(err, transport.ErrInterrupted):
		r.outcomeUnknown = true
		r.l.setLeader("")
	case errors.Is(err, transport.ErrUnreachable), errors.Is(err, transport.ErrClosed):
		r.l.setLeader("")
	case errors.Is(err, transport.ErrOverloaded):
	case errors.Is(err, context.Canceled), errors.Is(err, context.DeadlineExceeded):
		return r.noResponse(ctx, err)
	case errors.Is(err, errSeparated):
		return err
	case pgerror.As(err) != nil:
		if r.outcomeUnknown && !r.noSideEffects { // err says nothing about the earlier attempt
			return r.noResponse(ctx, err)
		}
		return err
	default:
		r.outcomeUnknown = true
		if r.unexpectedErrors++; r.unexpectedErrors >= maxUnexpectedErrors || ctx.Err() != nil {
			return r.noResponse(ctx, err)
		}
		r.l.setLeader("")
	}
	if now.Sub(r.since) > r.leaderTimeout() {
		return r.noResponse(ctx, errors.Join(errLeaderTimeout, err))
	}
	r.tried++
	if wait := r.wait(ctx); wait != nil {
		return r.noResponse(ctx, err)
	}
	r.last = r.c.cfg.Clock.Now() // the backoff is not time spent at a live leader
	return nil
}

// errLeaderTimeout ends a call to a partition that has had no leader for ClientConfig.LeaderTimeout, regardless of
// the call's deadline.
var errLeaderTimeout = errors.New("timed out waiting for a leader")

// wait backs off each time all replicas have been tried.
func (r *leaderRouter) wait(ctx context.Context) error {
	if ctx.Err() != nil {
		return ctx.Err()
	}
	if n := len(r.c.cfg.Replicas(r.p)); n > 1 && r.tried%n != 0 {
		return nil
	}
	r.redirects = 0
	defer waits.Begin(ctx, waits.Leader).End()
	return r.c.sleepWithJitter(ctx, r.delay.Next(minRouteBackoff, maxRouteBackoff))
}

// sleepWithJitter waits for a random time between half of delay and delay. It fails if ctx ends or the client is
// closed first.
func (c *Client) sleepWithJitter(ctx context.Context, delay time.Duration) error {
	timer := time.NewTimer(delay/2 + c.jitter(delay/2))
	defer timer.Stop()
	select {
	case <-timer.C:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	case <-c.closing:
		return transport.ErrClosed
	}
}

// noResponse returns the final error of a call that got no response.
func (r *leaderRouter) noResponse(ctx context.Context, cause error) error {
	if ctx.Err() != nil {
		cause = errors.Join(context.Cause(ctx), cause)
	}
	return &NoResponseError{Partition: r.p, Unknown: r.outcomeUnknown && !r.noSideEffects, Cause: cause}
}

// NoResponseError is returned if a partition did not respond in time, because its leader was unreachable or could
// not replicate.
type NoResponseError struct {
	Partition object.PartitionID
	// Unknown means that the command may have been executed, or may still be executed.
	Unknown bool
	Cause   error
}

// Error returns a message that states whether the command may have taken effect.
func (e *NoResponseError) Error() string { return e.postgres().Message + ": " + e.Cause.Error() }

// SQLState returns 40003 if the command may have taken effect. Otherwise it returns 57P03 if the partition has been
// without a leader for longer than an election takes, and 40001 in all other cases.
func (e *NoResponseError) SQLState() string { return e.postgres().Code }

// Unwrap returns the PostgreSQL error for the client and the underlying cause.
func (e *NoResponseError) Unwrap() []error { return []error{e.postgres(), e.Cause} }

func (e *NoResponseError) postgres() *pgerror.Error {
	switch {
	case e.Unknown:
		unknown := pgerror.New(pgerror.StatementCompletionUnknown,
			"partition %d did not answer; it is not known whether the statement took effect there", e.Partition)
		if errors.Is(e.Cause, errLeaderTimeout) {
			unknown.Detail = pgerror.NoLeaderDetail
		}
		return unknown
	case errors.Is(e.Cause, errLeaderTimeout):
		return pgerror.Unavailable(fmt.Sprintf("partition %d", e.Partition))
	}
	return pgerror.New(pgerror.SerializationFailure, "partition %d did not answer; the statement took no effect there", e.Partition)
}

// leaderTimeout returns how long the partition may be without a responsive leader before the call fails.
func (r *leaderRouter) leaderTimeout() time.Duration {
	if current := r.c.cfg.CurrentLeaderTimeout; current != nil {
		return current(r.p)
	}
	return r.c.cfg.LeaderTimeout
}
