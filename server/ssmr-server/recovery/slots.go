package recovery

import (
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/partitions/state"
)

// openAddedPartitions opens the partitions that slot splits have added, or were adding, and that the oracle has lost. It
// returns the list of partitions for the catalog.
func (r *rebuilder) openAddedPartitions() ([]catalog.Partition, error) {
	snap := r.oracle.Snapshot()
	all := slices.Clone(snap.Partitions)
	for id := snap.Layout() + 1; id <= r.newestPartition(); id++ {
		// If its Raft group has lost it too, an empty partition keeps the IDs consecutive.
		group, err := r.openAdded(id, all[0].RaftGroup)
		if err != nil {
			return nil, err
		}
		added := all[max(slices.IndexFunc(all, func(p catalog.Partition) bool { return p.RaftGroup == group }), 0)]
		owned := r.partitions[id].Slots().Owned
		for slot, l := range snap.Slots {
			if owned.Has(object.HashSlot(slot)) {
				added.PartitionLimits = snap.Partition(l.Partition).PartitionLimits
				break
			}
		}
		added.ID, added.RaftGroup = id, group
		all = append(all, added)
	}
	return all, nil
}

// newestPartition returns the highest partition ID that the slot splits of the open partitions name.
func (r *rebuilder) newestPartition() (newest object.PartitionID) {
	for _, p := range r.partitions {
		slots := p.Slots()
		newest = max(newest, slots.Layout, slots.Pending)
	}
	return newest
}

// openAdded opens a partition in the Raft group that has its state, or else in fallback, and returns that Raft group.
func (r *rebuilder) openAdded(id object.PartitionID, fallback object.RaftGroupID) (object.RaftGroupID, error) {
	for _, g := range r.report.Groups {
		space, err := r.Survivors[0].State.Space(g.ID)
		if err != nil {
			return 0, err
		}
		p, err := state.OpenOffline(id, space.Part(uint32(id.Machine())), g.recoveryEntry())
		if err != nil {
			return 0, err
		}
		if slots := p.Slots(); slots.Version != 0 || slots.Pending != 0 {
			r.partitions[id] = p
			return g.ID, nil
		}
		if g.ID == fallback {
			r.partitions[id] = p
		}
	}
	return fallback, nil
}

// resetSlots ends all slot splits, and gives each hash slot to the partition that claims it with the newest version.
// all is the result of openAddedPartitions.
func (r *rebuilder) resetSlots(all []catalog.Partition) error {
	snap := r.oracle.Snapshot()
	owners, versions := make([]object.PartitionID, len(snap.Slots)), make([]object.LocationVersion, len(snap.Slots))
	for i, l := range snap.Slots {
		owners[i] = l.Partition
	}
	for _, p := range all {
		if err := r.partitions[p.ID].EndSlotSplit(); err != nil {
			return err
		}
		slots := r.partitions[p.ID].Slots()
		for i := range owners {
			if slots.Owned.Has(object.HashSlot(i)) && slots.Version > versions[i] {
				owners[i], versions[i] = p.ID, slots.Version
			}
		}
	}
	for len(all) > len(snap.Partitions) && r.partitions[all[len(all)-1].ID].Slots().Version == 0 { // a later split adds it again
		delete(r.partitions, all[len(all)-1].ID)
		all = all[:len(all)-1]
	}
	for _, p := range all[len(snap.Partitions):] {
		g := &r.report.Groups[slices.IndexFunc(r.report.Groups, func(g Group) bool { return g.ID == p.RaftGroup })]
		g.Partitions = append(g.Partitions, p.ID)
	}
	if err := r.oracle.SetLayout(all, owners); err != nil {
		return err
	}
	for _, p := range r.partitions {
		if err := p.SetSlots(r.oracle.Snapshot()); err != nil {
			return err
		}
	}
	return nil
}
