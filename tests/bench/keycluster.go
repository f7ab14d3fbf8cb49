package main

import (
	"context"
	"fmt"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/ssmr/ssmr/internal/testhooks/poll"
	"github.com/ssmr/ssmr/tests/lib/harness"
)

// updateKey changes a row of a keyCluster.
const updateKey = "UPDATE bench SET n = n + 1 WHERE id = $1"

// balanced is true if the allocator has nothing left to do and every Raft group is led by its preferred leader.
const balanced = `SELECT bool_and(operation IS NULL AND leader IS NOT NULL AND (groups = 1 OR leader IS NOT DISTINCT FROM preferred_leader))
	AND NOT EXISTS (SELECT FROM ssmr.allocator) FROM (SELECT *, count(*) OVER () AS groups FROM ssmr.raft_groups) g`

// awaitLimit limits the wait for a cluster to reach a state.
const awaitLimit = 2 * time.Minute

// keyCluster is a cluster with a hash-placed table whose keys are 1 to rows.
type keyCluster struct {
	*harness.Cluster
	r     *reporter
	admin *pgx.Conn // connected to the first node
}

// loadKeys creates and fills the table in a running cluster.
func loadKeys(r *reporter, cluster *harness.Cluster) *keyCluster {
	c := &keyCluster{cluster, r, harness.Connect(r, cluster.Nodes[0])}
	c.exec("CREATE TABLE bench (id bigint PRIMARY KEY, n bigint NOT NULL, payload text NOT NULL) WITH (placement = 'hash')")
	c.exec(fmt.Sprintf("INSERT INTO bench SELECT g, 0, repeat('x', 100) FROM generate_series(1, %d) g", rows))
	return c
}

func (c *keyCluster) exec(sql string) { harness.MustExec(c.r, c.admin, sql) }

// scan runs a query that returns one row.
func (c *keyCluster) scan(query string, into ...any) {
	if err := c.admin.QueryRow(harness.StepContext(c.r), query).Scan(into...); err != nil {
		c.r.Fatalf("%s: %v", query, err)
	}
}

// await waits until a query returns true.
func (c *keyCluster) await(query string) {
	ctx, cancel := context.WithTimeout(context.Background(), awaitLimit)
	defer cancel()
	poll.Equal(c.r, fmt.Sprintf("%s, on %d nodes", query, len(c.Nodes)), true, func() (done bool, err error) {
		err = c.admin.QueryRow(ctx, query).Scan(&done)
		return done, err
	})
}

// awaitBacklog waits until all transactions are installed, and flushes and compactions have ended. It infers the latter from
// the nodes' CPU time, because the compaction debt of an idle store need not be zero.
func (c *keyCluster) awaitBacklog() {
	const interval, idleTime = 2 * time.Second, 150 * time.Millisecond
	used := make([]time.Duration, len(c.Nodes))
	for deadline := time.Now().Add(time.Hour); time.Now().Before(deadline); time.Sleep(interval) {
		var idle bool
		c.scan("SELECT count(*) = 0 FROM ssmr.transactions", &idle)
		for i, n := range c.Nodes {
			now := n.ProcessorTime()
			idle = idle && now-used[i] < idleTime
			used[i] = now
		}
		if idle {
			return
		}
	}
	c.r.Fatalf("the nodes are still busy an hour after a load")
}
