//go:build cluster

package consistency

import (
	"strings"
	"testing"

	"github.com/jackc/pgx/v5"

	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/tests/lib/harness"
	"github.com/ssmr/ssmr/tests/lib/testcluster"
)

// answerOf runs statements, and returns the values of their rows, separated by spaces.
func answerOf(t *testing.T, conn *pgx.Conn, sql string) string {
	t.Helper()
	results, err := conn.PgConn().Exec(harness.StepContext(t), sql).ReadAll()
	if err != nil {
		t.Fatalf("%s: %v", sql, err)
	}
	var values []string
	for _, r := range results {
		for _, row := range r.Rows {
			for _, v := range row {
				values = append(values, string(v))
			}
		}
	}
	return strings.Join(values, " ")
}

func wantAnswer(t *testing.T, conn *pgx.Conn, sql, want string) {
	t.Helper()
	if got := answerOf(t, conn, sql); got != want {
		t.Errorf("%s: got %q, want %q", sql, got, want)
	}
}

func TestXminIsAConcurrencyToken(t *testing.T) { testcluster.Run(t, testXminIsAConcurrencyToken) }

func testXminIsAConcurrencyToken(t *testing.T) {
	c := testcluster.Start(t, 4, "--partitions=4", "--raft-groups=2")
	c.Settle()
	var conns []*pgx.Conn
	for _, n := range c.Nodes {
		conns = append(conns, harness.Connect(t, n))
	}
	answerOf(t, conns[0], "CREATE FUNCTION keep() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN RETURN NEW; END'")
	const read = "SELECT xmin FROM item WHERE id = 1"
	turn := 0
	for _, options := range []string{
		"", "; CREATE UNIQUE INDEX ON item (n)", "WITH (placement = 'hash'); CREATE UNIQUE INDEX ON item (n)", "WITH (placement = 'replicated')",
		"; CREATE TRIGGER keep BEFORE INSERT OR UPDATE ON item FOR EACH ROW EXECUTE FUNCTION keep()",
	} {
		answerOf(t, conns[0], "DROP TABLE IF EXISTS item; CREATE TABLE item (id int PRIMARY KEY, n numeric) "+options)
		stale := []string{"0"}
		for _, isolation := range []string{"", "READ COMMITTED", "REPEATABLE READ", "SERIALIZABLE"} {
			answerOf(t, conns[0], "DELETE FROM item")
			for _, write := range []string{ // each leaves the same values, and @ is the latest token
				"INSERT INTO item VALUES (1, 0) RETURNING xmin",
				"UPDATE item SET n = 0 WHERE id = 1 AND xmin = '@' RETURNING xmin",
				"UPDATE item SET n = 0 WHERE xmin::text::int = @ RETURNING xmin",
				"UPDATE item SET n = v FROM (VALUES (0)) s (v) RETURNING xmin",
				"UPDATE item SET id = 2; UPDATE item SET id = 1 RETURNING xmin",
				"INSERT INTO item VALUES (1, 0) ON CONFLICT (id) DO UPDATE SET n = 0 WHERE item.xmin = '@' RETURNING xmin",
				"INSERT INTO item VALUES (1, 0) ON CONFLICT (id) DO UPDATE SET id = item.id + 0 RETURNING xmin",
				"WITH w AS (UPDATE item SET n = 0 RETURNING xmin) TABLE w",
				"DELETE FROM item WHERE xmin = '@'; INSERT INTO item VALUES (1, 0); " + read,
				"MERGE INTO item USING (VALUES (1)) s (k) ON id = k WHEN MATCHED AND item.xmin = '@' THEN UPDATE SET n = 0; " + read,
				"UPDATE item SET n = 0; SELECT xmin FROM item FOR UPDATE",
			} {
				turn++
				conn, other := conns[turn%4], conns[(turn+1)%4]
				if isolation != "" {
					answerOf(t, conn, "BEGIN ISOLATION LEVEL "+isolation)
				}
				token := answerOf(t, conn, strings.ReplaceAll(write, "@", stale[len(stale)-1]))
				if isolation != "" {
					wantAnswer(t, conn, read, token)
					wantAnswer(t, conn, "UPDATE item SET n = 0 WHERE id = 1 AND xmin = '"+token+"' RETURNING xmin", token)
					answerOf(t, conn, "COMMIT")
				}
				wantAnswer(t, other, read, token)
				wantAnswer(t, other, "DELETE FROM item WHERE xmin::text::int IN ("+strings.Join(stale, ",")+") RETURNING id", "")
				if t.Failed() {
					t.Fatalf("after %s, at isolation %q, in a table with %q", write, isolation, options)
				}
				stale = append(stale, token)
			}
		}
	}

	conn := conns[0]
	answerOf(t, conn, "DROP TABLE item; CREATE TABLE item (id int PRIMARY KEY, pad text) WITH (placement = 'hash')")
	token := answerOf(t, conn, "INSERT INTO item SELECT g, repeat('x', 20000) FROM generate_series(1, 2000) g; "+read) // a bulk load
	harness.RequireSpread(t, conn, "item")
	answerOf(t, conn, "MOVE item WHERE id < 9 TO PARTITION 2")
	wantAnswer(t, conn, "SELECT DISTINCT xmin::text FROM item", token)

	// The commit conflicts with another writer, and is replayed.
	token = answerOf(t, conn, `BEGIN ISOLATION LEVEL SERIALIZABLE; UPDATE item SET pad = (SELECT max(pad) FROM item WHERE id BETWEEN 2 AND 9)
		WHERE id = 1 RETURNING xmin`)
	answerOf(t, conns[1], "UPDATE item SET pad = 'y' WHERE id = 3")
	answerOf(t, conn, "COMMIT")
	wantAnswer(t, conns[1], "SELECT xmin, pad FROM item WHERE id = 1", token+" y")
}

