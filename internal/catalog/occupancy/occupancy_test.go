package occupancy

import (
	"fmt"
	"testing"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/object"
)

func TestTrackerFollowsCatalogs(t *testing.T) {
	const shop = 20000
	snap := catalog.Snapshot{
		Schemas:    catalog.NewSchemaSet(catalog.SystemSchemas()...),
		Partitions: []catalog.Partition{{ID: 1}, {ID: 2}, {ID: 3}, {ID: 4}}, Slots: []object.Location{{Partition: 1}, {Partition: 2}},
	}
	moved := catalog.AutoPlacement(1)
	moved.MovedTo = []object.PartitionID{3}
	var history []catalog.Snapshot
	steps := []struct {
		table catalog.Table
		want  string // for the initial database, for shop, and for all
	}{
		{catalog.Table{ID: 1, Schema: catalog.PublicSchema, Placement: catalog.AutoPlacement(0)}, "[1] [] [1]"},
		{catalog.Table{ID: 2, Database: shop, Placement: moved}, "[1] [2 3] [1 2 3]"},
		{catalog.Table{ID: 2, Database: shop, Placement: catalog.AutoPlacement(1)}, "[1] [2] [1 2]"},
		{catalog.Table{ID: 3, Database: shop, View: new(catalog.View)}, "[1] [2] [1 2]"},
		{catalog.Table{ID: 4, Database: shop, Shadow: true}, "[1] [2] [1 2 3 4]"},
		{catalog.Table{ID: 5, Database: catalog.Database}, "[1 2 3 4] [2] [1 2 3 4]"},
	}
	for _, step := range steps {
		snap.PutTable(&step.table)
		history = append(history, snap)
	}
	var tr Tracker
	for _, i := range []int{0, 1, 2, 3, 4, 5, 1, 4, 0} {
		s := &history[i]
		if got := fmt.Sprint(tr.OfDatabase(s, 0), tr.OfDatabase(s, shop), tr.All(s)); got != steps[i].want {
			t.Errorf("catalog %d: got %s, want %s", i, got, steps[i].want)
		}
	}
}
