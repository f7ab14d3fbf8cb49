//go:build cluster

package scaleout

import (
	"encoding/binary"
	"fmt"
	"io"
	"testing"

	"github.com/jackc/pgx/v5"

	"github.com/ssmr/ssmr/tests/lib/harness"
	"github.com/ssmr/ssmr/tests/lib/testcluster"
)

// sendCancelRequest sends a CancelRequest to a node, and waits until the node has handled it.
func sendCancelRequest(t *testing.T, n *harness.Node, pid, key uint32) {
	t.Helper()
	conn, err := n.Dial(t.Context(), "tcp", n.SQL)
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	if err := binary.Write(conn, binary.BigEndian, []uint32{16, 80877102, pid, key}); err != nil {
		t.Fatal(err)
	}
	_, _ = io.Copy(io.Discard, conn)
}

// The sessions of a node without replicas can be canceled through other nodes, and their deadlocks are detected. Their
// temporary tables are dropped after the node has been killed and removed.
func TestSessionsOfNodeWithoutReplicas(t *testing.T) {
	testcluster.Run(t, testSessionsOfNodeWithoutReplicas)
}

func testSessionsOfNodeWithoutReplicas(t *testing.T) {
	cluster := testcluster.Start(t, 3, harness.Hash, "--raft-groups", "2")
	n1 := cluster.Nodes[0]
	harness.MustExec(t, harness.Connect(t, n1), "ALTER CLUSTER SET (allocator = 'paused')")
	n4 := cluster.Join()
	conn, other := harness.Connect(t, n4), harness.Connect(t, n1)
	pid, key := conn.PgConn().PID(), binary.BigEndian.Uint32(conn.PgConn().SecretKey())
	states := make(chan string, 2)
	go func() {
		_, err := conn.Exec(t.Context(), "SELECT pg_sleep(600)")
		states <- harness.SQLState(err)
	}()
	sleeping := fmt.Sprintf("SELECT state FROM pg_stat_activity WHERE pid = %d", pid)
	awaitAnswer(t, n1, sleeping, "active")
	sendCancelRequest(t, n1, pid, key+1)
	awaitAnswer(t, n1, sleeping, "active")
	sendCancelRequest(t, n1, pid, key)
	awaitAnswer(t, n1, sleeping, "idle")
	if state := <-states; state != "57014" {
		t.Errorf("the canceled statement returned %q", state)
	}

	harness.MustExec(t, conn, "CREATE TABLE t (id int PRIMARY KEY); INSERT INTO t SELECT generate_series(1, 100)")
	harness.RequireSpread(t, conn, "t")
	harness.MustExec(t, conn, "BEGIN; SELECT FROM t WHERE _partition = 1 FOR UPDATE")
	harness.MustExec(t, other, "BEGIN; SELECT FROM t WHERE _partition <> 1 FOR UPDATE")
	for _, c := range []*pgx.Conn{conn, other} {
		go func() {
			_, err := c.Exec(harness.StepContext(t), "SELECT FROM t FOR UPDATE")
			_, _ = c.Exec(t.Context(), "ROLLBACK")
			states <- harness.SQLState(err)
		}()
	}
	if got := <-states + <-states; got != "40P01" {
		t.Errorf("the deadlock returned %q", got)
	}

	harness.MustExec(t, conn, "CREATE TEMPORARY TABLE scratch (id int)")
	harness.MustExec(t, conn, "SELECT pg_advisory_lock(1)")
	n4.Kill()
	harness.MustExec(t, other, "ALTER CLUSTER SET (allocator = 'on')")
	harness.MustExec(t, other, "ALTER NODE n4 DECOMMISSION")
	awaitAnswer(t, n1, "pg_try_advisory_lock(1)", "true")
	awaitAnswer(t, n1, "SELECT count(*) FROM pg_namespace WHERE nspname LIKE 'pg_temp%'", "0")
}
