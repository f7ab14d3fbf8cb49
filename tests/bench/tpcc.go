package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"

	"github.com/ssmr/ssmr/tests/lib/harness"
	"github.com/ssmr/ssmr/tests/lib/tpcc"
)

// tpccWarehouses is the number of warehouses. Running several clients per warehouse is also common with PostgreSQL.
const tpccWarehouses = 10

// tpccRun is a system loaded with the TPC-C tables.
type tpccRun struct {
	system
	data tpcc.Data
	// next executes one transaction.
	next func(*tpcc.Terminal, context.Context) (string, error)
	// warehouseHosts maps each warehouse to the address that its terminals connect to. It is usually nil, and
	// terminals then use the system's address.
	warehouseHosts map[int]string
}

// tpcc compares TPC-C transactions on the baseline and on ssmr with two placements: one placement group per
// warehouse, and the default. With several Raft groups, it also compares the two placements with each warehouse's
// terminals connected to the node that leads the warehouse. If asFunction is true, the terminals execute only
// New-Order, as one call of a function. Two versions of ssmr are compared only with placement groups.
func (c *comparison) tpcc(asFunction bool) {
	next, workload, title := (*tpcc.Terminal).Next, "tpcc", "TPC-C's five transactions"
	if asFunction {
		next, workload, title = (*tpcc.Terminal).CallNewOrder, "neworder", "TPC-C's New-Order as one PL/pgSQL function"
	}
	plain := tpcc.Data{Warehouses: tpccWarehouses}
	other := tpccRun{system: c.systems[0], data: plain, next: next}
	grouped := tpccRun{system: c.systems[1], data: tpcc.Data{Warehouses: tpccWarehouses, Grouped: true}, next: next}
	ungrouped := tpccRun{system: c.systems[1], data: plain, next: next}
	grouped.name, ungrouped.name, ungrouped.database = "ssmr grouped", "ssmr "+c.o.defaultPlacement, "ungrouped_"+workload
	runs := []tpccRun{grouped, ungrouped, other}
	if c.o.against != "" { // a second database would give only one of the two versions more data to cache and compact
		other.data.Grouped = true
		runs = []tpccRun{grouped, other}
	} else {
		c.once(grouped, func(ctx context.Context, conn *pgx.Conn) error {
			_, err := conn.Exec(ctx, "CREATE DATABASE "+ungrouped.database)
			return err
		})
	}
	for _, r := range runs {
		c.once(r, r.data.Load)
		if asFunction {
			c.once(r, r.data.CreateFunction)
		}
		r.measure(16, leaderMigrationTime) // warm up: fill the caches and move leadership
	}
	fmt.Printf("# %s, %d warehouses, no think time; transactions that fail with 40001 or 40P01 are retried\n", title, tpccWarehouses)
	fmt.Printf("%-14s %8s %10s %12s %10s %10s %10s  %s\n", "system", "clients", "tps", "grouped/this", "ms", "CPU ms", "retries", "ms by transaction")
	for _, n := range c.o.clients {
		if n >= manyClients && c.pooled.host != "" {
			c.measureAlternately(workload, n, append(runs, tpccRun{system: c.pooled, data: plain, next: next})...)
		} else {
			c.measureAlternately(workload, n, runs...)
		}
	}
	if c.o.groups > 1 && c.o.against == "" {
		fmt.Println("# each warehouse's terminals connect to the node that leads its placement group")
		c.once(grouped, grouped.assignNodes)
		ungrouped.warehouseHosts = grouped.warehouseHosts
		grouped.measure(16, 2*leaderMigrationTime)
		for _, n := range c.o.clients {
			c.measureAlternately(workload, n, grouped, ungrouped)
		}
	}
	for _, r := range runs {
		c.once(r, r.data.Check)
	}
}

func (c *comparison) once(r tpccRun, f func(context.Context, *pgx.Conn) error) {
	if err := withConnection(r.system, f); err != nil {
		c.r.Fatalf("tpcc, %s: %v", r.name, err)
	}
}

// assignNodes assigns all warehouses of a partition to the same node.
func (r *tpccRun) assignNodes(ctx context.Context, conn *pgx.Conn) error {
	rows, err := conn.Query(ctx, "SELECT w_id, _partition FROM warehouse")
	if err != nil {
		return err
	}
	r.warehouseHosts = map[int]string{}
	var warehouse, partition int
	_, err = pgx.ForEachRow(rows, []any{&warehouse, &partition}, func() error {
		r.warehouseHosts[warehouse] = r.hosts[(partition-1)%len(r.hosts)]
		return nil
	})
	return err
}

