package replication

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"github.com/ssmr/ssmr/internal/lib/backoff"
	"github.com/ssmr/ssmr/internal/lib/broadcast"
	"github.com/ssmr/ssmr/internal/object"
)

// roleWatch holds the subscribers to role changes.
type roleWatch struct {
	g *RaftGroup

	mu         sync.Mutex // guards the fields below and writes to g.role
	watchers   map[chan Role]struct{}
	leading    uint64    // the term in which this replica is the Raft leader, or 0
	leaderless time.Time // when the role last lost its leader
}

// set changes the role and notifies the subscribers. The caller holds mu.
func (w *roleWatch) set(role Role) {
	old := w.g.role.Load()
	if *old == role {
		return
	}
	w.g.role.Store(&role)
	if old.Leader != "" && role.Leader == "" {
		w.leaderless = time.Now()
	}
	if old.Leading != role.Leading || old.Leader != role.Leader {
		w.g.log.Debug("role changed", "leading", role.Leading, "leader", role.Leader, "term", role.Term)
	}
	for c := range w.watchers {
		sendLatestRole(c, role)
	}
}

// sendLatestRole sends role on a channel of capacity one, and discards any unread role.
func sendLatestRole(c chan Role, role Role) {
	for {
		select {
		case c <- role:
			return
		default:
		}
		select {
		case <-c:
		default:
		}
	}
}

// Role returns the replica's current role.
func (g *RaftGroup) Role() Role { return *g.role.Load() }

// LeaderlessFor returns how long the replica has known no leader, or 0 if it knows one.
func (g *RaftGroup) LeaderlessFor() time.Duration {
	g.roles.mu.Lock()
	defer g.roles.mu.Unlock()
	if g.Role().Leader != "" {
		return 0
	}
	return time.Since(g.roles.leaderless)
}

// Roles returns a channel that delivers the current role and then each change. A slow receiver may miss
// intermediate roles, but never the latest. Call stop to unsubscribe.
func (g *RaftGroup) Roles() (roles <-chan Role, stop func()) {
	c := make(chan Role, 1)
	w := &g.roles
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.watchers == nil {
		w.watchers = make(map[chan Role]struct{})
	}
	w.watchers[c] = struct{}{}
	c <- g.Role()
	return c, func() {
		w.mu.Lock()
		defer w.mu.Unlock()
		delete(w.watchers, c)
	}
}

// watchLeadership tracks Raft's leadership changes until the replica stops.
func (g *RaftGroup) watchLeadership() {
	refresh := time.NewTicker(g.host.cfg.Timing.Heartbeat) // Raft drops observations if the channel is full
	defer refresh.Stop()
	for {
		select {
		case <-refresh.C:
			g.refreshLeader()
		case leads := <-g.notify:
			if leads {
				g.becomeLeader()
			} else {
				g.becomeFollower()
			}
		case <-g.events:
			g.refreshLeader()
		case <-g.ctx.Done():
			g.becomeFollower()
			return
		}
	}
}

// becomeLeader starts a term as the leader. Reads are served only after catchUp has finished.
func (g *RaftGroup) becomeLeader() {
	term := g.raft.CurrentTerm()
	// The lease counts acknowledgements from now on, so the barrier in catchUp already establishes it. It excludes other leaders,
	// but does not prove that this state is current, so Leading stays false.
	g.lease.begin(term, g.voters())
	w := &g.roles
	w.mu.Lock()
	w.leading = term
	w.set(Role{Leader: g.host.self, Term: term})
	w.mu.Unlock()
	if g.enter() {
		go func() {
			defer g.running.Done()
			g.catchUp(term)
		}()
	}
}

// catchUp waits until all entries committed before term are applied, and then enables reads.
func (g *RaftGroup) catchUp(term uint64) {
	for {
		// Raft guarantees that this log has every committed entry, but not that the replica has applied them. A read before the
		// barrier could miss a write that an earlier leader has acknowledged.
		err := g.awaitFuture(g.ctx, g.raft.Barrier(0))
		current := g.raft.CurrentTerm() == term && g.raft.State() == raft.Leader
		if err == nil && current {
			break
		}
		if !current || g.ctx.Err() != nil {
			return
		}
		if !backoff.Sleep(g.ctx, 10*time.Millisecond) {
			return
		}
	}
	g.gate.waitForFollowerLeases() // earlier leaders may have granted some
	w := &g.roles
	w.mu.Lock()
	defer w.mu.Unlock()
	// The term may have ended during the waits. becomeFollower holds the same mutex, so a deposed leader cannot enable reads.
	if w.leading == term {
		w.set(Role{Leading: true, Leader: g.host.self, Term: term})
	}
}

