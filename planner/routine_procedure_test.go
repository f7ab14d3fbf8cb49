package planner

import (
	"strings"
	"testing"

	"github.com/ssmr/ssmr/internal/testhooks/bubble"
	"github.com/ssmr/ssmr/tests/lib/memcluster"
)

// TestConflictInProcedureThatCommits lets another session invalidate a read of each of three transactions in turn. Only
// a conflict in the first one may restart the call.
func TestConflictInProcedureThatCommits(t *testing.T) {
	bubble.Test(t, testConflictInProcedureThatCommits)
}

func testConflictInProcedureThatCommits(t *testing.T) {
	const body = `BEGIN
		FOR i IN 1..3 LOOP
			PERFORM FROM t WHERE id = 1 AND _revision > 0;
			UPDATE t SET n = n + 1 WHERE id = 2;
			RAISE NOTICE 'batch';
			IF i < 3 THEN COMMIT; END IF;
		END LOOP; END`
	for _, query := range []string{"CALL p()", "DO $$" + body + "$$", "DO 'BEGIN CALL p(); END'"} {
		for conflictIn, want := range []string{"3", "1", "2"} {
			b := newBackend(t, memcluster.NewDistributed(t, 3), serializable)
			other := connect(t, b, nil)
			other.do(t, "CREATE TABLE t (id int PRIMARY KEY, n int); INSERT INTO t VALUES (1, 0), (2, 0)")
			other.do(t, "CREATE PROCEDURE p() LANGUAGE plpgsql AS $$"+body+"$$")
			batch := 0
			main := connectOnNotice(t, b, func() {
				if batch++; batch == conflictIn+1 {
					other.do(t, "UPDATE t SET n = n + 1 WHERE id = 1")
				}
			})
			_ = main.query(t.Context(), query)
			got := main.take()
			if failed := strings.Contains(got, "40001") && strings.Contains(got, "committed earlier"); failed != (conflictIn > 0) {
				t.Errorf("%s, conflict in transaction %d: %s", query, conflictIn+1, got)
			}
			_ = main.query(t.Context(), "SELECT n FROM t WHERE id = 2")
			if got := main.take(); !strings.Contains(got, "\n"+want+"\n") {
				t.Errorf("%s, conflict in transaction %d: want %s commits, got %s", query, conflictIn+1, want, got)
			}
		}
	}
}

// TestRestartWithCursors checks that a restart closes the cursors of the failed attempt, and that a statement is not
// restarted after it has consumed a row of an older cursor.
func TestRestartWithCursors(t *testing.T) { bubble.Test(t, testRestartWithCursors) }

func testRestartWithCursors(t *testing.T) {
	for before, want := range map[string]string{
		"OPEN c FOR SELECT 5; FETCH c INTO x": "5",
		"c := 'held'; FETCH c INTO x":         "0",
	} {
		b := newBackend(t, memcluster.NewDistributed(t, 3), serializable)
		other := connect(t, b, nil)
		other.do(t, "CREATE TABLE t (id int PRIMARY KEY, n int); INSERT INTO t VALUES (1, 0), (2, 0)")
		main := connectOnNotice(t, b, func() { other.do(t, "UPDATE t SET n = n + 1 WHERE id = 1") })
		main.do(t, "DECLARE held CURSOR WITH HOLD FOR VALUES (1), (2)")
		_ = main.query(t.Context(), `DO $$ DECLARE c refcursor := 'c'; x int; BEGIN `+before+`;
			PERFORM FROM t WHERE id = 1 AND _revision > 0;
			UPDATE t SET n = n + x WHERE id = 2;
			RAISE NOTICE 'written'; END $$`)
		if got := main.take(); strings.Contains(got, "40001") != (want == "0") {
			t.Errorf("%s: %s", before, got)
		}
		_ = main.query(t.Context(), "SELECT n FROM t WHERE id = 2")
		if got := main.take(); !strings.Contains(got, "\n"+want+"\n") {
			t.Errorf("%s: want %s, got %s", before, want, got)
		}
	}
}
