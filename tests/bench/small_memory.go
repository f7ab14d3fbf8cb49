package main

import (
	"context"
	"fmt"
	"time"

	"github.com/ssmr/ssmr/tests/lib/harness"
)

// runSmallMemory operates a cluster whose nodes have far more data than memory. It prints the time of each step, the
// longest pause of a client, and the peak memory so far.
func runSmallMemory(r *reporter, o options) {
	const batchRows = 50_000
	count := max(rows, o.dataMegabytes*1000)
	flags := o.serverFlags("--limits-memory", "512MiB", "--default-placement", "auto")
	cluster := harness.Start(r, 3, flags...)
	c := &keyCluster{cluster, r, harness.Connect(r, cluster.Nodes[0])}
	// found runs a statement without a time limit, and reports whether it has returned a row.
	found := func(format string, args ...any) bool {
		tag, err := c.admin.Exec(context.Background(), fmt.Sprintf(format, args...))
		if err != nil {
			r.Fatalf("%s: %v", format, err)
		}
		return tag.RowsAffected() > 0
	}
	step := func(name string, clientNodes []*harness.Node, work func()) {
		c.printPauseOf(fmt.Sprint(updateKey, " * ", count/rows), name, clientNodes, work)
		fmt.Print("  peak MiB:")
		for _, n := range c.Nodes {
			fmt.Printf(" %s %d", n.Name, n.PeakMemory()>>20)
		}
		fmt.Println()
	}
	c.exec(`CREATE EXTENSION pgcrypto; CREATE TABLE bench (id bigint PRIMARY KEY, n bigint NOT NULL, owner int, payload bytea NOT NULL);
		CREATE INDEX ON bench (owner)`)
	printPauseHeader(count, 1000)
	step("load", nil, func() {
		for first := 1; first <= count; first += batchRows {
			found("INSERT INTO bench SELECT i, 0, i %% 9973, gen_random_bytes(1000) FROM generate_series(%d, %d) i", first, min(first+batchRows-1, count))
		}
	})
	step("backlog of the load", nil, c.awaitBacklog)
	step("traffic", c.Nodes, func() { time.Sleep(o.time) })
	step("backup", c.Nodes, func() { found("BACKUP TO 'file://%s'", r.TempDir()) })
	step("a fourth node replaces the third", c.Nodes[:2], func() {
		old := c.Nodes[2]
		c.Join(flags...)
		c.exec("ALTER NODE " + old.Name + " DECOMMISSION")
		old.WaitExit(time.Hour)
		c.Forget(old)
	})
	step("a node is killed and restarts", c.Nodes[:1], func() {
		c.Nodes[1].Kill()
		c.Nodes[1].Start()
		c.Nodes[1].WaitReady(awaitLimit)
	})
	step("scan", nil, func() {
		if !found("SELECT FROM bench HAVING sum(length(payload)) = %d", 1000*count) {
			r.Fatalf("rows are missing")
		}
	})
}
