package server

import (
	"context"
	"time"

	"github.com/ssmr/ssmr/internal/backoff"
	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/object"
)

const (
	oraclePollInterval = 2 * time.Second
	// outageLeaderWait replaces timing.leader-wait during an outage. It is long enough to ask each replica once.
	outageLeaderWait = 500 * time.Millisecond
)

// outage returns how long a Raft group has had no leader, as far as this node can tell.
func (n *Node) outage(id object.RaftGroupID) time.Duration {
	// A replica that has stopped or does not vote may have no leader although the others do.
	if g := n.host.RaftGroup(id); g != nil && g.Err() == nil && g.IsVoter() {
		return g.LeaderlessFor()
	}
	if since, down := n.oracleClient.OutageSince(); down && id == object.OracleRaftGroup {
		return time.Since(since)
	}
	return 0
}

// pollOracle calls the oracle periodically while this node does not vote in its Raft group. The node thereby learns the
// oracle's leader, its outages and the backup status.
func (n *Node) pollOracle(ctx context.Context) {
	for {
		if !n.votesIn(object.OracleRaftGroup) {
			_ = n.oracleClient.RefreshBackupStatus(ctx) // the client records a failure as an outage
		}
		if !backoff.Sleep(ctx, oraclePollInterval) {
			return
		}
	}
}

// votesIn reports whether this node has a voting replica of a Raft group.
func (n *Node) votesIn(id object.RaftGroupID) bool {
	g := n.host.RaftGroup(id)
	return g != nil && g.IsVoter()
}

// oracleLeader returns the last known leader of the oracle, or "" if there is none.
func (n *Node) oracleLeader() object.NodeID {
	if g := n.host.RaftGroup(object.OracleRaftGroup); g != nil {
		return g.Leader()
	}
	return n.oracleClient.Leader()
}

// leaderWaitFor returns how long a call waits for the leader of a Raft group. After an outage has lasted longer than an
// election takes, a majority is down and statements need not wait for it.
func (n *Node) leaderWaitFor(group object.RaftGroupID) time.Duration {
	if n.outage(group) > n.leaderWait() {
		return min(outageLeaderWait, n.leaderWait())
	}
	return n.leaderWait()
}

// partitionLeaderWait returns how long a call waits for the leader of a partition.
func (n *Node) partitionLeaderWait(p object.PartitionID) time.Duration {
	if group, known := n.raftGroupOf(p); known {
		return n.leaderWaitFor(group)
	}
	return n.leaderWait()
}

// startWithoutMajority waits for the oracle's leader for half of timing.leader-wait. If there is none, it uses the
// catalog in this node's replica or the saved one, so that operators can log in and read the status views, and returns
// true. It returns false if startup should continue normally.
func (n *Node) startWithoutMajority(ctx context.Context, saved *catalog.Snapshot) bool {
	newest := func() *catalog.Snapshot {
		if local := n.oracleClient.Local(); local != nil && local.LocalCatalog().Version > saved.Version {
			return local.LocalCatalog()
		}
		return saved
	}
	if len(n.nodes()) == 1 || len(newest().Partitions) == 0 {
		return false
	}
	n.sessions.setStartupStatus("waiting for the oracle's leader")
	waiting, cancel := context.WithTimeout(ctx, n.leaderWait()/2)
	defer cancel()
	if n.cache.Refresh(waiting) == nil || ctx.Err() != nil || n.votesIn(object.OracleRaftGroup) && n.oracleLeader() != "" {
		return false
	}
	n.log.Warn("this node cannot reach a majority; it accepts connections, but can answer only the status views until other nodes are back")
	n.cache.Seed(newest())
	return true
}
