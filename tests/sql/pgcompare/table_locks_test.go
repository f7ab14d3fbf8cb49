//go:build integration

package pgcompare

import (
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/ssmr/ssmr/internal/sql/lockmode"
	"github.com/ssmr/ssmr/internal/testhooks/poll"
	"github.com/ssmr/ssmr/tests/lib/harness"
)

const lockedSchema = `DROP SCHEMA public CASCADE; CREATE SCHEMA public;
	CREATE TABLE owner (id int PRIMARY KEY); CREATE TABLE t (id int PRIMARY KEY, n int, owner int) %s;
	CREATE TABLE child (id int, t int REFERENCES t);
	INSERT INTO owner VALUES (1); INSERT INTO t VALUES (1, 1, 1), (2, 2, 1);
	ALTER TABLE t ADD CONSTRAINT positive CHECK (n > 0) NOT VALID, ADD CONSTRAINT owned FOREIGN KEY (owner) REFERENCES owner NOT VALID;
	CREATE FUNCTION twice() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN NEW.n = 2 * NEW.n; RETURN NEW; END';
	CREATE MATERIALIZED VIEW summary AS SELECT id FROM owner; CREATE UNIQUE INDEX ON summary (id)`

// ordinaryStatements take the three weak lock modes on t, directly or through a foreign key.
var ordinaryStatements = []string{
	"SELECT n FROM t WHERE id = 1",
	"SELECT n FROM t WHERE id = 1 FOR UPDATE",
	"INSERT INTO child VALUES (1, 1)",
	"UPDATE t SET n = n + 10 WHERE id = 2 RETURNING n",
}

// lightChanges do not conflict with the readers of t.
var lightChanges = []string{
	"CREATE INDEX ON t (n)",
	"CREATE UNIQUE INDEX ON t (n)",
	"CREATE TABLE note (t int REFERENCES t)",
	"ALTER TABLE t ADD FOREIGN KEY (owner) REFERENCES owner",
	"CREATE TRIGGER twice BEFORE UPDATE ON t FOR EACH ROW EXECUTE FUNCTION twice()",
	"ALTER TABLE t VALIDATE CONSTRAINT positive",
	"ALTER TABLE t VALIDATE CONSTRAINT owned",
}

// lockedPlacements are options of t.
var lockedPlacements = []string{"", "WITH (placement = 'replicated')", "WITH (placement = 'least_loaded', 'placement.group' = 'id')"}

// lockSessions are three sessions and an observer on one system.
type lockSessions struct {
	sessions
	conns map[byte]*pgconn.PgConn
}

// play executes steps such as "A COMMIT", and returns which of them waited for a lock, and their results. A step that waits
// continues in the background until its session's next step. All transactions are rolled back at the end.
func (s lockSessions) play(steps ...string) string {
	steps = append(slices.Clip(steps), "A ROLLBACK", "B ROLLBACK", "C ROLLBACK")
	results, waited := make([]string, len(steps)), make([]bool, len(steps))
	running := make(map[byte]chan struct{})
	for i, step := range steps {
		if done := running[step[0]]; done != nil {
			<-done
		}
		conn, done := s.conns[step[0]], make(chan struct{})
		running[step[0]] = done
		go func() {
			defer close(done)
			o, err := run(conn, step[2:])
			results[i] = fmt.Sprint(o.Rows, o.Code, err)
		}()
		for ended := false; !ended && !waited[i]; {
			select {
			case <-done:
				ended = true
			case <-time.After(5 * time.Millisecond):
				waited[i] = !strings.Contains(step, "NOWAIT") && s.isBlocked(conn.PID())
			}
		}
	}
	return fmt.Sprint(waited, results)
}

// isBlocked reports whether another session blocks a session's request for a table lock.
func (s lockSessions) isBlocked(pid uint32) bool {
	const query = "SELECT 1 FROM pg_locks WHERE pid = %d AND locktype = 'relation' AND NOT granted AND pg_blocking_pids(pid) <> '{}'"
	return len(s.must(s.observer, fmt.Sprintf(query, pid)).Rows) > 0
}

// lockComparison plays the same steps on both systems. On ssmr, each session is on another node.
type lockComparison struct {
	t            *testing.T
	ours, theirs lockSessions
}

