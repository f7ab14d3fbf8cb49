//go:build cluster

package consistency

import (
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/tests/lib/harness"
	"github.com/ssmr/ssmr/tests/lib/testcluster"
)

// invoiceCluster starts six nodes whose leaders change only after failures. Its tables are in partition 1.
func invoiceCluster(t *testing.T) *testcluster.Cluster {
	c := testcluster.Start(t, 6, "--cluster-leadership", "stay")
	conn := harness.Connect(t, c.Nodes[0])
	harness.MustExec(t, conn, `CREATE TABLE invoice (id int PRIMARY KEY, total int);
		CREATE TABLE line (id serial PRIMARY KEY, invoice int REFERENCES invoice);
		CREATE TABLE period (id int PRIMARY KEY);
		INSERT INTO invoice SELECT generate_series(1, 9); INSERT INTO period VALUES (1)`)
	c.Settle()
	return c
}

// nodeWithoutReplica returns a node that can never lead partition 1.
func nodeWithoutReplica(t *testing.T, c *testcluster.Cluster) *harness.Node {
	var replicas string
	if err := harness.Connect(t, c.Nodes[0]).QueryRow(t.Context(), "SELECT replicas::text FROM ssmr.partitions WHERE partition = 1").Scan(&replicas); err != nil {
		t.Fatal(err)
	}
	return c.Nodes[slices.IndexFunc(c.Nodes, func(n *harness.Node) bool { return !strings.Contains(replicas, n.Name) })]
}

func requireState(t *testing.T, conn *pgx.Conn, sql, want string) {
	t.Helper()
	if _, err := conn.Exec(t.Context(), sql); harness.SQLState(err) != want {
		t.Fatalf("%s: got %v, want SQLSTATE %s", sql, err, want)
	}
}

// Each kind of lock survives a crash of its leader, and then the silence of the next one.
func TestLocksSurviveTheirLeader(t *testing.T) { testcluster.Run(t, testLocksSurviveTheirLeader) }

func testLocksSurviveTheirLeader(t *testing.T) {
	c := invoiceCluster(t)
	node := nodeWithoutReplica(t, c)
	locks := []struct{ take, conflict string }{
		{"UPDATE invoice SET total = 1 WHERE id = 1", "SELECT FROM invoice WHERE id = 1 FOR SHARE"},
		{"DELETE FROM invoice WHERE id = 2", "INSERT INTO line (invoice) VALUES (2)"},
		{"INSERT INTO line (invoice) VALUES (3)", "DELETE FROM invoice WHERE id = 3"},
		{"SELECT FROM invoice WHERE id = 4 FOR UPDATE", "UPDATE invoice SET total = 1 WHERE id = 4"},
		{"INSERT INTO invoice VALUES (5) ON CONFLICT (id) DO UPDATE SET total = 1", "SELECT FROM invoice WHERE id = 5 FOR UPDATE"},
		{"INSERT INTO invoice VALUES (10)", "INSERT INTO invoice VALUES (10)"},
		{"LOCK TABLE period IN EXCLUSIVE MODE", "DELETE FROM period WHERE id = 1"},
	}
	var holders []*pgx.Conn
	for _, l := range locks {
		conn := harness.Connect(t, node)
		harness.MustExec(t, conn, "BEGIN; "+l.take)
		holders = append(holders, conn)
	}
	harness.MustExec(t, holders[0], "SAVEPOINT s; DELETE FROM invoice WHERE id = 9; ROLLBACK TO s")
	other := harness.Connect(t, node)
	harness.MustExec(t, other, "SET lock_timeout = '1s'")
	check := func() {
		time.Sleep(10 * time.Second)
		harness.MustExec(t, other, "UPDATE invoice SET total = 1 WHERE id = 9")
		for _, l := range locks {
			requireState(t, other, l.conflict, pgerror.LockNotAvailable)
		}
	}

	first := c.Leader(1)
	first.Kill()
	check()
	first.Start()
	time.Sleep(15 * time.Second)
	c.Network.Split(c.Leader(1).Name)
	check()
	for _, conn := range holders {
		harness.MustExec(t, conn, "COMMIT")
	}
	c.Network.Heal(false)
}

