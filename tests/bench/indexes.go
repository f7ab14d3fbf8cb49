package main

import (
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/jackc/pgx/v5"
)

const (
	indexTraffic   = "indexes"
	indexBuilds    = "indexbuilds"
	indexBuildRows = 1_000_000
)

// indexes prints the overhead of one local index on inserts and on updates of a column that is not indexed.
func (p *placementBench) indexes() {
	tables := []string{"without_index", "with_index"}
	for _, t := range tables {
		p.exec("CREATE TABLE " + t + " (id bigserial PRIMARY KEY, k int NOT NULL, n int NOT NULL, payload text NOT NULL)")
		p.exec(fmt.Sprintf("INSERT INTO %s (k, n, payload) SELECT g * 7919 %% %d, 0, repeat('x', 100) FROM generate_series(1, %[2]d) g", t, rows))
	}
	p.exec("CREATE INDEX ON with_index (k)")
	fmt.Printf("\n# one local index on random values, one cluster of %d nodes, %s per measurement, mean of %d\n", p.options.nodes, p.options.time, p.options.rounds)
	fmt.Printf("%-8s %8s %12s %12s %8s\n", "traffic", "clients", "tps without", "tps with", "ratio")
	for n, sc := range []script{
		{name: "update", text: "\\set id random(1, 100000)\nUPDATE $table SET n = n + 1 WHERE id = :id;\n"},
		{name: "insert", text: "\\set k random(1, 100000)\nINSERT INTO $table (k, n, payload) VALUES (:k, 0, '" + strings.Repeat("x", 100) + "');\n"},
	} {
		run := func(table string, clients int, length time.Duration) (result, error) {
			return pgbench(p.reporter, p.system, script{name: sc.name, text: strings.ReplaceAll(sc.text, "$table", table)}, clients, length)
		}
		for _, t := range tables {
			if n == 0 { // warm up: move leadership and fill the caches
				_, _ = run(t, 16, leaderMigrationTime) // an error would recur below
			}
		}
		for _, clients := range p.options.clients {
			means := p.compare(tables, func(i int) (result, error) { return run(tables[i], clients, p.options.time) }, func(int) func() { return func() {} })
			fmt.Printf("%-8s %8d %12.0f %12.0f %8.2f\n", sc.name, clients, means[0].tps, means[1].tps, means[1].tps/means[0].tps)
		}
	}
}

// runIndexBuilds prints how long index builds take on servers with little memory, and the throughput of concurrent
// traffic on the table.
func runIndexBuilds(r *reporter, o options) {
	s := startCluster(r, o, "", "--limits-memory", "512MiB")
	exec := func(sql string) {
		if err := withConnection(s, func(ctx context.Context, conn *pgx.Conn) error { _, err := conn.Exec(ctx, sql); return err }); err != nil {
			r.Fatalf("%s: %v", sql, err)
		}
	}
	exec("CREATE TABLE built (id bigint PRIMARY KEY, k bigint NOT NULL, n int NOT NULL, payload text NOT NULL)")
	exec(fmt.Sprintf("INSERT INTO built SELECT g, g::bigint * 7919 %% %d, 0, repeat('x', 80) FROM generate_series(1, %[1]d) g", indexBuildRows))
	traffic := script{name: "built", text: fmt.Sprintf("\\set id random(1, %d)\nSELECT payload FROM built WHERE id = :id;\nUPDATE built SET n = n + 1 WHERE id = :id;\n", indexBuildRows)}
	tps := func(length time.Duration) float64 {
		got, err := pgbench(r, s, traffic, 16, length)
		if err != nil {
			r.Fatal(err)
		}
		return got.tps
	}
	tps(warmUp)
	fmt.Printf("\n# an index on %d rows, while 16 clients read and update them; %d nodes of 512 MiB\n", indexBuildRows, o.nodes)
	fmt.Printf("%-20s %10s %12s %12s %8s\n", "", "seconds", "tps before", "meanwhile", "ratio")
	for _, create := range []string{"CREATE INDEX", "CREATE UNIQUE INDEX"} {
		before, took, began := tps(o.time), make(chan time.Duration, 1), time.Now()
		go func() {
			exec(create + " CONCURRENTLY k ON built (k)")
			took <- time.Since(began)
		}()
		sum, runs := 0.0, 0.0
		for ; runs == 0 || len(took) == 0; runs++ {
			sum += tps(time.Second)
		}
		fmt.Printf("%-20s %10.1f %12.0f %12.0f %8.2f\n", create, (<-took).Seconds(), before, sum/runs, sum/runs/before)
		exec("DROP INDEX k")
	}
}
