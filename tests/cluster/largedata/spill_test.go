//go:build cluster

package largedata

import (
	"context"
	"flag"
	"fmt"
	"regexp"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5"

	"github.com/ssmr/ssmr/tests/lib/harness"
)

var joined = flag.Int("joined", 20_000, "rows on each side of a join, and a fifth of the rows that are sorted; the full size is 1,000,000")

// spilled matches EXPLAIN ANALYZE output that shows the use of temporary files.
var spilled = regexp.MustCompile(`Disk: |Batches: ([2-9]|\d\d)`)

// TestJoinAndSortBeyondMemory joins and sorts more data than fits in work_mem. It checks that all rows are
// returned, that temporary files are used, and that the server stays within its memory limit. work_mem scales with
// the number of rows, up to its default.
//
//	go test -tags cluster ./tests/cluster/largedata -run BeyondMemory -joined 1000000 -v
func TestJoinAndSortBeyondMemory(t *testing.T) {
	node := harness.Start(t, 1, "--limits-memory", "512MiB", "--storage-cache", "64MiB", "--storage-memtable", "16MiB").Nodes[0]
	conn, ctx, n := harness.Connect(t, node), context.Background(), *joined
	timed(t, "load", func() {
		for _, table := range []string{"a", "b"} {
			harness.MustExec(t, conn, "CREATE TABLE "+table+" (id int PRIMARY KEY, k int, v text)")
			for first := 0; first < n; first += 10_000 {
				harness.MustExec(t, conn, fmt.Sprintf("INSERT INTO %s SELECT g, %d - g, repeat(md5(g::text), 3) FROM generate_series(%d, %d) g",
					table, n, first, min(first+10_000, n)-1))
			}
		}
	})
	harness.MustExec(t, conn, fmt.Sprintf("SET work_mem = '%dkB'", min(n/15, 64<<10)))

	for _, q := range []struct {
		name, sql string
		rows      int
		sorted    bool
	}{
		{"join", "SELECT a.v, b.v FROM a JOIN b ON a.k = b.k", n, false},
		{"sort", "SELECT md5(v || g), v FROM a, generate_series(1, 5) g ORDER BY 1", 5 * n, true},
	} {
		timed(t, q.name, func() {
			result, _ := conn.Query(ctx, q.sql)
			var first, second, last string
			tag, err := pgx.ForEachRow(result, []any{&first, &second}, func() error {
				if q.sorted && first <= last || !q.sorted && first != second {
					return fmt.Errorf("%q, %q comes after %q", first, second, last)
				}
				last = first
				return nil
			})
			if err != nil || tag.RowsAffected() != int64(q.rows) {
				t.Fatalf("%s: %s, %v", q.name, tag, err)
			}
		})
		result, _ := conn.Query(ctx, "EXPLAIN ANALYZE "+q.sql)
		lines, err := pgx.CollectRows(result, pgx.RowTo[string])
		if plan := strings.Join(lines, "\n"); err != nil || !spilled.MatchString(plan) {
			t.Errorf("the %s reports no temporary files: %v\n%s", q.name, err, plan)
		}
	}
	peak := node.PeakMemory()
	t.Logf("peak memory of the server: %d MiB", peak>>20)
	if peak > memoryLimit {
		t.Errorf("the server used %d MiB, more than %d MiB", peak>>20, memoryLimit>>20)
	}
}
