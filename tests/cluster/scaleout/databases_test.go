//go:build cluster

package scaleout

import (
	"fmt"
	"sync"
	"testing"

	"github.com/jackc/pgx/v5"

	"github.com/ssmr/ssmr/tests/lib/harness"
	"github.com/ssmr/ssmr/tests/lib/testcluster"
)

// createDatabase creates a database with an auto table of about 100 kB, and connects to it.
func (a *allocatorTest) createDatabase(n *harness.Node, name string) *pgx.Conn {
	a.t.Helper()
	admin := harness.Connect(a.t, n)
	harness.MustExec(a.t, admin, "CREATE DATABASE "+name)
	config := admin.Config()
	config.Database = name
	conn, err := pgx.ConnectConfig(harness.StepContext(a.t), config)
	if err != nil {
		a.t.Fatal(err)
	}
	a.t.Cleanup(func() { _ = conn.Close(a.t.Context()) })
	harness.MustExec(a.t, conn, "CREATE TABLE item (id int PRIMARY KEY, code int UNIQUE, v int, filler text) WITH (placement = 'auto')")
	harness.MustExec(a.t, conn, "INSERT INTO item SELECT g, g, 0, repeat('x', 1000) FROM generate_series(1, 100) g")
	return conn
}

func TestConcurrentDatabasesGetDifferentPartitions(t *testing.T) {
	testcluster.Run(t, testConcurrentDatabasesGetDifferentPartitions)
}

func testConcurrentDatabasesGetDifferentPartitions(t *testing.T) {
	const databases = 8
	c := testcluster.Start(t, 1, "--partitions", fmt.Sprint(databases))
	conns := make([]*pgx.Conn, databases)
	for i := range conns {
		conns[i] = harness.Connect(t, c.Nodes[0])
	}
	var creators sync.WaitGroup
	for i, conn := range conns {
		creators.Go(func() {
			if _, err := conn.Exec(harness.StepContext(t), fmt.Sprint("CREATE DATABASE d", i)); err != nil {
				t.Error(err)
			}
		})
	}
	creators.Wait()
	wantAnswer(t, conns[0], "SELECT count(DISTINCT partition) FROM ssmr.databases WHERE database LIKE 'd_'", databases)
}

func TestMoveDatabase(t *testing.T) { testcluster.Run(t, testMoveDatabase) }

func testMoveDatabase(t *testing.T) {
	a := newAllocatorTest(t, testcluster.Start(t, 4, harness.Hash, "--partitions", "1"))
	n1, n2 := a.Nodes[0], a.Nodes[1]
	shop := a.createDatabase(n2, "shop")

	// The move outlives its session and that session's node.
	lost := harness.Connect(t, n1)
	var mover sync.WaitGroup
	defer mover.Wait()
	mover.Go(func() { _, _ = lost.Exec(harness.StepContext(t), "MOVE DATABASE shop TO NODE n4") })
	a.await(n2, "SELECT name FROM ssmr.jobs WHERE job = 'MOVE DATABASE'", "shop to node n4")
	n1.Kill()
	n1.Start()
	const location = "SELECT concat_ws(' ', partition, raft_group, leader, pinned_node, auto_tables) FROM ssmr.databases WHERE database = 'shop'"
	a.await(n2, location, "2 1 n4 n4 1")

	// A second move needs no split, and does not wait for an open transaction.
	harness.MustExec(t, shop, "BEGIN; UPDATE item SET v = v + 1")
	a.exec(n2, "MOVE DATABASE shop TO NODE n3")
	harness.MustExec(t, shop, "COMMIT")
	a.await(n2, location, "2 1 n3 n3 1")
	wantAnswer(t, shop, "SELECT sum(v) FROM item WHERE _partition = 2", 100)
	wantAnswer(t, shop, "SELECT count(*) FROM item WHERE code = 7", 1)

	a.exec(n2, "MOVE DATABASE shop TO POLICY")
	a.await(n2, "SELECT count(pinned_node) FROM ssmr.databases", "0")
	a.checkAvailable(n2)
}

func TestLargeDatabasesGetDifferentLeaders(t *testing.T) {
	testcluster.Run(t, testLargeDatabasesGetDifferentLeaders)
}

func testLargeDatabasesGetDifferentLeaders(t *testing.T) {
	a := newAllocatorTest(t, testcluster.Start(t, 4, harness.Hash, "--partitions", "1", "--cluster-leadership", "stay"))
	n4 := a.Nodes[3]
	conns := []*pgx.Conn{a.createDatabase(n4, "d1"), a.createDatabase(n4, "d2")}
	a.exec(n4, "ALTER CLUSTER SET (split_size = '128kB', auto_split_delay = 0)")
	a.await(n4, "SELECT count(DISTINCT leader) FROM ssmr.databases WHERE bytes > 100000", "2")
	for _, conn := range conns {
		wantAnswer(t, conn, "SELECT count(*) FROM item", 100)
	}
}
