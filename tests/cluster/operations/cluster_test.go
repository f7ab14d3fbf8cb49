//go:build cluster

package operations

import (
	"fmt"
	"os"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/ssmr/ssmr/internal/testhooks/poll"
	"github.com/ssmr/ssmr/tests/lib/harness"
	"github.com/ssmr/ssmr/tests/lib/testcluster"
)

const startLimit = time.Minute

// TestConflictingNodeConfigurations checks that nodes with conflicting configurations do not form a cluster, and that they log
// the reason.
func TestConflictingNodeConfigurations(t *testing.T) {
	for name, c := range map[string]struct {
		args []string
		want string
	}{
		"partitions": {[]string{"--partitions", "7"}, "partitions is"},
		"addresses":  {nil, "cluster.nodes are"},
	} {
		t.Run(name, func(t *testing.T) {
			testcluster.Run(t, func(t *testing.T) {
				cluster := testcluster.Prepare(t, 3)
				n1, n2 := cluster.Nodes[0], cluster.Nodes[1]
				if n2.Configure(c.args...); c.args == nil {
					list := n2.Argument("--cluster-nodes")
					i := strings.Index(list, ",n3=")
					n2.Configure("--cluster-nodes", list[:i]+",n4="+cluster.Network.Addresses(1)[0])
				}
				n1.Start()
				n2.Start()
				// Both nodes log the mismatch. The first to detect it exits, and the other may keep waiting.
				n1.WaitLog(c.want)
				n2.WaitLog(c.want)
				gaveUp := func() bool {
					return strings.Contains(n1.Log(100)+n2.Log(100), "ssmr-server: could not form the cluster: ")
				}
				poll.NoError(t, "one of the nodes exits", func() error {
					if !gaveUp() {
						return fmt.Errorf("their logs are:\n%s\n%s", n1.Log(100), n2.Log(100))
					}
					return nil
				})
			})
		})
	}
}

// TestClusterOfThree performs routine operations on a cluster. It stops a leader while clients write, restarts it,
// and then starts it with an empty data directory.
func TestClusterOfThree(t *testing.T) { testcluster.Run(t, testClusterOfThree) }

func testClusterOfThree(t *testing.T) {
	cluster := testcluster.Start(t, 3, harness.Hash, "--timing-drain", "5s")
	conn := harness.Connect(t, cluster.Nodes[0])
	harness.MustExec(t, conn, "CREATE TABLE t (id int PRIMARY KEY, v int)")
	var leader string
	if err := conn.QueryRow(harness.StepContext(t), "SELECT min(leader) FROM ssmr.partitions").Scan(&leader); err != nil {
		t.Fatal(err)
	}
	i := slices.IndexFunc(cluster.Nodes, func(n *harness.Node) bool { return n.Name == leader })
	stopped, other := cluster.Nodes[i], cluster.Nodes[(i+1)%3]

	// The stopping node transfers its leadership, so writes through another node continue.
	writer := harness.Connect(t, other)
	harness.MustExec(t, writer, "SET statement_timeout = '10s'")
	done := make(chan int, 1)
	stopped.Signal(sigterm)
	go func() { done <- stopped.WaitExit(startLimit) }()
	written := 0
	for ended := false; !ended || written < 50; written++ {
		harness.MustExec(t, writer, "INSERT INTO t VALUES ($1, $1)", written)
		select {
		case code := <-done:
			if ended = true; code != 0 {
				t.Errorf("exit code %d after SIGTERM", code)
			}
		default:
		}
	}
	if strings.Contains(stopped.Log(100), "level=WARN msg=\"stopping") {
		t.Error(stopped.Log(100))
	}
	stopped.Start()
	stopped.WaitReady(startLimit)
	count := -1
	if err := harness.Connect(t, stopped).QueryRow(harness.StepContext(t), "SELECT count(*) FROM t").Scan(&count); err != nil || count != written {
		t.Errorf("%d rows, %v; %d were written", count, err, written)
	}

	// A node whose data directory has lost acknowledged writes is rejected.
	if code := stopped.Terminate(); code != 0 {
		t.Errorf("exit code %d after SIGTERM", code)
	}
	if err := os.RemoveAll(stopped.Dir); err != nil {
		t.Fatal(err)
	}
	stopped.Start()
	stopped.WaitLog("to have a different data directory than")
	if last := stopped.Log(1); !strings.Contains(last, stopped.Dir) {
		t.Errorf("the last line is %q", last)
	}
	harness.MustExec(t, writer, "INSERT INTO t VALUES (-1, -1)")
	if conn, err := stopped.Connect(harness.StepContext(t)); harness.SQLState(err) != "57P03" {
		t.Errorf("a node that was not admitted serves clients: %v, %v", conn, err)
	}
}

