//go:build cluster

package consistency

import (
	"fmt"
	"sync"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/ssmr/ssmr/tests/lib/harness"
	"github.com/ssmr/ssmr/tests/lib/testcluster"
)

// whileBlocked runs a statement that waits for a lock, and calls release, which must end the wait.
func whileBlocked(t *testing.T, conn *pgx.Conn, sql string, release func()) {
	var waiting sync.WaitGroup
	defer waiting.Wait()
	waiting.Go(func() {
		if _, err := conn.Exec(harness.StepContext(t), sql); err != nil {
			t.Errorf("%s: %v", sql, err)
		}
	})
	time.Sleep(700 * time.Millisecond)
	release()
}

func TestPgLocksShowsBlockers(t *testing.T) { testcluster.Run(t, testPgLocksShowsBlockers) }

func testPgLocksShowsBlockers(t *testing.T) {
	c := testcluster.Start(t, 3)
	c.Settle()
	for i := range c.Nodes {
		holder, waiter, watcher := harness.Connect(t, c.Nodes[i]), harness.Connect(t, c.Nodes[(i+1)%3]), harness.Connect(t, c.Nodes[(i+2)%3])
		for _, sql := range []string{
			"UPDATE t SET n = 1 WHERE id = 1", "DELETE FROM t", "SELECT FROM t FOR SHARE", "BEGIN; UPDATE t SET n = 1 WHERE u = 1; COMMIT",
			"INSERT INTO t VALUES (2, 9)", "INSERT INTO t VALUES (9, 2) ON CONFLICT DO NOTHING", "INSERT INTO child VALUES (1)",
		} {
			answerOf(t, holder, `DROP TABLE IF EXISTS t, child; CREATE TABLE t (id int PRIMARY KEY, u int UNIQUE, n int);
				CREATE TABLE child (id int REFERENCES t); INSERT INTO t VALUES (1, 1)`)
			answerOf(t, holder, "BEGIN; SELECT FROM t FOR UPDATE; INSERT INTO t VALUES (2, 2)")
			whileBlocked(t, waiter, sql, func() {
				wantAnswer(t, watcher, `SELECT w.pid, w.mode, h.pid, h.mode, wait_event FROM pg_locks w JOIN pg_stat_activity USING (pid)
					LEFT JOIN pg_locks h ON h.pid <> w.pid AND (h.locktype, h.database, h.relation, h.tuple, h.transactionid)
						IS NOT DISTINCT FROM (w.locktype, w.database, w.relation, w.tuple, w.transactionid)
					WHERE NOT w.granted -- `+sql,
					fmt.Sprintf("%d ShareLock %d ExclusiveLock transactionid", waiter.PgConn().PID(), holder.PgConn().PID()))
				answerOf(t, holder, "ROLLBACK")
			})
		}
	}
}

func TestActivityShowsOtherWaits(t *testing.T) { testcluster.Run(t, testActivityShowsOtherWaits) }

func testActivityShowsOtherWaits(t *testing.T) {
	c := testcluster.Start(t, 3, "--limits-memory", "256MiB")
	c.Settle()
	waiter, watcher := harness.Connect(t, c.Nodes[0]), harness.Connect(t, c.Nodes[1])
	event := fmt.Sprintf("SELECT coalesce(wait_event_type || ' ' || wait_event, 'none') FROM pg_stat_activity WHERE pid = %d", waiter.PgConn().PID())
	whileBlocked(t, waiter, "SELECT pg_sleep(1)", func() { wantAnswer(t, watcher, event, "Timeout PgSleep") })
	wantAnswer(t, watcher, event, "none")

	// Other sessions fill the budget, until one of them has to wait.
	const hold = "SELECT pg_sleep(5) FROM (SELECT repeat('x', 10000000 + (random() * 2)::int) AS s OFFSET 0) v WHERE length(s) > 0"
	var holders sync.WaitGroup
	defer holders.Wait()
	for range 20 {
		conn := harness.Connect(t, c.Nodes[0])
		holders.Go(func() { _, _ = conn.Exec(harness.StepContext(t), hold) }) // it may fail for lack of memory
	}
	time.Sleep(200 * time.Millisecond)
	wantAnswer(t, watcher, "SELECT DISTINCT wait_event_type, wait_event FROM pg_stat_activity WHERE wait_event <> 'PgSleep'", "IPC Memory")
}
