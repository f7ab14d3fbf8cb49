package registry

import (
	"context"
	"testing"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/datum"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/planner/plan"
	"github.com/ssmr/ssmr/planner/status"
)

// rooms returns a table whose rows are in placement groups by country.
func rooms() *catalog.Table {
	return table("remote", func(t *catalog.Table) {
		t.PrimaryKey = []int{1, 0}
		t.Placement.Group = catalog.PlacementGroup{ID: 70, Name: "countries", Columns: 1}
	})
}

func groupOf(t *testing.T, of *catalog.Table, country string) object.ID {
	t.Helper()
	id, err := plan.PlacementGroupID(of, []datum.Datum{datum.NewText(country)})
	if err != nil {
		t.Fatal(err)
	}
	return id
}

// TestRebalance checks that the placement group moves proposed by a policy are validated like its placements.
func TestRebalance(t *testing.T) {
	f := newFixture(t, nil)
	of := rooms()
	f.catalog.change(func(next *catalog.Snapshot) { next.Tables[of.ID] = of })
	f.catalog.policies(catalog.PlacementPolicy{Name: "remote", Plugin: f.program("balances")})
	until(t, "the plugin declares that it rebalances", func() bool { return f.Rebalances(of) })
	if f.Rebalances(table("remote", nil)) {
		t.Error("a table without placement groups was rebalanced")
	}
	var groups []status.PlacementGroup
	for i, country := range []string{"there", "pinned", "unknown", "de"} { // the first is already at its destination
		groups = append(groups, status.PlacementGroup{
			ID: groupOf(t, of, country), CommandsPerSecond: 10, Size: &status.Size{Objects: 1, Bytes: 5},
			Placed: catalog.PlacementEvent{To: object.PartitionID(2 - min(i, 1)), Pinned: country == "pinned"},
		})
	}
	moves, err := f.Rebalance(context.Background(), of, groups)
	if err != nil {
		t.Fatal(err)
	}
	if len(moves) != 1 || moves[0].Group != groups[3].ID || moves[0].To != 2 || moves[0].Bytes != 5 ||
		moves[0].Origin != (catalog.PlacementOrigin{Policy: "remote", Version: "balances", Reason: "de is busy"}) {
		t.Errorf("%+v", moves)
	}
}

// TestRelatedGroupPartitions checks that a policy receives the partitions of the related placement groups that an object refers to.
func TestRelatedGroupPartitions(t *testing.T) {
	f := newFixture(t, nil)
	of := rooms()
	f.catalog.change(func(next *catalog.Snapshot) {
		next.Tables[of.ID] = of
		next.Groups = map[object.TableID]*catalog.Table{70: of}
	})
	f.where = map[object.ID]object.PartitionID{groupOf(t, of, "de"): 3}
	f.catalog.policies(catalog.PlacementPolicy{Name: "remote", Plugin: f.program("balances")})
	until(t, "the plugin is called", func() bool {
		places, err := f.Place(context.Background(), request(of, "near", 1))
		return err == nil && places.Partitions[0] == 3
	})
}
