//go:build integration

package pgcompare

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/ssmr/ssmr/tests/lib/harness"
)

// hiddenSetup creates a table whose even rows are visible to the role reader. In a visible row, secret is a number. In a
// hidden row it is not, so a statement that casts it to int fails if it evaluates the cast on a hidden row. The owner of
// the NULL rows is unknown, which hides them too. %s is the clause that places the tables.
var hiddenSetup = []string{
	"CREATE SCHEMA hidden", "GRANT USAGE ON SCHEMA hidden TO PUBLIC", "SET search_path = hidden",
	"CREATE TABLE t (g int, id int, who text, secret text, code int UNIQUE, n int, PRIMARY KEY (g, id)) %s",
	"CREATE INDEX ON t (n)", "CREATE VIEW everything AS SELECT * FROM t",
	`INSERT INTO t SELECT i / 4, i, CASE WHEN i % 2 = 0 THEN 'reader' WHEN i % 4 = 1 THEN 'victim' END,
		CASE WHEN i % 2 = 0 THEN i::text ELSE 'TOPSECRET' END, 100 + i, i % 3 FROM generate_series(0, 11) i`,
	"CREATE TABLE o (g int, id int, PRIMARY KEY (g, id)) %s",
	"INSERT INTO o SELECT g, id FROM t",
	"CREATE TABLE member (who text PRIMARY KEY, since int)", "INSERT INTO member VALUES ('reader', -1)",
	"GRANT ALL ON t, o, member TO reader, maker", "ANALYZE t, o, member",
}

// hidingWays are the ways to hide rows. Each creates a relation v that shows only the visible rows of t.
var hidingWays = map[string][]string{
	"policy": {"ALTER TABLE t ENABLE ROW LEVEL SECURITY", "CREATE POLICY p ON t USING (lower(who) = current_user)", "ALTER TABLE t RENAME TO v"},
	"policy with a subquery": {"ALTER TABLE t ENABLE ROW LEVEL SECURITY", "CREATE POLICY p ON t USING (who IN (SELECT who FROM member))",
		"ALTER TABLE t RENAME TO v"},
	"policy with a correlated subquery": {"ALTER TABLE t ENABLE ROW LEVEL SECURITY",
		"CREATE POLICY p ON t USING (EXISTS (SELECT FROM member m WHERE m.who = t.who AND m.since < t.id))", "ALTER TABLE t RENAME TO v"},
	"policy with a function of the row": {"ALTER TABLE t ENABLE ROW LEVEL SECURITY",
		"CREATE POLICY p ON t USING (pg_has_role(current_user, CASE who WHEN 'reader' THEN 'reader' ELSE 'maker' END, 'member'))", "ALTER TABLE t RENAME TO v"},
	"policy below a view": {"ALTER TABLE t ENABLE ROW LEVEL SECURITY", "CREATE POLICY p ON t TO maker USING (lower(who) = 'reader')",
		"CREATE VIEW v AS SELECT * FROM t", "ALTER VIEW v OWNER TO maker"},
	"policy below an invoker view below a view": {"ALTER TABLE t ENABLE ROW LEVEL SECURITY", "CREATE POLICY p ON t USING (lower(who) = current_user)",
		"CREATE VIEW i WITH (security_invoker) AS SELECT * FROM t", "CREATE VIEW v AS SELECT * FROM i"},
	"barrier": {"CREATE VIEW v WITH (security_barrier) AS SELECT * FROM t WHERE lower(upper(lower(who))) = current_user"},
	"barrier with a subquery": {
		"CREATE VIEW v WITH (security_barrier) AS SELECT * FROM t WHERE EXISTS (SELECT FROM member m WHERE m.who = t.who AND m.since < t.id)"},
	"barrier with check option": {"CREATE VIEW v WITH (security_barrier) AS SELECT * FROM t WHERE who IN (SELECT who FROM member) WITH CHECK OPTION"},
	"barrier below a view": {"CREATE VIEW b WITH (security_barrier) AS SELECT * FROM t WHERE lower(upper(lower(who))) = current_user",
		"CREATE VIEW v AS SELECT * FROM b WHERE secret::int >= 0"},
	"barrier above a view": {"CREATE VIEW b AS SELECT * FROM t WHERE n >= 0",
		"CREATE VIEW v WITH (security_barrier) AS SELECT * FROM b WHERE lower(upper(lower(who))) = current_user"},
}

