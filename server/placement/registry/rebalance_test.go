package registry

import (
	"context"
	"slices"
	"strings"
	"testing"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/testhooks/poll"
	"github.com/ssmr/ssmr/planner/plans/plan"
	"github.com/ssmr/ssmr/plugins/placement"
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

func (f *fixture) rebalances(t *catalog.Table) bool {
	_, ok := f.Rebalances(t)
	return ok
}

// TestRebalance checks that the placement group moves proposed by a policy are validated like its placements.
func TestRebalance(t *testing.T) {
	f := newFixture(t, nil)
	of := rooms()
	f.catalog.change(func(next *catalog.Snapshot) {
		next.PutTable(of)
		next.Partitions[1].Capacity, next.Partitions[1].RaftGroup = 1<<30, 3
	})
	f.catalog.policies(catalog.PlacementPolicy{Name: "remote", Plugin: f.program("balances")})
	poll.Until(t, "the plugin declares that it rebalances", func() bool { return f.rebalances(of) })
	if defaults, _ := f.Rebalances(of); defaults.MovesPerSecond == 0 {
		t.Error("the plugin may move any number of groups")
	}
	if f.rebalances(table("remote", nil)) {
		t.Error("a table without placement groups was rebalanced")
	}
	b := new(placement.Balance)
	// The first group is already at its destination, and the last one no longer fits.
	for i, country := range []string{"there", "pinned", "cooling", "unknown", "de", "fr"} {
		b.Groups = append(b.Groups, placement.Group{
			Key: []string{country}, Objects: 1, Bytes: 600 << 20, Partition: uint32(2 - min(i, 1)), Pinned: country == "pinned", InCooldown: country == "cooling",
		})
	}
	moves, version, err := f.Rebalance(context.Background(), of, "", b)
	if err != nil || version != "balances" || !slices.Equal(moves, []placement.Move{{Group: 4, Partition: 2, Reason: "de is busy"}}) {
		t.Errorf("got %+v, %q, %v", moves, version, err)
	}
	if p := b.Partitions[1]; p.RaftGroup != 3 || p.Capacity != 1<<30 {
		t.Errorf("the policy was given %+v", p)
	}
}

// TestBuiltinRebalancer checks that colocate is static and is called with its default budget.
func TestBuiltinRebalancer(t *testing.T) {
	f := newFixture(t, nil)
	of := rooms()
	placed, err := f.Placement(context.Background(), of, "colocate", nil)
	if err != nil || !placed.Static {
		t.Fatalf("got %+v, %v", placed, err)
	}
	placed.Group = of.Placement.Group
	of.Placement = placed
	if defaults, ok := f.Rebalances(of); !ok || defaults.MovesPerSecond == 0 || defaults.Cooldown == 0 {
		t.Errorf("got %+v, %t", defaults, ok)
	}
	b := new(placement.Balance)
	if moves, _, err := f.Rebalance(context.Background(), of, "", b); err != nil || len(moves) > 0 || !strings.Contains(b.Status, "one Raft group") {
		t.Errorf("got %+v, %q, %v", moves, b.Status, err)
	}
}

// TestPluginKeepsNameOfNewBuiltin checks that an upgrade does not replace a plugin named colocate with the built-in policy.
func TestPluginKeepsNameOfNewBuiltin(t *testing.T) {
	f := newFixture(t, nil)
	plugin := catalog.PlacementPolicy{Name: "colocate", Plugin: f.program("balances")}
	f.catalog.policies(plugin)
	if placed, err := f.Placement(t.Context(), rooms(), plugin.Name, nil); err != nil || !placed.IsPlugin {
		t.Errorf("got %+v, %v", placed, err)
	}
	if err := f.Check(t.Context(), plugin); err != nil || f.Builtin(plugin.Name) {
		t.Errorf("the plugin cannot be altered: %v", err)
	}
	var kinds []string
	for _, s := range f.Statuses() {
		if s.Name == plugin.Name {
			kinds = append(kinds, s.Kind)
		}
	}
	if len(kinds) != 1 || kinds[0] != "plugin" {
		t.Errorf("the policy is listed as %q", kinds)
	}
}

// TestRelatedGroupPartitions checks that a policy receives the partitions of the related placement groups that an object refers to.
func TestRelatedGroupPartitions(t *testing.T) {
	f := newFixture(t, nil)
	of := rooms()
	f.catalog.change(func(next *catalog.Snapshot) {
		next.PutTable(of)
		next.Groups.Set(70, of)
	})
	f.where = map[object.ID]object.PartitionID{groupOf(t, of, "de"): 3}
	f.catalog.policies(catalog.PlacementPolicy{Name: "remote", Plugin: f.program("balances")})
	poll.Until(t, "the plugin is called", func() bool {
		places, err := f.Place(context.Background(), request(of, "near", 1))
		return err == nil && places.Partitions[0] == 3
	})
}
