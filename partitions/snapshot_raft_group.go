package partitions

import (
	"context"
	"slices"
	"time"

	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/lib/wire"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/partitions/state/reads"
)

// snapshotOfRaftGroup takes a snapshot without withholding writes. It returns neither a snapshot nor an error if the
// caller must use holds instead, normally because the partitions do not share a Raft group.
func (c *Client) snapshotOfRaftGroup(ctx context.Context, wanted []object.PartitionID, mayFollow bool) (_ *Snapshot, err error) {
	s := c.pinOwnReplicas(ctx, wanted, mayFollow)
	if s == nil && c.shareRaftGroup(wanted) {
		s, err = c.pinAtLeader(ctx, wanted)
	}
	if s == nil {
		return nil, err
	}
	if !s.resolve(ctx, c) {
		s.unpin(c)
		return nil, nil
	}
	s.users.Store(1)
	return &Snapshot{c: c, sharedSnapshot: s}, nil
}

// shareRaftGroup reports whether the partitions are in one Raft group, as far as this node knows.
func (c *Client) shareRaftGroup(parts []object.PartitionID) bool {
	if c.cfg.RaftGroup == nil {
		return len(parts) == 1
	}
	first, _ := c.cfg.RaftGroup(parts[0])
	return !slices.ContainsFunc(parts[1:], func(p object.PartitionID) bool {
		group, known := c.cfg.RaftGroup(p)
		return !known || group != first
	})
}

// replicasInOneRaftGroup returns the local replicas of the partitions, or nil unless one Raft group has them all. s may be nil.
func (s *Service) replicasInOneRaftGroup(parts []object.PartitionID) []*replica {
	if s == nil {
		return nil
	}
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

// pinOwnReplicas pins this node's replicas if they lead or are up to date, and returns nil otherwise. The states are not
// registered, so they neither expire nor count against the limit on pins.
func (c *Client) pinOwnReplicas(ctx context.Context, wanted []object.PartitionID, mayFollow bool) *sharedSnapshot {
	replicas := c.service.replicasInOneRaftGroup(wanted)
	if replicas == nil {
		return nil
	}
	group := replicas[0].group
	read := group.ReadBetweenBatches
	if !group.IsLeader() {
		if read = group.ReadOnFollower; !mayFollow || !group.AdmitFollowerRead() {
			return nil
		}
	}
	states, err := pinReplicas(ctx, replicas, read)
	if err != nil {
		return nil
	}
	s := &sharedSnapshot{parts: make(map[object.PartitionID]*snapshotPartition, len(wanted))}
	for i, state := range states {
		pinned, err := describeState(state)
		if err != nil {
			reads.CloseAll(states)
			return nil
		}
		s.parts[wanted[i]] = &snapshotPartition{pinned: pinned, local: state}
	}
	return s
}

// pinAtLeader pins the partitions in one call. The result is nil if a split has separated them.
func (c *Client) pinAtLeader(ctx context.Context, wanted []object.PartitionID) (*sharedSnapshot, error) {
	r := leaderRouter{c: c, p: wanted[0], l: c.session(wanted[0]), noSideEffects: true}
	pinned, err := callLeader(ctx, &r, func(node object.NodeID) ([]*command.PinnedSnapshot, error) {
		return c.pinTogetherAt(ctx, node, wanted)
	})
	if pinned == nil {
		return nil, err
	}
	s := &sharedSnapshot{parts: make(map[object.PartitionID]*snapshotPartition, len(wanted))}
	pins := make([]command.SnapshotPin, len(wanted))
	for i, p := range wanted {
		s.parts[p], pins[i] = &snapshotPartition{pinned: pinned[i]}, pinned[i].Pin
	}
	// A snapshot that stays open must name its pins before pinClaimTimeout. A release has no other effect on them.
	s.claim = time.AfterFunc(pinTimeout, func() { c.cleanUp(pins[0].Node, methodRelease, releaseRequest(wanted, pins)) })
	return s, nil
}

// pinTogetherAt sends methodPinTogether. The response describes each pinned state, or is empty if the partitions do not
// share a Raft group.
func (c *Client) pinTogetherAt(ctx context.Context, node object.NodeID, parts []object.PartitionID) ([]*command.PinnedSnapshot, error) {
	b, err := c.call(ctx, node, methodPinTogether, wire.AppendUvarints(nil, parts))
	if err != nil || len(b) == 0 {
		return nil, err
	}
	in := newWireDecoder(b)
	pinned := make([]*command.PinnedSnapshot, len(parts))
	for i := range pinned {
		if pinned[i], err = command.DecodePinnedSnapshot(in.Bytes()); err != nil {
			return nil, err
		}
	}
	return pinned, in.Done()
}

func (s *Service) handlePinTogether(ctx context.Context, _ object.NodeID, req []byte) (out []byte, err error) {
	in := newWireDecoder(req)
	parts := in.partitions()
	if err := in.Done(); err != nil {
		return nil, err
	}
	replicas := s.replicasInOneRaftGroup(parts)
	if replicas == nil {
		_, err := s.replica(parts[0])
		return nil, err
	}
	pins, err := s.pinRaftGroup(ctx, replicas, pinTime{})
	for _, pin := range pins {
		pinned, err := s.describe(pin)
		if err != nil {
			return nil, err // the other pins expire unclaimed
		}
		out = wire.AppendBytes(out, command.AppendPinnedSnapshot(nil, pinned))
	}
	return out, err
}
