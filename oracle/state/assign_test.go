package state

import (
	"encoding/binary"
	"fmt"
	"strings"
	"testing"
	"time"
	"unicode/utf8"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/oracle/codec"
)

// numbered returns the ID of the row with key n in the table that uses directory entries.
func (w *world) numbered(n uint64) object.ID {
	return object.NewID(w.directoryID().Table(), binary.BigEndian.AppendUint64(nil, n))
}

// assignAll assigns rows to a partition in one command.
func (w *world) assignAll(p object.PartitionID, numbers ...uint64) []AssignResult {
	c := &AssignLocations{}
	for _, n := range numbers {
		c.Items = append(c.Items, catalog.LocationAssignment{ID: w.numbered(n), Partition: p})
	}
	return w.group.apply(c)[0].([]AssignResult)
}

// A command with many assignments has the same effect as executing them one by one. Existing locations are kept,
// and the first of two assignments for the same ID wins.
func TestBatchedAssignmentsMatchSequential(t *testing.T) {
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
				stands[n] = got.Location
				if got.Location.Partition != p || got.Location.Version == 0 {
					t.Fatalf("round %d: row %d is assigned %v, want partition %d", round, n, got.Location, p)
				}
			} else if got.Location != want {
				t.Fatalf("round %d: row %d is assigned %v, but already has %v", round, n, got.Location, want)
			}
		}
	}
}

// An assignment stores at most one key per object. An origin that is shared with other assignments in the log entry
// adds only a few bytes.
func TestOriginStorageCost(t *testing.T) {
	w := newWorld(t)
	table := w.directoryID().Table()
	plain, named := &AssignLocations{}, &AssignLocations{At: time.Now().UnixMicro()}
	for key := range int64(1000) {
		it := catalog.LocationAssignment{ID: idOf(t, table, 1000+key), Partition: 2}
		plain.Items = append(plain.Items, it)
		it.Origin = someone("the country is de")
		named.Items = append(named.Items, it)
	}
	if more := len(named.append(nil)) - len(plain.append(nil)); more > 4*1000+100 {
		t.Errorf("1000 origins take %d bytes in the log", more)
	}
	w.group.apply(named)
	keys, bytes := 0, 0
	if err := scanPrefix(w.group.space, keyDirectory, func(_, v []byte) error {
		keys, bytes = keys+1, bytes+len(v)
		return nil
	}); err != nil {
		t.Fatal(err)
	}
	if keys > 1000/idsPerPage+1 || bytes > 1000*6 {
		t.Errorf("1000 objects with neighbouring keys take %d keys and %d bytes", keys, bytes)
	}
	if err := scanPrefix(w.group.space, keyPlacementHistory, func(key, _ []byte) error { return fmt.Errorf("key %x", key) }); err != nil {
		t.Errorf("a new object has a history: %v", err)
	}
}

func TestOriginTextsAreBounded(t *testing.T) {
	long := strings.Repeat("ä€", 100)
	c, err := DecodeCommand((&AssignLocations{Items: []catalog.LocationAssignment{{ID: "a", Partition: 1, Origin: someone(long)}}}).append(nil))
	if err != nil {
		t.Fatal(err)
	}
	got := c.(*AssignLocations).Items[0].Origin.Reason
	if len(got) > codec.MaxOriginText || len(got) < codec.MaxOriginText-utf8.UTFMax || !utf8.ValidString(got) || !strings.HasPrefix(long, got) {
		t.Errorf("a reason of %d bytes is stored as %q", len(long), got)
	}
}