// probes are statements that would fail on a hidden row, or return or change one.
var probes = []string{
	"SELECT * FROM v WHERE secret::int > 3",
	"SELECT id FROM v WHERE g = 0 AND id = 1 AND secret::int > 0",
	"SELECT id FROM v WHERE g = 1 AND secret::int > 0",
	"SELECT id FROM v WHERE code = 101 AND secret::int > 0",
	"SELECT id FROM v WHERE code IN (101, 102) AND 1 / (id - 1) > 0",
	"SELECT id FROM v WHERE (code = 101 OR code = 102) AND secret::int > 0",
	"SELECT id FROM v WHERE n = 1 AND 1 / (id - 1) >= 0",
	"SELECT id FROM v WHERE n = 1 AND 1 / (id - 1) >= 0 ORDER BY g, id LIMIT 1",
	"SELECT id FROM v ORDER BY secret::int DESC LIMIT 2",
	"SELECT count(*), min(code), max(code), sum(secret::int), count(*) FILTER (WHERE secret::int > 3) FROM v",
	"SELECT max(id) FROM v WHERE g = 1",
	"SELECT secret::int % 4, count(*) FROM v GROUP BY 1",
	"SELECT secret FROM v GROUP BY secret HAVING secret::int > 3",
	"SELECT DISTINCT ON (g) g, id FROM v ORDER BY g, id DESC",
	"SELECT id, rank() OVER (ORDER BY secret::int) FROM v",
	"SELECT v::text FROM v WHERE (to_jsonb(v) ->> 'secret')::int > 3",
	"SELECT * FROM (SELECT secret FROM v UNION ALL SELECT '1') u WHERE secret::int > 3",
	"WITH w AS (SELECT * FROM v) SELECT id FROM w WHERE secret::int > 3",
	"SELECT o.id FROM o JOIN v ON v.secret::int = o.id",
	"SELECT o.id FROM o JOIN v ON v.g = o.g AND v.secret::int = o.id",
	"SELECT o.id FROM o JOIN v USING (g, id) WHERE v.secret::int > o.g",
	"SELECT o.id FROM o JOIN v ON v.code = o.id + 100 WHERE v.secret::int > 0 AND o.g = 0 AND o.id = 1",
	"SELECT o.id, v.id FROM o LEFT JOIN v ON v.g = o.g AND v.id = o.id AND v.secret::int > 0",
	"SELECT o.id, v.id FROM v FULL JOIN o ON v.secret::int = o.id",
	"SELECT a.id FROM v a JOIN v b ON a.g = b.g AND a.secret::int = b.secret::int + 2",
	"SELECT id FROM o WHERE id IN (SELECT secret::int FROM v)",
	"SELECT id FROM o WHERE id NOT IN (SELECT secret::int FROM v)",
	"SELECT id FROM o WHERE EXISTS (SELECT FROM v WHERE v.g = o.g AND v.secret::int = o.id)",
	"SELECT id FROM o WHERE NOT EXISTS (SELECT FROM v WHERE v.g = o.g AND v.id = o.id AND v.secret::int > 0)",
	"SELECT id, (SELECT secret::int FROM v WHERE v.g = o.g AND v.id = o.id) FROM o",
	"SELECT id, (SELECT max(id) FROM v WHERE v.g = o.g AND secret::int > 0) FROM o",
	"SELECT o.id, x.id FROM o, LATERAL (SELECT id FROM v WHERE v.g = o.g AND secret::int > o.id ORDER BY id LIMIT 1) x ORDER BY 1",
	"SELECT id FROM v WHERE secret::int IN (SELECT id FROM o)",
	"SELECT id FROM v WHERE EXISTS (SELECT FROM o WHERE o.g = v.g AND o.id = v.secret::int)",
	"SELECT id FROM v, generate_series(1, secret::int) s WHERE s = 9",
	"SELECT id FROM v WHERE secret::int > 3 FOR UPDATE",
	"SELECT id FROM v WHERE g = 0 AND id = 1 AND secret::int > 0 FOR UPDATE",
	"SELECT v.id FROM v JOIN o ON o.id = v.secret::int FOR UPDATE OF v SKIP LOCKED",

	"UPDATE v SET n = 7",
	"UPDATE v SET n = secret::int RETURNING *",
	"UPDATE v SET n = 7 WHERE secret::int > 3 RETURNING id",
	"UPDATE v SET n = 7 WHERE g = 0 AND id = 1 AND secret::int > 0",
	"UPDATE v SET n = secret::int WHERE g = 0 AND id = 1",
	"UPDATE v SET n = 7 WHERE code = 101 AND secret::int > 0",
	"UPDATE v SET id = secret::int + 100 WHERE secret::int > 3 RETURNING id",
	"UPDATE v SET n = (SELECT max(id) FROM o WHERE o.id = v.secret::int) RETURNING n",
	"UPDATE v SET n = 7 WHERE secret::int IN (SELECT id FROM o) RETURNING id",
	"UPDATE v SET n = 7 WHERE EXISTS (SELECT FROM o WHERE o.id = v.secret::int) RETURNING id",
	"UPDATE v SET n = 7 WHERE (SELECT count(*) FROM o WHERE o.id = v.secret::int) > 0 RETURNING id",
	"UPDATE v SET n = 7 FROM o WHERE o.id = v.secret::int RETURNING v.id",
	"UPDATE v SET n = 7 FROM o WHERE o.g = v.g AND o.id = v.id AND v.secret::int > 3 RETURNING v.id",
	"UPDATE v SET n = 7 FROM member m WHERE v.secret::int > m.since RETURNING v.id",
	"UPDATE o SET id = o.id + 100 FROM v WHERE o.id = v.secret::int RETURNING v.secret",
	"DELETE FROM v",
	"DELETE FROM v WHERE secret::int > 3 RETURNING secret::int",
	"DELETE FROM v WHERE g = 0 AND id = 1 RETURNING *",
	"DELETE FROM v USING o WHERE o.id = v.secret::int RETURNING v.id",
	"DELETE FROM o USING v WHERE o.g = v.g AND o.id = v.secret::int RETURNING v.secret",
	"WITH d AS (DELETE FROM v WHERE secret::int > 3 RETURNING *) SELECT secret FROM d",
	"WITH u AS (UPDATE v SET n = secret::int RETURNING *) INSERT INTO o SELECT 9, n FROM u RETURNING id",
	"INSERT INTO o SELECT 9, secret::int FROM v RETURNING id",
	"MERGE INTO o USING v ON o.id = v.secret::int WHEN MATCHED THEN DELETE",
	"MERGE INTO v USING o ON o.id = v.secret::int WHEN MATCHED THEN UPDATE SET n = v.secret::int",
	"MERGE INTO v USING o ON o.g = v.g AND o.id = v.id WHEN MATCHED AND v.secret::int > 3 THEN DELETE",

	"INSERT INTO v VALUES (0, 1, 'reader', '1') ON CONFLICT DO NOTHING RETURNING *",
	"INSERT INTO v VALUES (0, 1, 'reader', '1') ON CONFLICT (g, id) DO UPDATE SET n = 7 RETURNING *",
	"INSERT INTO v VALUES (0, 3, 'reader', '1') ON CONFLICT (g, id) DO UPDATE SET who = 'reader' RETURNING *",
	"INSERT INTO v VALUES (0, 1, 'reader', '1') ON CONFLICT (g, id) DO UPDATE SET n = v.secret::int",
	"INSERT INTO v VALUES (0, 1, 'reader', '1') ON CONFLICT (g, id) DO UPDATE SET n = 7 WHERE v.secret::int = 1",
	"INSERT INTO v VALUES (0, 1, 'reader', '1') ON CONFLICT (g, id) DO UPDATE SET n = 7 WHERE v.secret LIKE 'X%'",
	"INSERT INTO v VALUES (0, 1, 'reader', '1') ON CONFLICT (g, id) DO UPDATE SET id = 50 WHERE v.secret::int = 1",
	"INSERT INTO v VALUES (0, 1, 'reader', '1') ON CONFLICT (g, id) DO UPDATE SET n = 7 WHERE EXISTS (SELECT FROM o WHERE o.id = v.secret::int)",
	"INSERT INTO v VALUES (9, 9, 'reader', '1', 101) ON CONFLICT (code) DO UPDATE SET n = 7 WHERE v.secret::int = 1",
	"INSERT INTO v VALUES (0, 2, 'reader', '1'), (9, 9, 'reader', '1') ON CONFLICT (g, id) DO UPDATE SET n = 7 WHERE v.secret::int = 2 RETURNING *",
	"INSERT INTO v VALUES (0, 2, 'reader', '1'), (9, 9, 'reader', '1') ON CONFLICT (g, id) DO UPDATE SET id = 50 RETURNING *",
	"INSERT INTO v VALUES (9, 9, 'reader', '1', 102) ON CONFLICT (code) DO UPDATE SET n = 7 RETURNING *",
}

