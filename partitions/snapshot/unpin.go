package snapshot

import (
	"context"
	"sync"
	"time"

	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/partitions/rpc"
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
func (src *Source) unpinLater(pin command.SnapshotPin) {
	if src.client.IsLocal(pin.Node) {
		src.unpin(pin.Node, []command.SnapshotPin{pin})
		return
	}
	u := &src.unpins
	u.mu.Lock()
	defer u.mu.Unlock()
	if u.byNode == nil {
		u.byNode = make(map[object.NodeID][]command.SnapshotPin)
		time.AfterFunc(unpinDelay, func() {
			if src.client.Tasks.Context().Err() != nil {
				return // Close sends them
			}
			for node, pins := range u.take() {
				src.unpin(node, pins)
			}
		})
	}
	u.byNode[pin.Node] = append(u.byNode[pin.Node], pin)
	if len(u.byNode[pin.Node]) == maxUnpinBatch {
		src.unpin(pin.Node, u.byNode[pin.Node])
		delete(u.byNode, pin.Node)
	}
}

// FlushUnpins makes one attempt to drop the pending pins. Pass it to client.Client.Flush after Close.
func (src *Source) FlushUnpins(ctx context.Context) {
	var all sync.WaitGroup
	for node, pins := range src.unpins.take() {
		all.Go(func() { _ = src.client.At(node).Unpin(ctx, pins) })
	}
	all.Wait()
}

// unpin asks a node to drop pinned states. It does not block. If the node stays unreachable, the pins expire
// after Config.PinIdle.
func (src *Source) unpin(node object.NodeID, pins []command.SnapshotPin) {
	src.client.CleanUp(node, len(pins), func(ctx context.Context, s rpc.Service) error { return s.Unpin(ctx, pins) })
}
