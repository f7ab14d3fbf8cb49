package oracle

import (
	"encoding/binary"
	"testing"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/object"
)

// numbered returns the ID of the row with key n in the table that uses directory entries.
func (w *world) numbered(n uint64) object.ID {
	return object.NewID(w.directoryID().Table(), binary.BigEndian.AppendUint64(nil, n))
}

// assignAll assigns rows to a partition in one command.
func (w *world) assignAll(p object.PartitionID, numbers ...uint64) []assignResult {
	c := &assignLocations{}
	for _, n := range numbers {
		c.items = append(c.items, catalog.LocationAssignment{ID: w.numbered(n), Partition: p})
	}
	return w.group.apply(c)[0].([]assignResult)
}

// A command with many assignments has the same effect as executing them one by one. Existing locations are kept,
// and the first of two assignments for the same ID wins.
func TestAssignNeighbours(t *testing.T) {
	w := newWorld(t)
	stands := make(map[uint64]object.Location)
	random := newRand(7)
	for round := range 200 {
		span := uint64(1 + random.IntN(400))
		base := uint64(random.IntN(1500))
		if round%5 == 0 {
			base = 65_500 // the keys cross 65,536, where their common prefix changes
		}
		numbers := make([]uint64, 1+random.IntN(60))
		for i := range numbers {
			if numbers[i] = base + uint64(random.IntN(int(span))); round%2 == 0 {
				numbers[i] = base + uint64(i) // consecutive keys, as from a sequence
			}
		}
		p := object.PartitionID(1 + round%4)
		for i, got := range w.assignAll(p, numbers...) {
			n := numbers[i]
			want, known := stands[n]
			if !known {
				stands[n] = got.location
				if got.location.Partition != p || got.location.Version == 0 {
					t.Fatalf("round %d: row %d is assigned %v, want partition %d", round, n, got.location, p)
				}
			} else if got.location != want {
				t.Fatalf("round %d: row %d is assigned %v, and %v stands", round, n, got.location, want)
			}
		}
	}
}
