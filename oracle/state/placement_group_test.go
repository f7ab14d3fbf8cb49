package state

import (
	"slices"
	"testing"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/object"
)

// A move includes the entries of an index that is being dropped, as long as the drop can still be rolled back.
func TestMoveIncludesIndexBeingDropped(t *testing.T) {
	index := func(entries object.TableID) catalog.Index {
		return catalog.Index{Keys: []catalog.IndexKey{{Column: 1}, {Column: 0}}, Unique: true, InGroup: true, Entries: entries}
	}
	base := &catalog.Table{ID: 12, Columns: make([]catalog.Column, 2), PrimaryKey: []int{0}, Indexes: []catalog.Index{index(13), index(11)}}
	base.Placement.Group = catalog.PlacementGroup{ID: 10, Columns: 1}
	fenced := *base
	fenced.Indexes, fenced.Fenced = base.Indexes[:1], true
	s := newState()
	s.PutTable(&fenced)
	for p, want := range map[JobPhase][]object.TableID{PhaseFence: {11, 12, 13}, PhaseVerify: {11, 12, 13}, PhaseInstall: {12, 13}} {
		s.jobs[1] = &SchemaJob{Kind: JobAlter, Phase: p, Base: base, Table: &fenced}
		var got []object.TableID
		for _, member := range s.groupTables(10) {
			got = append(got, member.ID)
		}
		if !slices.Equal(got, want) {
			t.Errorf("in phase %d the placement groups have objects of tables %v, want %v", p, got, want)
		}
	}
}

// TestRaceForPlacementGroupName covers a race in which a CREATE TABLE is planned before another table takes the name
// of its placement groups.
func TestRaceForPlacementGroupName(t *testing.T) {
	const victim, mallory, group = 100, 101, 10
	table := func(id, group object.TableID) *catalog.Table {
		d := &catalog.Table{ID: id, OID: object.OID(id), Columns: make([]catalog.Column, 1), PrimaryKey: []int{0}}
		d.Placement.Group = catalog.PlacementGroup{ID: group, Name: "rooms", Columns: 1}
		return d
	}
	s := newState()
	s.PutTable(table(12, group))
	s.PutEntry(&catalog.Entry{OID: 12, Owner: victim})
	for _, tt := range []struct {
		owner   object.RoleID
		checked object.TableID
		joins   bool
	}{{victim, 0, true}, {mallory, group, true}, {mallory, 0, false}, {mallory, group + 1, false}} {
		d := table(0, tt.checked)
		err := newApplyContext(&s, nil, 0).joinGroup(d, tt.owner)
		if (err == nil) != tt.joins || (d.Placement.Group.ID == group) != tt.joins {
			t.Errorf("%+v: groups %d, error %v", tt, d.Placement.Group.ID, err)
		}
	}
}
