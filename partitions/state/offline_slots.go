package state

import (
	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/partitions/state/schema"
	"github.com/ssmr/ssmr/partitions/state/stored"
)

// Slots returns the partition's hash slots and its part in slot splits.
func (o *Offline) Slots() schema.Slots { return *o.m.live.Slots }

// EndSlotSplit completes the partition's part of a slot split if the new partition has all rows, and undoes it
// otherwise. An incomplete new partition becomes empty. The caller must then use SetSlots.
func (o *Offline) EndSlotSplit() (err error) {
	for s := o.m.split; s != nil && s.State >= command.SplitHandedOver && err == nil; s = o.m.split {
		err = o.edit(func(x *applyContext) error {
			x.splitChanged = true
			return x.purgeSlots(s)
		})
	}
	if err != nil || o.m.live.Slots.Pending == 0 {
		return err
	}
	err = o.edit(func(x *applyContext) error {
		if o.m.split == nil {
			x.batch.DeleteRange([]byte{stored.PrefixSlots}, []byte{stored.PrefixSplitChanges + 1})
			x.batch.DeleteRange([]byte{stored.PrefixGroupSizes}, []byte{stored.PrefixGroupSizes + 1})
			return nil
		}
		slots := *o.m.live.Slots
		for i := range slots.Owned {
			slots.Owned[i] |= o.m.split.Slots[i]
		}
		slots.Pending = 0
		x.setSlots(slots)
		x.batch.DeleteRange([]byte{stored.PrefixSplit}, []byte{stored.PrefixSplitChanges + 1})
		return nil
	})
	if err != nil {
		return err
	}
	return o.m.Open(o.space)
}

// SetSlots gives the partition the slots that the catalog assigns to it.
func (o *Offline) SetSlots(snap *catalog.Snapshot) error {
	slots := schema.Slots{Layout: snap.Layout()}
	for i, l := range snap.Slots {
		if slots.Version = max(slots.Version, l.Version); l.Partition == o.m.partition {
			slots.Owned.Add(object.HashSlot(i))
		}
	}
	return o.edit(func(x *applyContext) error {
		x.setSlots(slots)
		return nil
	})
}