func (c lockComparison) reset(options string) {
	c.ours.must(c.ours.observer, fmt.Sprintf(lockedSchema, options))
	c.theirs.must(c.theirs.observer, fmt.Sprintf(lockedSchema, ""))
}

func (c lockComparison) compare(steps ...string) {
	c.t.Helper()
	if got, want := c.ours.play(steps...), c.theirs.play(steps...); got != want {
		c.t.Errorf("%s\n  ssmr:       %s\n  PostgreSQL: %s", strings.Join(steps, "\n"), got, want)
	}
}

// TestTableLocksMatchPostgres compares the waits and results of overlapping table locks, schema changes and ordinary statements.
func TestTableLocksMatchPostgres(t *testing.T) {
	nodes := harness.Start(t, 3, harness.Hash).Nodes
	postgres := fmt.Sprintf("postgres://postgres@%s/postgres?sslmode=disable", harness.StartPostgres(t, 1))
	connect := func(a, b, c string) lockSessions {
		return lockSessions{sessions{t: t, observer: dial(t, c)}, map[byte]*pgconn.PgConn{'A': dial(t, a), 'B': dial(t, b), 'C': dial(t, c)}}
	}
	c := lockComparison{t, connect(nodes[0].DSN(), nodes[1].DSN(), nodes[2].DSN()), connect(postgres, postgres, postgres)}
	c.explicitLocks()
	c.runningStatements()
	c.lightChanges()
	c.olderSnapshots()
	c.hiddenColumns()
	c.upgrades()
	c.acknowledgedChanges()
}

func (c lockComparison) explicitLocks() {
	const shown = "C SELECT mode, granted FROM pg_locks WHERE relation = 't'::regclass AND locktype = 'relation' ORDER BY 2, 1"
	c.reset("")
	for mode := range lockmode.Count {
		lock := fmt.Sprintf("BEGIN; LOCK t IN %s MODE", mode)
		for other := range lockmode.Count {
			c.compare("A "+lock, fmt.Sprintf("B BEGIN; LOCK t IN %s MODE NOWAIT", other))
		}
		for _, statement := range ordinaryStatements {
			c.compare("A "+lock, "B BEGIN; "+statement, shown, "A COMMIT", "B COMMIT")
			c.compare("A BEGIN; "+statement, "B "+lock, shown, "A COMMIT", "B COMMIT")
		}
	}
	c.compare("A BEGIN; LOCK t", "B SELECT FROM t", "C UPDATE t SET n = n + 1 WHERE id = 1")
	c.compare("A BEGIN; LOCK t IN SHARE MODE; SAVEPOINT p; LOCK t; ROLLBACK TO p", "B BEGIN; SELECT FROM t FOR UPDATE", "B UPDATE t SET n = n + 1", "A COMMIT")
	c.compare("A BEGIN; LOCK t", "A SELECT 1 / 0", "B SELECT FROM t")
	c.compare("A BEGIN; SAVEPOINT p; LOCK t; ROLLBACK TO p", "B UPDATE t SET n = n + 1", "A LOCK t; COMMIT")
	c.compare("A BEGIN; SAVEPOINT p; UPDATE t SET n = n + 1; ROLLBACK TO p", "B BEGIN; LOCK t IN EXCLUSIVE MODE")
	c.compare("A BEGIN; SELECT FROM t", "B BEGIN; LOCK t", "A UPDATE t SET n = n + 1; LOCK t", "C BEGIN; SELECT FROM t")
	c.compare("A BEGIN ISOLATION LEVEL REPEATABLE READ READ ONLY; LOCK t", "B INSERT INTO owner VALUES (2)", "A SELECT count(*) FROM owner")

	const share, update = " BEGIN; LOCK t IN SHARE MODE", " UPDATE t SET n = 1; ROLLBACK"
	if got := c.ours.play("A"+share, "B"+share, "A"+update, "B"+update); strings.Count(got, "40P01") != 1 {
		c.t.Errorf("two holders of SHARE that update: %s, want one deadlock error", got)
	}
}

