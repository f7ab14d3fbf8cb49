package health

import (
	"context"
	"log/slog"
	"slices"
	"sync"
	"time"

	"github.com/ssmr/ssmr/internal/lib/backoff"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/replication"
)

// OutageLogDelay is how long a Raft group may lack a leader, or a peer may be unresponsive, before a warning is
// logged. A normal election takes less time.
const OutageLogDelay = 5 * time.Second

// LeadershipLog logs each leader change of the Raft groups on this node. It does not log the intermediate states
// of an election.
type LeadershipLog struct {
	log     *slog.Logger
	self    object.NodeID
	stop    context.CancelFunc
	ctx     context.Context
	running sync.WaitGroup
}

// WatchLeadership logs the leadership changes that happen after startup. The startup banner reports the initial leaders
// instead, so WatchLeadership first waits briefly for elections in progress to finish, or until ctx ends. members returns
// the current partitions of a Raft group.
func WatchLeadership(ctx context.Context, self object.NodeID, host *replication.Host, members func(object.RaftGroupID) []object.PartitionID, log *slog.Logger) *LeadershipLog {
	ctx, cancel := context.WithTimeout(ctx, 2*time.Second)
	defer cancel()
	electing := func(g *replication.RaftGroup) bool {
		leader := g.Leader()
		return leader == "" || leader == self && !g.IsLeader()
	}
	for slices.ContainsFunc(host.RaftGroups(), electing) && ctx.Err() == nil {
		backoff.Sleep(ctx, 10*time.Millisecond)
	}
	r := &LeadershipLog{log: log, self: self}
	r.ctx, r.stop = context.WithCancel(context.Background())
	r.watchAll(host, members)
	return r
}

// Close stops logging. It may be called repeatedly.
func (r *LeadershipLog) Close() error {
	r.stop()
	r.running.Wait()
	return nil
}

// describe returns a logger for the leader changes of a Raft group with the given partitions, and the name of the Raft
// group in its messages.
func (r *LeadershipLog) describe(g object.RaftGroupID, members []object.PartitionID) (_ *slog.Logger, what string) {
	switch {
	case g != object.OracleRaftGroup && len(members) == 1:
		return r.log.With("partition", members[0]), "the partition"
	case g != object.OracleRaftGroup:
		return r.log.With("partitions", members), "the Raft group of the partitions"
	case len(members) > 0:
		return r.log.With("partitions", members), "the Raft group of the oracle and the partitions"
	}
	return r.log, "the oracle"
}

// watchAll starts logging the leader changes of the host's current and future Raft groups.
func (r *LeadershipLog) watchAll(host *replication.Host, members func(object.RaftGroupID) []object.PartitionID) {
	var known []*replication.RaftGroup
	watchNew := func() {
		running := host.RaftGroups()
		for _, g := range running {
			if !slices.Contains(known, g) {
				r.watch(g, members)
			}
		}
		known = running
	}
	watchNew()
	r.running.Go(func() {
		for backoff.Sleep(r.ctx, time.Second) {
			watchNew()
		}
	})
}

// watch starts logging the leader changes of a Raft group. members returns the current partitions of a Raft group.
func (r *LeadershipLog) watch(g *replication.RaftGroup, members func(object.RaftGroupID) []object.PartitionID) {
	describe := func() (*slog.Logger, string) { return r.describe(g.ID(), members(g.ID())) }
	changes, stop := g.Roles()
	r.running.Go(func() {
		defer stop()
		role := g.Role()
		(&raftGroupLeaderLog{describe: describe, self: r.self, loggedLeader: role.Leader, term: role.Term}).follow(r.ctx, changes, g.Done())
	})
}

// raftGroupLeaderLog logs the leader changes of one Raft group.
type raftGroupLeaderLog struct {
	describe     func() (log *slog.Logger, what string)
	self         object.NodeID
	loggedLeader object.NodeID // the last logged leader; empty if there is none
	term         uint64        // the term of loggedLeader
}

func (l *raftGroupLeaderLog) follow(ctx context.Context, changes <-chan replication.Role, stopped <-chan struct{}) {
	var leaderless <-chan time.Time // runs while there is no leader
	for {
		select {
		case role := <-changes:
			if role.Leader != "" {
				leaderless = nil
				l.logLeader(role)
			} else if leaderless == nil {
				leaderless = time.After(OutageLogDelay)
			}
		case <-leaderless:
			if l.loggedLeader != "" {
				log, what := l.describe()
				log.Warn(what + " has no leader")
				l.loggedLeader = ""
			}
		case <-stopped:
			return
		case <-ctx.Done():
			return
		}
	}
}

func (l *raftGroupLeaderLog) logLeader(role replication.Role) {
	log, what := l.describe()
	switch {
	case role.Leader == l.loggedLeader && (!role.Leading || role.Term == l.term): // re-election is logged, because a new term loses the transactions' locks
		return
	case role.Leading:
		log.Info("this node leads "+what, "term", role.Term)
	case role.Leader == l.self:
		return // elected, but not yet caught up
	default:
		log.Info(what+" has a new leader", "leader", role.Leader, "term", role.Term)
	}
	l.loggedLeader, l.term = role.Leader, role.Term
}
