//go:build cluster

package scaleout

import (
	"context"
	"fmt"
	"io"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"

	"github.com/ssmr/ssmr/internal/lib/backoff"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/tests/lib/harness"
	"github.com/ssmr/ssmr/tests/lib/testcluster"
)

// A rolling restart and a decommission cause no error except 57P01 between transactions.
func TestStoppingNodeCostsOnlyIdleConnections(t *testing.T) {
	testcluster.Run(t, testStoppingNodeCostsOnlyIdleConnections)
}

func testStoppingNodeCostsOnlyIdleConnections(t *testing.T) {
	a := newAllocatorTest(t, testcluster.Start(t, 3, harness.Hash, "--raft-groups", "2", "--timing-drain", "5m"))
	a.exec(a.Nodes[0], `CREATE TABLE receipt (client int, parent int REFERENCES t DEFERRABLE INITIALLY DEFERRED);
		CREATE TABLE locked (id int PRIMARY KEY);
		CREATE TABLE wide AS SELECT repeat('x', 2000) FROM generate_series(1, 3000)`)
	n4 := a.Join()
	a.Network.SetClientRoundTrip(20 * time.Millisecond)
	ctx, stop := context.WithCancel(t.Context())
	var clients sync.WaitGroup
	defer clients.Wait()
	defer stop()
	var committed atomic.Int64
	for i, n := range a.Nodes {
		clients.Go(func() { committed.Add(writeReceipts(ctx, t, n, i+1)) })
	}

	for _, n := range a.Nodes[:3] {
		t.Log("restart", n.Name)
		stopDuringTransactions(t, n, n4, func() { n.Signal(syscall.SIGTERM) })
		n.Start()
		n.WaitReady(time.Minute)
	}

	name, err := a.query(n4, "SELECT min(leader) FROM ssmr.raft_groups WHERE leader <> 'n4'")
	if err != nil {
		t.Fatal(err)
	}
	for _, n := range a.Nodes {
		if n.Name == name {
			t.Log("decommission", name)
			stopDuringTransactions(t, n, n4, func() { a.exec(n4, "ALTER NODE "+name+" DECOMMISSION") })
		}
	}
	stop()
	clients.Wait()
	conn := harness.Connect(t, n4)
	wantAnswer(t, conn, "SELECT count(*) FROM receipt WHERE client > 0", int(committed.Load()))
	wantAnswer(t, conn, "SELECT count(*) FROM receipt WHERE client = 0", 4*4)
}

// stopDuringTransactions opens transactions on the node n and on another node, calls stop, and completes the transactions
// after n has closed an idle connection. They write four receipts. It returns after n has exited.
func stopDuringTransactions(t *testing.T, n, other *harness.Node, stop func()) {
	const insert = "INSERT INTO receipt VALUES (0, 50)"
	idle, block := harness.Connect(t, n), harness.Connect(t, n)
	harness.MustExec(t, block, "BEGIN; SELECT FROM t WHERE id = 60 FOR UPDATE; SELECT pg_advisory_lock(60);"+insert)
	pipeline := harness.Connect(t, n).PgConn().StartPipeline(t.Context())
	pipeline.SendQueryParams(insert, nil, nil, nil, nil)
	pipeline.SendFlushRequest()
	must(t, pipeline.Flush())
	result, err := pipeline.GetResults()
	must(t, err)
	must(t, result.(*pgconn.ResultReader).Read().Err)
	finishCopy := beginCopy(t, harness.Connect(t, n))

	snapshot, cursor, locker := harness.Connect(t, other), harness.Connect(t, other), harness.Connect(t, other)
	harness.MustExec(t, snapshot, "BEGIN ISOLATION LEVEL REPEATABLE READ READ ONLY; SELECT count(*) FROM t")
	harness.MustExec(t, cursor, "BEGIN; DECLARE c CURSOR FOR TABLE wide; FETCH c")
	harness.MustExec(t, locker, `BEGIN; SELECT FROM t WHERE id BETWEEN 70 AND 90 FOR UPDATE; LOCK locked; SELECT pg_advisory_xact_lock(70);
		DROP TABLE IF EXISTS made; CREATE TABLE made (id int)`)
	serializable := harness.Connect(t, other)
	harness.MustExec(t, serializable, "BEGIN ISOLATION LEVEL SERIALIZABLE; SELECT count(*) FROM wide; SELECT FROM t WHERE id = 95 FOR UPDATE")

	stop()
	awaitDrain(t, idle)
	time.Sleep(time.Second) // a node that did not wait would use this time to exit
	harness.MustExec(t, block, "COMMIT")
	must(t, pipeline.Sync())
	must(t, pipeline.Close())
	must(t, finishCopy())
	awaitDrain(t, block)

	select {
	case <-n.Exited(): // the snapshots may all be on other nodes
	case <-time.After(2 * time.Second):
	}
	wantAnswer(t, snapshot, "SELECT count(*) FROM wide", 3000)
	harness.MustExec(t, snapshot, "COMMIT")
	harness.MustExec(t, cursor, "FETCH ALL c; COMMIT")
	if status := n.WaitExit(2 * time.Minute); status != 0 {
		t.Fatalf("%s exited with status %d, want 0", n.Name, status)
	}
	harness.MustExec(t, serializable, "UPDATE t SET v = v + 1 WHERE id = 95; COMMIT")
	wantAnswer(t, cursor, "SELECT pg_try_advisory_xact_lock(70)::int", 0)
	harness.MustExec(t, locker, "INSERT INTO locked SELECT count(*) FROM locked;"+insert+"; COMMIT")
}

