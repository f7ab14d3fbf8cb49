package main

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/ssmr/ssmr/tests/lib/harness"
)

const (
	neighbours, neighbourRows = 1000, 100
	// The noisy tenant has the key 0. Its limit allows one scan per second.
	noisyRows, noisyRate = 20_000, 20_000
	// requestPause keeps the neighbours from saturating the machine by themselves.
	requestPause = 10 * time.Millisecond
)

// runNoisyTenant prints the latency of small tenants while another one scans its rows in a loop, with and without a rate limit.
func runNoisyTenant(r *reporter, o options) {
	cluster := harness.Start(r, o.nodes, o.serverFlags()...)
	c := &keyCluster{cluster, r, harness.Connect(r, cluster.Nodes[0])}
	c.exec("CREATE TABLE item (tenant int, id int, n bigint NOT NULL, payload text NOT NULL, PRIMARY KEY (tenant, id)) WITH (placement = 'hash', 'placement.group' = 'tenant')")
	c.exec(fmt.Sprintf("INSERT INTO item SELECT t, i, 0, md5(i::text) FROM generate_series(1, %d) t, generate_series(1, %d) i", neighbours, neighbourRows))
	c.exec(fmt.Sprintf("INSERT INTO item SELECT 0, i, 0, md5(i::text) FROM generate_series(1, %d) i", noisyRows))
	c.awaitBacklog()
	c.measureNeighbours(0, o.time) // warms the caches up

	phases := []struct {
		name           string
		scanners, rate int
		latencies      []time.Duration
		scans          int64
	}{{name: "neighbours alone"}, {name: "noisy tenant, no limit", scanners: 2}, {name: "noisy tenant, limited", scanners: 2, rate: noisyRate}}
	for range o.rounds {
		for i := range phases {
			p := &phases[i]
			c.exec(fmt.Sprintf("LIMIT GROUP item WHERE tenant = 0 SET (rate_limit = %d)", p.rate))
			latencies, scans := c.measureNeighbours(p.scanners, o.time)
			p.latencies, p.scans = append(p.latencies, latencies...), p.scans+scans
		}
	}
	fmt.Printf("# %d nodes; at each, one client reads and updates rows of %d tenants, and two scan the %d rows of another; limit: %d rows/s\n",
		o.nodes, neighbours, noisyRows, noisyRate)
	fmt.Printf("%-24s %9s %9s %9s %13s %9s\n", "phase", "requests", "p50 ms", "p99 ms", "p99 vs alone", "scans/s")
	var alone float64
	for i, p := range phases {
		slices.Sort(p.latencies)
		p50, p99 := ms(p.latencies[len(p.latencies)/2]), ms(p.latencies[len(p.latencies)*99/100])
		if i == 0 {
			alone = p99
		}
		fmt.Printf("%-24s %9d %9.2f %9.2f %13.2f %9.1f\n", p.name, len(p.latencies), p50, p99, p99/alone, float64(p.scans)/o.time.Seconds()/float64(o.rounds))
	}
	fmt.Println("# target: at most 2 in the last line")
}

// measureNeighbours returns the latencies of the neighbours' requests, and the number of the noisy tenant's scans. scanners is
// the number of its clients at each node.
func (c *keyCluster) measureNeighbours(scanners int, length time.Duration) (latencies []time.Duration, scans int64) {
	var stop atomic.Bool
	var scanned atomic.Int64
	var clients sync.WaitGroup
	repeat := func(n *harness.Node, request func(*pgx.Conn) error) {
		conn := harness.Connect(c.r, n)
		clients.Go(func() {
			defer conn.Close(context.Background())
			for !stop.Load() {
				if err := request(conn); err != nil {
					c.r.Fatal(err)
				}
			}
		})
	}
	byNode := make([][]time.Duration, len(c.Nodes))
	for i, n := range c.Nodes {
		for range scanners {
			repeat(n, func(conn *pgx.Conn) error {
				_, err := conn.Exec(context.Background(), "SELECT count(*) FROM item WHERE tenant = 0 AND payload LIKE '%abc%'")
				scanned.Add(1)
				return err
			})
		}
		repeat(n, func(conn *pgx.Conn) error {
			sql := "SELECT payload FROM item WHERE tenant = $1 AND id = $2"
			if rand.IntN(5) == 0 {
				sql = "UPDATE item SET n = n + 1 WHERE tenant = $1 AND id = $2"
			}
			time.Sleep(requestPause)
			began := time.Now()
			_, err := conn.Exec(context.Background(), sql, 1+rand.IntN(neighbours), 1+rand.IntN(neighbourRows))
			if !stop.Load() {
				byNode[i] = append(byNode[i], time.Since(began))
			}
			return err
		})
	}
	time.Sleep(length)
	stop.Store(true)
	scans = scanned.Load()
	c.exec("LIMIT GROUP item WHERE tenant = 0 RESET (rate_limit)") // ends the delays
	clients.Wait()
	return slices.Concat(byNode...), scans
}