// becomeFollower ends this replica's term as the leader.
func (g *RaftGroup) becomeFollower() {
	w := &g.roles
	w.mu.Lock()
	defer w.mu.Unlock()
	// Reads and holds that are in flight have loaded the old role. They fail because they check the lease and the epoch when they
	// end.
	g.lease.end(w.leading)
	g.gate.breakHolds()
	w.leading = 0
	w.set(Role{Leader: g.raftLeader(), Term: g.raft.CurrentTerm()})
}

// refreshLeader updates the known leader while this replica is not the leader.
func (g *RaftGroup) refreshLeader() {
	w := &g.roles
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.leading == 0 {
		w.set(Role{Leader: g.raftLeader(), Term: g.raft.CurrentTerm()})
	}
}

func (g *RaftGroup) raftLeader() object.NodeID {
	_, id := g.raft.LeaderWithID()
	return MemberID(id).Node()
}

func (g *RaftGroup) voters() []MemberID { return votersOf(g.raft.GetConfiguration().Configuration()) }

func votersOf(c raft.Configuration) []MemberID {
	var voters []MemberID
	for _, s := range c.Servers {
		if s.Suffrage == raft.Voter {
			voters = append(voters, MemberID(s.ID))
		}
	}
	return voters
}

// Leader returns the last known leader, or an empty ID if none is known.
func (g *RaftGroup) Leader() object.NodeID { return g.raftLeader() }

// IsLeader reports whether this replica is the leader and can serve reads. The result is only a hint. Propose and
// Read check leadership authoritatively.
func (g *RaftGroup) IsLeader() bool { return g.role.Load().Leading && g.raft.State() == raft.Leader }

// appliedWatch holds the applied index and lets goroutines wait for it to advance.
type appliedWatch struct {
	index   atomic.Uint64
	waiters atomic.Int32
	changed broadcast.Signal
}

func (g *RaftGroup) setApplied(index uint64) {
	w := &g.applied
	w.index.Store(index)
	if w.waiters.Load() > 0 {
		w.changed.Wake()
	}
}

// AppliedIndex returns the index of the last entry whose effects can be read.
func (g *RaftGroup) AppliedIndex() uint64 { return g.applied.index.Load() }

// WaitApplied waits until the replica has applied the index.
func (g *RaftGroup) WaitApplied(ctx context.Context, index uint64) error {
	w := &g.applied
	if w.index.Load() >= index {
		return nil
	}
	w.waiters.Add(1)
	defer w.waiters.Add(-1)
	for {
		changed := w.changed.Wait()
		if w.index.Load() >= index {
			return nil
		}
		select {
		case <-changed:
		case <-ctx.Done():
			return ctx.Err()
		case <-g.dead:
			return g.stoppedError()
		}
	}
}

// Status returns the replica's current state and counters.
func (g *RaftGroup) Status() Status {
	first, last, bytes := g.logs.extent()
	s := Status{
		ID: g.id, Role: g.Role(), AppliedIndex: g.AppliedIndex(), CommitIndex: g.raft.CommitIndex(),
		FirstIndex: first, LastIndex: last, SnapshotIndex: g.snapshots.index(), LogBytes: bytes,
		LastContact: g.raft.LastContact(), Lease: g.lease.remaining(), Queued: g.queue.length(),
		Proposed: g.commandsProposed.Load(), Applied: g.commandsApplied.Load(),
		Entries: g.entriesApplied.Load(), Err: g.Err(), Replicas: g.Members(),
	}
	return s
}

// Members returns the members of the Raft group according to this replica's newest configuration.
func (g *RaftGroup) Members() []Replica {
	var out []Replica
	for _, server := range g.raft.GetConfiguration().Configuration().Servers {
		member := MemberID(server.ID)
		contact := g.lease.lastAck(member)
		out = append(out, Replica{
			Member: member, Node: member.Node(), Voter: server.Suffrage == raft.Voter, LastContact: contact.sent, Match: contact.match,
			Conflict: g.histories.get(member).conflict,
		})
	}
	return out
}
