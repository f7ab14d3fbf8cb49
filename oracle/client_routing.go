package oracle

import (
	"context"
	"net"
	"slices"
	"time"

	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/transport"
)

// Leader returns the last known leader of the oracle, or an empty id if the leader is unknown.
func (c *Client) Leader() object.NodeID {
	if p := c.leader.Load(); p != nil {
		return *p
	}
	return ""
}

// OutageSince reports whether no leader has answered since a call failed to reach one, and returns the time of that failure.
func (c *Client) OutageSince() (since time.Time, down bool) {
	if p := c.outage.Load(); p != nil {
		return *p, true
	}
	return time.Time{}, false
}

// setLeader records the oracle's leader. An empty id means that the leader is unknown.
func (c *Client) setLeader(leader object.NodeID) {
	if leader == "" {
		c.leader.Store(nil)
		return
	}
	c.leader.Store(&leader)
}

// forgetLeader clears the known leader if it is node.
func (c *Client) forgetLeader(node object.NodeID) {
	if p := c.leader.Load(); p != nil && *p == node {
		c.leader.CompareAndSwap(p, nil)
	}
}

// target returns the node to call. That is the known leader, or else the next replica in round-robin order. Each round
// ends with one of the other nodes, which knows the leader even if all replicas have moved.
func (c *Client) target() object.NodeID {
	if p := c.leader.Load(); p != nil {
		return *p
	}
	self := c.cfg.Transport.Node()
	replicas, nodes := c.cfg.Nodes()
	others := slices.DeleteFunc(slices.Clone(nodes), func(n object.NodeID) bool { return n == self || slices.Contains(replicas, n) })
	if len(replicas) == 0 && c.local.Load() != nil {
		replicas = []object.NodeID{self}
	}
	turns := len(replicas) + min(len(others), 1)
	if turns == 0 {
		return self
	}
	next := int(c.next.Add(1)-1) + max(slices.Index(replicas, self), 0) // the local replica is the cheapest to ask
	if turn := next % turns; turn < len(replicas) {
		return replicas[turn]
	}
	return others[next/turns%len(others)]
}

// Local returns this node's Service, or nil if the node holds no replica of the oracle.
func (c *Client) Local() *Service { return c.local.Load() }

// SetLocal records this node's Service. Call it with nil if the node holds no replica of the oracle, and before the
// Service is closed. The node then answers the oracle's requests with the name of the leader that it knows.
func (c *Client) SetLocal(s *Service) {
	if c.local.Store(s); s != nil {
		return
	}
	for method := range s.handlers() {
		c.cfg.Transport.Handle(method, func(context.Context, object.NodeID, []byte) ([]byte, error) {
			return nil, &transport.NotLeader{Leader: c.remoteLeader()}
		})
	}
	c.cfg.Transport.HandleStream(streamUpdates, func(_ context.Context, _ object.NodeID, conn net.Conn) {
		defer conn.Close()
		if _, err := readHello(conn); err == nil {
			_ = writeStreamFrame(conn, frameNotLeader, []byte(c.remoteLeader()))
		}
	})
}

// remoteLeader returns the known leader, unless that is this node.
func (c *Client) remoteLeader() object.NodeID {
	c.forgetLeader(c.cfg.Transport.Node())
	return c.Leader()
}

// subscribe opens an update stream to the presumed leader.
func (c *Client) subscribe(ctx context.Context) (net.Conn, error) {
	node := c.target()
	if local := c.local.Load(); local != nil && node == c.cfg.Transport.Node() {
		near, far := net.Pipe()
		go local.serveUpdates(context.Background(), node, far) // runs until near is closed
		return near, nil
	}
	conn, err := c.cfg.Transport.DialStream(ctx, node, streamUpdates)
	if err != nil {
		c.forgetLeader(node)
	}
	return conn, err
}
