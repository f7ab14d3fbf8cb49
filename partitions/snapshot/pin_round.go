package snapshot

import (
	"context"
	"sync"
	"time"

	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/lib/backoff"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/replication"
	"github.com/ssmr/ssmr/internal/transport"
	"github.com/ssmr/ssmr/partitions/client"
	"github.com/ssmr/ssmr/partitions/rpc"
)

const (
	// A hold may last for DefaultHoldTime plus two round trips. This doubles after each round whose holds have expired, up to
	// maxHoldDoublings times.
	maxHoldDoublings = 3
	// minPinDelay is the shortest delay that is worth a timer; see pinRound.pin.
	minPinDelay = 2 * time.Millisecond
	// timestampMargin is how far in the future the timestamp of a TimestampSnapshot is, in addition to a round trip. This doubles
	// after each round.
	timestampMargin = 20 * time.Millisecond
)

// pinRound is one attempt to take a snapshot. First every partition withholds new writes and pins its state. Then
// all partitions resume. Between the two phases there is an instant at which every partition's visible state equals
// its pinned state.
type pinRound struct {
	src              *Source
	when             rpc.PinTime
	roundTrip        time.Duration                        // to the most distant leader
	node             map[object.PartitionID]object.NodeID // node that is asked to pin each partition
	partitionsByNode map[object.NodeID][]object.PartitionID

	mu     sync.Mutex // guards the fields below
	pins   map[object.PartitionID]command.SnapshotPin
	failed map[object.PartitionID]error
}

// pinnedState describes a partition's pinned state after the partition has resumed writes.
type pinnedState struct {
	partition object.PartitionID
	*command.PinnedSnapshot
}

// newPinRound prepares a round. expired is the number of earlier rounds whose holds were too short.
func (src *Source) newPinRound(wanted []object.PartitionID, routes map[object.PartitionID]*client.Router, expired int) *pinRound {
	g := &pinRound{
		src:  src,
		node: make(map[object.PartitionID]object.NodeID), partitionsByNode: make(map[object.NodeID][]object.PartitionID),
		pins: make(map[object.PartitionID]command.SnapshotPin), failed: make(map[object.PartitionID]error),
	}
	for _, p := range wanted {
		if routes[p] == nil {
			routes[p] = src.client.Router(p)
		}
		node := routes[p].Node()
		g.node[p] = node
		g.partitionsByNode[node] = append(g.partitionsByNode[node], p)
		g.roundTrip = max(g.roundTrip, src.delays.RoundTrip(node))
	}
	if len(wanted) > 1 {
		g.when.Hold = min((rpc.DefaultHoldTime+2*g.roundTrip)<<min(expired, maxHoldDoublings), replication.MaxHoldDuration)
	}
	return g
}

// run pins and releases the partitions. If it returns neither a snapshot nor an error, the caller must retry.
func (g *pinRound) run(ctx context.Context, routes map[object.PartitionID]*client.Router) (*sharedSnapshot, error) {
	// No hold is released until all partitions are pinned. Otherwise a client could write to a released partition and
	// then to one that is not pinned yet, and the snapshot would have only the second write. If this node crashes
	// between the two steps, the holds and the pins expire.
	failed := g.pin(ctx, routes)
	pinned, valid := g.release(ctx, len(failed) == 0)
	s := &sharedSnapshot{parts: make(map[object.PartitionID]*snapshotPartition, len(pinned))}
	for _, p := range pinned {
		s.parts[p.partition] = &snapshotPartition{pinned: p.PinnedSnapshot}
	}
	// A hold that has expired, or whose leader has changed, may have let such writes through. Only its release tells.
	if valid && s.resolve(ctx, g.src) {
		return s, nil
	}
	s.unpin(g.src)
	for p, cause := range failed {
		if err := routes[p].HandleError(ctx, g.node[p], cause); err != nil {
			return nil, err
		}
	}
	return nil, nil
}

// pin pins all partitions. It returns the errors of those that could not be pinned.
//
// The requests to near leaders are delayed, so that all arrive at about the same time. Concurrent rounds then reach all
// leaders in the same order, and do not wait for each other in a cycle.
func (g *pinRound) pin(ctx context.Context, routes map[object.PartitionID]*client.Router) map[object.PartitionID]error {
	ctx, cancel := context.WithTimeout(ctx, rpc.PinTimeout+g.when.Hold+g.when.Wait+2*g.roundTrip)
	defer cancel()
	g.forEachNode(func(node object.NodeID, list []object.PartitionID) {
		if delay := (g.roundTrip - g.src.delays.RoundTrip(node)) / 2; delay >= minPinDelay {
			backoff.Sleep(ctx, delay)
		}
		answers, err := g.src.client.At(node).Pin(ctx, list, g.when)
		g.mu.Lock()
		defer g.mu.Unlock()
		for i, p := range list {
			switch {
			case err != nil && ctx.Err() != nil:
				g.failed[p] = transport.ErrUnreachable // timed out; treat as retryable
			case err != nil:
				g.failed[p] = err
			case answers[i].Leads:
				g.pins[p] = answers[i].Pin
				routes[p].Answered(node)
			default:
				g.failed[p] = &transport.NotLeader{Leader: answers[i].Leader}
			}
		}
	})
	return g.failed
}

// release lets all pinned partitions resume writes. The parameter whole tells whether every partition was pinned. The
// result valid is true only if every partition was pinned and withheld writes for the entire round. The caller must
// unpin the returned states. All other pins of the round are dropped.
func (g *pinRound) release(ctx context.Context, whole bool) (list []*pinnedState, valid bool) {
	if !whole {
		for node, parts := range g.partitionsByNode {
			var pins []command.SnapshotPin
			for _, p := range parts {
				if pin, ok := g.pins[p]; ok {
					pins = append(pins, pin)
				}
			}
			if len(pins) > 0 {
				g.src.unpin(node, pins)
			}
		}
		return nil, false
	}
	valid = true
	g.forEachNode(func(node object.NodeID, parts []object.PartitionID) {
		pins := make([]command.SnapshotPin, len(parts))
		for i, p := range parts {
			pins[i] = g.pins[p]
		}
		answers, err := g.src.client.At(node).Release(ctx, parts, pins)
		if err != nil {
			g.src.unpin(node, pins)
		}
		g.mu.Lock()
		defer g.mu.Unlock()
		for i, p := range parts {
			if err != nil || answers[i] == nil {
				valid = false
				continue
			}
			list = append(list, &pinnedState{p, answers[i]})
		}
	})
	return list, valid
}

// forEachNode calls f concurrently for each node and waits for all calls.
func (g *pinRound) forEachNode(f func(object.NodeID, []object.PartitionID)) {
	var all sync.WaitGroup
	for node, list := range g.partitionsByNode {
		if len(g.partitionsByNode) == 1 {
			f(node, list)
			continue
		}
		all.Go(func() { f(node, list) })
	}
	all.Wait()
}
