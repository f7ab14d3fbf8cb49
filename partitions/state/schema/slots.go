package schema

import (
	"encoding/binary"

	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/partitions/state/stored"
)

// Slots is a versioned set of the hash slots that the partition owns. It is immutable once published.
type Slots struct {
	Version object.LocationVersion
	bits    [object.NumHashSlots / 64]uint64
}

// NewSlots returns the set that contains the given slots.
func NewSlots(slots []object.HashSlot, version object.LocationVersion) *Slots {
	s := &Slots{Version: version}
	for _, slot := range slots {
		if slot < object.NumHashSlots {
			s.bits[slot/64] |= 1 << (slot % 64)
		}
	}
	return s
}

func (s *Slots) owns(slot object.HashSlot) bool {
	return slot < object.NumHashSlots && s.bits[slot/64]>>(slot%64)&1 == 1
}

// Encode returns the stored form of the set.
func (s *Slots) Encode() []byte {
	b := binary.BigEndian.AppendUint64(make([]byte, 0, 8+object.NumHashSlots/8), uint64(s.Version))
	for _, w := range s.bits {
		b = binary.BigEndian.AppendUint64(b, w)
	}
	return b
}

func decodeSlots(b []byte) (*Slots, error) {
	if len(b) != 8+object.NumHashSlots/8 {
		return nil, stored.Corrupt("slots")
	}
	s := &Slots{Version: object.LocationVersion(binary.BigEndian.Uint64(b))}
	for i := range s.bits {
		s.bits[i] = binary.BigEndian.Uint64(b[8+8*i:])
	}
	return s, nil
}
