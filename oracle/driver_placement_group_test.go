package oracle

import (
	"testing"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/internal/testhooks/bubble"
)

// staticGroupTable creates a hash-placed table in the placement groups "rooms".
func (o *oracleUnderTest) staticGroupTable(name string) *catalog.Table {
	o.t.Helper()
	spec := tableSpec(name, true)
	spec.Table.Placement.Columns, spec.Table.Placement.Group = []int{0}, catalog.PlacementGroup{Name: "rooms", Columns: 1}
	d, _, err := o.cache.CreateTable(o.ctx(), spec)
	if err != nil {
		o.t.Fatal(err)
	}
	return d
}

func toListPolicy(tables ...*catalog.Table) (c catalog.PlacementGroupChange) {
	for _, d := range tables {
		c.Tables = append(c.Tables, catalog.TablePlacement{Base: refOf(d), Placement: catalog.Placement{Policy: "list"}})
	}
	return c
}

// Each placement group must end with a directory entry whose version has arrived in the group's partition, whichever
// table has its rows.
func TestLeaderLostAtEveryStepOfAPlacementGroupChange(t *testing.T) {
	var tables []*catalog.Table
	var groups []object.ID
	var homes []object.PartitionID
	atEveryStep(t, func(o *oracleUnderTest) {
		tables, groups, homes = []*catalog.Table{o.staticGroupTable("a"), o.staticGroupTable("b")}, nil, nil
		for key := range int64(4) {
			d := tables[key%2]
			id := idOf(o.t, d.ID, key)
			groups, homes = append(groups, d.DirectoryID(id)), append(homes, o.cache.Catalog().Home(d, id).Partition)
			o.partitions.put(homes[key], id, "row", 0)
		}
	}, func(o *oracleUnderTest) error {
		return o.cache.ChangePlacementGroup(o.ctx(), toListPolicy(tables...))
	}, func(o *oracleUnderTest) {
		for _, base := range tables {
			d := o.cache.Catalog().Tables.Get(base.ID)
			if d == nil || d.Fenced || d.Placement.Static || d.Placement.Policy != "list" || d.Placement.Group != base.Placement.Group {
				o.t.Fatalf("the catalog has %+v", d)
			}
			o.everyPartitionHas(d)
		}
		located, err := o.cache.Confirm(o.ctx(), groups)
		if err != nil {
			o.t.Fatal(err)
		}
		o.partitions.mu.Lock()
		defer o.partitions.mu.Unlock()
		for i, l := range located {
			if l.Partition != homes[i] || !o.partitions.all[homes[i]].arrivals[arrival{l.Version, groups[i]}] {
				o.t.Errorf("placement group %d is at %v, want it to have arrived in partition %d", i, l, homes[i])
			}
		}
	})
}

// A change must fail if a table has joined the placement groups since it was planned.
func TestPlacementGroupChangeThatOmitsATable(t *testing.T) {
	bubble.Test(t, testPlacementGroupChangeThatOmitsATable)
}

func testPlacementGroupChangeThatOmitsATable(t *testing.T) {
	o := startOracle(t)
	a := o.staticGroupTable("a")
	o.staticGroupTable("b")
	err := o.cache.ChangePlacementGroup(o.ctx(), toListPolicy(a))
	if sqlState(err) != pgerror.SerializationFailure || o.cache.Catalog().Tables.Get(a.ID).Version != a.Version {
		t.Errorf("got %v, want 40001 and no change", err)
	}
}
