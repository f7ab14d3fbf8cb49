package advisor

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/planner/status"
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
