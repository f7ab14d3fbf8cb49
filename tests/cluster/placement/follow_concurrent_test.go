//go:build cluster

package placement

import (
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/ssmr/ssmr/internal/testhooks/testrand"
	"github.com/ssmr/ssmr/tests/lib/harness"
	"github.com/ssmr/ssmr/tests/lib/testcluster"
)

// startFollowingTables creates four tenants in different partitions. Projects, tasks and notes 1 to 4 belong to them.
func startFollowingTables(t *testing.T) (*harness.Node, *pgx.Conn) {
	node := testcluster.Start(t, 1, harness.Hash, "--raft-groups", "4").Nodes[0]
	conn := harness.Connect(t, node)
	harness.MustExec(t, conn, strings.NewReplacer("$D", "CASCADE", "$U", "CASCADE").Replace(followedTables))
	harness.MustExec(t, conn, "ALTER TABLE tenant SET ('placement.group' = 'id');"+followOptions)
	harness.MustExec(t, conn, `INSERT INTO tenant SELECT generate_series(1, 4);
		INSERT INTO project SELECT id, id FROM tenant; INSERT INTO task SELECT id, id FROM project; INSERT INTO note SELECT id, id FROM task`)
	for id := 1; id <= 4; id++ {
		harness.MustExec(t, conn, fmt.Sprintf("MOVE GROUP tenant WHERE id = %d TO PARTITION %[1]d", id))
	}
	return node, conn
}

// whileLocked starts sql on waiter, commits the holder's transaction once sql waits for a lock, and returns its result.
func whileLocked(t *testing.T, observer, holder, waiter *pgx.Conn, sql string) string {
	t.Helper()
	done := make(chan string, 1)
	go func() { done <- transcript(waiter, sql) }()
	for transcript(observer, "SELECT count(*) FROM ssmr.locks WHERE NOT granted") == "0\n" {
		select {
		case result := <-done:
			t.Fatalf("%s did not wait:\n%s", sql, result)
		case <-time.After(5 * time.Millisecond):
		}
	}
	harness.MustExec(t, holder, "COMMIT")
	return <-done
}

// A statement that waits for a row while its ancestor gets a new parent must find the row in its new placement group.
func TestWaitingForRegroupedRow(t *testing.T) { testcluster.Run(t, testWaitingForRegroupedRow) }

func testWaitingForRegroupedRow(t *testing.T) {
	node, conn := startFollowingTables(t)
	holder, waiter := harness.Connect(t, node), harness.Connect(t, node)
	const reparent = "UPDATE project SET tenant = tenant % 4 + 1 WHERE id = 1"
	for _, c := range []struct{ sql, want string }{
		{"UPDATE task SET n = n + 1 WHERE id = 1", "UPDATE 1\n"},
		{"UPDATE task SET n = n + 1 WHERE project = 1", "UPDATE 1\n"},
		{"UPDATE note SET n = n + 1 WHERE id = 1", "UPDATE 1\n"},
		{"UPDATE note SET n = n + 1 WHERE task = 1", "UPDATE 1\n"},
		{"UPDATE task SET n = (SELECT count(*) FROM tenant) WHERE id = 1", "UPDATE 1\n"},
		{"UPDATE note SET n = (SELECT count(*) FROM tenant) WHERE task = 1", "UPDATE 1\n"},
		{"UPDATE task t SET n = t.n + 1 FROM project p WHERE p.id = t.project AND t.id = 1", "UPDATE 1\n"},
		{"UPDATE note t SET n = t.n + 1 FROM task p WHERE p.id = t.task AND p.project = 1", "UPDATE 1\n"},
		{"INSERT INTO task VALUES (1, 1) ON CONFLICT (id) DO UPDATE SET n = task.n + 1", "INSERT 0 1\n"},
		{"SELECT id FROM task WHERE id = 1 FOR UPDATE", "1\n"},
		{"SELECT id FROM task WHERE project = 1 FOR UPDATE", "1\n"},
		{"SELECT t.id FROM task t JOIN tenant ON tenant.id = t.id WHERE t.id = 1 LIMIT 1 FOR UPDATE OF t", "1\n"},
		{"INSERT INTO note VALUES (5, 1); DELETE FROM note WHERE id = 5", "INSERT 0 1\nDELETE 1\n"},
	} {
		for _, begin := range []string{"", "BEGIN", "BEGIN ISOLATION LEVEL SERIALIZABLE"} {
			harness.MustExec(t, holder, "BEGIN;"+reparent)
			transcript(waiter, begin)
			got := whileLocked(t, conn, holder, waiter, c.sql)
			if got != c.want && !(strings.Contains(begin, "SERIALIZABLE") && strings.HasPrefix(got, "ERROR 40001")) {
				t.Errorf("%s; %s:\n%s", begin, c.sql, got)
			}
			transcript(waiter, "COMMIT")
		}
	}
	for _, begin := range []string{"BEGIN", "BEGIN ISOLATION LEVEL SERIALIZABLE"} { // the new child must move too
		harness.MustExec(t, holder, begin+"; INSERT INTO note VALUES (6, 1)")
		if got := whileLocked(t, conn, holder, waiter, begin+";"+reparent+"; COMMIT"); got != "UPDATE 1\n" {
			t.Errorf("%s; %s:\n%s", begin, reparent, got)
		}
		checkTables(t, conn, begin)
	}
}

