package schema

import (
	"fmt"
	"testing"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/object"
)

func TestMembersAreCopiedOnlyIfNecessary(t *testing.T) {
	const group = 100
	member := func(id object.TableID) *Table {
		return &Table{Desc: &catalog.Table{ID: id, Placement: catalog.Placement{Group: catalog.PlacementGroup{ID: group}}}}
	}
	var v Schema
	for _, id := range []object.TableID{3, 1, 4, 2} {
		v.SetTable(id, member(id))
	}
	published := v.Members.Get(group)
	v.SetTable(3, member(3))
	v.SetTable(1, nil)
	if &v.Members.Get(group)[0] != &published[1] {
		t.Error("a new version or the drop of the first member has copied the list")
	}
	v.SetTable(3, nil)
	if got, want := fmt.Sprint(published, v.Members.Get(group)), "[1 2 3 4] [2 4]"; got != want {
		t.Errorf("the published and the new members are %s, want %s", got, want)
	}
	v.SetTable(4, nil)
	v.SetTable(2, nil)
	if v.Knows(group) {
		t.Error("the placement group is known without members")
	}
}
