package replication

import (
	"context"
	"fmt"
	"sync"
	"time"

	"github.com/hashicorp/raft"
)

// Read runs fn, which reads the state machine, and confirms that fn saw every write that was acknowledged before
// the call. fn may run before this is confirmed. If the confirmation succeeds, Read returns fn's error. Otherwise
// it returns *cluster.NotLeader or the context's error.
func (g *Group) Read(ctx context.Context, fn func() error) error {
	role := g.role.Load()
	if !role.Leading {
		var err error
		if role, err = g.awaitRole(ctx); err != nil {
			return err
		}
	}
	arrived := g.host.cfg.Clock.Now()
	fnErr := fn()
	if g.lease.holds(role.Term) {
		return fnErr
	}
	if err := g.confirmSince(ctx, role.Term, arrived); err != nil {
		return err
	}
	return fnErr
}

// ConfirmMajority returns nil if this replica is the leader and a majority has answered it after the call began. Unlike Read,
// it does not rely on the lease, which outlasts the members that granted it. Its errors are those of Read.
func (g *Group) ConfirmMajority(ctx context.Context) error {
	role, err := g.awaitRole(ctx)
	if err != nil {
		return err
	}
	return g.confirmSince(ctx, role.Term, g.host.cfg.Clock.Now())
}

// confirmSince waits until a majority has acknowledged a message that the leader of the term sent after the given time.
func (g *Group) confirmSince(ctx context.Context, term uint64, since time.Time) error {
	ok, err := g.lease.confirmed(ctx, term, since, g.prod.trigger)
	if err == nil && !ok {
		return g.notLeader()
	}
	return err
}

// waitUntilLeading waits until a newly elected leader has applied all entries that earlier leaders acknowledged. It
// fails if this replica is not the leader.
func (g *Group) awaitRole(ctx context.Context) (*Role, error) {
	if g.raft.State() != raft.Leader {
		return nil, g.notLeader()
	}
	roles, stop := g.Roles()
	defer stop()
	for {
		if role := g.role.Load(); role.Leading {
			return role, nil
		}
		if g.raft.State() != raft.Leader {
			return nil, g.notLeader()
		}
		select {
		case <-roles:
		case <-ctx.Done():
			return nil, ctx.Err()
		case <-g.ctx.Done():
			return nil, g.stoppedError()
		}
	}
}

// ReadStale runs fn on this replica's applied state if that state is at most maxStaleness old, and returns ErrStale
// otherwise. The age is measured on the local clock, from the arrival of the leader's commit index.
func (g *Group) ReadStale(maxStaleness time.Duration, fn func() error) error {
	g.changeover.RLock()
	defer g.changeover.RUnlock()
	if g.ctx.Err() != nil {
		return g.stoppedError()
	}
	current := g.currentAt()
	if current.IsZero() {
		return fmt.Errorf("%w: it has not heard from a leader", ErrStale)
	}
	if age := g.host.cfg.Clock.Now().Sub(current); age > maxStaleness {
		return fmt.Errorf("%w: staleness is %s, maximum is %s", ErrStale, age, maxStaleness)
	}
	return fn()
}

// HasCaughtUp reports whether this replica has, at some time since it started, applied everything that a leader had committed.
func (g *Group) HasCaughtUp() bool { return !g.currentAt().IsZero() }

// currentAsOf returns a time at which this replica's applied state was current, or zero if none is known.
func (g *Group) currentAt() time.Time {
	current := g.transport.fresh.at(g.AppliedIndex())
	if role := g.role.Load(); role.Leading {
		s := g.lease.state.Load()
		switch {
		case s.term != role.Term:
		case g.lease.holds(role.Term):
			return g.host.cfg.Clock.Now()
		case s.sent.After(current):
			return s.sent
		}
	}
	return current
}

// heartbeatTrigger makes the leader send heartbeats immediately. Concurrent calls share one round.
type prod struct {
	g *Group

	mu      sync.Mutex // guards the fields below
	running bool
	again   bool
}

func (p *prod) trigger() {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.running {
		p.again = true
		return
	}
	if !p.g.enter() {
		return
	}
	p.running = true
	go p.run()
}

func (p *prod) run() {
	defer p.g.running.Done()
	for {
		p.g.lease.mu.Lock()
		changed := p.g.lease.changed
		p.g.lease.mu.Unlock()
		// VerifyLeader is called only to make Raft send heartbeats. Its result is ignored, because it may be based
		// on responses to older messages. The lease tracks the actual send times.
		p.g.raft.VerifyLeader()
		select {
		case <-changed:
		case <-p.g.ctx.Done():
		}
		p.mu.Lock()
		if !p.again || p.g.ctx.Err() != nil {
			p.running = false
			p.mu.Unlock()
			return
		}
		p.again = false
		p.mu.Unlock()
	}
}
