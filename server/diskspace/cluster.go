package diskspace

import (
	"context"
	"maps"
	"sync"
	"sync/atomic"
	"time"

	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/server/rpc"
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
}

type receivedNotice struct {
	level Level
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
		full[n.Node] = receivedNotice{n.Level, now.Add(noticeLease)}
		maps.DeleteFunc(full, func(_ object.NodeID, r receivedNotice) bool { return r.level < Full || now.After(r.until) })
		c.full.Store(&full)
		return nil, nil
	})
	return c
}

// Announce sends this node's notices until ctx ends. enabled reports whether all nodes understand them.
func (c *Cluster) Announce(ctx context.Context, enabled func() bool) {
	for wasFull := false; ctx.Err() == nil; {
		level := c.own.Status().Level
		if (wasFull || level >= Full) && enabled() {
			rpc.CallAll(ctx, c.peers, rpc.MethodDiskLevel, Notice{c.peers.Self(), level}, func() []struct{} { return nil }, nil)
		}
		var repeat <-chan time.Time
		if wasFull = level >= Full; wasFull {
			repeat = time.After(noticeInterval)
		}
		select {
		case <-repeat:
		case <-c.own.changed:
		case <-ctx.Done():
		}
	}
}

// Level returns the level of a node. For another node, it does not distinguish Low from Enough.
func (c *Cluster) Level(node object.NodeID) Level {
	if node == c.peers.Self() {
		return c.own.Status().Level
	}
	if r, ok := (*c.full.Load())[node]; ok && time.Now().Before(r.until) {
		return r.level
	}
	return Enough
}

// AnyFull reports whether some node's disk is full. It is cheap enough to call for every write.
func (c *Cluster) AnyFull() bool {
	for node := range *c.full.Load() {
		if c.Level(node) >= Full {
			return true
		}
	}
	return c.own.Status().Level >= Full
}

// CheckWrite fails with 53100 if one of the nodes lacks the space for a write. grows is false if the write only deletes rows.
func (c *Cluster) CheckWrite(nodes []object.NodeID, grows bool) error {
	for _, node := range nodes {
		if level := c.Level(node); level >= Exhausted || level == Full && grows {
			return pgerror.New(pgerror.DiskFull, "could not write rows: the disk of node %s is full", node).
				WithDetail("The node has less free space than its storage.reserve.").
				WithHint("Drop or truncate tables, or free disk space on that node. Writes resume by themselves.")
		}
	}
	return nil
}
