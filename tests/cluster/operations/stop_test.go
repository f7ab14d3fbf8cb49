//go:build cluster

package operations

import (
	"context"
	"encoding/json"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"

	"github.com/ssmr/ssmr/internal/testhooks/poll"
	"github.com/ssmr/ssmr/tests/lib/harness"
	"github.com/ssmr/ssmr/tests/lib/testcluster"
)

const sigterm = syscall.SIGTERM

// running sends a multi-statement query that ends with last. It returns when the first row arrives, which proves
// that the query is running.
func running(t *testing.T, conn *pgconn.PgConn, last string) *pgconn.MultiResultReader {
	t.Helper()
	results := conn.Exec(harness.StepContext(t), "SELECT generate_series(1, 50000); "+last)
	if !results.NextResult() || !results.ResultReader().NextRow() {
		t.Fatalf("no rows: %v", results.Close())
	}
	return results
}

// TestStopWhileStatementsRun checks that SIGTERM lets a running statement finish, and cancels it when the drain
// period ends. In both cases the exit code must be 0 and acknowledged writes must survive.
func TestStopWhileStatementsRun(t *testing.T) { testcluster.Run(t, testStopWhileStatementsRun) }

func testStopWhileStatementsRun(t *testing.T) {
	node := testcluster.Start(t, 1, "--timing-drain", "20s").Nodes[0]
	harness.MustExec(t, harness.Connect(t, node), "CREATE TABLE t (id int PRIMARY KEY)")
	results := running(t, harness.Connect(t, node).PgConn(), "SELECT pg_sleep(0.5); INSERT INTO t VALUES (1)")
	node.Signal(sigterm)
	if err := results.Close(); err != nil {
		t.Errorf("a statement that had time to finish: %v", err)
	}
	if code := node.WaitExit(startLimit); code != 0 {
		t.Errorf("exit code %d", code)
	}

	node.Configure("--timing-drain", "100ms")
	node.Start()
	node.WaitReady(startLimit)
	results = running(t, harness.Connect(t, node).PgConn(), "SELECT pg_sleep(600)")
	node.Signal(sigterm)
	if state := harness.SQLState(results.Close()); state != "57P01" && state != "57014" {
		t.Errorf("a canceled statement has SQLSTATE %q", state)
	}
	if code := node.WaitExit(startLimit); code != 0 {
		t.Errorf("exit code %d", code)
	}
	node.Start()
	node.WaitReady(startLimit)
	var count int
	if err := harness.Connect(t, node).QueryRow(harness.StepContext(t), "SELECT count(*) FROM t").Scan(&count); err != nil || count != 1 {
		t.Errorf("%d rows, %v after two restarts, want 1", count, err)
	}
}

// TestAcknowledgedWritesSurviveKill checks that acknowledged writes survive a SIGKILL during writes.
func TestAcknowledgedWritesSurviveKill(t *testing.T) {
	t.Parallel()
	node := harness.Start(t, 1).Nodes[0]
	conn := harness.Connect(t, node)
	harness.MustExec(t, conn, "CREATE TABLE t (id int PRIMARY KEY)")
	acknowledged := make(chan int, 1)
	const before = 100
	reached := make(chan struct{})
	go func() {
		n := 0
		for ; ; n++ {
			if n == before {
				close(reached)
			}
			if _, err := conn.Exec(context.Background(), "INSERT INTO t VALUES ($1)", n); err != nil {
				break
			}
		}
		acknowledged <- n
	}()
	select {
	case <-reached:
	case <-time.After(startLimit):
		t.Fatal("writes are not making progress")
	}
	node.Kill()
	want := <-acknowledged
	node.Start()
	node.WaitReady(startLimit)
	var count int
	err := harness.Connect(t, node).QueryRow(harness.StepContext(t), "SELECT count(*) FROM t WHERE id < $1", want).Scan(&count)
	if err != nil || count != want {
		t.Errorf("%d rows, %v; %d were acknowledged", count, err, want)
	}
}

// connectSoon retries connecting until a connection slot is free.
func connectSoon(t *testing.T, n *harness.Node) *pgx.Conn {
	t.Helper()
	var conn *pgx.Conn
	poll.NoError(t, n.Name+" accepts a connection", func() (err error) {
		conn, err = n.Connect(harness.StepContext(t))
		return err
	})
	t.Cleanup(func() { _ = conn.Close(context.Background()) })
	return conn
}

// TestSessions checks the connection limit and cancel requests, and that --log-format json produces only JSON.
func TestSessions(t *testing.T) {
	t.Parallel()
	node := harness.Start(t, 1, "--limits-connections", "3", "--log-format", "json").Nodes[0]
	first, second, third := connectSoon(t, node), connectSoon(t, node), connectSoon(t, node)
	harness.MustExec(t, first, "CREATE USER app") // a superuser would get a reserved connection
	if conn, err := node.ConnectDSN(harness.StepContext(t), node.DSN()+"&user=app"); harness.SQLState(err) != "53300" {
		if err == nil {
			_ = conn.Close(harness.StepContext(t))
		}
		t.Errorf("a connection above the limit: %v", err)
	}
	if err := third.Close(harness.StepContext(t)); err != nil {
		t.Fatal(err)
	}
	connectSoon(t, node) // closing a connection frees its slot

	results := running(t, second.PgConn(), "SELECT pg_sleep(600)")
	if err := second.PgConn().CancelRequest(harness.StepContext(t)); err != nil {
		t.Error(err)
	}
	if err := results.Close(); harness.SQLState(err) != "57014" {
		t.Errorf("a cancelled statement: %v", err)
	}
	harness.MustExec(t, second, "SELECT 1")
	harness.MustExec(t, first, "SELECT 1")
	if _, err := first.Exec(harness.StepContext(t), "SELECT nonsense("); err == nil {
		t.Error("invalid SQL was accepted")
	}
	if code := node.Terminate(); code != 0 {
		t.Errorf("exit code %d", code)
	}
	lines := strings.Split(node.Log(1000), "\n")
	for _, line := range lines {
		if !json.Valid([]byte(line)) {
			t.Errorf("not JSON: %q", line)
		}
	}
	// Warnings about the machine, such as an almost full disk, may precede the first informational message.
	lines = slices.DeleteFunc(lines, func(line string) bool { return strings.Contains(line, `"level":"WARN"`) })
	if len(lines) < 3 || !strings.Contains(lines[0], `"serving clients"`) {
		t.Errorf("log is %q", lines)
	}
}
