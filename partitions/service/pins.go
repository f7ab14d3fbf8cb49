package service

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"sync"

	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/lib/fanout"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/replication"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/internal/transport"
	"github.com/ssmr/ssmr/partitions/rpc"
	"github.com/ssmr/ssmr/partitions/state/reads"
)

// pinRaftGroup pins partitions of one Raft group that this node leads. Unless when.hold is 0, it also takes a hold on the
// Raft group, and later writes stay invisible until the hold is released. The pins share one hold, so releasing any
// of them ends it. Without a hold, the pinned states are only guaranteed to be no older than the call.
func (s *Service) pinRaftGroup(ctx context.Context, replicas []*replica, when rpc.PinTime) ([]command.SnapshotPin, error) {
	group := replicas[0].group
	if !group.IsLeader() {
		return nil, replicas[0].notLeader()
	}
	var hold *replication.VisibilityHold
	read := group.ReadBetweenBatches
	switch {
	case when.At != 0:
		read = func(ctx context.Context, pin func() error) error {
			err := group.ReadAt(ctx, when.At, when.Wait, pin)
			if errors.Is(err, replication.ErrTimestampPassed) {
				return transport.ErrOverloaded // the client tries again with a later timestamp
			}
			return err
		}
	case when.Hold > 0:
		read = func(ctx context.Context, pin func() error) (err error) {
			// The hold has a time limit, so writers resume even if the snapshot's node crashes before it calls Release.
			hold, err = group.Hold(ctx, max(when.Hold, s.cfg.HoldTime), pin)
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
		// Check after pinning. A partition that a split has taken away may have newer writes in its new Raft group.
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

// describe describes a registered state. It does not count as a use of the state.
func (s *Service) describe(id command.SnapshotPin) (*command.PinnedSnapshot, error) {
	s.pins.mu.Lock()
	one := s.pins.open[id.ID]
	s.pins.mu.Unlock()
	if one == nil {
		return nil, rpc.PinLostError()
	}
	pinned, err := one.pinned.Describe()
	if err != nil {
		s.pins.end(id)
		return nil, translateUnpinned(err)
	}
	pinned.Pin = id
	return pinned, nil
}

// MovesArrived implements rpc.Service.
func (s *Service) MovesArrived(_ context.Context, p object.PartitionID, id command.SnapshotPin, moves []object.LocationVersion) ([]bool, error) {
	one, err := s.pins.get(id, p, s.cfg.Clock.Now())
	if err != nil {
		return nil, err
	}
	arrived, err := one.pinned.Arrived(moves)
	return arrived, translateUnpinned(err)
}

func translateUnpinned(err error) error {
	if errors.Is(err, reads.ErrUnpinned) {
		return rpc.PinLostError()
	}
	return err
}

// readPinned starts a read of the pinned state that q.View.Pin identifies.
func (s *Service) readPinned(ctx context.Context, p object.PartitionID, q *command.Read) (*command.ReadChunk, error) {
	one, err := s.pins.get(q.View.Pin, p, s.cfg.Clock.Now())
	if err != nil {
		return nil, err
	}
	return s.ReadState(ctx, p, one.pinned, q)
}

// ReadState starts a read of a pinned state. The state's owner may close it concurrently.
func (s *Service) ReadState(ctx context.Context, p object.PartitionID, pinned *reads.PinnedState, q *command.Read) (*command.ReadChunk, error) {
	fanout.From(ctx).Leave()
	query, err := pinned.Begin(q)
	if err != nil {
		return nil, s.wrapStorageError(ctx, p, translateUnpinned(err), rpc.PinLostError)
	}
	chunk, err := query.Next(ctx)
	if r, missing := s.replica(p); missing == nil && err == nil {
		r.countRead(q, chunk)
	}
	if err != nil || query.Done() {
		query.Free()
		return chunk, s.wrapStorageError(ctx, p, err, rpc.PinLostError)
	}
	return s.attachCursor(ctx, p, chunk, query)
}

// evaluatePinned is like evaluate, but uses the pinned state that e.View.Pin identifies.
func (s *Service) evaluatePinned(ctx context.Context, p object.PartitionID, e *command.EvaluateRequest) (*command.EvaluateResult, error) {
	one, err := s.pins.get(e.View.Pin, p, s.cfg.Clock.Now())
	if err != nil {
		return nil, err
	}
	return s.EvaluateState(ctx, p, one.pinned, e)
}

// EvaluateState is like Evaluate, for a pinned state.
func (s *Service) EvaluateState(ctx context.Context, p object.PartitionID, pinned *reads.PinnedState, e *command.EvaluateRequest) (*command.EvaluateResult, error) {
	fanout.From(ctx).Leave()
	held := s.cfg.openMemoryHold()
	defer closeMemoryHold(&held)
	evaluating, err := pinned.Evaluate(e, &held)
	if err != nil {
		return nil, s.wrapStorageError(ctx, p, translateUnpinned(err), rpc.PinLostError)
	}
	defer evaluating.Close()
	out, err := evaluating.Run(ctx)
	return out, s.wrapStorageError(ctx, p, err, rpc.PinLostError)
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

// Pin implements rpc.Service.
func (s *Service) Pin(ctx context.Context, list []object.PartitionID, when rpc.PinTime) ([]rpc.PinResponse, error) {
	answers := make([]rpc.PinResponse, len(list))
	errs := make([]error, len(list))
	var groups [][]*replica
	at := make(map[*replica]int, len(list)) // index in list
	for i, p := range list {
		r, err := s.replica(p)
		errs[i] = err
		if err != nil {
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
				errs[at[r]] = err
				if err == nil {
					answers[at[r]] = rpc.PinResponse{Leads: true, Pin: pins[i]}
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
		if hint, ok := errors.AsType[*transport.NotLeader](err); ok {
			answers[i].Leader = hint.Leader
		} else if failure == nil {
			failure = err
		}
	}
	if failure != nil {
		for i := range answers {
			if answers[i].Leads {
				s.pins.end(answers[i].Pin)
			}
		}
	}
	return answers, failure
}

// Release implements rpc.Service.
func (s *Service) Release(ctx context.Context, parts []object.PartitionID, pins []command.SnapshotPin) ([]*command.PinnedSnapshot, error) {
	out := make([]*command.PinnedSnapshot, len(pins))
	// Release all holds before describing any state, because writers are waiting.
	valid := make([]bool, len(pins))
	for i := range pins {
		valid[i] = s.release(ctx, parts[i], pins[i])
	}
	for i := range pins {
		if valid[i] {
			out[i], _ = s.describe(pins[i])
		}
	}
	return out, nil
}

// replicasInOneRaftGroup returns the local replicas of the partitions, or nil unless one Raft group has them all.
func (s *Service) replicasInOneRaftGroup(parts []object.PartitionID) []*replica {
	replicas := make([]*replica, len(parts))
	for i, p := range parts {
		r, err := s.replica(p)
		if err != nil || i > 0 && r.group.ID() != replicas[0].group.ID() {
			return nil
		}
		replicas[i] = r
	}
	return replicas
}

// PinTogether implements rpc.Service.
func (s *Service) PinTogether(ctx context.Context, parts []object.PartitionID) ([]*command.PinnedSnapshot, error) {
	replicas := s.replicasInOneRaftGroup(parts)
	if replicas == nil {
		_, err := s.replica(parts[0])
		return nil, err
	}
	pins, err := s.pinRaftGroup(ctx, replicas, rpc.PinTime{})
	var out []*command.PinnedSnapshot
	for _, pin := range pins {
		pinned, err := s.describe(pin)
		if err != nil {
			return nil, err // the other pins expire unclaimed
		}
		out = append(out, pinned)
	}
	return out, err
}

// UndecidedTables implements rpc.Service.
func (s *Service) UndecidedTables(_ context.Context, p object.PartitionID, pin command.SnapshotPin, transactions []object.TransactionID, moves []object.LocationVersion) ([]object.TableID, error) {
	one, err := s.pins.get(pin, p, s.cfg.Clock.Now())
	if err != nil {
		return nil, err
	}
	tables, err := one.pinned.TablesOf(transactions, moves)
	return tables, translateUnpinned(err)
}

// Unpin implements rpc.Service.
func (s *Service) Unpin(_ context.Context, pins []command.SnapshotPin) error {
	for _, pin := range pins {
		s.pins.end(pin)
	}
	return nil
}

// PinPrivately pins this node's replicas if they share a Raft group and lead it, or if mayFollow is set and they are up to date.
// Otherwise it returns nil. The caller owns the states, so they neither expire nor count against the limit on pins.
func (s *Service) PinPrivately(ctx context.Context, parts []object.PartitionID, mayFollow bool) []*reads.PinnedState {
	replicas := s.replicasInOneRaftGroup(parts)
	if replicas == nil {
		return nil
	}
	group := replicas[0].group
	read := group.ReadBetweenBatches
	if !group.IsLeader() {
		if !mayFollow || !group.AdmitFollowerRead() {
			return nil
		}
		read = group.ReadOnFollower
	}
	states, _ := pinReplicas(ctx, replicas, read) // after an error, the caller asks the leader
	return states
}
