package registry

import (
	"context"
	"strings"
	"testing"
	"time"
	"unicode/utf8"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/internal/testhooks/poll"
	"github.com/ssmr/ssmr/plugins/host"
	"github.com/ssmr/ssmr/plugins/placement"
)

// TestInvalidResultsUseFallback checks that an invalid policy result is discarded. New objects are then placed by the
// fallback policy, the client gets a notice, and the failure is counted.
func TestInvalidResultsUseFallback(t *testing.T) {
	eu := map[string]string{"region": "eu"}
	for name, c := range map[string]struct {
		hint   string
		rules  catalog.PlacementRules
		limits [3]catalog.PartitionLimits
		loads  []placement.Partition
		want   object.PartitionID // partition of the first of two objects, both with home 1
		fell   int64              // how many of the two use the fallback policy
		errors int64
		notice string
	}{
		"good":    {want: 2},
		"short":   {hint: "short", want: 1, fell: 2, errors: 1, notice: "wrong number of placements"},
		"error":   {hint: "error", want: 1, fell: 2, errors: 1, notice: "not today"},
		"unknown": {hint: "unknown", want: 1, fell: 1, errors: 1, notice: "partition 99, which does not exist"},
		"none":    {hint: "none", want: 1, fell: 1, errors: 1, notice: "partition 0, which does not exist"},
		"closed":  {limits: [3]catalog.PartitionLimits{1: {Closed: true}}, want: 1, fell: 2, notice: "partition 2 accepts no objects"},
		"label": {rules: catalog.PlacementRules{Require: eu}, limits: [3]catalog.PartitionLimits{0: {Labels: eu}}, want: 1, fell: 2,
			notice: "does not have the label region=eu"},
		"home is excluded too": {rules: catalog.PlacementRules{Require: eu}, limits: [3]catalog.PartitionLimits{2: {Labels: eu}}, want: 3, fell: 2,
			notice: "does not have the label region=eu"},
		"full": {limits: [3]catalog.PartitionLimits{1: {Capacity: 100}}, loads: []placement.Partition{{ID: 2, Bytes: 100}}, want: 1, fell: 2,
			notice: "partition 2 is full: it holds 100 of 100 bytes"},
		"room": {limits: [3]catalog.PartitionLimits{1: {Capacity: 100}}, loads: []placement.Partition{{ID: 2, Bytes: 99}}, want: 2},
		"the policy is told which partitions are closed": {hint: "open", limits: [3]catalog.PartitionLimits{0: {Closed: true}, 2: {Closed: true}}, want: 2},
	} {
		t.Run(name, func(t *testing.T) {
			f := newFixture(t, nil)
			f.load = c.loads
			f.catalog.change(func(next *catalog.Snapshot) {
				for i := range c.limits {
					next.Partitions[i].PartitionLimits = c.limits[i]
				}
			})
			places, err := f.Place(context.Background(), request(table("local", func(t *catalog.Table) { t.Rules = c.rules }), c.hint, 1, 1))
			if err != nil {
				t.Fatal(err)
			}
			if places.Partitions[0] != c.want || !strings.Contains(places.Notice, c.notice) || (c.notice == "") != (places.Notice == "") {
				t.Errorf("got %+v, want partition %d and a notice of %q", places, c.want, c.notice)
			}
			if s := f.status("local"); s.Calls != 1 || s.FallBacks != c.fell || s.Errors != c.errors {
				t.Errorf("status %+v", s)
			}
			if got := f.Counters(); got[0].Value != 1 || got[1].Value != c.errors || got[2].Value != c.fell {
				t.Errorf("counters %+v", got)
			}
			if whole := c.fell == 2; (places.Policy == "hash") != whole || (places.Policy == "local") == whole {
				t.Errorf("placed by %s", places.Policy)
			}
		})
	}
}

// TestStatusShowsLastErrors checks that a policy's status shows its last failed call and its last invalid
// placement.
func TestStatusShowsLastErrors(t *testing.T) {
	f := newFixture(t, nil)
	for _, hint := range []string{"unknown", "error", ""} {
		if _, err := f.Place(context.Background(), request(table("local", nil), hint, 1)); err != nil {
			t.Fatal(err)
		}
	}
	got := f.status("local").Error
	for _, want := range []string{"last failed call: ", "not today", "last invalid placement: policy chose partition 99"} {
		if !strings.Contains(got, want) {
			t.Errorf("%q does not contain %q", got, want)
		}
	}
}

// TestNoEligiblePartition checks that the statement fails if no partition may receive an object.
func TestNoEligiblePartition(t *testing.T) {
	f := newFixture(t, nil)
	places, err := f.Place(context.Background(), request(table("local", func(t *catalog.Table) {
		t.Rules.Require = map[string]string{"region": "mars"}
	}), "", 1))
	e := pgerror.As(err)
	if e == nil || e.Code != "55000" || !strings.Contains(e.Detail, "region=mars") {
		t.Errorf("got %+v, %v", places, err)
	}
}

