package main

import (
	"context"
	"fmt"
	"time"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/ssmr/ssmr/tests/lib/harness"
)

// scanRows is the number of rows that each scan reads.
const scanRows = 500_000

const scanColumns = "(id bigint PRIMARY KEY, g int NOT NULL, n int NOT NULL, amount numeric(12,2), name text NOT NULL, payload text NOT NULL)"

var scanTable = []string{
	"CREATE TABLE bench_scan " + scanColumns,
	fmt.Sprintf(`INSERT INTO bench_scan SELECT i, i %% 100, i::bigint * 7919 %% 1000003, i %% 10000 / 100.0, 'name ' || i::bigint * 31 %% 500009, repeat('x', 60)
		FROM generate_series(1, %d) i`, scanRows),
	"ANALYZE bench_scan",
}

const (
	emptyCopy = "DROP TABLE IF EXISTS bench_copy; CREATE TABLE bench_copy " + scanColumns
	insertAll = "INSERT INTO bench_copy SELECT * FROM bench_scan"
	// readCopy is a query that blocks until the partitions have applied the bulk load, which happens only after the
	// INSERT has been acknowledged.
	readCopy = "SELECT id FROM bench_copy WHERE id IN (499997, 499998, 499999, 500000)"
)

// scans lists the cases of the scan benchmark. A case runs up to three statements in order: its "before" statement
// is not measured, its "sql" statement is timed, and its "behind" statement counts only toward CPU time.
var scans = []struct{ name, before, sql, behind string }{
	{name: "count", sql: "SELECT count(*) FROM bench_scan"},
	{name: "first 10", sql: "SELECT * FROM bench_scan ORDER BY n LIMIT 10"},
	{name: "sum", sql: "SELECT sum(n) FROM bench_scan WHERE g < 50"},
	{name: "groups", sql: "SELECT g, count(*), sum(n) FROM bench_scan GROUP BY g"},
	{name: "LIKE", sql: "SELECT count(*) FROM bench_scan WHERE name LIKE '%999%'"},
	{name: "all", sql: "SELECT * FROM bench_scan"},
	{name: "INSERT", before: emptyCopy, sql: insertAll, behind: readCopy},
}

// runScans compares full table scans on a single ssmr node and a single PostgreSQL server. The first execution of
// each statement is a warm-up.
func runScans(r *reporter, o options) {
	o.nodes = 1
	systems := []system{
		startPostgres(r, o),
		startCluster(r, o, o.against),
	}
	conns := make([]*pgconn.PgConn, len(systems))
	for i, s := range systems {
		var err error
		if conns[i], err = pgconn.Connect(context.Background(), s.dsn()); err != nil {
			r.Fatalf("%s: %v", s.name, err)
		}
		defer conns[i].Close(context.Background())
		for _, sql := range scanTable {
			if _, err := timeQuery(conns[i], sql, queryTimeout); err != nil {
				r.Fatalf("%s: %s: %v", s.name, sql, err)
			}
		}
	}
	fmt.Printf("# scans of %d rows, one server each, best of %d; a ratio above 1 means that ssmr is faster or uses less CPU\n", scanRows, o.rounds)
	fmt.Printf("%-9s %12s %12s %8s %12s %12s %8s\n", "", "postgres ms", "ssmr ms", "ratio", "postgres CPU", "ssmr CPU ms", "ratio")
	for _, scan := range scans {
		var took, used [2]time.Duration
		for round := range o.rounds + 1 {
			for i, s := range systems {
				run := func(sql string) time.Duration {
					t, err := timeQuery(conns[i], sql, queryTimeout)
					if err != nil {
						r.Fatalf("%s: %s: %v", s.name, sql, err)
					}
					return t
				}
				run(scan.before)
				before := harness.ProcessorTime(s.pids)
				t := run(scan.sql)
				run(scan.behind)
				time.Sleep(100 * time.Millisecond) // workers exit after the result is sent
				u := harness.ProcessorTime(s.pids) - before
				if round == 1 || round > 1 && t < took[i] {
					took[i] = t
				}
				if round == 1 || round > 1 && u < used[i] {
					used[i] = u
				}
			}
		}
		fmt.Printf("%-9s %12.1f %12.1f %8.2f %12.0f %12.0f %8.2f\n", scan.name, ms(took[0]), ms(took[1]), float64(took[0])/float64(took[1]),
			ms(used[0]), ms(used[1]), float64(used[0])/float64(max(used[1], time.Millisecond)))
	}
}