// A transaction loses its lock while its node is cut off, and another one takes that lock. A later leader must not restore it.
func TestInterruptedLockIsNotReclaimed(t *testing.T) {
	for name, missesElection := range map[string]bool{"revoked by the leader": false, "not reclaimed in time": true} {
		t.Run(name, func(t *testing.T) {
			testcluster.Run(t, func(t *testing.T) { testInterruptedLock(t, missesElection) })
		})
	}
}

func testInterruptedLock(t *testing.T, missesElection bool) {
	c := invoiceCluster(t)
	node, leader := nodeWithoutReplica(t, c), c.Leader(1)
	holder := harness.Connect(t, node)
	harness.MustExec(t, holder, "BEGIN; UPDATE invoice SET total = 1 WHERE id = 1")

	c.Network.Split(node.Name)
	if missesElection {
		leader.Kill()
		leader.Start()
	}
	time.Sleep(15 * time.Second)
	harness.MustExec(t, harness.Connect(t, leader), "BEGIN; SELECT FROM invoice WHERE id = 1 FOR UPDATE; COMMIT")
	c.Network.Heal(false)
	time.Sleep(10 * time.Second)

	c.Leader(1).Kill()
	requireState(t, holder, "COMMIT", pgerror.SerializationFailure)
}

// Transactions like those of an ORM keep sending statements while their leader fails.
func TestOpenTransactionsSurviveFailover(t *testing.T) {
	for _, placement := range []string{"auto", "hash"} {
		for _, silent := range []bool{false, true} {
			t.Run(fmt.Sprintf("%s, silent=%t", placement, silent), func(t *testing.T) {
				testcluster.Run(t, func(t *testing.T) { testOpenTransactions(t, placement, silent) })
			})
		}
	}
}

func testOpenTransactions(t *testing.T, placement string, silent bool) {
	const clients = 60
	c := testcluster.Start(t, 6)
	harness.MustExec(t, harness.Connect(t, c.Nodes[0]), fmt.Sprintf(`
		CREATE TABLE customer (id int PRIMARY KEY, purchases int DEFAULT 0) WITH (placement = '%[1]s');
		CREATE TABLE purchase (id serial PRIMARY KEY, customer int REFERENCES customer) WITH (placement = '%[1]s');
		INSERT INTO customer SELECT generate_series(0, %[2]d)`, placement, clients))
	c.Settle()
	leader := c.Leader(1)
	survivors := c.Others(leader)
	var conns []*pgx.Conn
	for id := range clients {
		conns = append(conns, harness.Connect(t, survivors[id%len(survivors)]))
		harness.MustExec(t, conns[id], fmt.Sprintf("BEGIN; INSERT INTO purchase (customer) VALUES (%d)", id))
	}
	var failed atomic.Int64
	var running sync.WaitGroup
	for id, conn := range conns {
		running.Go(func() {
			for _, sql := range []string{
				fmt.Sprintf("UPDATE customer SET purchases = purchases + 2 WHERE id = %d", id),
				fmt.Sprintf("INSERT INTO purchase (customer) VALUES (%d)", id),
				"COMMIT",
			} {
				time.Sleep(time.Duration(35+id) * time.Millisecond)
				if _, err := conn.Exec(t.Context(), sql); err != nil {
					t.Logf("%s: %v", sql, err)
					failed.Add(1)
					return
				}
			}
		})
	}
	time.Sleep(100 * time.Millisecond)
	if silent {
		c.Network.Split(leader.Name)
		defer c.Network.Heal(false)
	} else {
		leader.Kill()
	}
	running.Wait()
	if failed.Load() > clients/20 {
		t.Errorf("%d of %d transactions failed, want at most 5 %%", failed.Load(), clients)
	}
}
