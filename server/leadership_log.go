package server

import (
	"context"
	"log/slog"
	"slices"
	"sync"
	"time"

	"github.com/ssmr/ssmr/internal/backoff"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/replication"
)

// outageLogDelay is how long a Raft group may lack a leader, or a peer may be unresponsive, before a warning is
// logged. A normal election takes less time.
const outageLogDelay = 5 * time.Second

// leadershipLogger logs each leader change of the Raft groups on this node. It does not log the intermediate states
// of an election.
type leadershipLogger struct {
	log     *slog.Logger
	self    object.NodeID
	stop    context.CancelFunc
	ctx     context.Context
	running sync.WaitGroup
}

func newLeadershipLogger(log *slog.Logger, self object.NodeID) *leadershipLogger {
	r := &leadershipLogger{log: log, self: self}
	r.ctx, r.stop = context.WithCancel(context.Background())
	return r
}

func (r *leadershipLogger) close() error {
	r.stop()
	r.running.Wait()
	return nil
}

// describe returns a logger for the leader changes of a Raft group with the given partitions, and the name of the Raft
// group in its messages.
func (r *leadershipLogger) describe(g object.RaftGroupID, members []object.PartitionID) (_ *slog.Logger, what string) {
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
func (r *leadershipLogger) watchAll(host *replication.Host, members func(object.RaftGroupID) []object.PartitionID) {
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
func (r *leadershipLogger) watch(g *replication.RaftGroup, members func(object.RaftGroupID) []object.PartitionID) {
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
				leaderless = time.After(outageLogDelay)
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
