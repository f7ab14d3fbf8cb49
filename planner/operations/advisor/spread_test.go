package advisor

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/planner/sysviews/status"
)

func TestSpread(t *testing.T) {
	const gigabyte = 1 << 30
	unrelated := func(samples int, bytes int64) func(*database) {
		return func(db *database) {
			db.create("job", 1, "id")
			db.create("small", 1, "id")
			db.run(samples, func() { db.search("job", -1, 0); db.update("job", db.Int64N(1000)) })
			db.sizes[db.table("job").ID], db.sizes[db.table("small").ID] = status.Size{Bytes: bytes}, status.Size{Bytes: gigabyte}
		}
	}
	hashJob := []string{"ALTER TABLE public.job SET (placement = 'hash');"}
	for _, c := range []struct {
		record     func(*database)
		load       int64
		fixed      string
		statements []string
		reason     string
	}{
		{commenting, 999, "", nil, "below"},
		{unrelated(500, gigabyte), 5000, "", nil, "would cross"},
		{unrelated(500, 20*gigabyte), 0, "", hashJob, "No tenant"},
		{unrelated(0, 20*gigabyte), 0, "", nil, "too few samples"},
		{unrelated(0, 40*gigabyte), 0, "", hashJob, "256% of split_size"},
		{unrelated(500, 20*gigabyte), 0, "job", nil, "below"},
	} {
		db := newDatabase()
		c.record(db)
		db.useAuto()
		db.snap.Cluster.Weights.Databases = map[object.HashSlot]catalog.Usage{0: {Load: c.load}}
		in := db.input()
		in.Fixed = func(t *catalog.Table) bool { return t.Name == c.fixed }
		if a, err := Spread(t.Context(), in); err != nil {
			t.Fatal(err)
		} else if !slices.Equal(a.Statements(), c.statements) || !strings.Contains(a.Summary, c.reason) {
			t.Errorf("got %q with the reason %q, want %q with %q", a.Statements(), a.Summary, c.statements, c.reason)
		}
	}
}

func TestUnrelatedTablesGetTheirOwnJobs(t *testing.T) {
	var country, staging, shop, order, line, placed, note catalog.Table
	a := Advice{Changes: []Change{
		{Statement: "country", Kind: Replicate, Table: &country, RewriteBytes: 100},
		{Statement: "staging", Kind: Hash, Table: &staging, RewriteBytes: 5},
		{Statement: "shop", Kind: Group, Table: &shop, RewriteBytes: 1},
		{Statement: "order", Kind: Follow, Table: &order, Parent: &shop, RewriteBytes: 2},
		{Statement: "note", Kind: Follow, Table: &note, Parent: &placed},
		{Statement: "line", Kind: Follow, Table: &line, Parent: &order, RewriteBytes: 3},
	}}
	if got, want := fmt.Sprint(a.Jobs()), "[[country shop order line] [staging] [note]]"; got != want {
		t.Errorf("got the jobs %s, want %s", got, want)
	}
}

// withLoad makes the tables auto tables with a heavy load, on a cluster of six nodes.
func (db *database) withLoad() {
	db.useAuto()
	db.snap.Cluster.Settings.ReplicationFactor = 3
	db.snap.Cluster.Nodes = slices.Repeat([]catalog.Node{{State: catalog.NodeActive}}, 6)
	db.snap.Cluster.Weights.Databases = map[object.HashSlot]catalog.Usage{0: {Load: 5000}}
}

func TestSpreadNeedsRelief(t *testing.T) {
	reading := func(db *database) { // followers serve these reads already
		tracker(db, 40)
		db.run(1000, func() {
			project := db.Int64N(projects)
			db.read("project", project)
			db.read("task", 10*project)
		})
	}
	writing := func(db *database) {
		tracker(db, 40)
		db.run(1000, func() {
			project := db.Int64N(projects)
			db.update("project", project)
			db.update("task", 10*project)
		})
	}
	for _, c := range []struct {
		name   string
		record func(*database)
		nodes  int
		undone bool
		reason string
	}{
		{"writes", writing, 6, false, "should leave the busiest node"},
		{"reads", reading, 4, false, "would still have"},
		{"a second attempt", writing, 6, true, "was undone"},
	} {
		db := newDatabase()
		c.record(db)
		db.withLoad()
		db.snap.Cluster.Nodes = db.snap.Cluster.Nodes[:c.nodes]
		db.table("task").Spread.Undone = c.undone
		a, err := Spread(t.Context(), db.input())
		if err != nil {
			t.Fatal(err)
		}
		if spreads := c.name == "writes"; !strings.Contains(a.Summary, c.reason) || (len(a.Changes) > 0) != spreads || (a.Baseline > 0) != spreads {
			t.Errorf("%s: got %q with the baseline %v and the reason %q, want %q", c.name, a.Statements(), a.Baseline, a.Summary, c.reason)
		}
	}
}

func TestReview(t *testing.T) {
	undo := []string{"ALTER TABLE public.job RESET (placement);"}
	for _, c := range []struct {
		name       string
		samples    int
		rows       float64
		bytes      int64
		statements []string
		reason     string
	}{
		{"a gain", 500, 0, 0, nil, "of its earlier work"},
		{"many more rows", 500, 1000, 0, undo, "returned"},
		{"a loss of large tables", 500, 1000, 20 << 30, nil, "exceed split_size"},
		{"no traffic", 10, 1000, 0, nil, "too few"},
	} {
		db := newDatabase()
		db.withLoad()
		db.create("job", 1, "id")
		db.run(c.samples, func() { db.update("job", db.Int64N(1000)) })
		job := db.table("job")
		job.Spread, db.sizes[job.ID] = catalog.AutoSpread{Reason: "load", Baseline: 2.7}, status.Size{Bytes: c.bytes}
		in := db.input()
		in.RowsRead = c.rows
		if a, err := Review(t.Context(), in); err != nil {
			t.Fatal(err)
		} else if !slices.Equal(a.Statements(), c.statements) || !strings.Contains(a.Summary, c.reason) {
			t.Errorf("%s: got %q with the reason %q, want %q with %q", c.name, a.Statements(), a.Summary, c.statements, c.reason)
		}
	}
}
