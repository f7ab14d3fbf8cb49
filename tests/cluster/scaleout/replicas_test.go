//go:build cluster

package scaleout

import (
	"context"
	"fmt"
	"strconv"
	"sync"
	"testing"
	"time"

	"github.com/ssmr/ssmr/tests/lib/harness"
	"github.com/ssmr/ssmr/tests/lib/testcluster"
)

// awaitEqualReplicas waits until the oracle and every partition have the given number of equal, voting replicas.
func awaitEqualReplicas(t *testing.T, n *harness.Node, copies int) {
	t.Helper()
	awaitAnswer(t, n, fmt.Sprintf(`SELECT count(*) FROM (SELECT partition FROM ssmr.replicas GROUP BY partition
		HAVING count(*) <> %d OR count(checksum) < count(*) OR count(DISTINCT checksum) <> 1 OR count(error) > 0) p`, copies), "0")
}

// incrementCounters creates the table counter and increments its rows through a node. After each increment it reads the
// row. check stops that, and compares the table with the acknowledged increments.
func incrementCounters(t *testing.T, n *harness.Node) (check func()) {
	const rows = 16
	conn := harness.Connect(t, n)
	harness.MustExec(t, conn, "CREATE TABLE counter (id int PRIMARY KEY, n bigint NOT NULL)")
	harness.MustExec(t, conn, "INSERT INTO counter SELECT generate_series(0, $1::int - 1), 0", rows)
	harness.RequireSpread(t, conn, "counter")
	var acknowledged, unknown [rows]int64
	verify := func(id int) {
		var got int64
		err := conn.QueryRow(context.Background(), "SELECT n FROM counter WHERE id = $1", id).Scan(&got)
		if err != nil && harness.SQLState(err) == "" || err == nil && (got < acknowledged[id] || got > acknowledged[id]+unknown[id]) {
			t.Errorf("counter %d is %d after %d increments and %d unknown outcomes: %v", id, got, acknowledged[id], unknown[id], err)
		}
	}
	ctx, cancel := context.WithCancel(t.Context())
	var client sync.WaitGroup
	client.Go(func() {
		var longest time.Duration
		for id := 0; ctx.Err() == nil && !t.Failed(); id = (id + 1) % rows {
			started := time.Now()
			switch _, err := conn.Exec(context.Background(), "UPDATE counter SET n = n + 1 WHERE id = $1", id); {
			case err == nil:
				acknowledged[id]++
			case harness.SQLState(err) == "40003":
				unknown[id]++
			default:
				t.Logf("an increment failed: %v", err)
			}
			longest = max(longest, time.Since(started))
			verify(id)
			time.Sleep(5 * time.Millisecond)
		}
		t.Logf("the slowest increment took %s", longest)
	})
	stop := func() { cancel(); client.Wait() }
	t.Cleanup(stop)
	return func() {
		stop()
		for id := range rows {
			verify(id)
		}
		awaitAnswer(t, n, "SELECT count(*) FROM counter WHERE n > 0", strconv.Itoa(rows))
	}
}

// All replicas move to other nodes while a node without replicas is down. It finds the oracle again, and serves the
// status views after the oracle has lost its majority.
func TestOracleMovesAway(t *testing.T) { testcluster.Run(t, testOracleMovesAway) }

func testOracleMovesAway(t *testing.T) {
	cluster := testcluster.Start(t, 3, harness.Hash)
	founders := cluster.Nodes
	absent := cluster.Join()
	harness.MustExec(t, harness.Connect(t, absent), "ALTER NODE n4 DRAIN")
	harness.MustExec(t, harness.Connect(t, absent), "CREATE SEQUENCE s")
	absent.Terminate()
	cluster.Forget(absent)
	successors := []*harness.Node{cluster.Join(), cluster.Join(), cluster.Join()}
	holder := harness.Connect(t, successors[1])
	harness.MustExec(t, holder, "SELECT pg_advisory_lock(1)")
	check := incrementCounters(t, successors[0])
	for _, n := range founders {
		cluster.Remove(n)
	}
	check()

	absent.Start()
	absent.WaitReady(joinLimit)
	awaitAnswer(t, absent, "SELECT string_agg(node, ' ' ORDER BY node) FROM ssmr.replicas WHERE partition = 0", "n5 n6 n7")
	awaitEqualReplicas(t, absent, 3)
	harness.MustExec(t, harness.Connect(t, absent), "CREATE TABLE later AS SELECT nextval('s')")
	awaitAnswer(t, absent, "pg_try_advisory_lock(1)", "false")
	harness.MustExec(t, holder, "SELECT pg_advisory_unlock(1)")
	awaitAnswer(t, absent, "pg_try_advisory_lock(1)", "true")

	successors[0].Kill()
	successors[1].Kill()
	absent.Terminate()
	absent.Start()
	awaitMembers(t, absent, "n4 n5? n6? n7")
	successors[0].Start()
	awaitAnswer(t, absent, "SELECT count(*) FROM later", "1")
}

// Five replicas survive two failures. The nodes then delete the replicas that a lower factor makes superfluous, and get
// new ones of the same Raft groups.
func TestReplicationFactorChanges(t *testing.T) { testcluster.Run(t, testReplicationFactorChanges) }

func testReplicationFactorChanges(t *testing.T) {
	cluster := testcluster.Start(t, 5, harness.Hash, "--partitions", "4", "--raft-groups", "2")
	n := cluster.Nodes[4]
	check := incrementCounters(t, n)
	for _, factor := range []int{5, 3, 5} {
		harness.MustExec(t, harness.Connect(t, n), fmt.Sprintf("ALTER CLUSTER SET (replication_factor = %d)", factor))
		awaitEqualReplicas(t, n, factor)
	}
	cluster.Nodes[0].Kill()
	cluster.Nodes[1].Kill()
	awaitAnswer(t, n, "SELECT count(*) FROM counter", "16")
	harness.MustExec(t, harness.Connect(t, n), "CREATE TABLE later (id int PRIMARY KEY)")
	check()
	cluster.Nodes[0].Start()
	cluster.Nodes[1].Start()
	awaitEqualReplicas(t, n, 5)
}

// The receiving node is killed during a move, and then all nodes are. The move completes after they restart.
func TestMoveSurvivesCrashes(t *testing.T) { testcluster.Run(t, testMoveSurvivesCrashes) }

func testMoveSurvivesCrashes(t *testing.T) {
	cluster := testcluster.Start(t, 3, harness.Hash)
	n1, n2 := cluster.Nodes[0], cluster.Nodes[1]
	harness.MustExec(t, harness.Connect(t, n2), "CREATE TABLE t AS SELECT id, repeat(md5(id::text), 10) filler FROM generate_series(1, 50000) id")
	n4 := cluster.Join()
	transfer := cluster.PauseAt("before ReplaceState")
	harness.MustExec(t, harness.Connect(t, n2), "ALTER NODE n1 DECOMMISSION")
	transfer.Wait()
	n4.WaitLog("receiving state transfer")
	n4.Kill()
	awaitAnswer(t, n2, "EXISTS (SELECT FROM ssmr.allocator a WHERE a::text LIKE '%n4%respond%')", "true")
	for _, n := range cluster.Nodes[:3] {
		n.Kill()
	}
	for _, n := range cluster.Nodes {
		n.Start()
	}
	n1.WaitExit(joinLimit)
	awaitMembers(t, n4, "n2 n3 n4")
	awaitEqualReplicas(t, n4, 3)
	awaitAnswer(t, n4, "SELECT count(*) FROM t", "50000")
}