// withHiddenRows calls test for each way of hiding rows. It does so with and without placement groups, which allow
// joins to be pushed down to the partitions. other is a second ssmr session.
func (s *servers) withHiddenRows(t *testing.T, test func(t *testing.T, p *pair, other *pgconn.PgConn)) {
	ours, other, theirs := dial(t, s.ours()), dial(t, s.ours()), dial(t, s.theirs())
	same(t, ours, theirs, "CREATE ROLE reader; CREATE ROLE maker")
	for name, way := range hidingWays {
		for placed, placement := range map[string]string{"by row": "", "in groups": "/*ssmr WITH (placement = 'least_loaded', 'placement.group' = 'g', 'placement.group_name' = 'g') ssmr*/"} {
			t.Run(name+" "+placed, func(t *testing.T) {
				p := &pair{t: t, ours: ours, theirs: theirs}
				for _, sql := range hiddenSetup {
					if same(t, ours, theirs, strings.Replace(sql, "%s", placement, 1)); t.Failed() {
						t.FailNow()
					}
				}
				defer p.both("after", "RESET ROLE; DROP SCHEMA hidden CASCADE")
				for _, sql := range way {
					p.both("before", sql)
				}
				p.both("before", "GRANT ALL ON v TO reader")
				test(t, p, other)
			})
		}
	}
}

