package execute_test

import (
	"context"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/resource/spill"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/testhooks/bubble"
	"github.com/ssmr/ssmr/planner/execute"
	"github.com/ssmr/ssmr/planner/execute/txn"
	"github.com/ssmr/ssmr/planner/plans/plan"
)

// TestSpillToDisk checks that queries that exceed work_mem spill to disk and return the same results as in memory, and
// that EXPLAIN ANALYZE reports the spill.
func TestSpillToDisk(t *testing.T) { bubble.Test(t, testSpillToDisk) }

func testSpillToDisk(t *testing.T) {
	f := newFixture(t)
	store, err := spill.Open(spill.Config{Dir: filepath.Join(t.TempDir(), "spill"), Bytes: 1 << 30})
	if err != nil {
		t.Fatal(err)
	}
	for sql, shown := range map[string]string{
		"SELECT a, id FROM t ORDER BY a, id":                                                   "Sort Method: external merge  Disk: ",
		"SELECT DISTINCT id + a FROM t":                                                        "Disk Usage: ",
		"SELECT id % 150, count(*), sum(a) FROM t GROUP BY 1":                                  "Disk Usage: ",
		"SELECT x.id, y.a FROM t x JOIN t y ON x.id = y.id + 1":                                "Batches: ",
		"SELECT x.id, y.id FROM t x LEFT JOIN t y ON x.a < y.a - 8":                            "",
		"SELECT id + a FROM t EXCEPT SELECT id * 2 FROM t":                                     "",
		"SELECT id, sum(a) OVER (PARTITION BY a % 2 ORDER BY id) FROM t":                       "",
		"WITH w AS MATERIALIZED (SELECT id, a FROM t) SELECT * FROM w x, w y WHERE x.id = y.a": "",
	} {
		f.s.WorkMem, f.s.Disk = 0, nil
		want := f.run(sql)
		f.s.WorkMem, f.s.Disk = 3000, store.Account()
		got := f.run(sql)
		if !strings.Contains(sql, "ORDER BY a") {
			slices.Sort(want)
			slices.Sort(got)
		}
		if !slices.Equal(got, want) {
			t.Errorf("%s: %d rows, want %d", sql, len(got), len(want))
		}
		if plan := explained(t, f, sql); !strings.Contains(plan, shown) {
			t.Errorf("%s: no %q in\n%s", sql, shown, plan)
		}
		if store.Used() != 0 {
			t.Fatalf("%s: %d bytes are left on disk", sql, store.Used())
		}
	}
}

// explained returns the EXPLAIN ANALYZE output for a statement.
func explained(t *testing.T, f *fixture, sql string) string {
	t.Helper()
	e, err := f.start(context.Background(), "EXPLAIN ANALYZE "+sql)
	if err != nil {
		t.Fatal(err)
	}
	defer e.Close()
	var lines []string
	for {
		row, ok, err := e.Next(context.Background())
		if err != nil {
			t.Fatal(err)
		}
		if !ok {
			return strings.Join(lines, "\n")
		}
		lines = append(lines, row[0].Text())
	}
}

// TestBulkLoadRefreshesReleasedLocations checks that the spilled rows of a bulk load get new locations if their original
// locations were released before COMMIT.
func TestBulkLoadRefreshesReleasedLocations(t *testing.T) {
	bubble.Test(t, testBulkLoadRefreshesReleasedLocations)
}

func testBulkLoadRefreshesReleasedLocations(t *testing.T) {
	f := newFixture(t, func(c *execute.Config, _ *execute.Dependencies) { c.TransactionBytes = 1 << 20 })
	store, err := spill.Open(spill.Config{Dir: t.TempDir(), Bytes: 1 << 30})
	if err != nil {
		t.Fatal(err)
	}
	f.s.Disk = store.Account()
	tx := f.x.Begin(txn.Options{Disk: f.s.Disk})
	e, err := f.startIn(t.Context(), "INSERT INTO d SELECT g, g FROM generate_series(1, 5000) g", tx)
	if err != nil {
		t.Fatal(err)
	}
	e.Close()
	var table *catalog.Table
	for one := range f.w.Catalog().Tables.Values() {
		if one.Name == "d" {
			table = one
		}
	}
	for n := range 2500 {
		id, err := plan.KeyOf(table, []datum.Datum{datum.NewInt(int64(2*n + 1))})
		if err != nil {
			t.Fatal(err)
		}
		f.w.Release([]object.ID{id})
	}
	if swept := f.w.Sweep(); swept != 2500 || store.Used() == 0 {
		t.Fatalf("%d locations were released, %d bytes are on disk", swept, store.Used())
	}
	f.w.RaiseVersionFloor()
	if err := tx.Commit(t.Context()); err != nil {
		t.Fatal(err)
	}
	if got := f.run("SELECT count(*) FROM d WHERE id IN (1, 2500, 5000)"); got[0] != "3" || store.Used() != 0 {
		t.Errorf("%s rows, %d bytes are left on disk", got, store.Used())
	}
}

// TestSmallInsertsAfterBulkLoad checks that small INSERTs that follow a bulk load in the same transaction do not each
// allocate bulk load buffers.
func TestSmallInsertsAfterBulkLoad(t *testing.T) { bubble.Test(t, testSmallInsertsAfterBulkLoad) }

func testSmallInsertsAfterBulkLoad(t *testing.T) {
	f := newFixture(t, func(c *execute.Config, _ *execute.Dependencies) { c.TransactionBytes = 8 << 20 })
	store, err := spill.Open(spill.Config{Dir: t.TempDir(), Bytes: 1 << 30})
	if err != nil {
		t.Fatal(err)
	}
	f.s.Disk = store.Account()
	f.run("CREATE TABLE wide (id int PRIMARY KEY, body text)")
	tx := f.x.Begin(txn.Options{Disk: f.s.Disk})
	defer tx.Rollback()
	for n := range 500 {
		sql := fmt.Sprintf("INSERT INTO wide SELECT -g, '' FROM generate_series(%d, %[1]d) g", n)
		if n == 0 {
			sql = "INSERT INTO wide SELECT g, repeat('x', 10000) FROM generate_series(1, 250) g"
		}
		e, err := f.startIn(t.Context(), sql, tx)
		if err != nil {
			t.Fatalf("statement %d: %v", n, err)
		}
		if e.Close(); n == 0 && store.Used() == 0 {
			t.Fatal("the first insert is not a bulk load")
		}
	}
	if err := tx.Commit(t.Context()); err != nil {
		t.Fatal(err)
	}
	if got := f.run("SELECT count(*) FROM wide"); got[0] != "749" {
		t.Errorf("%s rows", got)
	}
}
