package partitions

import (
	"context"
	"encoding/binary"
	"errors"
	"slices"
	"sync"
	"time"

	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/hlc"
	"github.com/ssmr/ssmr/internal/lib/backoff"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/replication"
	"github.com/ssmr/ssmr/internal/transport"
)

const (
	// pinTimeout limits how long a round waits for all pins, in addition to the length of its holds.
	pinTimeout = 500 * time.Millisecond
	// A hold may last for defaultHoldTime plus two round trips. This doubles after each round whose holds have expired, up to
	// maxHoldDoublings times.
	defaultHoldTime  = 50 * time.Millisecond
	maxHoldDoublings = 3
	// minPinDelay is the shortest delay that is worth a timer; see pinRound.pin.
	minPinDelay = 2 * time.Millisecond
	// timestampMargin is how far in the future the timestamp of a TimestampSnapshot is, in addition to a round trip. This doubles
	// after each round.
	timestampMargin = 20 * time.Millisecond
)

// pinTime selects the instant at which a leader pins its partitions. The zero value means now.
type pinTime struct {
	// hold is how long the partitions may withhold writes afterwards.
	hold time.Duration
	// at and wait, if they are set, are the arguments of replication.RaftGroup.ReadAt. hold is then 0.
	at   hlc.Timestamp
	wait time.Duration
}

