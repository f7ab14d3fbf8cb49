package client

import (
	"context"
	"errors"
	"time"

	"github.com/ssmr/ssmr/internal/lib/backoff"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/observe/waits"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/internal/testhooks/inject"
	"github.com/ssmr/ssmr/internal/transport"
	"github.com/ssmr/ssmr/partitions/rpc"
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

// Router holds the retry state of one call to a partition, and picks the node for each attempt.
type Router struct {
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
func callLeader[T any](ctx context.Context, r *Router, ask func(node object.NodeID) (T, error)) (T, error) {
	if inject.Enabled {
		ask = withInjectedErrors(ctx, r, ask)
	}
	for {
		node := r.Node()
		answer, err := ask(node)
		if err == nil {
			if r.l.cachedLeader() != node {
				r.l.setLeader(node)
			}
			return answer, nil
		}
		if err = r.HandleError(ctx, node, err); err != nil {
			var none T
			return none, err
		}
	}
}

// Router returns the router for one call to partition p that changes no data.
func (c *Client) Router(p object.PartitionID) *Router {
	return &Router{c: c, p: p, l: c.session(p), noSideEffects: true}
}

// AskLeader calls ask for one node after another, until the leader of partition p answers. ask must change no data.
func AskLeader[T any](ctx context.Context, c *Client, p object.PartitionID, ask func(rpc.Service) (T, error)) (T, error) {
	r := Router{c: c, p: p, l: c.session(p), noSideEffects: true}
	return callLeader(ctx, &r, func(node object.NodeID) (T, error) { return ask(c.At(node)) })
}

// Answered records that a node has answered as the partition's leader.
func (r *Router) Answered(node object.NodeID) {
	r.l.setLeader(node)
	r.since = time.Time{}
}

// CheckLeader fails with 57P03 if all attempts have failed for longer than limit.
func (r *Router) CheckLeader(ctx context.Context, limit time.Duration) error {
	if r.since.IsZero() || r.c.cfg.Clock.Now().Sub(r.since) <= limit {
		return nil
	}
	return r.noResponse(ctx, ErrLeaderTimeout)
}

// Node returns the node to try next, or "" if no replica of the partition is known.
func (r *Router) Node() object.NodeID {
	if hint := r.l.cachedLeader(); hint != "" {
		return hint
	}
	if r.tried == 0 && r.c.local != nil {
		if leader := r.c.local.Leader(r.p); leader != "" {
			return leader
		}
	}
	replicas := r.c.cfg.Replicas(r.p)
	if len(replicas) == 0 {
		return ""
	}
	return replicas[r.tried%len(replicas)]
}

// HandleError processes the error of a failed attempt. It returns nil if the caller should retry, after backing off
// if necessary. Otherwise it returns the final error of the call.
func (r *Router) HandleError(ctx context.Context, node object.NodeID, err error) error {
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
	case errors.Is(err, rpc.ErrSeparated):
		return err
	case pgerror.As(err) != nil:
		if r.outcomeUnknown && !r.noSideEffects { // err says nothing about the earlier attempt
			return r.noResponse(ctx, err)
		}
		return err
	default:
		r.outcomeUnknown = true
		r.unexpectedErrors++
		if r.unexpectedErrors >= maxUnexpectedErrors || ctx.Err() != nil {
			return r.noResponse(ctx, err)
		}
		r.l.setLeader("")
	}
	if now.Sub(r.since) > r.leaderTimeout() {
		return r.noResponse(ctx, errors.Join(ErrLeaderTimeout, err))
	}
	r.tried++
	if wait := r.wait(ctx); wait != nil {
		return r.noResponse(ctx, err)
	}
	r.last = r.c.cfg.Clock.Now() // the backoff is not time spent at a live leader
	return nil
}

// wait backs off each time all replicas have been tried.
func (r *Router) wait(ctx context.Context) error {
	if ctx.Err() != nil {
		return ctx.Err()
	}
	if n := len(r.c.cfg.Replicas(r.p)); n > 1 && r.tried%n != 0 {
		return nil
	}
	r.redirects = 0
	defer waits.Begin(ctx, waits.Leader).End()
	return r.c.Tasks.sleepWithJitter(ctx, r.delay.Next(minRouteBackoff, maxRouteBackoff))
}

// noResponse returns the final error of a call that got no response.
func (r *Router) noResponse(ctx context.Context, cause error) error {
	if ctx.Err() != nil {
		cause = errors.Join(context.Cause(ctx), cause)
	}
	return &NoResponseError{Partition: r.p, Unknown: r.outcomeUnknown && !r.noSideEffects, Cause: cause}
}

// leaderTimeout returns how long the partition may be without a responsive leader before the call fails.
func (r *Router) leaderTimeout() time.Duration {
	if current := r.c.cfg.CurrentLeaderTimeout; current != nil {
		return current(r.p)
	}
	return r.c.cfg.LeaderTimeout
}