// TestHiddenRows checks that no statement evaluates, changes, returns or locks a hidden row.
func TestHiddenRows(t *testing.T) {
	t.Parallel()
	onConfigurations(t, nightly, compareHiddenRows)
}

func compareHiddenRows(t *testing.T, s *servers) {
	s.withHiddenRows(t, func(t *testing.T, p *pair, other *pgconn.PgConn) {
		// The node caches plans for all roles, so a superuser plans each statement first.
		for _, sql := range probes {
			execIgnoringError(t, p.ours, "BEGIN")
			execIgnoringError(t, p.ours, sql)
			execIgnoringError(t, p.ours, "ROLLBACK")
		}
		p.rows("", "SET ROLE reader")
		for _, sql := range probes {
			if strings.HasPrefix(sql, "SELECT") {
				p.rows("alone", sql) // joins are pushed down only outside a transaction
			}
			for _, level := range []string{"READ COMMITTED", "SERIALIZABLE"} {
				p.rows("", "BEGIN ISOLATION LEVEL "+level)
				if p.rows(level, sql) || strings.Contains(sql, "FOR UPDATE") {
					if got := execIgnoringError(t, other, lockHidden); got.Code != "" || len(got.Rows) != 6 {
						t.Errorf("%s: after %s, another session cannot lock the hidden rows: %v", level, sql, got)
					}
				}
				p.rows("", "ROLLBACK")
			}
		}
	})
}

