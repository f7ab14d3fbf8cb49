package partitions

import (
	"cmp"
	"context"
	"errors"
	"math"
	"sync"
	"time"

	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/lib/fanout"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/replication"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/internal/transport"
	"github.com/ssmr/ssmr/partitions/state/reads"
)

const (
	// budgetPerPin is the part of the memory budget that allows a node one pinned state. A state takes about 650
	// bytes (TestManySnapshotsOfManyPartitions measures it) and is not charged to the budget, so that small statements
	// still run if the budget is exhausted.
	budgetPerPin = 4 << 10
	// pinClaimTimeout is how long a pinned state waits for the first request that names it. If the reply that
	// announced it is lost, the client does not know the pin's ID and cannot drop it.
	pinClaimTimeout = replication.MaxHoldDuration + 4*pinTimeout
)

// pinRegistry holds the partition states that this node has pinned for snapshots.
type pinRegistry struct {
	node      object.NodeID
	limit     int // per partition
	nodeLimit int // for all partitions together

	mu     sync.Mutex // guards the fields below
	open   map[uint64]*pinEntry
	counts map[object.PartitionID]int // number of entries in open
	last   uint64                     // most recently assigned ID
	closed bool
}

func newPinRegistry(node object.NodeID, cfg *Config) pinRegistry {
	nodeLimit := math.MaxInt
	if cfg.Memory != nil {
		nodeLimit = max(cfg.MaxPins, int(cfg.Memory.Bytes()/budgetPerPin))
	}
	return pinRegistry{node: node, limit: cfg.MaxPins, nodeLimit: nodeLimit, open: make(map[uint64]*pinEntry), counts: make(map[object.PartitionID]int)}
}

// pinEntry is the pinned state of one partition. It may start with a visibility hold, which keeps the Raft group's
// new writes invisible. The hold is released once, and the pinned state remains readable afterwards.
type pinEntry struct {
	partition object.PartitionID
	pinned    *reads.PinnedState
	used      time.Time                   // time of last use; guarded by pinRegistry.mu
	claimed   bool                        // the client has shown that it knows the ID; guarded by pinRegistry.mu
	hold      *replication.VisibilityHold // withholds the Raft group's new writes; may be nil; guarded by pinRegistry.mu
}

// errPinLost returns the error for a snapshot whose pinned state can no longer be read.
func errPinLost() *pgerror.Error {
	return pgerror.New(pgerror.SerializationFailure, "multi-partition snapshot is no longer available").
		WithHint("The statement changed nothing and can be retried.")
}

// add registers a pinned state and returns its ID. IDs are based on the clock, so they are not reused after a
// restart.
func (s *pinRegistry) add(p *pinEntry, now time.Time) (command.SnapshotPin, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.closed {
		return command.SnapshotPin{}, transport.ErrClosed
	}
	if s.counts[p.partition] >= s.limit || len(s.open) >= s.nodeLimit {
		return command.SnapshotPin{}, pgerror.New(pgerror.ConfigurationLimitExceeded, "too many snapshots are open on node %s", s.node).
			WithHint("A node can pin %d states of one partition, and %d in total. End some transactions or close some cursors.", s.limit, s.nodeLimit)
	}
	s.last = max(s.last+1, uint64(now.UnixNano()))
	p.used = now
	s.open[s.last] = p
	s.counts[p.partition]++
	return command.SnapshotPin{Node: s.node, ID: s.last}, nil
}

// get returns a pinned state. Its owner may close it concurrently, in which case its methods fail.
func (s *pinRegistry) get(id command.SnapshotPin, p object.PartitionID, now time.Time) (*pinEntry, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	found := s.open[id.ID]
	if found == nil || id.Node != s.node || found.partition != p {
		return nil, errPinLost()
	}
	found.used, found.claimed = now, true
	return found, nil
}

// end drops a pinned state.
func (s *pinRegistry) end(id command.SnapshotPin) {
	if id.Node == s.node {
		s.endWhere(func(have uint64, _ *pinEntry) bool { return have == id.ID }, id.ID)
	}
}

// expire drops the states that were last used before idle, and those that were pinned before unclaimed and that no
// request has named.
func (s *pinRegistry) expire(idle, unclaimed time.Time) {
	s.endWhere(func(_ uint64, p *pinEntry) bool { return p.used.Before(idle) || !p.claimed && p.used.Before(unclaimed) })
}

