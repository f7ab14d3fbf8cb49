package replication

import (
	"context"
	"fmt"
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"github.com/ssmr/ssmr/internal/lib/broadcast"
	"github.com/ssmr/ssmr/internal/observe/waits"
)

// Read runs fn, which reads the state machine, and confirms that fn saw every write that was acknowledged before
// the call. fn may run before this is confirmed. If the confirmation succeeds, Read returns fn's error. Otherwise
// it returns *transport.NotLeader or the context's error.
func (g *RaftGroup) Read(ctx context.Context, fn func() error) error {
	role := g.role.Load()
	if !role.Leading {
		var err error
		if role, err = g.waitUntilLeading(ctx); err != nil {
			return err
		}
	}
	// Any instant after the call began suffices for the confirmation. If no other leader existed then, this replica had every
	// write that was acknowledged before the call.
	arrived := g.host.cfg.Clock.Now()
	fnErr := fn()
	// The lease is checked after the read. If it is valid now, no other leader existed while fn ran, even if this process
	// was paused in between.
	if g.lease.isValid(role.Term) {
		return fnErr
	}
	if err := g.confirmSince(ctx, role.Term, arrived); err != nil {
		return err
	}
	return fnErr
}

// ReadBetweenBatches is like Read, but repeats fn until no batch has become visible while it ran. All state machines
// are then at the same index. Unlike Hold, it never delays a write.
func (g *RaftGroup) ReadBetweenBatches(ctx context.Context, fn func() error) error {
	return g.Read(ctx, func() error {
		for ctx.Err() == nil {
			// The epoch advances before a batch becomes readable. If no commit is in progress now and the epoch is the same after
			// fn, fn has seen no part of a batch.
			before, committed := g.gate.currentEpoch()
			if committed == nil {
				err := fn()
				if after, _ := g.gate.currentEpoch(); after == before {
					return err
				}
				continue
			}
			select {
			case <-committed:
			case <-ctx.Done():
			case <-time.After(g.host.cfg.Timing.Heartbeat): // the disk may have stalled, so the caller should look for another leader
				return g.notLeader()
			}
		}
		return ctx.Err()
	})
}

// ConfirmMajority returns nil if this replica is the leader and a majority has answered it after the call began.
// Unlike Read, it does not rely on the leader lease, because the lease stays valid for a while after the followers
// have become unreachable. Its errors are those of Read.
func (g *RaftGroup) ConfirmMajority(ctx context.Context) error {
	role, err := g.waitUntilLeading(ctx)
	if err != nil {
		return err
	}
	return g.confirmSince(ctx, role.Term, g.host.cfg.Clock.Now())
}

// confirmSince waits until a majority has acknowledged a message that the leader of the term sent after the given time.
func (g *RaftGroup) confirmSince(ctx context.Context, term uint64, since time.Time) error {
	defer waits.Begin(ctx, waits.OtherNode).End()
	ok, err := g.lease.waitForQuorum(ctx, term, since, g.heartbeats.trigger)
	if err == nil && !ok {
		return g.notLeader()
	}
	return err
}

// waitUntilLeading waits until a newly elected leader has applied all entries that earlier leaders acknowledged. It
// fails if this replica is not the leader.
func (g *RaftGroup) waitUntilLeading(ctx context.Context) (*Role, error) {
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
func (g *RaftGroup) ReadStale(maxStaleness time.Duration, fn func() error) error {
	g.stateSwap.RLock()
	defer g.stateSwap.RUnlock()
	if g.ctx.Err() != nil {
		return g.stoppedError()
	}
	current := g.currentAsOf()
	if current.IsZero() {
		return fmt.Errorf("%w: it has not heard from a leader", ErrStale)
	}
	if age := g.host.cfg.Clock.Now().Sub(current); age > maxStaleness {
		return fmt.Errorf("%w: staleness is %s, maximum is %s", ErrStale, age, maxStaleness)
	}
	return fn()
}

// HasCaughtUp reports whether this replica has, at some time since it started, applied everything that a leader had committed.
func (g *RaftGroup) HasCaughtUp() bool { return !g.currentAsOf().IsZero() }

// currentAsOf returns a time at which this replica's applied state was current, or zero if none is known.
func (g *RaftGroup) currentAsOf() time.Time {
	current := g.transport.staleness.currentAsOf(g.AppliedIndex())
	if role := g.role.Load(); role.Leading {
		s := g.lease.state.Load()
		switch {
		case s.term != role.Term:
		case g.lease.isValid(role.Term):
			return g.host.cfg.Clock.Now()
		case s.sent.After(current):
			return s.sent
		}
	}
	return current
}

// heartbeatTrigger makes the leader send heartbeats immediately. Concurrent calls share one round.
type heartbeatTrigger struct {
	g       *RaftGroup
	started broadcast.Signal // woken after running is set

	mu      sync.Mutex // guards the fields below
	running bool
	pending bool
}

func (p *heartbeatTrigger) trigger() {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.running {
		p.pending = true
		return
	}
	if !p.g.enter() {
		return
	}
	p.running = true
	p.started.Wake()
	go p.run()
}

func (p *heartbeatTrigger) isRunning() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.running
}

func (p *heartbeatTrigger) run() {
	defer p.g.running.Done()
	for {
		changed := p.g.lease.changed.Wait()
		// VerifyLeader is called only to make Raft send heartbeats. Its result is ignored, because it may be based
		// on responses to older messages. The lease tracks the actual send times.
		p.g.raft.VerifyLeader()
		select {
		case <-changed:
		case <-p.g.ctx.Done():
		}
		p.mu.Lock()
		if !p.pending || p.g.ctx.Err() != nil {
			p.running = false
			p.mu.Unlock()
			return
		}
		p.pending = false
		p.mu.Unlock()
	}
}
