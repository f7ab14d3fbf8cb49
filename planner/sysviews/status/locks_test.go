package status

import (
	"testing"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/planner/plans/plan"
)

// A role that may read a following table need not be allowed to read the key of its placement groups.
func TestLocksHideGroupOfFollowingTable(t *testing.T) {
	following := &catalog.Table{
		ID: 100, PrimaryKey: []int{1, 0}, Placement: catalog.Placement{Group: catalog.PlacementGroup{ID: 99, Columns: 1}},
		Columns: []catalog.Column{{Name: "id", Type: datum.Int4}, {Type: datum.Text, Hidden: true, GroupCopy: true}},
	}
	id, err := plan.IDOf(following, []datum.Datum{datum.NewInt(7), datum.NewText("secret")})
	if err != nil {
		t.Fatal(err)
	}
	for want, span := range map[string]command.Span{
		"(7)":             {Start: id, End: id + "\x00"},
		"a range of rows": command.GroupSpan(following.ID, following.DirectoryID(id)),
	} {
		if got := spanText(following, span); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}

func TestLocksShowBoundsOfRanges(t *testing.T) {
	table := &catalog.Table{ID: 100, PrimaryKey: []int{0}, Columns: []catalog.Column{{Name: "id", Type: datum.Int4}}}
	low, _ := plan.IDOf(table, []datum.Datum{datum.NewInt(7)})
	high, _ := plan.IDOf(table, []datum.Datum{datum.NewInt(256)})
	for want, span := range map[string]command.Span{
		"from (7) to (256)":              {Start: low, End: high + "\x00"},
		"from after (7) to before (256)": {Start: low + "\x00", End: high},
	} {
		if got := spanText(table, span); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}