func TestMisleadingUsesOfSystemColumns(t *testing.T) {
	testcluster.Run(t, testMisleadingUsesOfSystemColumns)
}

func testMisleadingUsesOfSystemColumns(t *testing.T) {
	conn := harness.Connect(t, testcluster.Start(t, 1).Nodes[0])
	answerOf(t, conn, `CREATE TABLE t (id text PRIMARY KEY, n int); INSERT INTO t VALUES ('a', 1), ('b', 1), ('c', 2);
		CREATE VIEW v AS SELECT id, xmin::text::bigint AS version FROM t; CREATE TABLE chunk (low tid)`)
	for _, sql := range []string{
		"SELECT FROM t WHERE ctid > '(0,0)'", "SELECT FROM t WHERE $1 <= ctid", "COPY (SELECT id FROM t WHERE ctid BETWEEN '(0,0)' AND '(9,0)') TO STDOUT",
		"DELETE FROM t WHERE ctid < format('(%s,0)', 5)::tid", "SELECT FROM (SELECT ctid AS c FROM t) s WHERE c >= '(0,0)'",
		"WITH b AS (SELECT '(0,0)'::tid AS low) SELECT FROM b JOIN t ON ctid > low", "SELECT FROM chunk, t WHERE t.ctid > low",
		"SELECT FROM t WHERE (tableoid, ctid) > (0, '(0,0)')", "SELECT FROM t WHERE tidgt(ctid, '(0,0)')",
		"SELECT FROM t WHERE ctid > ALL (SELECT '(0,0)'::tid)", "SELECT FROM t WHERE ctid::text < '(9,0)'",
		"SELECT rank() OVER (ORDER BY version) FROM v", "SELECT array_agg(id ORDER BY version) FROM v",
		"SELECT age(xmin) FROM t", "SELECT FROM t WHERE xmin::text::bigint > 5", "SELECT max(xmin::text::bigint) FROM t",
		"SELECT FROM t ORDER BY xmin::text::bigint DESC", "SELECT FROM v WHERE version >= $1", "SELECT * FROM v ORDER BY 2",
		"WITH w AS (SELECT * FROM v) SELECT FROM w WHERE version BETWEEN 1 AND 2", "SELECT (SELECT version FROM v LIMIT 1) > 5",
		"SELECT FROM t WHERE xmin::text = (txid_current() % 4294967296)::text", "SELECT cmin FROM t", "DELETE FROM t RETURNING cmax",
	} {
		_, err := conn.PgConn().Prepare(t.Context(), "", sql, nil)
		if err == nil {
			_, err = conn.Exec(t.Context(), sql)
		}
		if harness.SQLState(err) != pgerror.FeatureNotSupported {
			t.Errorf("%s: got %v, want 0A000", sql, err)
		}
	}
	for sql, want := range map[string]string{
		"DELETE FROM t a USING t b WHERE a.ctid < b.ctid AND a.n = b.n RETURNING a.n":                                    "1",
		"DELETE FROM t WHERE ctid > (SELECT min(ctid) FROM t b WHERE b.n = t.n) RETURNING n":                             "1",
		"DELETE FROM t WHERE EXISTS (SELECT FROM t b WHERE b.n = t.n AND b.ctid < t.ctid) RETURNING n":                   "1",
		"DELETE FROM t WHERE ctid IN (SELECT ctid FROM t WHERE n > 1 ORDER BY ctid LIMIT 5) RETURNING n":                 "2",
		"SELECT (SELECT count(*) FROM v) > 0, count(xmin) > 0, max(n) FROM t WHERE xmin::text <> '5'":                    "t t 2",
		"SELECT id FROM v WHERE id > 'b' AND version <> 5 ORDER BY id":                                                   "c",
		"INSERT INTO t VALUES ('a'), ('z') ON CONFLICT (id) DO UPDATE SET n = 0 RETURNING xmax::text::int > 0":           "t f",
		"INSERT INTO t VALUES ('z'); INSERT INTO t VALUES ('z') ON CONFLICT (id) DO UPDATE SET n = 0 RETURNING xmax = 0": "f",
	} {
		wantAnswer(t, conn, "BEGIN; "+sql+"; ROLLBACK", want)
	}
}
