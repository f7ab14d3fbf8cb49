package main

import (
	"cmp"
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/ssmr/ssmr/tests/harness"
)

const (
	colocateRaftGroups = 4
	// The policy has converged if it moves nothing for colocateQuietTime, which is twice its cooldown.
	colocateQuietTime = 2 * time.Minute
	colocateTimeLimit = 20 * time.Minute
	// colocateTarget is the fraction of METIS's single-partition share that the policy must reach between friends.
	colocateTarget = 0.8
)

// colocateBench measures how the policy colocate adapts to transactions on a social graph.
type colocateBench struct {
	placementBench
	graph   *socialGraph
	metis   []int // nil if gpmetis is not installed
	clients []*pgx.Conn
}

// runColocate runs each variant on a table of its own.
func runColocate(r *reporter, o options) {
	o.groups = colocateRaftGroups
	b := &colocateBench{graph: generateGraph()}
	var err error
	if o.graph != "" {
		if b.graph, err = readGraph(o.graph); err != nil {
			r.Fatal(err)
		}
	}
	cluster := harness.Start(r, o.nodes, o.serverFlags()...)
	b.placementBench = placementBench{reporter: r, options: o, cluster: cluster, conn: harness.Connect(r, cluster.Nodes[0])}
	if b.metis, err = b.graph.metis(r.TempDir(), len(b.partitions())); err != nil {
		r.Logf("no baseline, because gpmetis (Debian: metis) failed: %v", err)
	}
	for i := range o.clients[0] {
		b.clients = append(b.clients, harness.Connect(r, cluster.Nodes[i%o.nodes]))
	}
	people := len(b.graph.friends)
	fmt.Printf("# %d people, %d edges; %d nodes, %d Raft groups, %d clients\n", people, len(b.graph.edges), o.nodes, o.groups, len(b.clients))
	for variant := range strings.SplitSeq(cmp.Or(o.variants, "friends,posts,random"), ",") {
		switch variant {
		case "friends":
			b.adapt(variant, b.graph.edges)
		case "posts":
			b.adapt(variant, b.graph.posts())
		case "random":
			pairs := make([][]int, 1<<20)
			for i := range pairs {
				pairs[i] = []int{rand.IntN(people), rand.IntN(people)}
			}
			b.adapt(variant, pairs)
		default:
			r.Fatalf("unknown variant %q", variant)
		}
	}
}

// adapt runs transactions that are drawn from a list, first with hash placement, and then with colocate until it stops
// moving.
func (b *colocateBench) adapt(table string, transactions [][]int) {
	b.exec("CREATE TABLE " + table + " (id integer PRIMARY KEY, unread bigint NOT NULL) WITH ('placement.group' = 'id')")
	b.exec(fmt.Sprintf("INSERT INTO %s SELECT g, 0 FROM generate_series(0, %d) g", table, len(b.graph.friends)-1))
	hashed := b.locations(table)
	fmt.Printf("\n# %s\n%8s %-9s %8s %8s %8s %10s %7s\n", table, "seconds", "policy", "tps", "p50 ms", "p99 ms", "1-part %", "moves")
	began := time.Now()
	var before, adapting, after []time.Duration
	interval := func(policy string) ([]time.Duration, int64) {
		touched, moved := b.touchCounts(), b.moves()
		latencies := b.drive(table, transactions)
		moves := b.moves() - moved
		fmt.Printf("%8.0f %-9s %8.0f %8.2f %8.2f %10.1f %7d\n", time.Since(began).Seconds(), policy, float64(len(latencies))/b.options.time.Seconds(),
			quantileMillis(latencies, 0.5), quantileMillis(latencies, 0.99), b.touchCounts().minus(touched).singlePartitionPercent(), moves)
		return latencies, moves
	}
	b.drive(table, transactions) // warm-up
	before, _ = interval("hash")
	b.exec("ALTER TABLE " + table + " SET (placement = 'colocate')")
	total := int64(0)
	for lastMove := time.Now(); time.Since(lastMove) < colocateQuietTime; {
		latencies, moves := interval("colocate")
		if after = append(after, latencies...); moves > 0 {
			adapting, after, total, lastMove = append(adapting, latencies...), nil, total+moves, time.Now()
		}
		if time.Since(began) > colocateTimeLimit {
			b.Fatalf("colocate is still moving after %s", colocateTimeLimit)
		}
	}
	var status string
	if err := b.conn.QueryRow(context.Background(), "SELECT coalesce(max(status), '') FROM ssmr.rebalancing WHERE name = $1", table).Scan(&status); err != nil {
		b.Fatal(err)
	}
	fmt.Printf("# %d moves; p99 %.2f ms before, %.2f ms in intervals with moves, %.2f ms after\n# %s\n",
		total, quantileMillis(before, 0.99), quantileMillis(adapting, 0.99), quantileMillis(after, 0.99), status)
	b.compareLocality(table, transactions, hashed)
	b.exec("DROP TABLE " + table)
}

