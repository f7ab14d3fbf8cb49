package client

import (
	"cmp"
	"context"
	"math/rand/v2"
	"sync"
	"time"

	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/partitions/rpc"
)

// A node without a replica normally reads at the leader, because a follower would have to ask the leader in turn. But if
// reads are frequent and writes are rare, followers hold leases and answer alone. Such a node therefore reports its reads
// to the leader, which answers with the replicas that it should use.
const (
	// A node reports at most once per readReportInterval, and only after minReportedReads. Reports and answers count for
	// ReadReportLifetime.
	readReportInterval = 250 * time.Millisecond
	minReportedReads   = 32
)

// readSpreader chooses among the replicas of one partition, on a node that has none.
type readSpreader struct {
	mu       sync.Mutex // guards the fields below
	reads    int        // since the last report
	reported time.Time
	replicas []object.NodeID // the leader's answer
}

// next counts a read, and returns its replica or "" for the leader. If a report is due, perSecond is its positive rate.
func (s *readSpreader) next(now time.Time) (node object.NodeID, perSecond int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.reads++
	switch elapsed := now.Sub(s.reported); {
	case elapsed > rpc.ReadReportLifetime:
		s.reads, s.reported, s.replicas = 0, now, nil
	case elapsed >= readReportInterval && s.reads >= minReportedReads:
		perSecond, s.reads, s.reported = int(float64(s.reads)/elapsed.Seconds()), 0, now
	}
	if len(s.replicas) > 0 {
		node = s.replicas[rand.IntN(len(s.replicas))] // a rotation could match the order of an application's queries
	}
	return node, perSecond
}

func (s *readSpreader) use(replicas []object.NodeID) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.replicas = replicas
}

// ReadNode returns the node that should serve a read-only query on partition p, or "" if no replica is known. The
// result is only a hint. It is this node if the query should use the local replica.
func (c *Client) ReadNode(p object.PartitionID) object.NodeID {
	l := c.session(p)
	if node := c.preferredReplica(p, l); node != "" {
		return node
	}
	r := Router{c: c, p: p, l: l}
	return cmp.Or(c.Leader(p), r.Node())
}

// FollowsLocally reports whether this node has a follower of partition p that will probably serve the next read.
func (c *Client) FollowsLocally(p object.PartitionID) bool {
	if c.local == nil {
		return false
	}
	admitted, _ := c.local.AdmitFollowerRead(p)
	return admitted
}

// preferredReplica is like ReadNode, but may return "" for the leader.
func (c *Client) preferredReplica(p object.PartitionID, l *clientSession) object.NodeID {
	if c.local != nil {
		switch admitted, hasReplica := c.local.AdmitFollowerRead(p); {
		case admitted:
			return c.node
		case hasReplica:
			return ""
		}
	}
	node, perSecond := l.reads.next(c.cfg.Clock.Now())
	if perSecond > 0 {
		c.Tasks.Go(func() {
			ctx, cancel := context.WithTimeout(c.Tasks.Context(), rpc.ReadReportLifetime)
			defer cancel()
			// After an error, reads go to the leader.
			replicas, _ := AskLeader(ctx, c, p, func(s rpc.Service) ([]object.NodeID, error) { return s.ReportReads(ctx, c.node, p, perSecond) })
			l.reads.use(replicas)
		})
	}
	return node
}

// LeadsLocally reports whether this node is the last known leader of partition p.
func (c *Client) LeadsLocally(p object.PartitionID) bool {
	return c.local != nil && c.session(p).cachedLeader() == c.node
}

// askReplica is like AskLeader, but first tries this node's replica if it leads. Unless leaderOnly is set, it also tries an
// up-to-date follower on this node.
func askReplica[T any](ctx context.Context, c *Client, p object.PartitionID, leaderOnly bool, ask func(s rpc.Service, following bool) (T, error)) (T, error) {
	if leads := c.LeadsLocally(p); leads || !leaderOnly && c.FollowsLocally(p) {
		out, err := ask(c.local, !leads)
		if err == nil {
			return out, nil
		}
		if leads && ctx.Err() == nil {
			c.session(p).setLeader("")
		}
	}
	return AskLeader(ctx, c, p, func(s rpc.Service) (T, error) { return ask(s, false) })
}
