package monitor

import (
	"reflect"
	"slices"
	"testing"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/partitions/service"
)

func TestUsageOmitsIndivisibleLoad(t *testing.T) {
	const auto, entries, hashed, reference, dropped = 1, 2, 3, 4, 5
	snap := new(catalog.Snapshot)
	snap.PutTable(&catalog.Table{ID: auto, Placement: catalog.AutoPlacement(7), Indexes: []catalog.Index{{Entries: entries}}})
	snap.PutTable(&catalog.Table{ID: hashed})
	snap.PutTable(&catalog.Table{ID: reference, Placement: catalog.Placement{Replicated: true}})
	u := service.TableUsage{Bytes: 100, Load: 10, ScanLoad: 4}
	node := LocalUsage(snap, map[object.PartitionID]map[object.TableID]service.TableUsage{
		1: {auto: u, entries: u, hashed: u, reference: u, dropped: u},
		2: {hashed: {Bytes: 100, Load: 5000}}, // a hot key
	})
	want := catalog.Weights{Spread: catalog.Usage{Bytes: 200, Load: 24}, Databases: map[object.HashSlot]catalog.Usage{7: {Bytes: 200, Load: 40}}}
	want.Partitions = map[object.PartitionID]catalog.Usage{1: {Bytes: 100, Load: 12}, 2: {Bytes: 100, Load: 10000}}
	if got := totalUsage(slices.Concat(node, node)); !reflect.DeepEqual(got, want) {
		t.Errorf("two equal nodes have the usage %+v, want %+v", got, want)
	}
}
