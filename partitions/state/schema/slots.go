package schema

import (
	"encoding/binary"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/lib/wire"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/storage"
	"github.com/ssmr/ssmr/internal/testhooks/planted"
	"github.com/ssmr/ssmr/partitions/state/stored"
)

// Slots is a versioned set of the hash slots that the partition owns. It is immutable once published.
type Slots struct {
	Version object.LocationVersion
	Owned   catalog.SlotSet
	// Layout is the newest partition to which this one has given slots, and SplitAt is the index of the log entry that
	// did so. Both are 0 if there is none.
	Layout  object.PartitionID
	SplitAt uint64
	// Pending is the new partition of a slot split that this partition takes part in. The source clears it when it
	// learns that the new partition is in the catalog. The new partition clears it when it is complete.
	Pending object.PartitionID
}

func (s *Slots) owns(slot object.HashSlot) bool { return s.Owned.Has(slot) }

// CheckLayout rejects a request for key ranges whose sender has listed other partitions than this state belongs to. See
// command.Write.Layout.
func (s *Slots) CheckLayout(layout object.PartitionID) *command.Rejection {
	switch {
	case layout == 0 || planted.Is(planted.StaleLayout):
	case layout < s.Layout:
		return &command.Rejection{Reason: command.LayoutOld, Layout: s.Layout}
	case s.Layout < s.Pending && s.Pending <= layout: // a stale read on a replica that has not applied the switch yet
		return &command.Rejection{Reason: command.Busy}
	}
	return nil
}

// Encode returns the stored form of the set.
func (s *Slots) Encode() (b []byte) {
	for _, n := range []uint64{uint64(s.Version), uint64(s.Layout), s.SplitAt, uint64(s.Pending)} {
		b = binary.AppendUvarint(b, n)
	}
	return stored.AppendSlotSet(b, &s.Owned)
}

// LoadSlots reads a partition's slots from the store.
func LoadSlots(r storage.Reader) (*Slots, error) {
	b, found, err := r.Get(nil, []byte{stored.PrefixSlots})
	if err != nil || !found {
		return &Slots{}, err
	}
	d := wire.NewReader(b, storage.ErrCorrupt)
	s := &Slots{
		Version: object.LocationVersion(d.Uvarint()), Layout: object.PartitionID(d.Uvarint32()), SplitAt: d.Uvarint(),
		Pending: object.PartitionID(d.Uvarint32()),
	}
	if !stored.DecodeSlotSet(d.Rest(), &s.Owned) || d.Err() != nil {
		return nil, stored.Corrupt("slots")
	}
	return s, nil
}
