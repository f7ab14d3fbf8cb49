package partitions

import (
	"context"
	"encoding/binary"
	"sync"
	"time"

	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
)

// The pins of closed snapshots wait for up to unpinDelay, or until there are maxUnpinBatch for one node, to share a call.
const (
	unpinDelay    = 50 * time.Millisecond
	maxUnpinBatch = 64
)

// pendingUnpins holds the pins on other nodes that are about to be dropped.
type pendingUnpins struct {
	mu     sync.Mutex
	byNode map[object.NodeID][]command.SnapshotPin // guarded by mu; nil unless a timer runs
}

func (u *pendingUnpins) take() map[object.NodeID][]command.SnapshotPin {
	u.mu.Lock()
	defer u.mu.Unlock()
	all := u.byNode
	u.byNode = nil
	return all
}

// unpinLater is like unpin, for a pin that withholds no writes.
func (c *Client) unpinLater(pin command.SnapshotPin) {
	if pin.Node == c.node && c.service != nil {
		c.service.pins.end(pin)
		return
	}
	u := &c.unpins
	u.mu.Lock()
	defer u.mu.Unlock()
	if u.byNode == nil {
		u.byNode = make(map[object.NodeID][]command.SnapshotPin)
		time.AfterFunc(unpinDelay, func() {
			if c.closingContext.Err() != nil {
				return // Close sends them
			}
			for node, pins := range u.take() {
				c.unpin(node, pins)
			}
		})
	}
	if u.byNode[pin.Node] = append(u.byNode[pin.Node], pin); len(u.byNode[pin.Node]) == maxUnpinBatch {
		c.unpin(pin.Node, u.byNode[pin.Node])
		delete(u.byNode, pin.Node)
	}
}

// flushUnpins makes one attempt to drop the pending pins after the client is closed.
func (c *Client) flushUnpins() {
	ctx, cancel := context.WithTimeout(context.Background(), shutdownFlushTimeout)
	defer cancel()
	var all sync.WaitGroup
	for node, pins := range c.unpins.take() {
		all.Go(func() { _, _ = c.network.Call(ctx, node, methodUnpin, unpinRequest(pins)) })
	}
	all.Wait()
}

// unpin asks a node to drop pinned states. It does not block. If the node stays unreachable, the pins expire
// after Config.PinIdle.
func (c *Client) unpin(node object.NodeID, pins []command.SnapshotPin) {
	if node != c.node || c.service == nil {
		c.cleanUp(node, methodUnpin, unpinRequest(pins))
		return
	}
	for _, p := range pins {
		c.service.pins.end(p)
	}
}

func unpinRequest(pins []command.SnapshotPin) []byte {
	req := binary.AppendUvarint(nil, uint64(len(pins)))
	for _, p := range pins {
		req = appendPin(req, p)
	}
	return req
}

func (s *Service) handleUnpin(_ context.Context, _ object.NodeID, req []byte) ([]byte, error) {
	in := newWireDecoder(req)
	for range in.Count(1) {
		s.pins.end(in.pin())
	}
	return nil, in.Done()
}
