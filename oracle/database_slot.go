package oracle

import (
	"context"
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/oracle/state"
)

// assignDatabaseSlots chooses the hash slots of the databases that delta adds to base. The oracle accepts a delta only if
// its base is current, so concurrent statements see each other's choices. No table can have the slot yet, because a
// session cannot connect to an uncommitted database.
func (c *Cache) assignDatabaseSlots(ctx context.Context, base *catalog.Snapshot, delta *state.CatalogDelta) {
	var taken []object.HashSlot
	for i, d := range delta.Definitions {
		if d.Class == catalog.DatabaseClass && d.Slot == 0 && base.Definitions.Get(d.OID) == nil {
			placed := *d
			placed.Slot = c.ChooseAvailableSlot(ctx, base, taken)
			delta.Definitions[i], taken = &placed, append(taken, placed.Slot)
		}
	}
}

// ChooseAvailableSlot returns the hash slot for a new database. It repeats catalog.Snapshot.ChooseDatabaseSlot until the
// slot's Raft group responds, or no other Raft group is suitable.
func (c *Cache) ChooseAvailableSlot(ctx context.Context, base *catalog.Snapshot, taken []object.HashSlot) object.HashSlot {
	var unavailable []object.RaftGroupID
	for {
		slot := base.ChooseDatabaseSlot(unavailable, taken...)
		p := base.Partition(base.SlotPartition(slot))
		if p == nil || c.cfg.HasLeader == nil || slices.Contains(unavailable, p.RaftGroup) || c.cfg.HasLeader(ctx, p.ID) {
			return slot
		}
		unavailable = append(unavailable, p.RaftGroup)
	}
}
