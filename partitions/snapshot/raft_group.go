package snapshot

import (
	"context"
	"time"

	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/partitions/client"
	"github.com/ssmr/ssmr/partitions/rpc"
	"github.com/ssmr/ssmr/partitions/state/reads"
)

// snapshotOfRaftGroup takes a snapshot without withholding writes. It returns neither a snapshot nor an error if the
// caller must use holds instead, normally because the partitions do not share a Raft group.
func (src *Source) snapshotOfRaftGroup(ctx context.Context, wanted []object.PartitionID, mayFollow bool) (_ *Snapshot, err error) {
	s := src.pinOwnReplicas(ctx, wanted, mayFollow)
	if s == nil && (len(wanted) == 1 || src.client.SameRaftGroup(wanted)) {
		s, err = src.pinAtLeader(ctx, wanted)
	}
	if s == nil {
		return nil, err
	}
	if !s.resolve(ctx, src) {
		s.unpin(src)
		return nil, nil
	}
	s.users.Store(1)
	return &Snapshot{src: src, sharedSnapshot: s}, nil
}

// pinOwnReplicas pins this node's replicas if they lead or are up to date, and returns nil otherwise.
func (src *Source) pinOwnReplicas(ctx context.Context, wanted []object.PartitionID, mayFollow bool) *sharedSnapshot {
	if src.local == nil {
		return nil
	}
	states := src.local.PinPrivately(ctx, wanted, mayFollow)
	if states == nil {
		return nil
	}
	s := &sharedSnapshot{parts: make(map[object.PartitionID]*snapshotPartition, len(wanted))}
	for i, state := range states {
		pinned, err := state.Describe()
		if err != nil {
			reads.CloseAll(states)
			return nil
		}
		s.parts[wanted[i]] = &snapshotPartition{pinned: pinned, local: state}
	}
	src.privatePins.Add(int64(len(s.parts)))
	return s
}

// pinAtLeader pins the partitions in one call. The result is nil if a split has separated them.
func (src *Source) pinAtLeader(ctx context.Context, wanted []object.PartitionID) (*sharedSnapshot, error) {
	pinned, err := client.AskLeader(ctx, src.client, wanted[0], func(s rpc.Service) ([]*command.PinnedSnapshot, error) {
		return s.PinTogether(ctx, wanted)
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
	s.claim = time.AfterFunc(rpc.PinTimeout, func() {
		src.client.CleanUp(pins[0].Node, len(pins), func(ctx context.Context, s rpc.Service) error {
			_, err := s.Release(ctx, wanted, pins)
			return err
		})
	})
	return s, nil
}
