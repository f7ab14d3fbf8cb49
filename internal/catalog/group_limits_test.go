package catalog

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"

	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
)

func TestLimitsOf(t *testing.T) {
	const kind = 20
	ada, bob := object.NewID(kind, []byte("ada@example.com")), object.NewID(kind, []byte("bob@example.com"))
	table := &Table{
		ID: 10, OID: 10, Columns: []Column{{Name: "id"}}, PrimaryKey: []int{0},
		Placement: Placement{Policy: "plans", Group: PlacementGroup{ID: kind, Name: "tenant", Columns: 1}},
	}
	s := new(Snapshot)
	s.SetTables(map[object.TableID]*Table{table.ID: table})
	s.DeriveGroups(new(Snapshot))
	g := s.Groups.Get(kind)
	edit := func(l *LimitSet) {
		l.Default, l.Policy = GroupLimits{Size: 1, Rate: 1}, "plans"
		l.ByPolicy.Set(DigestOf(ada), GroupLimits{Size: 2, Rate: 2})
		l.ByUser.Set(DigestOf(ada), GroupLimits{Rate: NoLimit})
	}
	change, _ := s.LimitHolder(g).ChangeLimits("tenant", edit)
	s.PutEntry(&change.Set[0])
	if text, _ := json.Marshal(change); strings.Contains(string(text), "example") {
		t.Errorf("the catalog has a key: %s", text)
	}
	if again, err := s.LimitHolder(g).ChangeLimits("tenant", edit); again.Set != nil || err != nil {
		t.Errorf("the same edit gives %+v and error %v", again, err)
	}
	want := func(step, want string) {
		t.Helper()
		l := s.LimitsOf(kind)
		if got := fmt.Sprint(l.Of(ada), l.Of(bob)); got != want {
			t.Errorf("%s: got %s, want %s", step, got, want)
		}
	}
	want("all levels", "{2 0} {1 1}")
	g.Placement.Policy = "hash"
	want("another policy", "{1 0} {1 1}")
	g.Placement.Group.Name = "project"
	want("other placement groups", "{0 0} {0 0}")

	_, err := new(Entry).ChangeLimits("", func(l *LimitSet) {
		for i := range maxLimitedGroups + 1 {
			l.ByUser.Set(KeyDigest(fmt.Sprint(i)), GroupLimits{Rate: NoLimit})
		}
	})
	if !pgerror.HasCode(err, pgerror.ProgramLimitExceeded) {
		t.Errorf("too many placement groups give error %v", err)
	}
}
