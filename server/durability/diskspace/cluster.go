package diskspace

import (
	"context"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/server/node/rpc"
)

// A node repeats its Notice while its disk is full. The notice expires, so that a node that has stopped rejects nothing.
const (
	noticeInterval = 500 * time.Millisecond
	noticeLease    = 5 * time.Second
)

// Notice tells another node the sender's level. It is the request of rpc.MethodDiskLevel.
type Notice struct {
	Node  object.NodeID `json:"node"`
	Level Level         `json:"level"`
	// Starved is the result of Monitor.Starved. Those replicas receive no writes, so they must not cause any to be rejected.
	Starved []object.RaftGroupID `json:"starved,omitempty"`
}

// LacksSpace reports whether the node needs the operator's attention.
func (n Notice) LacksSpace() bool { return n.Level >= Full || len(n.Starved) > 0 }

type receivedNotice struct {
	Notice
	until time.Time
}

// Cluster knows which nodes have full disks. It is safe for concurrent use.
type Cluster struct {
	own   *Monitor
	peers *rpc.Peers

	mu   sync.Mutex // serializes the replacement of full
	full atomic.Pointer[map[object.NodeID]receivedNotice]
}

// NewCluster starts to receive the notices of the other nodes.
func NewCluster(own *Monitor, peers *rpc.Peers) *Cluster {
	c := &Cluster{own: own, peers: peers}
	c.full.Store(&map[object.NodeID]receivedNotice{})
	rpc.Serve(peers, rpc.MethodDiskLevel, func(_ context.Context, n Notice) ([]struct{}, error) {
		c.mu.Lock()
		defer c.mu.Unlock()
		now, full := time.Now(), maps.Clone(*c.full.Load())
		full[n.Node] = receivedNotice{n, now.Add(noticeLease)}
		maps.DeleteFunc(full, func(_ object.NodeID, r receivedNotice) bool { return !r.LacksSpace() || now.After(r.until) })
		c.full.Store(&full)
		return nil, nil
	})
	return c
}

// Announce sends this node's notices until ctx ends.
func (c *Cluster) Announce(ctx context.Context) {
	for wasFull := false; ctx.Err() == nil; {
		own := c.Of(c.peers.Self())
		if wasFull || own.LacksSpace() {
			rpc.CallAll(ctx, c.peers, rpc.MethodDiskLevel, own, func() []struct{} { return nil }, nil)
		}
		var repeat <-chan time.Time
		if wasFull = own.LacksSpace(); wasFull {
			repeat = time.After(noticeInterval)
		}
		select {
		case <-repeat:
		case <-c.own.changed:
		case <-ctx.Done():
		}
	}
}

// Of returns the latest notice of a node. For another node, the level Low may appear as Enough.
func (c *Cluster) Of(node object.NodeID) Notice {
	if node == c.peers.Self() {
		return Notice{node, c.own.Status().Level, c.own.Starved()}
	}
	if r, ok := (*c.full.Load())[node]; ok && time.Now().Before(r.until) {
		return r.Notice
	}
	return Notice{Node: node}
}

// AnyFull reports whether some node's disk is full. It is cheap enough to call for every write.
func (c *Cluster) AnyFull() bool {
	for node := range *c.full.Load() {
		if c.Of(node).Level >= Full {
			return true
		}
	}
	return c.own.Status().Level >= Full
}

// CheckWrite fails with 53100 if a node of a Raft group lacks the space for a write. grows is false if the write only deletes rows.
func (c *Cluster) CheckWrite(group object.RaftGroupID, nodes []object.NodeID, grows bool) error {
	for _, node := range nodes {
		n := c.Of(node)
		if rejects := n.Level >= Exhausted || n.Level == Full && grows; rejects && !slices.Contains(n.Starved, group) {
			return pgerror.New(pgerror.DiskFull, "could not write rows: the disk of node %s is full", node).
				WithDetail("The node has less free space than its storage.reserve.").
				WithHint("Drop or truncate tables, or free disk space on that node. Writes resume by themselves.")
		}
	}
	return nil
}