// runningStatements locks a table that a statement outside a transaction block is using.
func (c lockComparison) runningStatements() {
	for _, s := range []lockSessions{c.theirs, c.ours} {
		for _, sql := range []string{"SELECT pg_sleep(600) FROM t", "INSERT INTO child SELECT 1, length(pg_sleep(600)::text) FROM t"} {
			a, b := s.conns['A'], s.conns['B']
			await := func(format string, args ...any) {
				query := fmt.Sprintf(format, args...)
				poll.Until(c.t, query, func() bool { return len(s.must(s.observer, query).Rows) > 0 })
			}
			var running sync.WaitGroup
			running.Go(func() { run(a, sql) })
			await("SELECT 1 FROM pg_locks WHERE pid = %d AND relation = 't'::regclass AND mode = 'AccessShareLock' AND granted", a.PID())
			running.Go(func() { run(b, "BEGIN; LOCK t") })
			await("SELECT 1 WHERE pg_blocking_pids(%d) = '{%d}'", b.PID(), a.PID())
			await("SELECT 1 FROM pg_stat_activity WHERE pid = %d AND wait_event_type = 'Lock' AND wait_event = 'relation'", b.PID())
			s.must(s.observer, fmt.Sprintf("SELECT pg_cancel_backend(%d)", a.PID()))
			running.Wait()
			s.must(b, "SELECT FROM t; COMMIT")
		}
	}
}

func (c lockComparison) lightChanges() {
	const read = "SELECT n FROM t WHERE id = 1; SELECT id FROM t WHERE n = 2"
	for i, change := range lightChanges {
		c.reset(lockedPlacements[i%3])
		for _, statement := range ordinaryStatements {
			c.compare("A BEGIN; "+change, "B BEGIN; "+statement, "A ROLLBACK", "B COMMIT")
		}
		c.compare("A BEGIN; "+ordinaryStatements[3], "B BEGIN; "+change, "A COMMIT", "B COMMIT")
		for n, level := range []string{"READ COMMITTED", "SERIALIZABLE"} {
			c.reset(lockedPlacements[(i+n+1)%3])
			c.compare("A BEGIN ISOLATION LEVEL "+level+"; "+read+" FOR UPDATE; INSERT INTO child VALUES (1, 1)",
				"C BEGIN ISOLATION LEVEL REPEATABLE READ READ ONLY; "+read,
				"B BEGIN; "+change, "A "+read, "C "+read, "B COMMIT", "A "+read, "C "+read,
				"A "+ordinaryStatements[3], "A COMMIT", "B SELECT id FROM t WHERE n IN (12, 24)")
		}
		c.reset(lockedPlacements[i%3])
		c.compare("A BEGIN ISOLATION LEVEL SERIALIZABLE; "+read+" FOR SHARE; INSERT INTO child VALUES (1, 1)",
			"C BEGIN ISOLATION LEVEL REPEATABLE READ READ ONLY; SELECT FROM child", "B "+change, "A COMMIT", "C "+read)
	}
	for _, change := range []string{"CREATE INDEX CONCURRENTLY later ON t (n)", "DROP INDEX CONCURRENTLY later"} {
		const want = "[false true false false"
		if got := c.ours.play("A BEGIN; UPDATE t SET n = n WHERE id = 1", "B "+change, "C BEGIN; "+ordinaryStatements[3]+"; COMMIT"); !strings.HasPrefix(got, want) {
			c.t.Errorf("a write while %s waits: %s, want the waits %s", change, got, want)
		}
	}
	const refresh, summary = " REFRESH MATERIALIZED VIEW CONCURRENTLY summary", " SELECT * FROM summary ORDER BY 1"
	c.compare("C BEGIN;"+summary, "A BEGIN; INSERT INTO owner VALUES (2);"+refresh, "C"+summary, "B BEGIN;"+refresh, "A COMMIT", "B ROLLBACK", "C"+summary)
}

