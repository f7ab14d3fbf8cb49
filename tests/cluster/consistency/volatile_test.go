//go:build cluster

package consistency

import (
	"testing"

	"github.com/ssmr/ssmr/tests/lib/harness"
	"github.com/ssmr/ssmr/tests/lib/testcluster"
)

func TestClockIsReadAfterLockWait(t *testing.T) { testcluster.Run(t, testClockIsReadAfterLockWait) }

func testClockIsReadAfterLockWait(t *testing.T) {
	c := testcluster.Start(t, 3)
	holder, waiter := harness.Connect(t, c.Nodes[0]), harness.Connect(t, c.Nodes[1])
	answerOf(t, holder, `CREATE TABLE t (id int PRIMARY KEY, at timestamptz DEFAULT clock_timestamp(), released timestamptz); INSERT INTO t VALUES (1);
		CREATE FUNCTION wall() RETURNS timestamptz LANGUAGE sql AS 'SELECT clock_timestamp()';
		CREATE FUNCTION touch() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN NEW.at := clock_timestamp(); RETURN NEW; END'`)
	check := func(sql string) {
		for _, sql := range []string{sql, "BEGIN; " + sql + "; COMMIT"} {
			answerOf(t, holder, "BEGIN; UPDATE t SET at = NULL")
			whileBlocked(t, waiter, sql, func() { answerOf(t, holder, "UPDATE t SET released = statement_timestamp(); COMMIT") })
			wantAnswer(t, holder, "SELECT at >= released FROM t -- "+sql, "t")
		}
	}
	check("UPDATE t SET at = clock_timestamp() WHERE id = 1")
	check("UPDATE t SET at = DEFAULT")
	check("UPDATE t SET at = wall()")
	check("UPDATE t SET at = clock_timestamp() FROM generate_series(1, 2) g WHERE id = g")
	check("UPDATE t SET at = released WHERE id = 1 AND released <= clock_timestamp()")
	check("INSERT INTO t VALUES (1) ON CONFLICT (id) DO UPDATE SET at = clock_timestamp()")
	check("MERGE INTO t USING (VALUES (1)) s (k) ON id = k WHEN MATCHED THEN UPDATE SET at = clock_timestamp()")
	check("UPDATE t SET at = (SELECT clock_timestamp() FROM t WHERE released <= clock_timestamp() FOR UPDATE)")
	answerOf(t, holder, "CREATE TRIGGER touch BEFORE UPDATE ON t FOR EACH ROW EXECUTE FUNCTION touch()")
	check("UPDATE t SET at = NULL WHERE id = 1")
}
