//go:build cluster

package placement

import (
	"fmt"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/ssmr/ssmr/internal/testhooks/poll"
	"github.com/ssmr/ssmr/internal/testhooks/testrand"
	"github.com/ssmr/ssmr/tests/lib/harness"
	"github.com/ssmr/ssmr/tests/lib/testcluster"
)

// TestReferenceApplicationStaysInOnePartition checks that placement alone makes the unchanged reference application
// single-partition, at both isolation levels, and also after its tenants have moved and its node has restarted.
func TestReferenceApplicationStaysInOnePartition(t *testing.T) {
	testcluster.Run(t, testReferenceApplicationStaysInOnePartition)
}

func testReferenceApplicationStaysInOnePartition(t *testing.T) {
	node := testcluster.Start(t, 1, harness.Hash, "--raft-groups", "4").Nodes[0]
	conn := harness.Connect(t, node)
	apply := func(script string) {
		t.Helper()
		if err := Apply(t.Context(), conn, script); err != nil {
			t.Fatal(err)
		}
	}
	const projects = Tenants * ProjectsPerTenant
	committed := 0
	share := func(n int) float64 {
		t.Helper()
		share, err := SinglePartitionShare(t.Context(), conn, func() (err error) {
			for i := 0; i < n && err == nil; i++ {
				err = Run(t.Context(), conn, Transaction(1+testrand.Shared().IntN(projects)))
			}
			return err
		})
		if err != nil {
			t.Fatal(err)
		}
		committed += n
		return share
	}
	wantLocal := func(when string) {
		t.Helper()
		for _, level := range []string{"read committed", "serializable"} {
			harness.MustExec(t, conn, "SET default_transaction_isolation = '"+level+"'")
			if got := share(100); got < 95 {
				t.Errorf("%s, at %s: %.0f %% of the transactions are single-partition", when, level, got)
			}
		}
	}

	apply(Schema)
	if got := share(40); got > 30 {
		t.Errorf("without placement, %.0f %% of the transactions count as single-partition", got)
	}
	apply(Statements)
	wantLocal("after the statements")
	for p := 1; p <= 4; p++ {
		apply(fmt.Sprintf("MOVE GROUP tenants WHERE id %% 4 = %d TO PARTITION %d", p-1, p))
	}
	wantLocal("after the moves")

	node.Terminate()
	node.Start()
	node.WaitReady(time.Minute)
	conn = harness.Connect(t, node)
	share(1) // its misses make the node load the hints
	poll.Until(t, "the node loads hints", func() bool {
		return count(t, conn, "SELECT sum(value) FROM ssmr.counters WHERE name = 'group_hint_loads'") != 0
	})
	wantLocal("after a restart")

	if updates, comments := count(t, conn, "SELECT sum(n) FROM project"), count(t, conn, "SELECT count(*) FROM comment WHERE body = 'hello'"); updates != committed || comments != committed {
		t.Errorf("%d transactions left %d updates and %d comments", committed, updates, comments)
	}
	checkOtherStatements(t, conn)
	checkParentLock(t, conn, harness.Connect(t, node))
}

// checkParentLock checks that a foreign key check blocks the same statements as in PostgreSQL.
func checkParentLock(t *testing.T, conn, other *pgx.Conn) {
	harness.MustExec(t, conn, "BEGIN; INSERT INTO comment (task_id, author_id) VALUES (61, 7)")
	harness.MustExec(t, other, "UPDATE task SET title = 'z' WHERE id = 61")
	harness.MustExec(t, other, "UPDATE task SET status_id = 3 WHERE id = 61")
	harness.MustExec(t, other, "SET lock_timeout = '100ms'")
	for _, sql := range []string{"DELETE FROM task WHERE id = 61", "DELETE FROM project WHERE id = 7", "SELECT FROM task WHERE id = 61 FOR UPDATE"} {
		if _, err := other.Exec(t.Context(), sql); harness.SQLState(err) != "55P03" {
			t.Errorf("%s: %v, want a lock timeout", sql, err)
		}
	}
	harness.MustExec(t, conn, "COMMIT")
}

// checkOtherStatements checks the statements that an ORM sends for associations. Project 7 has the tasks 61 to 70.
func checkOtherStatements(t *testing.T, conn *pgx.Conn) {
	harness.MustExec(t, conn, "ANALYZE") // without statistics, a join on this node may scan a whole table
	for _, sql := range []string{
		"SELECT * FROM task WHERE id = 61",
		"SELECT * FROM task WHERE id IN (61, 62, 63)",
		"SELECT * FROM task WHERE id = 61 FOR UPDATE",
		"SELECT * FROM project WHERE tenant_id = 2",
		"SELECT * FROM task WHERE project_id = 7 ORDER BY id LIMIT 5",
		"SELECT count(*) FROM comment WHERE task_id IN (61, 62)",
		"SELECT p.name, t.title FROM task t JOIN project p ON p.id = t.project_id WHERE t.id = 61",
		"SELECT t.title, c.body FROM task t JOIN comment c ON c.task_id = t.id WHERE t.project_id = 7",
		"SELECT t.title, s.name FROM task t JOIN status s ON s.id = t.status_id WHERE t.id = 61",
		"UPDATE task SET title = 'x' WHERE project_id = 7",
		"UPDATE task SET title = 'y', project_id = 7, status_id = 2 WHERE id = 61",
	} {
		for _, statements := range [][]string{{sql}, {"BEGIN ISOLATION LEVEL READ COMMITTED", sql, "COMMIT"}, {"BEGIN ISOLATION LEVEL SERIALIZABLE", sql, "COMMIT"}} {
			var share float64
			for range 2 { // the first run teaches the node the hints
				var err error
				if share, err = SinglePartitionShare(t.Context(), conn, func() error { return Run(t.Context(), conn, statements) }); err != nil {
					t.Fatal(err)
				}
			}
			if share != 100 {
				t.Errorf("%q is not single-partition", statements)
			}
		}
	}
}

func count(t *testing.T, conn *pgx.Conn, sql string) (n int) {
	t.Helper()
	if err := conn.QueryRow(t.Context(), sql).Scan(&n); err != nil {
		t.Fatalf("%s: %v", sql, err)
	}
	return n
}