// pinRound is one attempt to take a snapshot. First every partition withholds new writes and pins its state. Then
// all partitions resume. Between the two phases there is an instant at which every partition's visible state equals
// its pinned state.
type pinRound struct {
	c                *Client
	when             pinTime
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
func (c *Client) newPinRound(wanted []object.PartitionID, routes map[object.PartitionID]*leaderRouter, expired int) *pinRound {
	g := &pinRound{
		c:    c,
		node: make(map[object.PartitionID]object.NodeID), partitionsByNode: make(map[object.NodeID][]object.PartitionID),
		pins: make(map[object.PartitionID]command.SnapshotPin), failed: make(map[object.PartitionID]error),
	}
	for _, p := range wanted {
		if routes[p] == nil {
			routes[p] = &leaderRouter{c: c, p: p, l: c.session(p), noSideEffects: true}
		}
		node := routes[p].node()
		g.node[p] = node
		g.partitionsByNode[node] = append(g.partitionsByNode[node], p)
		g.roundTrip = max(g.roundTrip, c.delays.RoundTrip(node))
	}
	if len(wanted) > 1 {
		g.when.hold = min((defaultHoldTime+2*g.roundTrip)<<min(expired, maxHoldDoublings), replication.MaxHoldDuration)
	}
	return g
}

// run pins and releases the partitions. If it returns neither a snapshot nor an error, the caller must retry.
func (g *pinRound) run(ctx context.Context, routes map[object.PartitionID]*leaderRouter) (*sharedSnapshot, error) {
	failed := g.pin(ctx)
	pinned, valid := g.release(ctx, len(failed) == 0)
	s := &sharedSnapshot{parts: make(map[object.PartitionID]*snapshotPartition, len(pinned))}
	for _, p := range pinned {
		s.parts[p.partition] = &snapshotPartition{pinned: p.PinnedSnapshot}
	}
	if valid && s.resolve(ctx, g.c) {
		return s, nil
	}
	s.unpin(g.c)
	for p, node := range g.node {
		if failed[p] == nil {
			routes[p].since = time.Time{}
		} else if err := routes[p].handleError(ctx, node, failed[p]); err != nil {
			return nil, err
		}
	}
	return nil, nil
}

// pin pins all partitions. It returns the errors of those that could not be pinned.
//
// The requests to near leaders are delayed, so that all arrive at about the same time. Concurrent rounds then reach all
// leaders in the same order, and do not wait for each other in a cycle.
func (g *pinRound) pin(ctx context.Context) map[object.PartitionID]error {
	ctx, cancel := context.WithTimeout(ctx, pinTimeout+g.when.hold+g.when.wait+2*g.roundTrip)
	defer cancel()
	g.forEachNode(func(node object.NodeID, list []object.PartitionID) {
		if delay := (g.roundTrip - g.c.delays.RoundTrip(node)) / 2; delay >= minPinDelay {
			backoff.Sleep(ctx, delay)
		}
		answers, err := g.c.pinAt(ctx, node, list, g.when)
		g.mu.Lock()
		defer g.mu.Unlock()
		for i, p := range list {
			switch {
			case err != nil && ctx.Err() != nil:
				g.failed[p] = transport.ErrUnreachable // timed out; treat as retryable
			case err != nil:
				g.failed[p] = err
			case answers[i].leads:
				g.pins[p] = answers[i].pin
				g.c.session(p).setLeader(node)
			default:
				g.failed[p] = &transport.NotLeader{Leader: answers[i].leader}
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
				g.c.unpin(node, pins)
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
		answers, err := g.c.releaseAt(ctx, node, parts, pins)
		if err != nil {
			g.c.unpin(node, pins)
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

// pinResponse is a node's response to a request to pin one partition.
type pinResponse struct {
	leads  bool
	pin    command.SnapshotPin
	leader object.NodeID // leader hint; set only if leads is false
}

// pinLocally pins partitions on this node. Different Raft groups are pinned concurrently.
func (s *Service) pinLocally(ctx context.Context, list []object.PartitionID, when pinTime) ([]pinResponse, error) {
	answers := make([]pinResponse, len(list))
	errs := make([]error, len(list))
	var groups [][]*replica
	at := make(map[*replica]int, len(list)) // index in list
	for i, p := range list {
		r, err := s.replica(p)
		if errs[i] = err; err != nil {
			continue
		}
		at[r] = i
		n := slices.IndexFunc(groups, func(g []*replica) bool { return g[0].group.ID() == r.group.ID() })
		if n < 0 {
			n, groups = len(groups), append(groups, nil)
		}
		groups[n] = append(groups[n], r)
	}
	var all sync.WaitGroup
	for n, group := range groups {
		one := func() {
			pins, err := s.pinRaftGroup(ctx, group, when)
			for i, r := range group {
				if errs[at[r]] = err; err == nil {
					answers[at[r]] = pinResponse{leads: true, pin: pins[i]}
				}
			}
		}
		if n == len(groups)-1 {
			one()
		} else {
			all.Go(one)
		}
	}
	all.Wait()
	var failure error
	for i, err := range errs {
		if err == nil {
			continue
		}
		if leader, not := notLeader(err); not {
			answers[i].leader = leader
		} else if failure == nil {
			failure = err
		}
	}
	if failure != nil {
		for i := range answers {
			if answers[i].leads {
				s.pins.end(answers[i].pin)
			}
		}
	}
	return answers, failure
}

// releaseLocally lets pinned partitions resume writes, and then describes their pinned states. An element is nil if
// its partition did not withhold writes for the whole round.
func (s *Service) releaseLocally(ctx context.Context, parts []object.PartitionID, pins []command.SnapshotPin) []*command.PinnedSnapshot {
	out := make([]*command.PinnedSnapshot, len(pins))
	valid := make([]bool, len(pins))
	for i := range pins {
		valid[i] = s.release(ctx, parts[i], pins[i])
	}
	for i := range pins {
		if valid[i] {
			out[i], _ = s.describe(pins[i])
		}
	}
	return out
}

func partitionRequest(p object.PartitionID) []byte {
	return binary.AppendUvarint(make([]byte, 0, 256), uint64(p))
}

// notLeader reports whether err is a transport.NotLeader, and returns its leader hint.
func notLeader(err error) (leader object.NodeID, not bool) {
	if n, ok := errors.AsType[*transport.NotLeader](err); ok {
		return n.Leader, true
	}
	return "", false
}