// TestConcurrentReparenting re-parents rows while others insert and update their descendants and move the tenants.
func TestConcurrentReparenting(t *testing.T) { testcluster.Run(t, testConcurrentReparenting) }

func testConcurrentReparenting(t *testing.T) {
	node, conn := startFollowingTables(t)
	var updates, inserts atomic.Int64
	var clients sync.WaitGroup
	client := func(count *atomic.Int64, want string, templates ...string) {
		conn := harness.Connect(t, node)
		clients.Go(func() {
			for range 40 {
				sql := strings.NewReplacer("$1", fmt.Sprint(1+testrand.Shared().IntN(4)), "$2", fmt.Sprint(1+testrand.Shared().IntN(4))).Replace(templates[testrand.Shared().IntN(len(templates))])
				if want != "" {
					sql = []string{"", "BEGIN;", "BEGIN ISOLATION LEVEL SERIALIZABLE;"}[testrand.Shared().IntN(3)] + sql + "; COMMIT"
				}
				switch got := transcript(conn, sql); {
				case strings.Contains(got, "ERROR 40001"), strings.Contains(got, "ERROR 40P01"):
					transcript(conn, "ROLLBACK")
				case got != want:
					t.Errorf("%s:\n%s", sql, got)
					return
				default:
					count.Add(1)
				}
			}
		})
	}
	var reparented, moved atomic.Int64
	for range 2 {
		client(&reparented, "UPDATE 1\n", "UPDATE project SET tenant = $1 WHERE id = $2", "UPDATE task SET project = $1 WHERE id = $2")
		client(&updates, "UPDATE 1\n", "UPDATE task SET n = n + 1 WHERE id = $1", "UPDATE task SET n = n + 1 WHERE id + 0 = $1",
			"UPDATE task SET n = n + (SELECT min(id) FROM tenant) WHERE id = $1", "UPDATE task t SET n = t.n + 1 FROM tenant WHERE tenant.id = t.id AND t.id = $1",
			"UPDATE note SET n = n + 1 WHERE task = $1 AND id = $1")
	}
	client(&inserts, "INSERT 0 1\n", "INSERT INTO note VALUES (0, $1)")
	client(&moved, "", "MOVE GROUP tenant WHERE id = $1 TO PARTITION $2")
	clients.Wait()
	checkTables(t, conn, "all transactions")
	got := transcript(conn, "SELECT (SELECT sum(n) FROM task) + sum(n), count(*), (SELECT count(*) FROM task) FROM note")
	if want := fmt.Sprintf("%d|%d|4\n", updates.Load(), 4+inserts.Load()); got != want || reparented.Load() == 0 {
		t.Errorf("got %q after %d re-parentings, want %q", got, reparented.Load(), want)
	}
}
