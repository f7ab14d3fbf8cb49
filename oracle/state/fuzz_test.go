package state

import (
	"reflect"
	"testing"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/object"
)

// FuzzApply applies every command that can be decoded. No command may cause a panic or stop the replica. The state
// accumulates across inputs and must remain loadable.
func FuzzApply(f *testing.F) {
	for _, c := range sampleCommands() {
		f.Add(c.append(nil))
	}
	g := newGroup(f)
	g.apply(initialCommand())
	applied := 0
	f.Fuzz(func(t *testing.T, b []byte) {
		c, err := DecodeCommand(b)
		if err != nil {
			return
		}
		g.t = t
		g.apply(c)
		if applied++; applied%64 == 0 {
			g.restart()
		}
	})
}

// FuzzDecodeRecords decodes arbitrary bytes as each of the stored binary records.
func FuzzDecodeRecords(f *testing.F) {
	f.Add(somePage(newRand(1)).append(nil))
	f.Add(somePage(newRand(2)).append(nil))
	f.Add((&MoveBatch{Move: 1, Table: 2, From: 3, To: 4, IDs: []object.ID{"a"}, pin: catalog.Pin, origin: someone("x"), reasons: []string{"y"}}).append(nil))
	f.Add((&MoveBatch{Move: 1, Table: 2, From: 3, To: 4, IDs: []object.ID{"a"}, Step: CopyStep}).append(nil))
	f.Add((&MoveBatch{Move: 1, Table: 2, From: 3, To: 4, IDs: []object.ID{"a"}}).append(nil))
	f.Add((&counters{Clock: 1, NextOID: 2}).append(nil))
	f.Add(appendCluster(nil, fourPartitions(), make([]object.Location, 3)))
	f.Fuzz(func(t *testing.T, b []byte) {
		if m, err := decodePage(b); err == nil && m.occupancy() != 0 {
			roundTrip(t, m, m.append(nil), decodePage)
			checkPlaces(t, m, b)
		}
		if m, err := decodeBatch(b); err == nil {
			roundTrip(t, m, m.append(nil), decodeBatch)
		}
		if m, err := decodeCounters(b); err == nil {
			roundTrip(t, m, m.append(nil), decodeCounters)
		}
		_, _, _ = decodeCluster(b)
	})
}

func roundTrip[M any](t *testing.T, m M, b []byte, decode func([]byte) (M, error)) {
	t.Helper()
	again, err := decode(b)
	if err != nil || !reflect.DeepEqual(again, m) {
		t.Errorf("%T does not round-trip: %v", m, err)
	}
}
