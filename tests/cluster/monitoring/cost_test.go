//go:build integration

package monitoring

import (
	"context"
	"sync"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/ssmr/ssmr/planner/sysviews/usage"
	"github.com/ssmr/ssmr/tests/lib/harness"
)

// BenchmarkMetricsCost compares the cost of metrics with the CPU time that a single node needs for point reads:
//
//	go test -tags integration ./tests/cluster/monitoring -run '^$' -bench MetricsCost -benchtime 5x
//
// Counting cannot be turned off, and its cost is below the noise of a whole read, so the benchmark times it alone.
// scrape-% is the share of one processor that a scrape every 15 seconds takes. slow-log-% is the extra cost of
// recording waits if log_min_duration_statement is set.
func BenchmarkMetricsCost(b *testing.B) {
	const clients, readsPerClient, scrapes, counts = 8, 5000, 100, 1_000_000
	node := harness.Start(b, 1, harness.Hash).Nodes[0]
	var conns []*pgx.Conn
	for range clients {
		conns = append(conns, harness.Connect(b, node))
	}
	harness.MustExec(b, conns[0], "CREATE TABLE t (id int PRIMARY KEY, n int)")
	harness.MustExec(b, conns[0], "INSERT INTO t SELECT i, i FROM generate_series(0, 4999) i")
	read := func(threshold string) time.Duration {
		before := node.ProcessorTime()
		var all sync.WaitGroup
		for _, conn := range conns {
			harness.MustExec(b, conn, "SET log_min_duration_statement = "+threshold)
			all.Go(func() {
				for id := range readsPerClient {
					if err := conn.QueryRow(context.Background(), "SELECT n FROM t WHERE id = $1", id).Scan(new(int)); err != nil {
						b.Error(err)
						return
					}
				}
			})
		}
		all.Wait()
		return (node.ProcessorTime() - before) / (clients * readsPerClient)
	}
	var plain, logged, scraping, counting time.Duration
	var workload usage.Workload
	for b.Loop() {
		plain += read("-1")
		logged += read("'1h'")

		before := node.ProcessorTime()
		for range scrapes {
			if status, body := get(node, "/metrics"); status != 200 {
				b.Fatal(body)
			}
		}
		scraping += (node.ProcessorTime() - before) / scrapes

		began := time.Now()
		for range counts {
			now := time.Now() // sessions read the wall clock too, which time.Since does not
			workload.Count(1, usage.KindOf("SELECT 1"), now.Sub(began)%time.Millisecond)
		}
		counting += time.Since(began) / counts
	}
	b.ReportMetric(0, "ns/op")
	b.ReportMetric(float64(plain)/float64(b.N), "cpu-ns/read")
	b.ReportMetric(100*float64(counting)/float64(plain), "counting-%")
	b.ReportMetric(100*float64(scraping)/float64(b.N)/float64(15*time.Second), "scrape-%")
	b.ReportMetric(100*float64(logged-plain)/float64(plain), "slow-log-%")
}
