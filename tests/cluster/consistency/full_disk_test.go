//go:build cluster

package consistency

import (
	"fmt"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/ssmr/ssmr/tests/lib/harness"
	"github.com/ssmr/ssmr/tests/lib/testcluster"
)

func wantSQLState(t *testing.T, conn *pgx.Conn, code, sql string) {
	t.Helper()
	if _, err := conn.Exec(t.Context(), sql); harness.SQLState(err) != code {
		t.Errorf("%s: %v, want %s", sql, err, code)
	}
	if conn.PgConn().TxStatus() != 'I' {
		harness.MustExec(t, conn, "ROLLBACK")
	}
}

func TestFullDisks(t *testing.T) { testcluster.Run(t, testFullDisks) }

func testFullDisks(t *testing.T) {
	c := testcluster.Start(t, 6)
	c.Settle()
	setDisks := func(mode string, nodes ...*harness.Node) {
		for _, n := range nodes {
			n.SetDisk(mode)
		}
		time.Sleep(3 * time.Second)
	}
	conn := harness.Connect(t, c.Nodes[5])
	harness.MustExec(t, conn, `CREATE TABLE plain (id int PRIMARY KEY, n int); CREATE TABLE keyed (id int PRIMARY KEY, n int UNIQUE);
		CREATE TABLE spread (id int PRIMARY KEY, n int) WITH (placement = 'hash'); CREATE TABLE junk AS SELECT 1`)
	tables := []string{"plain", "keyed", "spread"}
	for _, table := range tables {
		harness.MustExec(t, conn, "INSERT INTO "+table+" SELECT g, g FROM generate_series(1, 200) g")
	}

	// One full replica stops the clients of all nodes, but not after it has been stopped.
	full := c.Leader(1)
	setDisks("reserve", full)
	for _, n := range c.Nodes {
		wantSQLState(t, harness.Connect(t, n), "53100", "UPDATE spread SET n = 0")
		if count(t, n, "SELECT count(*) FROM ssmr.nodes WHERE disk_full") != 1 {
			t.Errorf("%s does not report one full disk", n.Name)
		}
	}
	full.Kill()
	time.Sleep(6 * time.Second)
	harness.MustExec(t, harness.Connect(t, c.Others(full)[0]), "UPDATE spread SET n = n")
	full.Start()
	c.Settle()

	setDisks("reserve", c.Nodes...)
	for i, n := range c.Nodes {
		conn = harness.Connect(t, n)
		table := tables[i%len(tables)]
		for _, sql := range []string{
			"INSERT INTO %s VALUES (0, 0)", "UPDATE %s SET n = 0 WHERE id = 100", "UPDATE %s SET n = -n",
			"BEGIN; INSERT INTO %s VALUES (0, 0); COMMIT", "CREATE TABLE copy AS TABLE %s", "CREATE INDEX built ON %s (n, id)",
			"CREATE UNIQUE INDEX CONCURRENTLY built ON %s (n, id)", "ALTER TABLE %s ALTER n TYPE text",
		} {
			wantSQLState(t, conn, "53100", fmt.Sprintf(sql, table))
		}
		harness.MustExec(t, conn, fmt.Sprintf("DELETE FROM %s WHERE id = %d", table, i+1))
	}
	wantSQLState(t, conn, "53100", "MOVE public.spread WHERE true TO PARTITION 2")
	wantSQLState(t, conn, "53100", "SET work_mem = '64kB'; SELECT md5(g::text) FROM generate_series(1, 50000) g ORDER BY 1")
	for _, table := range tables {
		if got := count(t, full, "SELECT sum((id = n)::int * 2 - 1) FROM "+table); got != 198 {
			t.Errorf("%s has the checksum %d, want 198", table, got)
		}
	}
	if count(t, full, "SELECT count(*) FROM pg_class WHERE relname IN ('built', 'copy')") > 0 {
		t.Error("a rejected statement has left a relation")
	}
	for _, sql := range []string{"TRUNCATE spread", "DROP TABLE junk", "BEGIN ISOLATION LEVEL SERIALIZABLE; TABLE plain; DROP TABLE keyed; COMMIT"} {
		harness.MustExec(t, conn, sql)
	}

	setDisks("", c.Nodes...)
	harness.MustExec(t, conn, "INSERT INTO spread TABLE plain")
}