// TestMajorityLost checks that statements fail with a clear error if there is no majority, and that the diagnostic
// system views remain readable.
func TestMajorityLost(t *testing.T) { testcluster.Run(t, testMajorityLost) }

func testMajorityLost(t *testing.T) {
	cluster := testcluster.Start(t, 3, harness.Hash, "--timing-leader-wait", "2s")
	left := cluster.Nodes[0]
	conn := harness.Connect(t, left)
	harness.MustExec(t, conn, "CREATE TABLE t (id int PRIMARY KEY, v int)")
	harness.MustExec(t, conn, "CREATE TABLE l (id int PRIMARY KEY, v serial) WITH (placement = 'least_loaded')")
	harness.MustExec(t, conn, "INSERT INTO t SELECT n, n FROM generate_series(1, 20) n")
	harness.MustExec(t, conn, "INSERT INTO l VALUES (1), (2)")
	cluster.Nodes[1].Kill()
	cluster.Nodes[2].Kill()
	// The old leader may still serve reads briefly, because no other leader can have been elected yet.
	poll.Until(t, "reads fail without a majority", func() bool {
		_, err := conn.Exec(harness.StepContext(t), "SELECT * FROM t WHERE id = 1")
		return err != nil
	})

	// unknown also allows 40003, because the write may have reached a Raft log.
	const unavailable, unknown = "57P03", "57P03 40003"
	statements := []struct{ sql, want string }{
		{"SELECT * FROM t WHERE id = 1", unavailable},
		{"SELECT count(*) FROM t", unavailable},
		{"SELECT * FROM l WHERE id = 3", unavailable},
		{"SELECT * FROM ssmr.moves", unavailable},
		{"UPDATE t SET v = v + 1 WHERE id = 1", unknown},
		{"UPDATE t SET v = v + 1", unknown},
		{"DELETE FROM t", unknown},
		{"INSERT INTO t VALUES (100, 1)", unknown},
		{"INSERT INTO l VALUES (100)", unknown},
		{"CREATE TABLE u (id int PRIMARY KEY)", unknown},
		{"ALTER TABLE t ADD COLUMN w int", unknown},
		{"TRUNCATE t", unknown},
		{"DROP TABLE t", unknown},
		{"MOVE t WHERE id = 1 TO PARTITION 2", unknown},
		{"ALTER PARTITION 1 SET (accepting = false)", unknown},
		{"BEGIN; INSERT INTO t VALUES (101, 1); COMMIT", unknown},
		{"BEGIN; SELECT * FROM t FOR UPDATE; COMMIT", unknown},
		{"BEGIN ISOLATION LEVEL SERIALIZABLE READ ONLY; SELECT count(*) FROM t; COMMIT", unavailable},
		{"BEGIN ISOLATION LEVEL SERIALIZABLE; UPDATE t SET v = 0 WHERE id = 1; COMMIT", unknown},
		{"CREATE INDEX ON t (v)", unknown},
		{"CREATE TEMP TABLE u (id int)", unknown},
		{"CREATE VIEW w AS SELECT 1", unknown},
		{"CREATE ROLE somebody", unknown},
		{"GRANT SELECT ON t TO PUBLIC", unknown},
		{"SELECT setval('l_v_seq', 9)", unknown},
		{"SELECT pg_advisory_lock(1)", unavailable},
		{"COPY t TO STDOUT", unavailable},
		{"SELECT * FROM ssmr.locks", ""},
		{"SELECT * FROM ssmr.nodes", ""},
		{"SELECT * FROM ssmr.partitions", ""},
		{"SELECT * FROM ssmr.replicas", ""},
		{"SELECT * FROM ssmr.policies", ""},
	}
	var all sync.WaitGroup
	for _, s := range statements {
		conn := harness.Connect(t, left)
		all.Go(func() {
			_, err := conn.PgConn().Exec(harness.StepContext(t), s.sql).ReadAll()
			if state := harness.SQLState(err); (state == "") != (s.want == "") || !strings.Contains(s.want, state) || err != nil && state == "" {
				t.Errorf("%s: got %v, want %q", s.sql, err, s.want)
			}
		})
	}
	all.Wait()
}