// TestPoliciesSeeTheSchema checks that a placement policy receives the name of the table's schema.
func TestPoliciesSeeTheSchema(t *testing.T) {
	f := newFixture(t, nil)
	f.catalog.change(func(next *catalog.Snapshot) { next.Schemas = catalog.NewSchemaSet(catalog.SystemSchemas()...) })
	d, err := f.tableInfoFor(table("hash", func(t *catalog.Table) { t.Schema = catalog.PublicSchema }))
	if err != nil || d.table.Schema != "public" {
		t.Errorf("it is %+v, %v", d, err)
	}
}

// TestExistingObjectsStay checks that an existing object stays in its partition if the policy's result is
// discarded, even if that partition is closed.
func TestExistingObjectsStay(t *testing.T) {
	f := newFixture(t, nil)
	f.catalog.change(func(next *catalog.Snapshot) { next.Partitions[2].Closed = true })
	for hint, want := range map[string]object.PartitionID{"": 2, "error": 3, "unknown": 3, "none": 3} {
		for again, ask := range map[string]func() (object.PartitionID, string, error){
			"place": func() (object.PartitionID, string, error) {
				r := request(table("local", nil), hint, 1)
				r.Current, r.Bytes = []object.PartitionID{3}, []int64{10}
				p, err := f.Place(context.Background(), r)
				return p.Partitions[0], p.Notice, err
			},
			"replace": func() (object.PartitionID, string, error) {
				r := request(table("local", nil), hint, 1)
				r.Current, r.Bytes = []object.PartitionID{3}, []int64{10}
				p, err := f.Relocate(context.Background(), r)
				return p.Partitions[0], p.Notice, err
			},
		} {
			got, notice, err := ask()
			if got != want || err != nil || (notice != "") != (hint == "error" || hint == "unknown") {
				t.Errorf("%s with hint %q: partition %d, want %d; %q, %v", again, hint, got, want, notice, err)
			}
		}
	}
	if s := f.status("local"); s.FallBacks != 0 {
		t.Errorf("%d existing objects were counted as placed by the fallback policy", s.FallBacks)
	}
}

// TestMoveDestinationIsValidated checks that the destination of an explicit MOVE is validated like a policy's result.
func TestMoveDestinationIsValidated(t *testing.T) {
	f := newFixture(t, nil)
	f.load = []placement.Partition{{ID: 1, Bytes: 90}}
	f.catalog.change(func(next *catalog.Snapshot) { next.Partitions[0].Capacity = 100 })
	for bytes, want := range map[int64]bool{0: true, 10: true, 11: false} {
		if err := f.Allowed(table("hash", nil), 1, bytes); (err == nil) != want {
			t.Errorf("%d bytes: %v", bytes, err)
		}
	}
	if e := pgerror.As(f.Allowed(table("hash", nil), 9, 1)); e == nil || e.Code != "55000" || !strings.Contains(e.Detail, "does not exist") {
		t.Errorf("a partition that does not exist: %v", e)
	}
}

// TestReasonsAreBounded checks that placement reasons are truncated and sanitized to valid text, because they are
// stored for each object.
func TestReasonsAreBounded(t *testing.T) {
	f := newFixture(t, nil)
	places, err := f.Place(context.Background(), request(table("local", nil), "long", 1))
	if err != nil {
		t.Fatal(err)
	}
	if got := places.Reasons[0]; !utf8.ValidString(got) || strings.Contains(got, "\x00") || len(got) > host.MaxReasonBytes || !strings.HasSuffix(got, "ä...") {
		t.Errorf("%q", got)
	}
}

// TestDeadline checks that a call to an unresponsive plugin ends at its timeout, and that the plugin is restarted
// after several timeouts. Cancellation of the statement must be reported as a cancellation.
func TestDeadline(t *testing.T) {
	f := newFixture(t, func(c *Config) { c.CallTimeout = 20 * time.Millisecond })
	f.catalog.policies(catalog.PlacementPolicy{Name: "remote", Plugin: f.program("1")})
	poll.Until(t, "the plugin is ready", func() bool { return f.status("remote").State == "ready" })
	for range 3 {
		places, err := f.Place(context.Background(), request(table("remote", nil), "hang", 3))
		if err != nil || places.Partitions[0] != 3 || places.Notice == "" {
			t.Errorf("%+v, %v", places, err)
		}
	}
	poll.Until(t, "the plugin is restarted", func() bool { return f.status("remote").Restarts == 1 })
	ctx, cancel := context.WithCancel(context.Background())
	cancel()
	if _, err := f.Place(ctx, request(table("remote", nil), "", 3)); err == nil {
		t.Error("a canceled statement placed objects")
	}
}

// TestLargeRequestsAreSplit checks that a statement's objects are sent in one call, unless they exceed the count or size limit.
func TestLargeRequestsAreSplit(t *testing.T) {
	objects := make([]placement.Object, 2*maxCallObjects+1)
	if got := len(splitIntoCalls(objects)); got != 3 {
		t.Errorf("%d parts of %d objects", got, len(objects))
	}
	large := placement.Object{Values: []placement.Value{{Text: strings.Repeat("x", maxCallBytes)}}}
	if got := len(splitIntoCalls([]placement.Object{large, large, {}})); got != 2 {
		t.Errorf("%d parts of two large objects and an empty one", got)
	}
	if got := len(splitIntoCalls(objects[:maxCallObjects])); got != 1 {
		t.Errorf("%d parts", got)
	}
}