// endAll drops all pinned states and rejects new ones.
func (s *pinRegistry) endAll() {
	s.mu.Lock()
	s.closed = true
	s.mu.Unlock()
	s.endWhere(func(uint64, *pinEntry) bool { return true })
}

// endWhere drops the pinned states for which the predicate returns true. If IDs are given, it considers only those.
func (s *pinRegistry) endWhere(which func(uint64, *pinEntry) bool, named ...uint64) {
	var ended []*pinEntry
	s.mu.Lock()
	for _, id := range named {
		if p := s.open[id]; p != nil && which(id, p) {
			delete(s.open, id)
			ended = append(ended, p)
		}
	}
	if len(named) == 0 {
		for id, p := range s.open {
			if which(id, p) {
				delete(s.open, id)
				ended = append(ended, p)
			}
		}
	}
	holds := make([]*replication.VisibilityHold, len(ended))
	for i, p := range ended {
		holds[i], p.hold = p.hold, nil
		s.counts[p.partition]--
	}
	s.mu.Unlock()
	over, cancel := context.WithCancel(context.Background())
	cancel()
	for i, p := range ended {
		if holds[i] != nil {
			holds[i].Release(over)
		}
		p.pinned.Close()
	}
}

func (s *pinRegistry) count() int {
	s.mu.Lock()
	defer s.mu.Unlock()
	return len(s.open)
}

// pinRaftGroup pins partitions of one Raft group that this node leads. Unless when.hold is 0, it also takes a hold on the
// Raft group, and later writes stay invisible until the hold is released. The pins share one hold, so releasing any
// of them ends it. Without a hold, the pinned states are only guaranteed to be no older than the call.
func (s *Service) pinRaftGroup(ctx context.Context, replicas []*replica, when pinTime) ([]command.SnapshotPin, error) {
	group := replicas[0].group
	if !group.IsLeader() {
		return nil, replicas[0].notLeader()
	}
	var hold *replication.VisibilityHold
	read := group.ReadBetweenBatches
	switch {
	case when.at != 0:
		read = func(ctx context.Context, pin func() error) error {
			err := group.ReadAt(ctx, when.at, when.wait, pin)
			if errors.Is(err, replication.ErrTimestampPassed) {
				return transport.ErrOverloaded // the client tries again with a later timestamp
			}
			return err
		}
	case when.hold > 0:
		read = func(ctx context.Context, pin func() error) (err error) {
			hold, err = group.Hold(ctx, max(when.hold, s.cfg.HoldTime), pin)
			return err
		}
	}
	pinned, err := pinReplicas(ctx, replicas, read)
	if err != nil {
		return nil, err
	}
	pins := make([]command.SnapshotPin, len(replicas))
	for i, r := range replicas {
		if pins[i], err = s.pins.add(&pinEntry{partition: r.id, pinned: pinned[i], hold: hold}, s.cfg.Clock.Now()); err != nil {
			for _, before := range pins[:i] {
				s.pins.end(before)
			}
			if hold != nil {
				hold.Release(ctx)
			}
			reads.CloseAll(pinned[i:])
			return nil, err
		}
	}
	return pins, nil
}

// pinReplicas pins replicas of one Raft group at the instant that read chooses. read may call its argument repeatedly.
func pinReplicas(ctx context.Context, replicas []*replica, read func(context.Context, func() error) error) (pinned []*reads.PinnedState, err error) {
	parts := make([]*reads.Partition, len(replicas))
	for i, r := range replicas {
		parts[i] = &r.machine.Partition
	}
	err = read(ctx, func() (err error) {
		reads.CloseAll(pinned)
		pinned, err = reads.PinTogether(parts)
		return cmp.Or(checkOwned(replicas), err)
	})
	if err != nil {
		reads.CloseAll(pinned)
		return nil, err
	}
	return pinned, nil
}

// release ends a pin's hold on writes. It reports whether the hold lasted until now and this node remained the
// leader. If not, it drops the pinned state.
func (s *Service) release(ctx context.Context, p object.PartitionID, id command.SnapshotPin) bool {
	one, err := s.pins.get(id, p, s.cfg.Clock.Now())
	if err != nil {
		return false
	}
	s.pins.mu.Lock()
	hold := one.hold
	one.hold = nil
	s.pins.mu.Unlock()
	if hold != nil && !hold.Release(ctx) {
		s.pins.end(id)
		return false
	}
	return true
}

