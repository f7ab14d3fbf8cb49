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

	"github.com/ssmr/ssmr/plugins/placement"
	"github.com/ssmr/ssmr/tests/lib/harness"
)

const (
	colocateRaftGroups = 4
	// colocateTarget is the fraction of METIS's single-partition share that the policy must reach between friends.
	colocateTarget = 0.8
	// colocateMoveLimit shortens the variants other than friends, which has the default limit.
	colocateMoveLimit = 1000
)

// These durations are multiples of the time of one measurement. With -time 30s, the cooldown is the default one.
const (
	colocateCooldown  = 2
	colocateQuietTime = 5 // the policy has stopped if it moves nothing for this long
	colocateTimeLimit = 34
)

// colocateBench measures how the policy colocate adapts to transactions on a social graph.
type colocateBench struct {
	placementBench
	people  int
	clients []*pgx.Conn
}

// colocateVariant is one workload, and its results.
type colocateVariant struct {
	name         string
	transactions [][]int // the people that each transaction updates
	metis        []int   // the partition of each person; nil if there is no baseline
	moveLimit    int

	start, learned          locality
	moves                   int64
	lastMove                time.Duration // from the start of the policy or the shift
	stopped                 bool
	before, adapting, after []time.Duration // latencies
}

// runColocate runs the variants one after another. Each starts from hash placement, except that shift starts from the
// result of its predecessor.
func runColocate(r *reporter, o options) {
	o.groups = colocateRaftGroups
	graph := generateGraph()
	var err error
	if o.graph != "" {
		if graph, err = readGraph(o.graph); err != nil {
			r.Fatal(err)
		}
	}
	cluster := harness.Start(r, o.nodes, o.serverFlags()...)
	b := &colocateBench{people: len(graph.friends)}
	b.placementBench = placementBench{reporter: r, options: o, cluster: cluster, conn: harness.Connect(r, cluster.Nodes[0])}
	metis, err := graph.metis(r.TempDir(), len(b.partitions()))
	if err != nil {
		r.Logf("no baseline, because gpmetis (Debian: metis) failed: %v", err)
	}
	var variants []*colocateVariant
	for name := range strings.SplitSeq(cmp.Or(o.variants, "friends,shift,posts,random"), ",") {
		v := newColocateVariant(name, graph, metis)
		if variants = append(variants, v); v == nil {
			r.Fatalf("unknown variant %q", name)
		}
	}
	for i := range o.clients[0] {
		b.clients = append(b.clients, harness.Connect(r, cluster.Nodes[i%o.nodes]))
	}
	fmt.Printf("# %d people, %d edges; %d nodes, %d Raft groups, %d clients; move_cooldown %s\n",
		b.people, len(graph.edges), o.nodes, o.groups, len(b.clients), colocateCooldown*o.time)
	for i, v := range variants {
		b.adapt(v, i == 0 || v.name != "shift")
	}
	b.summarize(variants)
}

// newColocateVariant returns the variant with the given name, or nil if there is none.
func newColocateVariant(name string, graph *socialGraph, metis []int) *colocateVariant {
	v, people := &colocateVariant{name: name, metis: metis, moveLimit: colocateMoveLimit}, len(graph.friends)
	switch name {
	case "friends":
		v.transactions, v.moveLimit = graph.edges, placement.DefaultMovesPerSecond
	case "shift": // the same graph, but everyone takes another person's place in it
		renamed := rand.Perm(people)
		for _, e := range graph.edges {
			v.transactions = append(v.transactions, []int{renamed[e[0]], renamed[e[1]]})
		}
		v.metis = slices.Clone(metis)
		for person, p := range metis {
			v.metis[renamed[person]] = p
		}
	case "posts":
		v.transactions = graph.posts()
	case "random":
		for range 1 << 20 {
			v.transactions = append(v.transactions, []int{rand.IntN(people), rand.IntN(people)})
		}
		v.metis = nil
	default:
		return nil
	}
	return v
}

