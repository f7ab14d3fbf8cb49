//go:build integration

package pgcompare

import (
	"fmt"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/ssmr/ssmr/internal/testhooks/poll"
)

const (
	concurrentSchema = `DROP TABLE IF EXISTS parent, child, part, source, copied, fired CASCADE;
		CREATE TABLE parent (id int PRIMARY KEY, n int, code int UNIQUE);
		CREATE TABLE child (id int PRIMARY KEY, parent int REFERENCES parent);
		CREATE TABLE part (id int PRIMARY KEY, parent int REFERENCES parent ON DELETE CASCADE);
		CREATE TABLE source (id int PRIMARY KEY, n int); INSERT INTO source VALUES (1, 100), (4, 400);
		CREATE MATERIALIZED VIEW total AS SELECT sum(n) FROM source;
		CREATE TABLE fired (kind text, id int, was int, n int);
		CREATE OR REPLACE FUNCTION record_call() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN
			INSERT INTO fired VALUES (concat_ws(' ', TG_WHEN, TG_LEVEL, TG_OP), coalesce(NEW.id, OLD.id), OLD.n, NEW.n);
			RETURN coalesce(NEW, OLD);
		END $$`
	concurrentTriggers = `CREATE TRIGGER a BEFORE INSERT OR UPDATE OR DELETE ON parent EXECUTE FUNCTION record_call();
		CREATE TRIGGER b BEFORE INSERT OR UPDATE OR DELETE ON parent FOR EACH ROW EXECUTE FUNCTION record_call();
		CREATE TRIGGER c AFTER INSERT OR UPDATE OR DELETE ON parent FOR EACH ROW EXECUTE FUNCTION record_call()`
	concurrentReset = `DELETE FROM child; DELETE FROM parent; INSERT INTO parent VALUES (1, 0, 10), (2, 0, 20), (3, 5, 30); DELETE FROM fired`
	concurrentState = `SELECT 'parent', id, n, code FROM parent UNION ALL SELECT 'child', id, parent, 0 FROM child
		UNION ALL SELECT 'part', id, parent, 0 FROM part UNION ALL SELECT 'total', 0, sum, 0 FROM total
		UNION ALL SELECT * FROM fired ORDER BY 1, 2, 3, 4`
)

// firstWrites are executed by a transaction that is still open when the second statement begins.
var firstWrites = []string{
	"UPDATE parent SET n = n + 1 WHERE id = 1",
	"UPDATE parent SET code = 40 WHERE id = 1",
	"DELETE FROM parent WHERE id = 1",
	"INSERT INTO parent VALUES (4, 9, 40)",
	"INSERT INTO child VALUES (1, 1)",
	"INSERT INTO part VALUES (1, 1)",
	"SELECT FROM parent WHERE id = 1 FOR UPDATE",
}

// secondStatements read or write the rows that firstWrites have changed.
var secondStatements = []string{
	"SELECT * FROM parent ORDER BY id",
	"SELECT * FROM parent WHERE id = 1 FOR UPDATE",
	"SELECT * FROM parent WHERE n = 0 ORDER BY id FOR UPDATE",
	"SELECT * FROM parent WHERE n = 0 ORDER BY id LIMIT 1 FOR UPDATE",
	"SELECT * FROM parent WHERE n = 0 ORDER BY id LIMIT 1 FOR UPDATE SKIP LOCKED",
	"SELECT * FROM parent WHERE code = 10 FOR SHARE",
	"SELECT p.* FROM parent p JOIN source s USING (id) FOR UPDATE OF p",
	"UPDATE parent SET n = n + 10 WHERE id = 1 RETURNING n",
	"UPDATE parent SET n = n + 10 WHERE id = 1 AND n = 0",
	"UPDATE parent SET n = n + 10 WHERE n = 0",
	"UPDATE parent SET n = n + 10 WHERE code = 10",
	"UPDATE parent SET code = 40 WHERE id = 2",
	"UPDATE parent SET n = parent.n + s.n FROM source s WHERE s.id = parent.id",
	"UPDATE parent SET n = n + (SELECT max(n) FROM source) WHERE id = 1",
	"UPDATE parent SET n = 7 WHERE id = (SELECT id FROM parent WHERE n = 0 ORDER BY id LIMIT 1 FOR UPDATE SKIP LOCKED) RETURNING id",
	"DELETE FROM parent WHERE id = 1 RETURNING n",
	"DELETE FROM parent WHERE n = 0",
	"WITH gone AS (DELETE FROM parent WHERE id = 1 RETURNING n) SELECT * FROM gone",
	"INSERT INTO parent VALUES (1, 7, 70)",
	"INSERT INTO parent VALUES (4, 7, 70)",
	"INSERT INTO parent VALUES (5, 7, 40)",
	"INSERT INTO parent VALUES (5, 7, 10)",
	"INSERT INTO parent VALUES (4, 7, 40) ON CONFLICT DO NOTHING",
	"INSERT INTO parent SELECT * FROM source ON CONFLICT (id) DO UPDATE SET n = parent.n + excluded.n",
	"INSERT INTO parent VALUES (5, 7, 40) ON CONFLICT (code) DO UPDATE SET n = parent.n + 10 RETURNING id, n",
	"INSERT INTO parent VALUES (5, 7, 10) ON CONFLICT (code) DO UPDATE SET n = parent.n + 10 RETURNING id, n",
	"INSERT INTO child VALUES (2, 1)",
	"MERGE INTO parent p USING source s ON s.id = p.id WHEN MATCHED THEN UPDATE SET n = p.n + s.n",
}