// compareLocality prints the locality of all transactions under each placement.
func (b *colocateBench) compareLocality(table string, transactions [][]int, hashed []int) {
	partitions := len(b.partitions())
	fmt.Printf("%-9s %10s %12s %18s\n", "placement", "1-part %", "partitions", "busiest / mean")
	report := func(name string, where []int) locality {
		l := localityOf(transactions, where, partitions)
		fmt.Printf("%-9s %10.1f %12.2f %18.2f\n", name, l.single, l.partitions, l.skew)
		return l
	}
	report("hash", hashed)
	learned := report("colocate", b.locations(table))
	if b.metis == nil {
		return
	}
	if baseline := report("METIS", b.metis); table == "friends" {
		fmt.Printf("# colocate reaches %.0f %% of the share of METIS\n", 100*learned.single/baseline.single)
		if learned.single < colocateTarget*baseline.single {
			b.Fatalf("the target is %.0f %%", 100*colocateTarget)
		}
	}
}

// drive runs the clients for one measurement, and returns the latency of each transaction.
func (b *colocateBench) drive(table string, transactions [][]int) []time.Duration {
	latencies, failures := make([][]time.Duration, len(b.clients)), make([]error, len(b.clients))
	sql, end := "UPDATE "+table+" SET unread = unread + 1 WHERE id = ANY ($1)", time.Now().Add(b.options.time)
	var clients sync.WaitGroup
	for i, conn := range b.clients {
		clients.Go(func() {
			for began := time.Now(); began.Before(end) && failures[i] == nil; began = time.Now() {
				_, failures[i] = conn.Exec(context.Background(), sql, transactions[rand.IntN(len(transactions))])
				latencies[i] = append(latencies[i], time.Since(began))
			}
		})
	}
	clients.Wait()
	if err := cmp.Or(failures...); err != nil {
		b.Fatal(err)
	}
	return slices.Concat(latencies...)
}

// locations returns the partition of each person.
func (b *colocateBench) locations(table string) (where []int) {
	if err := b.conn.QueryRow(context.Background(), "SELECT array_agg(_partition ORDER BY id) FROM "+table).Scan(&where); err != nil {
		b.Fatal(err)
	}
	return where
}

// moves returns the number of placement groups that rebalancing has moved.
func (b *colocateBench) moves() (n int64) {
	if err := b.conn.QueryRow(context.Background(), "SELECT sum(value)::bigint FROM ssmr.counters WHERE name = 'rebalance_moves'").Scan(&n); err != nil {
		b.Fatal(err)
	}
	return n
}

// quantileMillis sorts latencies and returns a quantile in milliseconds, or 0 if there are none.
func quantileMillis(latencies []time.Duration, q float64) float64 {
	if len(latencies) == 0 {
		return 0
	}
	slices.Sort(latencies)
	return milliseconds(latencies[int(q*float64(len(latencies)-1))])
}
