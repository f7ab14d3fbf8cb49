package catalog

import (
	"maps"
	"testing"

	"github.com/ssmr/ssmr/internal/lib/persistent"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/datum"
)

func groupedTable(id, group object.TableID, columns int, types ...datum.Type) *Table {
	t := &Table{ID: id, Placement: Placement{Policy: "p", Options: map[string]string{"p.x": "1"}, Group: PlacementGroup{ID: group, Name: "g", Columns: columns}}}
	for i, typ := range types {
		t.Columns = append(t.Columns, Column{Name: string(rune('a' + i)), Type: typ})
		t.PrimaryKey = append(t.PrimaryKey, i)
	}
	for i := range columns {
		t.Placement.Columns = append(t.Placement.Columns, i)
	}
	return t
}

func idOf(t *testing.T, table *Table, values ...datum.Datum) object.ID {
	var key []byte
	for i, v := range values {
		var err error
		if key, err = datum.AppendKey(key, v, table.Columns[table.PrimaryKey[i]].Type); err != nil {
			t.Fatal(err)
		}
	}
	return object.NewID(table.ID, key)
}

// Rows with equal values in the placement group's columns share one directory entry and one hash slot, even across
// tables. Rows with other values get a different entry.
func TestDirectoryID(t *testing.T) {
	message := groupedTable(3, 9, 1, datum.Text, datum.Int8)
	member := groupedTable(4, 9, 1, datum.Text)
	plain := groupedTable(5, 0, 0, datum.Text)
	a, b := datum.NewText("a\x00b"), datum.NewText("a")
	group := message.DirectoryID(idOf(t, message, a, datum.NewInt(7)))
	if group.Table() != 9 || group != message.DirectoryID(idOf(t, message, a, datum.NewInt(-1))) || group != member.DirectoryID(idOf(t, member, a)) {
		t.Errorf("%x is not the directory ID of all members of the placement group", group)
	}
	if group == member.DirectoryID(idOf(t, member, b)) {
		t.Error("two placement groups have the same ID")
	}
	if id := idOf(t, plain, a); plain.DirectoryID(id) != id {
		t.Error("an object outside any placement group has a different directory ID")
	}
	tables := tablesByID(message, member, plain)
	member.Fenced = true
	groups := groupsOf(tables)
	if g := groups[9]; len(groups) != 1 || g.ID != 9 || !g.Fenced || message.ID != 3 || message.Fenced {
		t.Errorf("%+v", groups)
	}
	message.Fenced, message.Holder.Node = true, "n1"
	if g := groupsOf(tables)[9]; !g.Fenced || !g.Holder.IsZero() {
		t.Errorf("%+v has a fence holder although one of its tables has none", g)
	}
	member.Fenced = false
	if g := groupsOf(tables)[9]; !g.Fenced || g.Holder != message.Holder {
		t.Errorf("%+v does not have the same fence holder as its table", g)
	}
	if s := groups[9].Slot(group); s != message.Slot(idOf(t, message, a, datum.NewInt(7))) || s != member.Slot(idOf(t, member, a)) {
		t.Error("a placement group and its rows have different slots")
	}
	if list := snapshotOf(tables).GroupTables(9); len(list) != 2 || list[0] != message || list[1] != member {
		t.Errorf("the placement group's tables are %v", list)
	}
	want := map[string]string{"p.x": "1", GroupOption: "a", GroupNameOption: "g"}
	if got := message.PlacementOptions(); !maps.Equal(got, want) {
		t.Errorf("options %v", got)
	}
}

// A placement group combines the placement rules of all its tables, without modifying the tables' own rules.
func TestSharedPlacementGroupCombinesRules(t *testing.T) {
	shared := Placement{Group: PlacementGroup{ID: 9}}
	first := &Table{ID: 1, Placement: shared, Rules: PlacementRules{Require: map[string]string{"disk": "ssd"}, Budget: MoveBudget{Moves: 5, Cooldown: 1}}}
	second := &Table{ID: 2, Placement: shared, Rules: PlacementRules{Require: map[string]string{"region": "eu"}, Budget: MoveBudget{Moves: 2, Bytes: 7, Cooldown: 3}}}
	tables := tablesByID(first, second)
	if r := groupsOf(tables)[9].Rules; len(r.Require) != 2 || r.Budget != second.Rules.Budget || len(first.Rules.Require)+len(second.Rules.Require) != 2 {
		t.Errorf("the combined rules are %+v, from %+v and %+v", r, first.Rules, second.Rules)
	}
	first.Rules.Require = map[string]string{"region": "us"}
	s := snapshotOf(tables)
	for table := range tables.Values() {
		if _, ok := s.Allows(table, "", &Partition{PartitionLimits: PartitionLimits{Labels: table.Rules.Require}}); ok {
			t.Errorf("a partition accepts placement groups that only table %d allows there", table.ID)
		}
	}
}

func tablesByID(list ...*Table) (tables persistent.Map[object.TableID, *Table]) {
	for _, t := range list {
		tables.Set(t.ID, t)
	}
	return tables
}

func groupsOf(tables persistent.Map[object.TableID, *Table]) map[object.TableID]*Table {
	return maps.Collect(snapshotOf(tables).Groups.All())
}

func snapshotOf(tables TableMap) *Snapshot {
	s := new(Snapshot)
	for t := range tables.Values() {
		s.PutTable(t)
	}
	s.DeriveGroups(new(Snapshot))
	return s
}