// TestMajorityLostUnderTransactions checks that open transactions get the same errors as new ones when the majority
// is lost, even though they have also lost their snapshots and locks.
func TestMajorityLostUnderTransactions(t *testing.T) {
	testcluster.Run(t, testMajorityLostUnderTransactions)
}

func testMajorityLostUnderTransactions(t *testing.T) {
	cluster := testcluster.Start(t, 3, harness.Hash, "--timing-leader-wait", "2s")
	conn := harness.Connect(t, cluster.Nodes[0])
	harness.MustExec(t, conn, "CREATE TABLE t (id int PRIMARY KEY, v int)")
	harness.MustExec(t, conn, "INSERT INTO t SELECT n, n FROM generate_series(1, 20) n")
	var leader string
	if err := conn.QueryRow(harness.StepContext(t), "SELECT leader FROM ssmr.partitions WHERE partition = 1").Scan(&leader); err != nil {
		t.Fatal(err)
	}
	left := cluster.Nodes[slices.IndexFunc(cluster.Nodes, func(n *harness.Node) bool { return n.Name != leader })]
	open := []struct {
		begin, next, want string
		conn              *pgx.Conn
	}{
		{begin: "BEGIN ISOLATION LEVEL SERIALIZABLE READ ONLY; SELECT count(*) FROM t", next: "SELECT sum(v) FROM t", want: "57P03"},
		{begin: "BEGIN ISOLATION LEVEL SERIALIZABLE READ ONLY; SELECT count(*) FROM t", next: "SELECT * FROM t WHERE id = 1", want: "57P03"},
		{begin: "BEGIN; SELECT * FROM t WHERE id = 2 FOR UPDATE", next: "UPDATE t SET v = 0 WHERE id = 2", want: "57P03"},
		{begin: "BEGIN; SELECT * FROM t WHERE id = 3 FOR UPDATE", next: "COMMIT", want: "57P03 40003"},
		{begin: "BEGIN; UPDATE t SET v = 0 WHERE id = 4", next: "COMMIT", want: "57P03 40003"},
		{begin: "BEGIN ISOLATION LEVEL SERIALIZABLE; SELECT * FROM t WHERE id = 5 FOR UPDATE", next: "UPDATE t SET v = 0 WHERE id = 5", want: "57P03"},
		{begin: "BEGIN ISOLATION LEVEL SERIALIZABLE; UPDATE t SET v = 0 WHERE id = 6", next: "COMMIT", want: "57P03 40003"},
	}
	for i := range open {
		open[i].conn = harness.Connect(t, left)
		harness.MustExec(t, open[i].conn, open[i].begin)
	}
	for _, n := range cluster.Nodes {
		if n != left {
			n.Kill()
		}
	}
	if _, err := harness.Connect(t, left).Exec(harness.StepContext(t), "DELETE FROM t WHERE id = 20"); err == nil { // all leases have expired once this fails
		t.Fatal("a write succeeded without a majority")
	}
	var all sync.WaitGroup
	for _, o := range open {
		all.Go(func() {
			_, err := o.conn.Exec(harness.StepContext(t), o.next)
			if state := harness.SQLState(err); state == "" || !strings.Contains(o.want, state) {
				t.Errorf("%s; %s: got %v, want %q", o.begin, o.next, err, o.want)
			}
		})
	}
	all.Wait()
}