// measureAlternately measures the systems in turn, once in each round. It prints one line per system, which includes
// the first system's throughput divided by the throughput of the system on that line.
func (c *comparison) measureAlternately(workload string, clients int, runs ...tpccRun) {
	counts, used := make([]tpccCounts, len(runs)), make([]time.Duration, len(runs))
	for i := range counts {
		counts[i] = newTPCCCounts()
	}
	for range c.o.rounds {
		for i, r := range runs {
			before := harness.ProcessorTime(r.pids)
			awaitProfiles := startProfiles(c.o, r.nodes, workload+"."+strings.ReplaceAll(r.name, " ", "-"))
			counts[i].add(r.measure(clients, c.o.time))
			used[i] += harness.ProcessorTime(r.pids) - before
			if err := awaitProfiles(); err != nil {
				c.r.Fatalf("%s: %v", r.name, err)
			}
		}
	}
	length := time.Duration(c.o.rounds) * c.o.time
	for i, r := range runs {
		m := counts[i].summarize(length)
		fmt.Printf("%-14s %8d %10.0f %12.2f %10.2f %10.3f %10.3f  %s\n", r.name, clients, m.tps, counts[0].summarize(length).tps/m.tps,
			m.latency, ms(used[i])/max(m.tps*length.Seconds(), 1), m.retries, m.detail)
	}
}

func withConnection(s system, f func(context.Context, *pgx.Conn) error) error {
	ctx, cancel := context.WithTimeout(context.Background(), 20*time.Minute)
	defer cancel()
	conn, err := pgx.Connect(ctx, s.dsn())
	if err != nil {
		return err
	}
	defer conn.Close(ctx)
	return f(ctx, conn)
}

// tpccResult is the result of running the TPC-C transaction mix.
type tpccResult struct {
	result
	detail string // mean latency per transaction type, and any errors
}

// tpccCounts holds the counters of one terminal, or their sum over all terminals.
type tpccCounts struct {
	done, retries map[string]int
	took          map[string]time.Duration
	errors        map[string]int
}

func newTPCCCounts() tpccCounts {
	return tpccCounts{map[string]int{}, map[string]int{}, map[string]time.Duration{}, map[string]int{}}
}

// measure runs one terminal per client for the given time and returns the summed counters.
func (r tpccRun) measure(clients int, length time.Duration) tpccCounts {
	ctx, cancel := context.WithTimeout(context.Background(), length+time.Minute)
	defer cancel()
	counts, end := make([]tpccCounts, clients), time.Now().Add(length)
	var running sync.WaitGroup
	for i := range clients {
		running.Go(func() { counts[i] = r.terminal(ctx, 1+i%r.data.Warehouses, end) })
	}
	running.Wait()
	all := newTPCCCounts()
	for _, m := range counts {
		all.add(m)
	}
	return all
}

func (all tpccCounts) add(m tpccCounts) {
	for name, n := range m.done {
		all.done[name] += n
		all.took[name] += m.took[name]
	}
	for name, n := range m.retries {
		all.retries[name] += n
	}
	for name, n := range m.errors {
		all.errors[name] += n
	}
}

// summarize converts counters that were collected over the given time into rates and means.
func (all tpccCounts) summarize(length time.Duration) tpccResult {
	var out tpccResult
	done, took, retries := 0, time.Duration(0), 0
	for _, name := range slices.Sorted(maps.Keys(all.done)) {
		n := max(all.done[name], 1)
		done, took, retries = done+all.done[name], took+all.took[name], retries+all.retries[name]
		out.detail += fmt.Sprintf("%s %.1f (%.2f retries), ", name, ms(all.took[name])/float64(n), float64(all.retries[name])/float64(n))
	}
	for _, text := range slices.Sorted(maps.Keys(all.errors)) {
		out.detail += fmt.Sprintf("\n    %d times: %s", all.errors[text], text)
	}
	out.tps, out.latency, out.retries = float64(done)/length.Seconds(), ms(took)/float64(max(done, 1)), float64(retries)/float64(max(done, 1))
	return out
}

// terminal runs one client until end.
func (r tpccRun) terminal(ctx context.Context, warehouse int, end time.Time) tpccCounts {
	m, s := newTPCCCounts(), r.system
	s.host = cmp.Or(r.warehouseHosts[warehouse], s.host)
	cfg, err := pgx.ParseConfig(s.dsn())
	if err != nil {
		m.errors[err.Error()]++
		return m
	}
	if s.protocol != "prepared" { // prepared statements do not carry over between pooled connections
		cfg.DefaultQueryExecMode = pgx.QueryExecModeExec
	}
	conn, err := pgx.ConnectConfig(ctx, cfg)
	if err != nil {
		m.errors[err.Error()]++
		return m
	}
	defer conn.Close(ctx)
	t := r.data.Terminal(conn, warehouse, rand.Uint64())
	for began := time.Now(); time.Now().Before(end); {
		name, err := r.next(t, ctx)
		var pg *pgconn.PgError
		switch {
		case err == nil:
			m.done[name]++
			m.took[name] += time.Since(began)
			began = time.Now()
		case errors.As(err, &pg) && (pg.Code == "40001" || pg.Code == "40P01"):
			m.retries[name]++
		default:
			m.errors[name+": "+err.Error()]++
			if conn.IsClosed() {
				return m
			}
		}
	}
	return m
}