// describe is describeState for a registered state. It does not count as a use of the state.
func (s *Service) describe(id command.SnapshotPin) (*command.PinnedSnapshot, error) {
	s.pins.mu.Lock()
	one := s.pins.open[id.ID]
	s.pins.mu.Unlock()
	if one == nil {
		return nil, errPinLost()
	}
	pinned, err := describeState(one.pinned)
	if err != nil {
		s.pins.end(id)
		return nil, err
	}
	pinned.Pin = id
	return pinned, nil
}

// describeState returns the pending transactions and outgoing moves in a pinned state.
func describeState(state *reads.PinnedState) (pinned *command.PinnedSnapshot, err error) {
	pinned = &command.PinnedSnapshot{Index: state.Index(), Layout: state.Layout()}
	if pinned.Transactions, err = state.Transactions(); err == nil {
		pinned.Outgoing, err = state.Outgoing()
	}
	return pinned, translateUnpinned(err)
}

// movesArrived reports, for each move, whether its objects are present in a pinned state.
func (s *Service) movesArrived(p object.PartitionID, id command.SnapshotPin, moves []object.LocationVersion) ([]bool, error) {
	one, err := s.pins.get(id, p, s.cfg.Clock.Now())
	if err != nil {
		return nil, err
	}
	arrived, err := one.pinned.Arrived(moves)
	return arrived, translateUnpinned(err)
}

func translateUnpinned(err error) error {
	if errors.Is(err, reads.ErrUnpinned) {
		return errPinLost()
	}
	return err
}

// readPinned starts a read of the pinned state that q.View.Pin identifies.
func (s *Service) readPinned(ctx context.Context, p object.PartitionID, q *command.Read) (*command.ReadChunk, error) {
	one, err := s.pins.get(q.View.Pin, p, s.cfg.Clock.Now())
	if err != nil {
		return nil, err
	}
	return s.readState(ctx, p, one.pinned, q)
}

// readState starts a read of a pinned state. The state's owner may close it concurrently.
func (s *Service) readState(ctx context.Context, p object.PartitionID, pinned *reads.PinnedState, q *command.Read) (*command.ReadChunk, error) {
	fanout.From(ctx).Leave()
	if r, err := s.replica(p); err == nil {
		r.countRead(q)
	}
	query, err := pinned.Begin(q)
	if err != nil {
		return nil, s.wrapStorageError(ctx, p, translateUnpinned(err), errPinLost)
	}
	chunk, err := query.Next(ctx)
	if err != nil || query.Done() {
		query.Free()
		return chunk, s.wrapStorageError(ctx, p, err, errPinLost)
	}
	return s.attachCursor(ctx, p, chunk, query)
}

// evaluatePinned is like evaluate, but uses the pinned state that e.View.Pin identifies.
func (s *Service) evaluatePinned(ctx context.Context, p object.PartitionID, e *command.EvaluateRequest) (*command.EvaluateResult, error) {
	one, err := s.pins.get(e.View.Pin, p, s.cfg.Clock.Now())
	if err != nil {
		return nil, err
	}
	return s.evaluateState(ctx, p, one.pinned, e)
}

func (s *Service) evaluateState(ctx context.Context, p object.PartitionID, pinned *reads.PinnedState, e *command.EvaluateRequest) (*command.EvaluateResult, error) {
	fanout.From(ctx).Leave()
	held := s.cfg.openMemoryHold()
	defer closeMemoryHold(&held)
	evaluating, err := pinned.Evaluate(e, &held)
	if err != nil {
		return nil, s.wrapStorageError(ctx, p, translateUnpinned(err), errPinLost)
	}
	defer evaluating.Close()
	out, err := evaluating.Run(ctx)
	return out, s.wrapStorageError(ctx, p, err, errPinLost)
}

// wrapStorageError reports a local storage failure as the retryable loss of a cursor or snapshot. When the
// statement is retried, another node may be able to serve it.
func (s *Service) wrapStorageError(ctx context.Context, p object.PartitionID, err error, loss func() *pgerror.Error) error {
	if err == nil || ctx.Err() != nil || pgerror.As(err) != nil {
		return err
	}
	s.cfg.Logger.Error("storage failed during a read", "partition", p, "error", err)
	return errors.Join(loss(), err)
}