// TestPublishedTableShrinksOnFullDisk checks that a transaction's change list does not count as growth.
func TestPublishedTableShrinksOnFullDisk(t *testing.T) {
	testcluster.Run(t, func(t *testing.T) {
		n := testcluster.Start(t, 1).Nodes[0]
		conn := harness.Connect(t, n)
		harness.MustExec(t, conn, "CREATE TABLE t (id int PRIMARY KEY); INSERT INTO t VALUES (1), (2); CREATE PUBLICATION p FOR TABLE t")
		n.SetDisk("reserve")
		time.Sleep(3 * time.Second)
		wantSQLState(t, conn, "53100", "INSERT INTO t VALUES (3), (4)")
		for _, sql := range []string{"BEGIN; DELETE FROM t WHERE id = 1; COMMIT", "TRUNCATE t CASCADE", "BEGIN; TRUNCATE t; COMMIT"} {
			harness.MustExec(t, conn, sql)
		}
	})
}

func TestStarvedReplicaRejectsNoWrite(t *testing.T) {
	testcluster.Run(t, testStarvedReplicaRejectsNoWrite)
}

func testStarvedReplicaRejectsNoWrite(t *testing.T) {
	c := testcluster.Start(t, 3)
	c.Settle()
	leader := c.Leader(1)
	full, conn := c.Others(leader)[0], harness.Connect(t, leader)
	harness.MustExec(t, conn, "CREATE TABLE file (body text)")
	full.Kill()
	for range 40 { // the leader truncates its log
		harness.MustExec(t, conn, "INSERT INTO file VALUES (repeat('x', 1000000))")
	}
	time.Sleep(5 * time.Second)
	full.SetDisk("exhausted")
	full.Start()
	time.Sleep(30 * time.Second)
	const fullDisks = "SELECT count(*) FROM ssmr.nodes WHERE disk_full"
	if count(t, leader, fullDisks) != 1 {
		t.Error("the full disk is not reported")
	}
	harness.MustExec(t, conn, "TRUNCATE file; INSERT INTO file VALUES ('small')")

	full.SetDisk("")
	time.Sleep(30 * time.Second)
	leader.Kill()
	if count(t, full, "SELECT count(*) FROM file") != 1 || count(t, full, fullDisks) != 0 {
		t.Error("the replica has not caught up")
	}
}

// The operator stops a full node, and starts it again after the cluster has replaced its replicas.
func TestFullNodeGetsNoReplica(t *testing.T) { testcluster.Run(t, testFullNodeGetsNoReplica) }

func testFullNodeGetsNoReplica(t *testing.T) {
	c := testcluster.Start(t, 4)
	c.Settle()
	conn, full := harness.Connect(t, c.Nodes[0]), c.Nodes[3]
	harness.MustExec(t, conn, "CREATE TABLE spread WITH (placement = 'hash') AS SELECT generate_series(1, 100) AS n")
	harness.MustExec(t, conn, "ALTER CLUSTER SET (dead_node_timeout = '15s')")
	replicas := fmt.Sprintf("SELECT count(*) FROM ssmr.raft_groups WHERE '%s' = ANY (replicas)", full.Name)
	full.Kill()
	time.Sleep(time.Minute)

	full.SetDisk("reserve")
	full.Start()
	for range 30 {
		time.Sleep(time.Second)
		harness.MustExec(t, conn, "UPDATE spread SET n = n + 1")
	}
	if got := count(t, c.Nodes[0], replicas); got != 0 {
		t.Errorf("the full node has %d replicas, want none", got)
	}

	full.SetDisk("")
	time.Sleep(30 * time.Second)
	if count(t, c.Nodes[0], replicas) == 0 {
		t.Error("the node has no replica after space was freed")
	}
}