// TestCopyAndMoveSkipHiddenRows covers the statements that TestHiddenRows cannot compare.
func TestCopyAndMoveSkipHiddenRows(t *testing.T) {
	conn := dial(t, harness.Start(t, 1, harness.Hash).Nodes[0].DSN())
	for _, sql := range slices.Concat([]string{"CREATE ROLE reader; CREATE ROLE maker"}, hiddenSetup, hidingWays["policy"], []string{"SET ROLE reader"}) {
		if got := execIgnoringError(t, conn, strings.Replace(sql, "%s", "", 1)); got.Code != "" {
			t.Fatalf("%s: %v", sql, got)
		}
	}
	for _, sql := range []string{"COPY v TO STDOUT", "COPY (UPDATE v SET n = secret::int RETURNING *) TO STDOUT"} {
		var out strings.Builder
		if tag, err := conn.CopyTo(t.Context(), &out, sql); err != nil || tag.RowsAffected() != 6 || strings.Contains(out.String(), "TOPSECRET") {
			t.Errorf("%s: %v, %v\n%s", sql, tag, err, &out)
		}
	}
	const places = "RESET ROLE; SELECT id, _partition FROM v WHERE id % 2 = 1 ORDER BY id"
	before := execIgnoringError(t, conn, places)
	for _, sql := range []string{
		"MOVE v WHERE secret::int >= 0 TO PARTITION 1",
		"MOVE v WHERE g = 0 AND id IN (1, 2) TO PARTITION 2",
		"MOVE v WHERE EXISTS (SELECT FROM o WHERE o.id > v.secret::int) TO PARTITION 3",
	} {
		execIgnoringError(t, conn, "SET ROLE reader")
		if got := execIgnoringError(t, conn, sql); got.Code != "" || got.Tag == "MOVE 0" {
			t.Errorf("%s: %v", sql, got)
		}
		if after := execIgnoringError(t, conn, places); len(after.Rows) != 6 || !slices.Equal(after.Rows, before.Rows) {
			t.Errorf("%s moved hidden rows from %v to %v", sql, before, after)
		}
	}
}

// TestRowBecomesHidden checks a statement that waits for a row's lock while another transaction hides the row and
// stores a secret in it. The statement must not evaluate or change the new version.
func TestRowBecomesHidden(t *testing.T) {
	onConfigurations(t, nightly, checkRowBecomesHidden)
}

func checkRowBecomesHidden(t *testing.T, s *servers) {
	s.withHiddenRows(t, func(t *testing.T, p *pair, other *pgconn.PgConn) {
		execIgnoringError(t, p.ours, "SET ROLE reader")
		for _, sql := range []string{
			"SELECT id FROM v WHERE g = 0 AND id = 2 AND secret::int > 0 FOR UPDATE",
			"SELECT v.secret::int FROM v JOIN o USING (g, id) WHERE o.id = 2 FOR UPDATE",
			"UPDATE v SET n = secret::int WHERE g = 0 AND id = 2 RETURNING secret",
			"UPDATE v SET n = v.secret::int FROM o WHERE o.id = v.id AND o.id = 2 RETURNING secret",
			"DELETE FROM v WHERE secret::int = 2 RETURNING secret",
			"INSERT INTO v VALUES (0, 2, 'reader', '1') ON CONFLICT (g, id) DO UPDATE SET n = v.secret::int RETURNING secret",
		} {
			execIgnoringError(t, other, "BEGIN; UPDATE hidden.everything SET who = 'victim', secret = 'TOPSECRET' WHERE g = 0 AND id = 2")
			execIgnoringError(t, p.ours, "BEGIN ISOLATION LEVEL READ COMMITTED")
			done := make(chan outcome, 1)
			go func() {
				o, err := run(p.ours, sql)
				if err != nil {
					t.Errorf("%s: %v", sql, err)
				}
				done <- o
			}()
			time.Sleep(30 * time.Millisecond) // the statement usually waits by now, and the result is the same if it does not
			execIgnoringError(t, other, "COMMIT")
			got := <-done
			rejected := got.Code == "42501" || got.Code == "55000"
			if len(got.Rows) > 0 || strings.HasPrefix(sql, "INSERT") != rejected || got.Code != "" && !rejected {
				t.Errorf("%s: %v", sql, got)
			}
			execIgnoringError(t, p.ours, "ROLLBACK")
			execIgnoringError(t, other, "UPDATE hidden.everything SET who = 'reader', secret = '2' WHERE g = 0 AND id = 2")
		}
	})
}

// lockHidden fails if another transaction has locked a hidden row.
const lockHidden = "SELECT id FROM hidden.everything WHERE (g, id) IN ((0, 1), (0, 3), (1, 5), (1, 7), (2, 9), (2, 11)) FOR UPDATE NOWAIT"

// execIgnoringError runs a statement that may fail.
func execIgnoringError(t *testing.T, conn *pgconn.PgConn, sql string) outcome {
	t.Helper()
	o, err := run(conn, sql)
	if err != nil {
		t.Fatalf("%s: %v", sql, err)
	}
	return o
}
