package traffic

import (
	"fmt"
	"testing"
	"time"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/planner/plans/plan"
	"github.com/ssmr/ssmr/planner/sysviews/status"
)

// setClock is a manually advanced clock.
type setClock struct{ now time.Time }

func (c *setClock) Now() time.Time { return c.now }

func messages() *catalog.Table {
	return &catalog.Table{
		ID: 7, PrimaryKey: []int{0, 1}, Columns: []catalog.Column{{Name: "room", Type: datum.Text}, {Name: "id", Type: datum.Int4}},
		Placement: catalog.Placement{Group: catalog.PlacementGroup{ID: 9, Name: "rooms", Columns: 1}},
	}
}

func messageID(t *testing.T, buf string, id int) object.ID {
	t.Helper()
	made, err := plan.KeyOf(messages(), []datum.Datum{datum.NewText(buf), datum.NewInt(int64(id))})
	if err != nil {
		t.Fatal(err)
	}
	return made
}

func rates(c *Counter) map[string]float64 {
	out := make(map[string]float64)
	for _, g := range c.Groups() {
		out[status.PlacementGroupKey(nil, messages(), object.ID(g.Group))[0]] = g.CommandsPerSecond
	}
	return out
}

// TestTrafficPerPlacementGroup checks that a command counts once for each placement group that it accesses, and that counts
// expire after two windows.
func TestTrafficPerPlacementGroup(t *testing.T) {
	clock := &setClock{time.Unix(1000, 0)}
	c := New(clock.Now)
	table := messages()
	for range 10 {
		c.RecordIDs(table, []object.ID{messageID(t, "a", 1), messageID(t, "a", 2), messageID(t, "b", 1)})
	}
	start := messageID(t, "a", 1)
	c.Record(table, &plan.ResolvedKeys{Home: true, Spans: []command.Span{{Start: start, End: start + "\x00"}}})
	c.Record(table, &plan.ResolvedKeys{Spans: []command.Span{command.TableSpan(table.ID)}}) // a full scan counts for no placement group
	clock.now = clock.now.Add(2 * time.Second)
	if got := fmt.Sprint(rates(c)); got != "map[a:5.5 b:5]" {
		t.Errorf("commands per second: %s", got)
	}
	clock.now = clock.now.Add(trafficWindow)
	c.RecordIDs(table, []object.ID{messageID(t, "c", 1)})
	if got := rates(c); len(got) != 3 || got["a"] <= got["b"] {
		t.Errorf("in the next window: %v", got)
	}
	for range 2 {
		clock.now = clock.now.Add(trafficWindow)
		c.RecordIDs(table, []object.ID{messageID(t, "c", 1)})
	}
	if got := rates(c); len(got) != 1 {
		t.Errorf("idle placement groups are still tracked: %v", got)
	}
}

// TestTrafficIsBounded checks that busy placement groups are found among many quiet ones, using bounded memory.
func TestTrafficIsBounded(t *testing.T) {
	clock := &setClock{time.Unix(1000, 0)}
	c := New(clock.Now)
	for n := range 20 * maxCounted {
		c.RecordIDs(messages(), []object.ID{messageID(t, fmt.Sprint("quiet ", n), 1)})
		if n%10 == 0 {
			c.RecordIDs(messages(), []object.ID{messageID(t, "busy", n)})
		}
	}
	clock.now = clock.now.Add(time.Second)
	got := rates(c)
	if len(got) > maxCounted {
		t.Errorf("%d placement groups are tracked", len(got))
	}
	if minimum := float64(2*maxCounted - 22); got["busy"] < minimum || got["busy"] > 2*maxCounted {
		t.Errorf("the busy placement group has %v commands per second, of %d", got["busy"], 2*maxCounted)
	}
}
