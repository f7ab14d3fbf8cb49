//go:build cluster

package largedata

import (
	"fmt"
	"testing"
	"time"

	"github.com/ssmr/ssmr/tests/lib/harness"
)

// TestRestoreInOneTransaction runs the statements of pg_restore --single-transaction on tables that exceed a transaction's memory.
func TestRestoreInOneTransaction(t *testing.T) {
	l := newLoader(t, harness.Start(t, 1, smallTransactions...).Nodes[0])
	const rows = 20_000
	l.does("BEGIN; CREATE TABLE t (id int, name text, parent int); CREATE TABLE u (LIKE t)", "")
	l.loads("t", 0, rows, "", "")
	l.loads("u", 0, rows, "", "")
	l.does("ALTER TABLE t ADD UNIQUE (name); ALTER TABLE t ADD PRIMARY KEY (id); ALTER TABLE u ADD PRIMARY KEY (id)", "")
	l.does("CREATE INDEX ON t (parent); CREATE INDEX ON u (md5(name)); CREATE UNIQUE INDEX ON u (name)", "")
	l.does("SAVEPOINT s; DELETE FROM t WHERE id = 12345; ALTER TABLE u ADD FOREIGN KEY (id) REFERENCES t", "(id)=(12345) is not present")
	l.does("ROLLBACK TO s; ALTER TABLE u ADD FOREIGN KEY (id) REFERENCES t, ADD FOREIGN KEY (name) REFERENCES t (name); COMMIT", "")
	l.finds("SELECT count(*) FROM t JOIN u USING (id, name)", rows)
	l.finds("SELECT count(*) FROM unnest('{t,u}'::text[]) name, ssmr.check_table(name)", 0)
}

// TestLargeStatements runs statements whose rows exceed a transaction's memory, alone and in a transaction block.
func TestLargeStatements(t *testing.T) {
	l := newLoader(t, harness.Start(t, 1, smallTransactions...).Nodes[0])
	const rows = 12_000
	l.does("CREATE FUNCTION pass() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN PERFORM 1; RETURN NEW; END'", "")
	for _, block := range [][2]string{{"", ""}, {"BEGIN", "COMMIT"}} {
		l.does("DROP TABLE IF EXISTS t, u; CREATE TABLE t (id int PRIMARY KEY, name text UNIQUE, parent int)", "")
		l.does("CREATE TABLE u (id int PRIMARY KEY, t int REFERENCES t ON DELETE CASCADE INITIALLY DEFERRED); CREATE INDEX ON u (t)", "")
		l.loads("t", 0, rows, "", "")
		for _, sql := range []string{
			block[0],
			"ALTER TABLE t ADD token uuid DEFAULT gen_random_uuid(), ADD n serial",
			"ALTER TABLE t ALTER parent TYPE numeric",
			"CREATE TRIGGER a BEFORE UPDATE OF n ON t FOR EACH ROW EXECUTE FUNCTION pass()",
			"CREATE TRIGGER b AFTER UPDATE OF n ON t FOR EACH ROW EXECUTE FUNCTION pass()",
			"INSERT INTO u SELECT g, g FROM generate_series(0, 11999) g RETURNING *",
			"INSERT INTO u SELECT g, g FROM generate_series(0, 11999) g ON CONFLICT DO NOTHING",
			"INSERT INTO t SELECT -g, 'name ' || g FROM generate_series(1, 11999) g ON CONFLICT (name) DO UPDATE SET parent = 0",
			"UPDATE u SET t = 11999 - t",
			"UPDATE u SET id = id + 1",
			"UPDATE t SET name = upper(name), n = 2 RETURNING repeat(name, 30)",
			"DELETE FROM t WHERE id >= 100",
			block[1],
		} {
			l.does(sql, "")
		}
		l.finds("SELECT sum(n + parent) FROM u LEFT JOIN t ON t.id = u.t AND name = 'NAME ' || 12000 - u.id", 200)
		l.finds("SELECT count(*) FROM unnest('{t,u}'::text[]) name, ssmr.check_table(name)", 0)
	}
}

// TestLargeUpdateTemporaryFileLimit checks that the statement reports a lack of disk space, and that the transaction can continue
// from a savepoint.
func TestLargeUpdateTemporaryFileLimit(t *testing.T) {
	l := newLoader(t, harness.Start(t, 1, append(smallTransactions, "--limits-temporary-files", "4MiB")...).Nodes[0])
	l.does("CREATE TABLE t (id int PRIMARY KEY, name text, parent int)", "")
	l.loads("t", 0, 10_000, "", "")
	l.does("BEGIN; UPDATE t SET parent = 1; SAVEPOINT s", "")
	l.does("UPDATE t SET parent = 2, name = repeat(name, 100)", "limits.temporary-files")
	l.does("ROLLBACK TO s; COMMIT", "")
	l.finds("SELECT sum(parent) FROM t", 10_000)
}

