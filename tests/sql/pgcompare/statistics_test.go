//go:build integration

package pgcompare

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/ssmr/ssmr/tests/lib/harness"
)

// TestStatisticsSurviveRestart checks that the statistics from ANALYZE, and the plans based on them, survive a restart and
// schema changes.
func TestStatisticsSurviveRestart(t *testing.T) {
	cluster := harness.Start(t, 1, harness.Hash)
	node := cluster.Nodes[0]
	conn := dial(t, node.DSN())
	must := func(sql string) string {
		t.Helper()
		got := rowsOf(t, conn, sql)
		if strings.HasPrefix(got, "ERROR") {
			t.Fatalf("%s: %s", sql, got)
		}
		return got
	}
	restart := func() {
		node.Kill()
		cluster.Start()
		conn = dial(t, node.DSN())
	}
	must("CREATE TYPE mood AS ENUM ('low', 'high'); CREATE TABLE head (id int NOT NULL, gone int, kind int, mood mood, tags text[]); CREATE TABLE line (id int PRIMARY KEY, head int); CREATE TABLE other (n int)")
	must("INSERT INTO head SELECT g, g, nullif(g % 7, 0), 'low', ARRAY['t' || g % 2] FROM generate_series(1, 100) g; INSERT INTO line SELECT g, g % 50 FROM generate_series(1, 900) g")
	must("ANALYZE")
	const stats, plan = "SELECT * FROM pg_stats WHERE attname IN ('id', 'kind', 'mood', 'tags', 'head', 'later')",
		"EXPLAIN SELECT count(*) FROM head h JOIN line l ON l.head = h.kind WHERE h.kind < 3"
	wantStats, wantPlan := must(stats), must(plan)
	restart()
	if got := must(plan); got != wantPlan {
		t.Errorf("the plan after a restart:\n%s\nbefore:\n%s", got, wantPlan)
	}
	for _, change := range []string{"SELECT", "CREATE INDEX ON line (head)", "ALTER TABLE head DROP gone, ADD later int", "ALTER TABLE head ADD PRIMARY KEY (id)"} {
		must(change)
		if got := must(stats); got != wantStats {
			t.Errorf("after %s:\n%s\nbefore:\n%s", change, got, wantStats)
		}
	}
	must("ALTER TABLE head ALTER kind TYPE text")
	if got := must("SELECT 'stale' FROM pg_stats WHERE attname = 'kind'"); strings.Contains(got, "stale") {
		t.Error("a column kept its statistics after a type change")
	}

	must("DROP TABLE other")
	restart()
	files, _ := filepath.Glob(filepath.Join(node.Dir, "statistics", "*"))
	if len(files) != 2 {
		t.Fatalf("two tables are left, with the files %v", files)
	}
	for i, file := range files {
		if err := os.Truncate(file, int64(100*i)); err != nil {
			t.Fatal(err)
		}
	}
	restart()
	if got := must("SELECT 'stale' FROM pg_stats"); strings.Contains(got, "stale") {
		t.Error("damaged statistics are used")
	}
}
