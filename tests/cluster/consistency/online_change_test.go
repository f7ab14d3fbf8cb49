//go:build cluster

package consistency

import (
	"cmp"
	"fmt"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/ssmr/ssmr/internal/testhooks/poll"
	"github.com/ssmr/ssmr/tests/lib/harness"
	"github.com/ssmr/ssmr/tests/lib/testcluster"
)

// TestOnlineChangesAmongOpenTransactions changes a table on which some transaction is always open, as in a job queue.
func TestOnlineChangesAmongOpenTransactions(t *testing.T) {
	testcluster.Run(t, testOnlineChangesAmongOpenTransactions)
}

func testOnlineChangesAmongOpenTransactions(t *testing.T) {
	const workers, jobTime = 4, 4 * time.Second
	c := testcluster.Start(t, 6)
	c.Settle()
	conn := harness.Connect(t, c.Nodes[5])
	harness.MustExec(t, conn, `CREATE TABLE job (id int PRIMARY KEY, code int, kind int DEFAULT 0);
		INSERT INTO job SELECT g, g FROM generate_series(1, 2500) g;
		CREATE FUNCTION twice(int) RETURNS int IMMUTABLE LANGUAGE plpgsql AS 'BEGIN RETURN 2 * $1; END';
		SELECT pg_advisory_lock(1)`) // as migration tools do

	var stop atomic.Bool
	var stalls atomic.Int64
	var running sync.WaitGroup
	defer running.Wait()
	defer stop.Store(true)
	for i := range workers + 1 {
		worker, pause := harness.Connect(t, c.Nodes[i]), jobTime/2
		if i == workers {
			pause = 300 * time.Millisecond
		}
		// A worker returns to its earlier keys, so a stale entry would be a duplicate.
		flip := fmt.Sprintf("UPDATE job SET code = -code WHERE id = %d", i+1)
		replace := fmt.Sprintf("DELETE FROM job WHERE id = %[1]d; INSERT INTO job VALUES (%[1]d, %[1]d, %[1]d) ON CONFLICT DO NOTHING", i+100)
		running.Go(func() {
			for start := time.Now(); !stop.Load(); {
				for step, sql := range []string{"BEGIN; " + flip, replace + ";" + flip, flip + "; COMMIT"} {
					if step > 0 {
						time.Sleep(pause - time.Since(start)%pause) // a stall must not synchronize the workers
					}
					began := time.Now()
					if _, err := worker.Exec(t.Context(), sql); err != nil {
						t.Errorf("%s: %v", sql, err)
						_, _ = worker.Exec(t.Context(), "ROLLBACK")
						return
					}
					if time.Since(began) > time.Second {
						stalls.Add(1)
					}
				}
			}
		})
		time.Sleep(jobTime / 2 / workers)
	}

	for _, change := range []struct {
		sql, code string
		stalls    int64
	}{
		{sql: "CREATE INDEX CONCURRENTLY plain ON job (code)"},
		{sql: "CREATE UNIQUE INDEX CONCURRENTLY key ON job (code)"},
		{sql: "CREATE INDEX CONCURRENTLY computed ON job (md5(code::text))"},
		{sql: "DROP INDEX CONCURRENTLY computed"},
		{sql: "CREATE INDEX CONCURRENTLY computed ON job (twice(code))"},
		{sql: "ALTER TABLE job SET (placement = 'hash')", stalls: workers + 1}, // each client pauses once
		{sql: "CREATE UNIQUE INDEX CONCURRENTLY broken ON job (kind)", code: "23505"},
		{sql: "DROP INDEX CONCURRENTLY key"},
		{sql: "CREATE INDEX CONCURRENTLY everywhere ON job (code) WITH (scope = 'global')"},
	} {
		began := time.Now()
		harness.MustExec(t, conn, "SET statement_timeout = '60s'")
		wantSQLState(t, conn, change.code, change.sql)
		t.Logf("%s took %s", change.sql, time.Since(began))
		time.Sleep(time.Second)
		if got := stalls.Swap(0); got > change.stalls {
			t.Errorf("%s has stalled %d statements, want at most %d", change.sql, got, change.stalls)
		}
		wantConsistent(t, conn, "job")
	}
	if got := count(t, c.Nodes[0], "SELECT count(*) FROM pg_index WHERE indrelid = 'job'::regclass"); got != 4 {
		t.Errorf("%d indexes are left, want 4", got)
	}

	writer := harness.Connect(t, c.Nodes[0])
	harness.MustExec(t, writer, "BEGIN; DELETE FROM job WHERE id = 999")
	done := waiting(t, c.Nodes[0], writer, "SELECT pg_advisory_xact_lock(1)", "SELECT count(*) FROM pg_locks WHERE NOT granted")
	_, err := conn.Exec(t.Context(), "DROP INDEX CONCURRENTLY plain")
	harness.MustExec(t, conn, "SELECT pg_advisory_unlock(1)")
	if err = cmp.Or(<-done, err); harness.SQLState(err) != "40P01" {
		t.Errorf("a wait cycle through an advisory lock: %v, want 40P01", err)
	}
}