// TestKilledLargeUpdate kills the node while a large update is staged, and while it is installed.
func TestKilledLargeUpdate(t *testing.T) {
	node := harness.Start(t, 1, smallTransactions...).Nodes[0]
	const rows = 30_000
	l := newLoader(t, node)
	l.does("CREATE TABLE t (id int PRIMARY KEY, name text UNIQUE, parent int); CREATE INDEX ON t (parent)", "")
	l.loads("t", 0, rows, "", "")
	for i, state := range []string{"preparing", "committed"} {
		other, result, value := newLoader(t, node), make(chan error, 1), 100+i
		l.does(fmt.Sprintf("BEGIN; UPDATE t SET parent = %d, name = name || 'x'", value), "")
		go func() {
			_, err := l.conn.Exec(harness.StepContext(t), "COMMIT")
			result <- err
		}()
		for reached := false; !reached && len(result) == 0; {
			other.ends("polling", other.conn.QueryRow(t.Context(), "SELECT count(*) > 0 FROM ssmr.transactions WHERE state = $1", state).Scan(&reached), "")
		}
		node.Kill()
		err := <-result
		node.Start()
		node.WaitReady(time.Minute)
		l = newLoader(t, node)
		count := fmt.Sprint("(SELECT count(*) FROM t WHERE parent = ", value, ")")
		if l.finds(fmt.Sprint("SELECT ", count, " % ", rows), 0); err == nil {
			l.finds(count, rows)
		}
		l.finds("SELECT count(*) FROM ssmr.check_table('t')", 0)
	}
}

// TestBulkLoadMeetsOtherWriter changes one key of a bulk load in another transaction, and then uses that key again.
func TestBulkLoadMeetsOtherWriter(t *testing.T) {
	node := harness.Start(t, 1, smallTransactions...).Nodes[0]
	l, other := newLoader(t, node), newLoader(t, node)
	const load = "INSERT INTO t SELECT g, g FROM generate_series(1, 8000) g"
	l.does("CREATE TABLE t (id int PRIMARY KEY, v int)", "")
	l.does("BEGIN; "+load, "")
	other.does("INSERT INTO t VALUES (5, 77)", "")
	l.does("UPDATE t SET v = 1 WHERE id = 5; COMMIT", "23505")

	l.does("BEGIN ISOLATION LEVEL SERIALIZABLE; SELECT v FROM t WHERE id = 5", "")
	other.does("DELETE FROM t", "")
	l.does(load+"; SELECT v FROM t WHERE id = 5; COMMIT", "40001")
	other.finds("SELECT count(*) FROM t", 0)
}

// TestTemporaryTableLocksNoRange commits a large transaction with a temporary table, while another one has locked keys in between.
func TestTemporaryTableLocksNoRange(t *testing.T) {
	node := harness.Start(t, 1, smallTransactions...).Nodes[0]
	l, other := newLoader(t, node), newLoader(t, node)
	const load = `BEGIN; CREATE TEMPORARY TABLE input (n int UNIQUE) ON COMMIT DROP; INSERT INTO input SELECT generate_series(%d, 16000, 2);
		INSERT INTO t TABLE input %s`
	l.does("CREATE TABLE t (id int PRIMARY KEY); INSERT INTO t VALUES (0)", "")
	l.does("CREATE TEMPORARY TABLE first ()", "") // this also creates the session's schema
	other.does(fmt.Sprintf(load, 1, "ON CONFLICT DO NOTHING"), "")
	l.does(fmt.Sprintf(load, 2, "; COMMIT"), "")
	other.does("COMMIT", "")
	l.finds("SELECT count(*) FROM t", 16001)
}

// TestSchemaChangeAfterBackfill checks that ALTER TABLE does not lock a table whose rows are still being installed.
func TestSchemaChangeAfterBackfill(t *testing.T) {
	l := newLoader(t, harness.Start(t, 1, smallTransactions...).Nodes[0])
	l.does("CREATE TABLE t (id int PRIMARY KEY, name text, parent int); CREATE INDEX ON t (parent)", "")
	l.loads("t", 0, 30_000, "", "")
	l.does("BEGIN; UPDATE t SET parent = -id; COMMIT", "")
	l.does("BEGIN; ALTER TABLE t ADD note text", "")
	l.finds("SELECT count(DISTINCT transaction) FROM ssmr.locks WHERE table_name = 't'", 1)
}