// schemaChanges overlap a schema change with a write. The schema change must validate, or rewrite, the rows as they are after the other commit.
var schemaChanges = [][2]string{
	{"UPDATE parent SET n = -1 WHERE id = 1", "ALTER TABLE parent ADD CHECK (n >= 0)"},
	{"UPDATE parent SET n = NULL WHERE id = 1", "ALTER TABLE parent ALTER n SET NOT NULL"},
	{"INSERT INTO parent VALUES (4, 0, 41), (5, 0, 42)", "CREATE UNIQUE INDEX ON parent ((code / 10))"},
	{"INSERT INTO parent VALUES (4, 9, 40)", "ALTER TABLE parent ALTER n TYPE bigint USING n * 2"},
	{"INSERT INTO parent VALUES (4, 9, 40)", "TRUNCATE parent CASCADE"},
	{"INSERT INTO child VALUES (2, 1)", "ALTER TABLE child ADD FOREIGN KEY (id) REFERENCES source"},
	{"INSERT INTO child VALUES (1, 1); DELETE FROM source", "ALTER TABLE child ADD FOREIGN KEY (id) REFERENCES source"},
	{"INSERT INTO parent VALUES (4, 9, 40)", "CREATE TABLE copied AS SELECT * FROM parent"},
}

// afterSchemaChanges overlap a statement with an uncommitted schema change, for which it must wait.
var afterSchemaChanges = [][2]string{
	{"ALTER TABLE child ADD CHECK (id < 2)", "INSERT INTO child VALUES (2, 1)"},
	{"ALTER TABLE child ADD FOREIGN KEY (id) REFERENCES source", "INSERT INTO child VALUES (2, 1)"},
	{"INSERT INTO child VALUES (1, 1); ALTER TABLE child ALTER parent TYPE bigint USING parent * 2", "UPDATE child SET parent = parent + 1"},
	{concurrentTriggers, "UPDATE parent SET n = n + 10 WHERE id = 1 RETURNING n"},
	{"TRUNCATE source", "UPDATE parent SET n = (SELECT count(*) FROM source)"},
	{"DELETE FROM source WHERE id = 1; REFRESH MATERIALIZED VIEW total", "SELECT * FROM total"},
}

// sessions are three connections to one system, at its default isolation level.
type sessions struct {
	t                       *testing.T
	first, second, observer *pgconn.PgConn
	locks                   string // the view that lists all lock waits
}

func newSessions(t *testing.T, dsn, locks string) sessions {
	s := sessions{t, dial(t, dsn), dial(t, dsn), dial(t, dsn), locks}
	s.must(s.observer, concurrentSchema)
	return s
}

func (s sessions) must(conn *pgconn.PgConn, sql string) outcome {
	s.t.Helper()
	o, err := run(conn, sql)
	if err != nil || o.Code != "" {
		s.t.Fatalf("%s: %v %v", sql, o, err)
	}
	return o
}

// overlapping describes two statements that overlap.
type overlapping struct {
	setup, first, second string
	// tableLock is true if first takes table locks. ssmr.locks does not list the statements that wait for such a
	// lock.
	tableLock bool
}

