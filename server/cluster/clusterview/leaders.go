package clusterview

import (
	"context"
	"slices"
	"time"

	"github.com/ssmr/ssmr/internal/lib/backoff"
	"github.com/ssmr/ssmr/internal/object"
)

const (
	oraclePollInterval = 2 * time.Second
	// outageLeaderWait replaces timing.leader-wait during an outage. It is long enough to ask each replica once.
	outageLeaderWait = 500 * time.Millisecond
)

// outage returns how long a Raft group has had no leader, as far as this node can tell.
func (v *View) outage(id object.RaftGroupID) time.Duration {
	// A replica that has stopped or does not vote may have no leader although the others do.
	if g := v.cfg.Host.RaftGroup(id); g != nil && g.Err() == nil && g.IsVoter() {
		return g.LeaderlessFor()
	}
	if since, down := v.Oracle.OutageSince(); down && id == object.OracleRaftGroup {
		return time.Since(since)
	}
	return v.majoritySilentFor(id)
}

// ObservePeer records whether another node has answered a ping.
func (v *View) ObservePeer(node object.NodeID, answered bool) {
	if answered {
		v.silentSince.Delete(node)
	} else {
		v.silentSince.LoadOrStore(node, time.Now())
	}
}

// Answers reports whether a node has answered its latest ping, or has had none.
func (v *View) Answers(node object.NodeID) bool {
	_, silent := v.silentSince.Load(node)
	return !silent
}

// majoritySilentFor returns for how long most nodes of a Raft group have answered no ping. It lets a node without a replica
// recognize an outage.
func (v *View) majoritySilentFor(id object.RaftGroupID) time.Duration {
	g := v.cfg.Peers.Members.Record().RaftGroup(id)
	if g == nil || len(g.Replicas) == 0 {
		return 0
	}
	silences := make([]time.Duration, len(g.Replicas))
	for i, r := range g.Replicas {
		if since, silent := v.silentSince.Load(r.Node); silent {
			silences[i] = time.Since(since.(time.Time))
		}
	}
	slices.Sort(silences)
	return silences[(len(silences)-1)/2]
}

// PollOracle calls the oracle periodically while this node does not vote in its Raft group. The node thereby learns the
// oracle's leader, its outages and the backup status.
func (v *View) PollOracle(ctx context.Context) {
	for {
		if !v.votesIn(object.OracleRaftGroup) {
			_ = v.Oracle.RefreshBackupStatus(ctx) // the client records a failure as an outage
		}
		if !backoff.Sleep(ctx, oraclePollInterval) {
			return
		}
	}
}

// votesIn reports whether this node has a voting replica of a Raft group.
func (v *View) votesIn(id object.RaftGroupID) bool {
	g := v.cfg.Host.RaftGroup(id)
	return g != nil && g.IsVoter()
}

// oracleLeader returns the last known leader of the oracle, or "" if there is none.
func (v *View) oracleLeader() object.NodeID {
	if g := v.cfg.Host.RaftGroup(object.OracleRaftGroup); g != nil {
		return g.Leader()
	}
	return v.Oracle.Leader()
}

// FollowsOracle reports whether this node has a voting replica of the oracle that knows a leader.
func (v *View) FollowsOracle() bool {
	return v.votesIn(object.OracleRaftGroup) && v.oracleLeader() != ""
}

// LeadsOracle reports whether this node leads the oracle.
func (v *View) LeadsOracle() bool {
	g := v.cfg.Host.RaftGroup(object.OracleRaftGroup)
	return g != nil && g.IsLeader()
}

// leaderWaitFor returns how long a call waits for the leader of a Raft group. After an outage has lasted longer than an
// election takes, a majority is down and statements need not wait for it.
func (v *View) leaderWaitFor(group object.RaftGroupID) time.Duration {
	if v.outage(group) > v.cfg.LeaderWait {
		return min(outageLeaderWait, v.cfg.LeaderWait)
	}
	return v.cfg.LeaderWait
}

// PartitionLeaderWait returns how long a call waits for the leader of a partition.
func (v *View) PartitionLeaderWait(p object.PartitionID) time.Duration {
	if group, known := v.RaftGroupOf(p); known {
		return v.leaderWaitFor(group)
	}
	return v.cfg.LeaderWait
}