// olderSnapshots writes a table that was changed after the transaction's snapshot, with and without an earlier read.
func (c lockComparison) olderSnapshots() {
	for i, change := range lightChanges {
		for n, first := range []string{"SELECT", "SELECT FROM t WHERE id = 1 FOR UPDATE"} {
			c.reset(lockedPlacements[(i+n)%3])
			c.compare("A BEGIN ISOLATION LEVEL REPEATABLE READ; "+first, "B INSERT INTO t VALUES (3, 3, 1)", "B "+change,
				"A SELECT id FROM t WHERE n IN (2, 3)", "A UPDATE t SET n = 7 WHERE n = 2 RETURNING n", "A DELETE FROM t WHERE id = 1",
				"A INSERT INTO t VALUES (4, 1, 1), (5, 7, 1) ON CONFLICT DO NOTHING; INSERT INTO child VALUES (1, 2)",
				"A SELECT id FROM t WHERE n = 7 ORDER BY id FOR UPDATE", "A SAVEPOINT p; INSERT INTO t VALUES (6, 3, 1)",
				"A ROLLBACK TO p; COMMIT", "B SELECT id, n FROM t WHERE n IN (1, 2, 3, 7, 14) ORDER BY id")
		}
	}
}

// hiddenColumns reads a table while indexes add columns to it, which shifts the system columns and those of joined tables.
func (c lockComparison) hiddenColumns() {
	const (
		index = "A BEGIN; CREATE INDEX ON t (md5(n::text)); CREATE INDEX ON t USING gin ((ARRAY[n]))"
		read  = ` SELECT (SELECT count(xmin) FROM t WHERE xmin IS NOT NULL), (SELECT sum(a.n + b.n) FROM t a JOIN t b USING (id)),
			(SELECT t::text FROM t WHERE md5(n::text) = md5('2')), (SELECT id FROM t WHERE ARRAY[n] @> '{1}')`
	)
	for i, level := range []string{"READ COMMITTED", "SERIALIZABLE", "REPEATABLE READ"} {
		for n := range 2 {
			c.reset(lockedPlacements[(i+n)%3])
			c.compare("B BEGIN ISOLATION LEVEL "+level+";"+read, index, "A"+read, "B"+read, "C BEGIN ISOLATION LEVEL REPEATABLE READ;"+read,
				"A ROLLBACK", "C"+read, index, "C"+read, "A COMMIT", "B"+read, "C"+read,
				"B INSERT INTO t VALUES (3, 3, 1);"+read, "B COMMIT", "A SELECT id FROM t WHERE md5(n::text) = md5('3')")
		}
	}
}

// upgrades follows a light schema change with a heavier one.
func (c lockComparison) upgrades() {
	for _, heavy := range []string{"ALTER TABLE t ADD more int DEFAULT 7", "TRUNCATE t CASCADE", "DROP TABLE t CASCADE", "ALTER TABLE t ALTER id TYPE bigint"} {
		for _, end := range []string{"COMMIT", "ROLLBACK", "ROLLBACK TO p; UPDATE t SET n = n; COMMIT"} {
			c.reset("")
			c.compare("A BEGIN; ALTER TABLE t VALIDATE CONSTRAINT positive; CREATE INDEX ON t (n); SAVEPOINT p", "B BEGIN; SELECT FROM t", "A "+heavy, "B COMMIT",
				"A SELECT", "C BEGIN; LOCK t IN ACCESS SHARE MODE NOWAIT", "B BEGIN; SELECT * FROM t ORDER BY id", "A "+end)
		}
	}
}

// acknowledgedChanges uses a new definition on another node immediately.
func (c lockComparison) acknowledgedChanges() {
	c.compare("A CREATE TYPE mood AS ENUM (); CREATE FUNCTION kind(numeric) RETURNS int RETURN 0; CREATE TABLE strict (n int)")
	for i := range 5 {
		c.compare("A ALTER TABLE strict ALTER n SET NOT NULL", "A BEGIN; ALTER TABLE strict ALTER n DROP NOT NULL; COMMIT", "B BEGIN; INSERT INTO strict VALUES (NULL); ROLLBACK",
			fmt.Sprintf("A ALTER TYPE mood ADD VALUE '%d'", i), fmt.Sprintf("B SELECT g::text::mood FROM generate_series(0, %d) g", i),
			"A CREATE FUNCTION kind(int) RETURNS int RETURN 1", "B SELECT kind(1)", "A DROP FUNCTION kind(int)", "B SELECT kind(1)")
	}
}