// overlap executes the first statement in a transaction, and commits that after the second has finished or has begun to wait for
// a lock. It returns the result of the second statement and the final contents of the tables.
func (s sessions) overlap(c overlapping, inTransaction bool) string {
	begin, waiting := "BEGIN; SELECT * FROM parent", "SELECT 1 FROM "+s.locks+" WHERE NOT granted"
	if c.tableLock {
		begin, waiting = "BEGIN", "SELECT 1 FROM pg_stat_activity WHERE state = 'active' AND pid <> pg_backend_pid()"
	}
	s.must(s.observer, c.setup)
	s.must(s.first, "BEGIN; "+c.first)
	if inTransaction {
		s.must(s.second, begin)
	}
	done := make(chan string, 1)
	go func() {
		o, err := run(s.second, c.second)
		done <- fmt.Sprint(o.Tag, o.Rows, o.Code, err)
	}()
	poll.Until(s.t, "the second statement ends or waits", func() bool { return len(done) > 0 || len(s.must(s.observer, waiting).Rows) > 0 })
	s.must(s.first, "COMMIT")
	result := <-done
	s.must(s.second, "COMMIT")
	return result + " " + strings.Join(s.must(s.observer, concurrentState).Rows, ", ")
}

// cursor declares a cursor, lets another session commit a change, and returns what the cursor then fetches.
func (s sessions) cursor(query string) string {
	s.must(s.observer, concurrentReset)
	s.must(s.first, "BEGIN; DECLARE c CURSOR FOR "+query)
	defer s.must(s.first, "COMMIT")
	s.must(s.second, "UPDATE parent SET n = n + 1; INSERT INTO parent VALUES (4, 0, 40)")
	return fmt.Sprint(s.must(s.first, "FETCH ALL FROM c").Rows)
}

// TestReadCommittedMatchesPostgres checks that concurrent sessions at the default isolation level get the same results as in
// PostgreSQL: a statement waits for a changed row and checks it again, constraints see the other transaction's commit, and a
// cursor shows the state at its declaration.
func TestReadCommittedMatchesPostgres(t *testing.T) {
	onConfigurations(t, nightly, compareReadCommitted)
}

func compareReadCommitted(t *testing.T, s *servers) {
	ours := newSessions(t, s.ours(), "ssmr.locks")
	theirs := newSessions(t, s.theirs(), "pg_locks")
	compare := func(c overlapping) {
		for _, inTransaction := range []bool{false, true} {
			if got, want := ours.overlap(c, inTransaction), theirs.overlap(c, inTransaction); got != want {
				t.Errorf("%s\nthen %s (in a transaction: %t)\n  ssmr:       %s\n  PostgreSQL: %s", c.first, c.second, inTransaction, got, want)
			}
		}
	}
	for _, first := range firstWrites {
		for _, second := range secondStatements {
			compare(overlapping{setup: concurrentReset, first: first, second: second})
		}
	}
	for _, query := range []string{
		"SELECT id, n FROM parent ORDER BY id",
		"SELECT id, n FROM parent WHERE id IN (1, 2, 3, 4) ORDER BY id",
		"VALUES (7), (7) UNION ALL SELECT n FROM parent WHERE id = 2",
		"VALUES (7), (7) UNION ALL SELECT n FROM parent WHERE code = 20",
		"SELECT g, CASE WHEN g > 1 THEN (SELECT sum(n) FROM parent) END FROM generate_series(1, 3) g",
		"SELECT g, (SELECT n FROM parent WHERE id = g) FROM generate_series(1, 4) g",
	} {
		if got, want := ours.cursor(query), theirs.cursor(query); got != want {
			t.Errorf("cursor for %s\n  ssmr:       %s\n  PostgreSQL: %s", query, got, want)
		}
	}
	// Each trigger takes effect once, although the second statement is restarted.
	for _, each := range []sessions{ours, theirs} {
		each.must(each.observer, concurrentTriggers)
	}
	for _, first := range firstWrites[:4] {
		for _, second := range secondStatements {
			if !strings.HasPrefix(second, "SELECT") {
				compare(overlapping{setup: concurrentReset, first: first, second: second})
			}
		}
	}
	const recreate = concurrentSchema + "; " + concurrentReset
	for _, pair := range schemaChanges {
		compare(overlapping{setup: recreate, first: pair[0], second: pair[1]})
	}
	for _, pair := range afterSchemaChanges {
		compare(overlapping{setup: recreate, first: pair[0], second: pair[1], tableLock: true})
	}
}
