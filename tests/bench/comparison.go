package main

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/jackc/pgx/v5"

	"github.com/ssmr/ssmr/tests/lib/harness"
)

// comparison runs scripts alternately against a baseline and against ssmr. The baseline is PostgreSQL or another
// version of ssmr.
type comparison struct {
	r       *reporter
	o       options
	systems []system // the baseline, then ssmr
	// pooled is PostgreSQL behind pgbouncer, the usual setup for many clients. Its host is empty if pgbouncer is
	// not in use.
	pooled system
}

// With manyClients or more clients, PostgreSQL is also measured behind a pool of poolSize connections.
const (
	manyClients = 64
	poolSize    = 16
)

func (c *comparison) usePgbouncer(pg system) {
	for _, n := range c.o.clients {
		if n < manyClients || c.pooled.host != "" {
			continue
		}
		c.pooled = system{name: "pgbouncer", host: harness.StartPgbouncer(c.r, pg.host, poolSize), user: pg.user, database: pg.database, protocol: pg.protocol}
		if c.pooled.protocol == "prepared" {
			c.pooled.protocol = "extended" // prepared statements do not carry over between pooled connections
		}
		if c.pooled.host == "" {
			c.r.Logf("pgbouncer is not installed: PostgreSQL is measured without it (Debian: apt-get install pgbouncer)")
			return
		}
	}
}

// setUp runs a script's setup statements on both systems.
func (c *comparison) setUp(sc script) {
	for _, s := range c.systems {
		for _, sql := range sc.setup {
			if err := withConnection(s, func(ctx context.Context, conn *pgx.Conn) error {
				_, err := conn.Exec(ctx, sql)
				return err
			}); err != nil {
				c.r.Fatalf("%s: %s: %v", s.name, sql, err)
			}
		}
	}
}

// warmUp runs one round and discards its results. Otherwise, the background work that follows a load would count
// against the system that was loaded last.
func (c *comparison) warmUp(sc script) {
	for _, s := range c.systems {
		if _, err := measure(c.r, s, sc, c.o.clients[0], c.o.time); err != nil {
			c.r.Fatalf("%s, %s, warm-up: %v", s.name, sc.name, err)
		}
	}
}

func (c *comparison) printHeader() {
	fmt.Printf("%-10s %8s %12s %12s %12s %8s %12s %10s %10s %10s %10s %10s %8s %8s %10s %10s\n", "traffic", "clients", c.systems[0].name+" tps", "pooled tps", "ssmr tps",
		"ratio", "ratio range", "vs pooled", "its ms", "ssmr ms", "base CPU", "ssmr CPU", "ratio", "retries", "base fail%", "ssmr fail %")
}

// run prints one line per client count, with the means over all rounds and the range of the per-round ratios. If
// the machine's speed fluctuates, many short rounds are more informative than a few long ones.
func (c *comparison) run(sc script) {
	c.setUp(sc)
	c.warmUp(sc)
	for _, n := range c.o.clients {
		systems := c.systems
		if n >= manyClients && c.pooled.host != "" {
			systems = append(systems[:2:2], c.pooled)
		}
		all := make([][]result, 3)
		var ratios []float64
		for round := range c.o.rounds {
			for i, s := range systems {
				awaitProfiles := startProfiles(c.o, s.nodes, sc.name+"."+s.name)
				got, err := measure(c.r, s, sc, n, c.o.time)
				if err := errors.Join(err, awaitProfiles()); err != nil {
					c.r.Fatalf("%s, %s, %d clients: %v", s.name, sc.name, n, err)
				}
				all[i] = append(all[i], got)
			}
			ratios = append(ratios, all[1][round].tps/all[0][round].tps)
		}
		pg, ssmr, pooled := mean(all[0]), mean(all[1]), mean(all[2])
		pooledTPS, toPooled := "-", "-"
		if len(systems) > 2 {
			pooledTPS, toPooled = fmt.Sprintf("%.0f", pooled.tps), fmt.Sprintf("%.2f", ssmr.tps/pooled.tps)
		}
		fmt.Printf("%-10s %8d %12.0f %12s %12.0f %8.2f %12s %10s %10.2f %10.2f %10.3f %10.3f %8.2f %8.2f %10.2f %10.2f\n", sc.name, n, pg.tps, pooledTPS, ssmr.tps,
			ssmr.tps/pg.tps, fmt.Sprintf("%.2f-%.2f", slices.Min(ratios), slices.Max(ratios)), toPooled, pg.latency, ssmr.latency, pg.cpuMillis, ssmr.cpuMillis, ssmr.cpuMillis/max(pg.cpuMillis, 0.001), ssmr.retries, pg.failed, ssmr.failed)
	}
}

// mean combines the results of equally long rounds. Per-transaction values are weighted by throughput.
func mean(rounds []result) (m result) {
	total := 0.0
	for _, r := range rounds {
		total += r.tps
	}
	for _, r := range rounds {
		weight := r.tps / max(total, 1)
		m.tps += r.tps / float64(len(rounds))
		m.latency += weight * r.latency
		m.retries += weight * r.retries
		m.failed += weight * r.failed
		m.cpuMillis += weight * r.cpuMillis
	}
	return m
}