// TestConcurrentBuildFencesUnreachableWriter hides a transaction from the session that waits for it.
func TestConcurrentBuildFencesUnreachableWriter(t *testing.T) {
	testcluster.Run(t, testConcurrentBuildFencesUnreachableWriter)
}

func testConcurrentBuildFencesUnreachableWriter(t *testing.T) {
	c := testcluster.Start(t, 3, "--cluster-leadership", "stay")
	c.Settle()
	followers := c.Others(c.Leader(1))
	builder, writer := harness.Connect(t, followers[0]), harness.Connect(t, followers[1])
	harness.MustExec(t, builder, "CREATE TABLE item (id int PRIMARY KEY, code int); INSERT INTO item VALUES (1, 1)")
	harness.MustExec(t, writer, "BEGIN; INSERT INTO item VALUES (2, 1)")
	c.Network.Cut(followers[0].Name, followers[1].Name)
	c.Network.Block(c.Leader(1).Name, followers[1].Name) // it would relay
	harness.MustExec(t, builder, "CREATE UNIQUE INDEX CONCURRENTLY ON item (code)")
	if _, err := writer.Exec(t.Context(), "COMMIT"); err == nil {
		t.Error("a duplicate key was committed")
	}
	wantConsistent(t, builder, "item")
}

func TestInterruptedConcurrentDrop(t *testing.T) { testcluster.Run(t, testInterruptedConcurrentDrop) }

func testInterruptedConcurrentDrop(t *testing.T) {
	node := testcluster.Start(t, 1).Nodes[0]
	conn := harness.Connect(t, node)
	others := []*pgx.Conn{harness.Connect(t, node), harness.Connect(t, node)}
	harness.MustExec(t, conn, "CREATE TABLE item (id int PRIMARY KEY, code int); INSERT INTO item VALUES (0, 1), (1, 2)")
	harness.MustExec(t, conn, "CREATE UNIQUE INDEX key ON item (code); SET lock_timeout = '3s'")
	begin := func(i int) {
		harness.MustExec(t, others[i%2], fmt.Sprintf("BEGIN; UPDATE item SET code = code + 2 WHERE id = %d", i%2))
	}
	for steps, want := range []struct {
		code string
		left int
	}{{"55P03", 1}, {"55P03", 1}, {"40003", 1}, {"40003", 0}} {
		begin(0)
		done := waiting(t, node, conn, "DROP INDEX CONCURRENTLY key", "SELECT count(*) FROM pg_locks WHERE NOT granted")
		for i := range steps {
			begin(i + 1)
			harness.MustExec(t, others[i%2], "COMMIT")
			time.Sleep(time.Second)
		}
		if err := <-done; harness.SQLState(err) != want.code {
			t.Errorf("after %d steps: %v, want %s", steps, err, want.code)
		}
		harness.MustExec(t, others[steps%2], "UPDATE item SET code = code + 2; COMMIT")
		poll.Until(t, "no index is invalid", func() bool { return count(t, node, "SELECT count(*) FROM pg_index WHERE NOT indisvalid") == 0 })
		if left := count(t, node, "SELECT count(*) FROM pg_class WHERE relname = 'key'"); left != want.left {
			t.Fatalf("after %d steps, %d indexes are left, want %d", steps, left, want.left)
		}
		wantConsistent(t, conn, "item")
	}
}

// TestUndoneWritesKeepNoOldDescriptor lets a transaction lose its table lock with a savepoint, so that no step waits for it.
func TestUndoneWritesKeepNoOldDescriptor(t *testing.T) {
	testcluster.Run(t, testUndoneWritesKeepNoOldDescriptor)
}

func testUndoneWritesKeepNoOldDescriptor(t *testing.T) {
	node := testcluster.Start(t, 1).Nodes[0]
	builder, awaited, late := harness.Connect(t, node), harness.Connect(t, node), harness.Connect(t, node)
	harness.MustExec(t, builder, "CREATE TABLE item (id int PRIMARY KEY, code int); INSERT INTO item VALUES (1, 1), (2, 2)")
	harness.MustExec(t, late, "BEGIN; SAVEPOINT p; UPDATE item SET code = 3 WHERE id = 1; ROLLBACK TO p")
	harness.MustExec(t, builder, "CREATE INDEX CONCURRENTLY plain ON item (code)")
	harness.MustExec(t, awaited, "BEGIN; DELETE FROM item WHERE id = 2")
	done := waiting(t, node, builder, "DROP INDEX CONCURRENTLY plain", "SELECT count(*) FROM pg_locks WHERE NOT granted")
	harness.MustExec(t, late, "SELECT FROM item FOR UPDATE SKIP LOCKED; UPDATE item SET code = 4 WHERE id = 1")
	harness.MustExec(t, awaited, "COMMIT")
	if err := <-done; err != nil {
		t.Fatal(err)
	}
	harness.MustExec(t, late, "COMMIT")
}
