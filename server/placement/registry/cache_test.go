package registry

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/testhooks/poll"
	"github.com/ssmr/ssmr/planner/execute/routing"
	"github.com/ssmr/ssmr/plugins/placement"
)

// counting is an objectwise policy that puts its call number in each reason, so that tests can recognize cached
// results. It rejects the country "xx".
type counting struct {
	policy
	calls *atomic.Int64
}

func (c *counting) Configure(placement.Options, placement.Table) (placement.Policy, error) {
	return c, nil
}

func (*counting) ReadColumns(placement.Table) []string { return []string{"country"} }
func (*counting) Objectwise() bool                     { return true }

func (c *counting) Place(_ context.Context, b *placement.Batch) ([]placement.Placement, error) {
	n := c.calls.Add(1)
	out := make([]placement.Placement, len(b.Objects))
	for i, o := range b.Objects {
		if o.Values[1].Text == "xx" {
			return nil, errors.New("refused")
		}
		out[i] = placement.Placement{Partition: o.Home, Reason: fmt.Sprintf("%s in call %d", o.Values[1].Text, n)}
	}
	return out, nil
}

// TestObjectwiseResultsAreCached checks that the result of an objectwise plugin is reused for objects with the same home partition
// and the same values in the columns that it reads, as long as the plugin's other inputs are unchanged.
func TestObjectwiseResultsAreCached(t *testing.T) {
	f := newFixture(t, nil)
	f.load = []placement.Partition{{ID: 1, Objects: 5}}
	of := table("remote", nil)
	f.catalog.change(func(s *catalog.Snapshot) { s.SetTables(map[object.TableID]*catalog.Table{of.ID: of}) })
	f.catalog.policies(catalog.PlacementPolicy{Name: "remote", Plugin: f.program("counting")})
	poll.Until(t, "it is ready", func() bool { return f.status("remote").State == "ready" })
	known := func() {
		t.Helper()
		poll.Until(t, "the plugin has declared its columns", func() bool {
			plugin, _ := f.Registry.lookupPlugin("remote").current(context.Background())
			return plugin != nil && f.cachedCapabilities(of, plugin) != nil
		})
	}
	known()
	id := int64(0)
	requestOf := func(countries ...string) routing.PlacementRequest {
		r := routing.PlacementRequest{Table: of}
		for _, c := range countries {
			id++
			country := datum.NewText(c)
			if c == "" {
				country = datum.Null
			}
			r.Rows, r.Homes = append(r.Rows, []datum.Datum{datum.NewInt(id), country}), append(r.Homes, object.PartitionID(len(countries)))
		}
		return r
	}
	expect := func(what string, r routing.PlacementRequest, want ...string) {
		t.Helper()
		places, err := f.Place(context.Background(), r)
		if err != nil || strings.Join(places.Reasons, ", ") != strings.Join(want, ", ") || places.Version != "counting" || places.Partitions[0] != r.Homes[0] {
			t.Errorf("%s: %+v, %v, want %q", what, places, err, want)
		}
	}
	expect("the first", requestOf("de"), "de in call 1")
	expect("the same", requestOf("de"), "de in call 1")
	expect("NULL", requestOf(""), " in call 2")
	expect("another home", requestOf("de", "de"), "de in call 3", "de in call 3")
	expect("some are new", requestOf("us", "de"), "us in call 4", "de in call 3")
	expect("some are new", requestOf("de", "fr"), "de in call 3", "fr in call 5")
	hinted := requestOf("de")
	hinted.Hint = "hint"
	expect("another hint", hinted, "de in call 6")
	dry := requestOf("de")
	dry.DryRun = true
	expect("a dry run", dry, "de in call 7")
	moved := requestOf("de")
	moved.Current, moved.Bytes = []object.PartitionID{1}, []int64{5}
	expect("an existing object", moved, "de in call 8")
	long := strings.Repeat("long ", maxCacheKeyBytes/5)
	before := f.status("remote").Calls
	reason(f, requestOf(long))
	reason(f, requestOf(long))
	calls := f.status("remote").Calls
	if calls != before+2 {
		t.Errorf("the result for a long value was cached: %d calls", calls-before)
	}

	places, err := f.Place(context.Background(), requestOf("de", "xx", "de"))
	if err != nil || places.Notice == "" || places.Policy != "hash" {
		t.Errorf("one object is rejected: %+v, %v", places, err)
	}
	expect("after a rejection", requestOf("de"), "de in call 1")
	if got := f.status("remote").Calls; got != calls+1 {
		t.Errorf("%d calls are counted, want %d", got, calls+1)
	}
	last := number(t, reason(f, requestOf("nn")))
	f.load = []placement.Partition{{ID: 1, Objects: 5}}
	expect("other load", requestOf("de"), fmt.Sprintf("de in call %d", last+1))
	f.catalog.change(func(*catalog.Snapshot) {})
	expect("another catalog", requestOf("de"), fmt.Sprintf("de in call %d", last+2))
	expect("the same again", requestOf("de"), fmt.Sprintf("de in call %d", last+2))

	f.catalog.policies(catalog.PlacementPolicy{Name: "remote", Plugin: f.program("counting2")})
	poll.Until(t, "another plugin responds", func() bool { return f.status("remote").Version == "counting2" })
	known()
	if places, err := f.Place(context.Background(), requestOf("de")); err != nil || places.Version != "counting2" || number(t, places.Reasons[0]) > 9 {
		t.Errorf("another plugin: %+v, %v", places, err)
	}
}

func reason(f *fixture, r routing.PlacementRequest) string {
	places, err := f.Place(context.Background(), r)
	if err != nil {
		f.t.Fatal(err)
	}
	return places.Reasons[0]
}

func number(t *testing.T, reason string) (n int) {
	t.Helper()
	_, text, _ := strings.Cut(reason, " in call ")
	if _, err := fmt.Sscan(text, &n); err != nil {
		t.Fatalf("%q: %v", reason, err)
	}
	return n
}

// TestResultCacheIsBounded checks that the cache is cleared when it is full.
func TestResultCacheIsBounded(t *testing.T) {
	var m placementCache
	of := table("remote", nil)
	for i := range 3 * maxCacheEntries {
		r := routing.PlacementRequest{Table: of, Rows: [][]datum.Datum{{datum.NewInt(int64(i)), datum.Null}}, Homes: []object.PartitionID{1}}
		keys := buildCacheKeys(&r, []int{0, 1})
		answers := make([]placement.Placement, 1)
		if _, missing := m.lookup(cacheEpoch{}, keys, answers); len(missing) != 1 {
			t.Fatalf("object %d is cached", i)
		}
		m.store(cacheEpoch{}, keys, []int{0}, []placement.Placement{{Partition: 7}}, "1")
		if version, missing := m.lookup(cacheEpoch{}, keys, answers); len(missing) != 0 || version != "1" || answers[0].Partition != 7 {
			t.Fatalf("object %d is not cached", i)
		}
		if len(m.entries) > maxCacheEntries {
			t.Fatalf("%d results are cached", len(m.entries))
		}
	}
}