// beginCopy starts to copy one receipt, but sends no data until finish is called.
func beginCopy(t *testing.T, conn *pgx.Conn) (finish func() error) {
	harness.MustExec(t, conn, "BEGIN")
	r, w := io.Pipe()
	done := make(chan error, 1)
	go func() {
		err := harness.CopyFrom(t.Context(), conn.PgConn(), r, "COPY receipt FROM STDIN; COMMIT")
		r.Close()
		done <- err
	}()
	return func() error {
		fmt.Fprint(w, "0\t50\n")
		w.Close()
		return <-done
	}
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// awaitDrain waits until the server closes an idle connection.
func awaitDrain(t *testing.T, conn *pgx.Conn) {
	t.Helper()
	if _, err := conn.WaitForNotification(harness.StepContext(t)); harness.SQLState(err) != pgerror.AdminShutdown {
		t.Fatalf("an idle connection ended with %v, want 57P01", err)
	}
}

// writeReceipts runs transactions on one node until ctx ends, and reconnects whenever the node is available. It returns the
// number of commits.
func writeReceipts(ctx context.Context, t *testing.T, n *harness.Node, client int) (committed int64) {
	statements := []string{
		"BEGIN",
		"SELECT FROM t WHERE id = 10 FOR UPDATE",
		fmt.Sprintf("SELECT pg_advisory_xact_lock(%d)", client),
		fmt.Sprintf("UPDATE t SET v = v + 1 WHERE id IN (%d, 2%[1]d, 3%[1]d)", client),
		"TABLE t",
		fmt.Sprintf("INSERT INTO receipt VALUES (%d, 50)", client),
		"COMMIT",
	}
	for backoff.Sleep(ctx, 100*time.Millisecond) {
		conn, err := n.Connect(ctx)
		if err != nil {
			continue
		}
		for err == nil && backoff.Sleep(ctx, 20*time.Millisecond) {
			for i := 0; i < len(statements) && err == nil; i++ {
				_, err = conn.Exec(harness.StepContext(t), statements[i])
				if err != nil && (i > 0 || harness.SQLState(err) != pgerror.AdminShutdown) {
					t.Errorf("client %d: %s: %v", client, statements[i], err)
				}
			}
			if err == nil {
				committed++
			}
		}
		conn.Close(ctx)
	}
	return committed
}

// A decommission can be canceled while the node drains, and does not wait for a transaction beyond timing.drain.
func TestDrainOfDecommissionEnds(t *testing.T) { testcluster.Run(t, testDrainOfDecommissionEnds) }

func testDrainOfDecommissionEnds(t *testing.T) {
	a := newAllocatorTest(t, testcluster.Start(t, 1, harness.Hash, "--timing-drain", "5m"))
	n1, n2 := a.Nodes[0], a.Join("--timing-drain", "5m")
	idle, block := harness.Connect(t, n2), harness.Connect(t, n2)
	harness.MustExec(t, block, "BEGIN")
	a.exec(n1, "ALTER NODE n2 DECOMMISSION")
	awaitDrain(t, idle)
	a.await(n1, "SELECT state FROM ssmr.allocator WHERE action = 'remove node'", "waiting")
	a.exec(n1, "ALTER NODE n2 RESUME")
	n2.WaitReady(time.Minute)
	harness.MustExec(t, block, "COMMIT")

	restartWith(n2, "--timing-drain", "100ms")
	block = harness.Connect(t, n2)
	harness.MustExec(t, block, "BEGIN")
	a.Remove(n2)
	awaitDrain(t, block)
}
