package partitions

import (
	"context"
	"slices"

	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/partitions/state/reads"
)

// localSnapshot is a snapshot of partitions in one Raft group that this node leads. Taking it blocks no writers and
// needs no RPCs.
type pinnedHere struct {
	parts  []object.PartitionID // sorted
	states []*reads.Pinned
}

// tryLocalSnapshot pins the partitions as a localSnapshot. It returns nil if that is not possible.
func (c *Client) pinHere(ctx context.Context, wanted []object.PartitionID) *pinnedHere {
	if c.service == nil {
		return nil
	}
	pinned := make([]*reads.Partition, len(wanted))
	var first *replica
	for i, p := range wanted {
		r, err := c.service.replica(p)
		if err != nil || i > 0 && r.group.ID() != first.group.ID() || !r.group.IsLeader() {
			return nil
		}
		first, pinned[i] = r, &r.machine.Partition
	}
	h := &pinnedHere{parts: wanted}
	err := first.group.Read(ctx, func() (err error) {
		h.states, err = reads.PinTogether(pinned)
		return err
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
func (h *pinnedHere) of(p object.PartitionID) *reads.Pinned {
	if h == nil {
		return nil
	}
	i, found := slices.BinarySearch(h.parts, p)
	if !found {
		return nil
	}
	return h.states[i]
}

func (h *pinnedHere) rest() {
	for _, s := range h.states {
		s.Rest()
	}
}

func (h *pinnedHere) close() {
	for _, s := range h.states {
		s.Close()
	}
}
