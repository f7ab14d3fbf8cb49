package partitions

import (
	"cmp"
	"context"
	"slices"

	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/partitions/state/reads"
)

// localSnapshot is a snapshot of partitions in one Raft group that this node leads. Taking it blocks no writers and
// needs no RPCs. It also does not count against the limit on pins, and cannot fail because a hold has timed out.
type localSnapshot struct {
	parts  []object.PartitionID // sorted
	states []*reads.PinnedState
}

// tryLocalSnapshot pins the partitions as a localSnapshot. It returns nil if that is not possible.
func (c *Client) tryLocalSnapshot(ctx context.Context, wanted []object.PartitionID) *localSnapshot {
	if c.service == nil {
		return nil
	}
	pinned := make([]*reads.Partition, len(wanted))
	replicas := make([]*replica, len(wanted))
	for i, p := range wanted {
		r, err := c.service.replica(p)
		if err != nil || i > 0 && r.group.ID() != replicas[0].group.ID() || !r.group.IsLeader() {
			return nil
		}
		replicas[i], pinned[i] = r, &r.machine.Partition
	}
	h := &localSnapshot{parts: wanted}
	err := replicas[0].group.Read(ctx, func() (err error) {
		h.states, err = reads.PinTogether(pinned)
		return cmp.Or(err, checkOwned(replicas))
	})
	if err != nil {
		h.close()
	}
	if err != nil || h.states == nil {
		return nil
	}
	return h
}

// stateOf returns the pinned state of partition p, or nil if the snapshot does not cover p.
func (h *localSnapshot) stateOf(p object.PartitionID) *reads.PinnedState {
	if h == nil {
		return nil
	}
	i, found := slices.BinarySearch(h.parts, p)
	if !found {
		return nil
	}
	return h.states[i]
}

func (h *localSnapshot) releaseCaches() {
	for _, s := range h.states {
		s.ReleaseCaches()
	}
}

func (h *localSnapshot) close() {
	for _, s := range h.states {
		s.Close()
	}
}
