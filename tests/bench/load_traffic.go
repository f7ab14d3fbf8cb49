package main

import (
	"fmt"
	"time"

	"github.com/ssmr/ssmr/tests/lib/harness"
)

// runLoadTraffic compares the rate of point updates with and without a session that keeps appending rows to their table.
func runLoadTraffic(r *reporter, o options) {
	cluster := harness.Start(r, o.nodes, o.serverFlags("--limits-memory", "512MiB")...)
	c := &keyCluster{cluster, r, harness.Connect(r, cluster.Nodes[0])}
	c.exec(`CREATE EXTENSION pgcrypto; CREATE TABLE bench (id bigint PRIMARY KEY, n bigint NOT NULL, owner int, payload bytea NOT NULL);
		CREATE INDEX ON bench (owner)`)
	loaded := 0
	load := func(count, rowBytes int) {
		c.exec(fmt.Sprintf("INSERT INTO bench SELECT i, 0, i %% 9973, gen_random_bytes(%d) FROM generate_series(%d, %d) i", rowBytes, loaded+1, loaded+count))
		loaded += count
	}
	load(rows, 100)
	printPauseHeader(rows, 100)
	for range o.rounds {
		for _, rowBytes := range []int{100, 1000} {
			c.awaitBacklog()
			alone := c.printPauseOf(updateKey, "no load", c.Nodes, func() { time.Sleep(o.time) })
			var loadRate float64
			during := c.printPauseOf(updateKey, fmt.Sprintf("loads of rows with %d bytes", rowBytes), c.Nodes, func() {
				began, before := time.Now(), loaded
				for time.Since(began) < o.time {
					load(50_000, rowBytes)
				}
				loadRate = float64(loaded-before) / time.Since(began).Seconds()
			})
			fmt.Printf("  updates kept %.2f of their rate (target: 0.5); %.0f rows loaded per second\n", during/alone, loadRate)
		}
	}
}