// adapt runs a variant until the policy stops moving, or until the time limit. If fresh is set, it first creates the
// table and measures hash placement.
func (b *colocateBench) adapt(v *colocateVariant, fresh bool) {
	fmt.Printf("\n# %s, move_limit %d\n%8s %8s %8s %8s %10s %7s\n", v.name, v.moveLimit, "seconds", "tps", "p50 ms", "p99 ms", "1-part %", "moves")
	measure := func(label string) ([]time.Duration, int64) {
		touched, moved := b.touchCounts(), b.moves()
		latencies := b.drive(v.transactions)
		moves := b.moves() - moved
		fmt.Printf("%8s %8.0f %8.2f %8.2f %10.1f %7d\n", label, float64(len(latencies))/b.options.time.Seconds(),
			quantileMillis(latencies, 0.5), quantileMillis(latencies, 0.99), b.touchCounts().minus(touched).singlePartitionPercent(), moves)
		return latencies, moves
	}
	if fresh {
		b.exec("DROP TABLE IF EXISTS person")
		b.exec(fmt.Sprintf("CREATE TABLE person (id integer PRIMARY KEY, unread bigint NOT NULL) WITH ('placement.group' = 'id', move_cooldown = '%d ms')",
			colocateCooldown*b.options.time.Milliseconds()))
		b.exec(fmt.Sprintf("INSERT INTO person SELECT g, 0 FROM generate_series(0, %d) g", b.people-1))
		v.before, _ = measure("hash")
	}
	v.start = localityOf(v.transactions, b.locations(), len(b.partitions()))
	b.exec(fmt.Sprintf("ALTER TABLE person SET (placement = 'colocate', move_limit = %d)", v.moveLimit))
	for n, quiet := time.Duration(1), 0; n <= colocateTimeLimit && !v.stopped; n++ {
		latencies, moves := measure(fmt.Sprintf("%.0f", (n * b.options.time).Seconds()))
		if v.after, quiet = append(v.after, latencies...), quiet+1; moves > 0 {
			v.adapting, v.after, v.moves, v.lastMove, quiet = append(v.adapting, latencies...), nil, v.moves+moves, n*b.options.time, 0
		}
		if quiet >= colocateQuietTime && (v.moves > 0 || v.name == "random") { // a busy server may only have paused
			status := b.status()
			v.stopped = strings.HasPrefix(status, "No moves") && !strings.Contains(status, "cooldown")
		}
	}
	fmt.Println("#", b.status())
	v.learned = localityOf(v.transactions, b.locations(), len(b.partitions()))
}

// summarize prints the results, and fails if any misses its target.
func (b *colocateBench) summarize(variants []*colocateVariant) {
	fmt.Printf("\n%-8s %-26s %8s %6s %9s %8s %-26s\n", "", "      single-partition %", "busiest", "", "last move", "", "          p99 ms")
	fmt.Printf("%-8s %8s %8s %8s %8s %6s %9s %8s %8s %8s %8s\n", "variant", "start", "colocate", "METIS", "/ mean", "moves", "at second", "stopped", "hash", "adapting", "after")
	var missed []string
	for _, v := range variants {
		var baseline locality
		if v.metis != nil {
			baseline = localityOf(v.transactions, v.metis, len(b.partitions()))
		}
		fmt.Printf("%-8s %8.1f %8.1f %8s %8.2f %6d %9.0f %8t %8s %8s %8s\n", v.name, v.start.single, v.learned.single, orDash(baseline.single),
			v.learned.skew, v.moves, v.lastMove.Seconds(), v.stopped,
			orDash(quantileMillis(v.before, 0.99)), orDash(quantileMillis(v.adapting, 0.99)), orDash(quantileMillis(v.after, 0.99)))
		switch {
		case v.name == "random" && v.moves > 0:
			missed = append(missed, "groups moved under a random workload")
		case v.name == "friends" && !v.stopped:
			missed = append(missed, "groups were still moving between friends")
		case v.name != "posts" && v.learned.single < colocateTarget*baseline.single:
			missed = append(missed, fmt.Sprintf("%s is below %.0f %% of the share of METIS", v.name, 100*colocateTarget))
		}
	}
	if missed != nil {
		b.Fatal(strings.Join(missed, "; "))
	}
}

// orDash formats a figure for which 0 means that it was not measured.
func orDash(figure float64) string {
	if figure == 0 {
		return "-"
	}
	return fmt.Sprintf("%.1f", figure)
}

// drive runs the clients for one measurement, and returns the latency of each transaction.
func (b *colocateBench) drive(transactions [][]int) []time.Duration {
	latencies, failures := make([][]time.Duration, len(b.clients)), make([]error, len(b.clients))
	sql, end := "UPDATE person SET unread = unread + 1 WHERE id = ANY ($1)", time.Now().Add(b.options.time)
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
func (b *colocateBench) locations() (where []int) {
	if err := b.conn.QueryRow(context.Background(), "SELECT array_agg(_partition ORDER BY id) FROM person").Scan(&where); err != nil {
		b.Fatal(err)
	}
	return where
}

// status returns the policy's latest decision.
func (b *colocateBench) status() (status string) {
	if err := b.conn.QueryRow(context.Background(), "SELECT coalesce(max(status), '') FROM ssmr.rebalancing").Scan(&status); err != nil {
		b.Fatal(err)
	}
	return status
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
