package main

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/ssmr/ssmr/tests/cluster/placement"
	"github.com/ssmr/ssmr/tests/lib/harness"
)

// roundTrips lists the round-trip times between nodes at which the latencies are measured.
var roundTrips = []time.Duration{0, 2 * time.Millisecond, 20 * time.Millisecond}

// schemaVariant is one form of the reference application, in a schema of its own.
type schemaVariant struct {
	name        string
	script      string
	transaction func(project int) []string

	conn   *pgx.Conn // connected to the node that leads the partition of the tenant's row
	tenant int
}

// runPlacementLatency prints the latency of one tenant's transaction in the reference application. A single client is
// connected to the node that leads the tenant's partition, and other nodes lead the other partitions. On a busy machine,
// the fastest transaction shows the number of sequential round trips better than the median.
func runPlacementLatency(r *reporter, o options) {
	o.groups = 4
	cluster := harness.Prepare(r, 3, o.serverFlags("--cluster-leadership", "stay")...)
	network := harness.Interpose(r, cluster.Nodes, len(cluster.Nodes))
	cluster.Start()
	var pids []int
	for _, n := range cluster.Nodes {
		pids = append(pids, n.Pid())
	}
	variants := []*schemaVariant{
		{name: "composite", script: placement.CompositeSchema, transaction: placement.CompositeTransaction},
		{name: "placed", script: placement.Schema + placement.Statements, transaction: placement.Transaction},
		{name: "unplaced", script: placement.Schema, transaction: placement.Transaction},
	}
	for _, v := range variants {
		r.Logf("loading the %s schema", v.name)
		if err := placement.Apply(context.Background(), harness.Connect(r, cluster.Nodes[0]), "CREATE SCHEMA "+v.name+"; SET search_path = "+v.name+";\n"+v.script); err != nil {
			r.Fatal(err)
		}
	}
	fmt.Printf("# one client, 3 nodes, 4 Raft groups, %s per measurement; CPU time includes that of idle nodes\n", o.time)
	fmt.Printf("%-14s %-10s %16s %10s %13s %11s %8s\n", "round trip ms", "schema", "one partition %", "median ms", "vs composite", "fastest ms", "CPU ms")
	for _, roundTrip := range roundTrips {
		network.SetRoundTrip(roundTrip)
		var baseline time.Duration
		for i, v := range variants {
			v.connect(r, cluster)
			share, latencies, cpu, err := v.measure(pids, o.time)
			if err != nil {
				r.Fatalf("%s: %v", v.name, err)
			}
			median := latencies[len(latencies)/2]
			if i == 0 {
				baseline = median
			}
			fmt.Printf("%-14.0f %-10s %16.1f %10.1f %13.2f %11.1f %8.2f\n", ms(roundTrip), v.name, share, ms(median), ms(median)/ms(baseline), ms(latencies[0]), ms(cpu))
		}
	}
	printReferenceWrites(r, cluster, network, o.time)
}

// printReferenceWrites prints the median latencies of single-row writes to a reference table and to an ordinary table.
// The statements alternate between the tables, and their keys are spread over all partitions.
func printReferenceWrites(r *reporter, cluster *harness.Cluster, network *harness.Network, length time.Duration) {
	network.SetRoundTrip(0)
	conn := harness.Connect(r, cluster.Nodes[0])
	harness.MustExec(r, conn, "CREATE TABLE ordinary (id int PRIMARY KEY, v int); CREATE TABLE reference (id int PRIMARY KEY, v int) WITH (placement = 'replicated')")
	writes := []struct{ name, sql string }{
		{"INSERT", "INSERT INTO %s VALUES ($1, 0)"}, {"UPDATE", "UPDATE %s SET v = v + 1 WHERE id = $1"}, {"DELETE", "DELETE FROM %s WHERE id = $1"},
	}
	fmt.Printf("\n%-14s %-10s %12s %13s %12s\n", "round trip ms", "write", "ordinary ms", "reference ms", "vs ordinary")
	for _, roundTrip := range roundTrips {
		network.SetRoundTrip(roundTrip)
		latencies := make([][2][]time.Duration, len(writes))
		for id, end := 0, time.Now().Add(3*length); id < 16 || time.Now().Before(end); id++ {
			for i, w := range writes {
				for n, table := range []string{"ordinary", "reference"} {
					start := time.Now()
					if _, err := conn.Exec(context.Background(), fmt.Sprintf(w.sql, table), id); err != nil {
						r.Fatal(err)
					}
					latencies[i][n] = append(latencies[i][n], time.Since(start))
					time.Sleep(2*roundTrip + time.Millisecond) // lets the second phase of the commit end
				}
			}
		}
		for i, w := range writes {
			var medians [2]float64
			for n, list := range latencies[i] {
				medians[n] = ms(median(list))
			}
			fmt.Printf("%-14.0f %-10s %12.1f %13.1f %12.2f\n", ms(roundTrip), w.name, medians[0], medians[1], medians[1]/medians[0])
		}
	}
}

// connect chooses a tenant whose leader leads as few other partitions as possible, and connects to that node.
func (v *schemaVariant) connect(r *reporter, cluster *harness.Cluster) {
	var leader string
	err := harness.Connect(r, cluster.Nodes[0]).QueryRow(context.Background(), `
		SELECT t.id, p.leader FROM `+v.name+`.tenant t JOIN ssmr.partitions p ON p.partition = t._partition
		ORDER BY (SELECT count(*) FROM ssmr.partitions q WHERE q.leader = p.leader), t.id LIMIT 1`).Scan(&v.tenant, &leader)
	at := slices.IndexFunc(cluster.Nodes, func(n *harness.Node) bool { return n.Name == leader })
	if err != nil || at < 0 {
		r.Fatalf("finding the leader of a tenant: %q, %v", leader, err)
	}
	v.conn = harness.Connect(r, cluster.Nodes[at])
	harness.MustExec(r, v.conn, "SET search_path = "+v.name)
}

// measure runs transactions for the given time, after one for each of the tenant's projects. It returns the percentage
// of single-partition transactions, the latencies in ascending order, and the servers' CPU time per transaction.
func (v *schemaVariant) measure(pids []int, length time.Duration) (share float64, latencies []time.Duration, cpu time.Duration, err error) {
	ctx := context.Background()
	run := func(i int) error {
		return placement.Run(ctx, v.conn, v.transaction((v.tenant-1)*placement.ProjectsPerTenant+1+i%placement.ProjectsPerTenant))
	}
	for i := range placement.ProjectsPerTenant {
		if err := run(i); err != nil {
			return 0, nil, 0, err
		}
	}
	share, err = placement.SinglePartitionShare(ctx, v.conn, func() error {
		before := harness.ProcessorTime(pids)
		for end := time.Now().Add(length); len(latencies) == 0 || time.Now().Before(end); {
			start := time.Now()
			if err := run(len(latencies)); err != nil {
				return err
			}
			latencies = append(latencies, time.Since(start))
		}
		cpu = (harness.ProcessorTime(pids) - before) / time.Duration(len(latencies))
		return nil
	})
	slices.Sort(latencies)
	return share, latencies, cpu, err
}
