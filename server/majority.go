package server

import (
	"context"
	"sync"
	"time"

	"github.com/ssmr/ssmr/internal/backoff"
	"github.com/ssmr/ssmr/internal/object"
)

const (
	outagePollInterval = 100 * time.Millisecond
	// outageLeaderWait replaces timing.leader-wait during an outage. It is long enough to ask each replica once.
	outageLeaderWait = 500 * time.Millisecond
)

// leaderOutages records since when each of this node's replicas has been without a leader. After an outage has lasted
// longer than an election takes, a majority is down and statements need not wait for it.
type leaderOutages struct {
	since sync.Map // object.RaftGroupID -> time.Time
}

// watchOutages keeps n.outages up to date.
func (n *Node) watchOutages() {
	n.runUntilClosed("outage watcher", func(ctx context.Context) {
		for backoff.Sleep(ctx, outagePollInterval) {
			for _, g := range n.host.RaftGroups() {
				if g.Leader() == "" && g.Err() == nil { // a stopped replica knows nothing about the others
					n.outages.since.LoadOrStore(g.ID(), time.Now())
				} else {
					n.outages.since.Delete(g.ID())
				}
			}
		}
	})
}

// leaderWaitFor returns how long a call waits for the leader of a Raft group.
func (n *Node) leaderWaitFor(group object.RaftGroupID) time.Duration {
	if since, down := n.outages.since.Load(group); down && time.Since(since.(time.Time)) > n.leaderWait() {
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

// startWithoutMajority waits for the oracle's leader for half of timing.leader-wait. If there is none, it loads the
// catalog from this node's replica, so that operators can log in and read the status views, and returns true. It
// returns false if startup should continue normally.
func (n *Node) startWithoutMajority(ctx context.Context) bool {
	if len(n.nodes()) == 1 || len(n.oracle.LocalCatalog().Partitions) == 0 {
		return false
	}
	n.sessions.setStartupStatus("waiting for the oracle's leader")
	waiting, cancel := context.WithTimeout(ctx, n.leaderWait()/2)
	defer cancel()
	if n.cache.Refresh(waiting) == nil || ctx.Err() != nil || n.host.RaftGroup(object.OracleRaftGroup).Leader() != "" {
		return false
	}
	n.log.Warn("this node cannot reach a majority; it accepts connections, but can answer only the status views until other nodes are back")
	n.cache.Seed(n.oracle.LocalCatalog())
	return true
}
