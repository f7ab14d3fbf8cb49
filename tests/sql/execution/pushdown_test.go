package execution

import (
	"fmt"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/ssmr/ssmr/internal/testhooks/poll"
	"github.com/ssmr/ssmr/tests/lib/testcluster"
)

// startPlanTest starts a node with two partitions and two tables of 2,000 rows.
func startPlanTest(t *testing.T) session {
	if testing.Short() {
		t.Skip("many plans in one session")
	}
	s := startIndexTest(t)
	s.exec(`CREATE TABLE live (id int PRIMARY KEY, owner int, at int, code varchar); CREATE INDEX ON live (owner, at); CREATE INDEX ON live (code);
		CREATE TABLE past (id bigint PRIMARY KEY, owner bigint, at int, code text); CREATE INDEX ON past (owner, at)`)
	s.exec(`INSERT INTO live SELECT g, g % 500, g, 'c' || g FROM generate_series(1, 2000) g;
		INSERT INTO past SELECT g, g % 500, g, 'c' || g FROM generate_series(1001, 3000) g`)
	s.awaitIndexBuilds()
	s.exec("ANALYZE")
	return s
}

// wantFewRows checks the result of a statement, and that all its scans together examine at most 100 rows. It undoes the
// statement's changes.
func (s session) wantFewRows(sql, want string) {
	s.Helper()
	s.exec("BEGIN")
	s.want(sql, want)
	s.exec("ROLLBACK")
	s.wantScanned("BEGIN", sql, 100)
}

// wantScanned checks that a statement examines at most limit rows, and returns their number. It runs the statement in a
// transaction that it rolls back. It tries for ten seconds, because lookups also examine the rows of a large transaction
// until the partitions have applied its commit.
func (s session) wantScanned(begin, sql string, limit int) (scanned int) {
	s.Helper()
	err := poll.Retry(10*time.Second, func() error {
		s.exec(begin)
		plan := s.exec("EXPLAIN ANALYZE " + sql)
		s.exec("ROLLBACK")
		scanned = 0
		for _, m := range rowsScanned.FindAllStringSubmatch(plan, -1) {
			n, _ := strconv.Atoi(m[1])
			scanned += n
		}
		if scanned > limit {
			return fmt.Errorf("scanned %d rows, want at most %d: %s", scanned, limit, plan)
		}
		return nil
	})
	if err != nil {
		s.Errorf("%s; %s: %v", begin, sql, err)
	}
	return scanned
}

func TestViewsReadOnlyNeededRows(t *testing.T) { testcluster.Run(t, testViewsReadOnlyNeededRows) }

func testViewsReadOnlyNeededRows(t *testing.T) {
	s := startPlanTest(t)
	s.exec(`CREATE VIEW either AS SELECT *, 'live' AS kind FROM live UNION ALL SELECT *, 'past' FROM past;
		CREATE VIEW guarded WITH (security_barrier) AS SELECT * FROM either WHERE at > 0;
		CREATE VIEW latest AS SELECT DISTINCT ON (owner) * FROM live ORDER BY owner, at DESC;
		CREATE VIEW newest AS SELECT * FROM live ORDER BY id DESC;
		CREATE VIEW wide AS SELECT l.id, p.code, n.total, (SELECT count(*) FROM past WHERE at < l.at) AS earlier
			FROM live l LEFT JOIN past p ON p.id = l.at LEFT JOIN (SELECT at, count(*) AS total FROM past GROUP BY at) n ON n.at = p.at`)
	for _, c := range [][2]string{
		{"SELECT kind FROM either WHERE id = 1007 ORDER BY 1", "live,past"},
		{"SELECT kind FROM guarded WHERE id = 7", "live"},
		{"SELECT id FROM either WHERE kind = 'live' AND code = 'c1007'", "1007"},
		{"SELECT kind FROM either WHERE id = (SELECT max(id) FROM past)", "past"},
		{"SELECT id FROM either ORDER BY id DESC LIMIT 2 OFFSET 1", "2999,2998"},
		{"SELECT id FROM either ORDER BY kind DESC, id LIMIT 1", "1001"},
		{"SELECT count(*) FROM (SELECT * FROM either LIMIT 3) x", "3"},
		{"SELECT id FROM live UNION SELECT id FROM past UNION SELECT 0 ORDER BY 1 LIMIT 2", "0,1"},
		{"SELECT * FROM (SELECT id FROM live EXCEPT SELECT id FROM past) x WHERE id IN (7, 1007)", "7"},
		{"SELECT * FROM (SELECT id FROM live INTERSECT ALL SELECT id FROM past) x WHERE id IN (7, 1007)", "1007"},
		{"SELECT * FROM (SELECT id FROM live UNION ALL (SELECT id FROM past ORDER BY id LIMIT 2)) x WHERE id = 1003", "1003"},
		{"WITH w AS NOT MATERIALIZED (SELECT * FROM either) SELECT b.id FROM w a JOIN w b USING (id) WHERE a.id = 7", "7"},
		{"SELECT l.at + p.at FROM live l FULL JOIN past p USING (id) WHERE id = 1007", "2014"},
		{"SELECT id FROM live FULL JOIN past USING (id) FULL JOIN live x USING (id) WHERE id IN (7, 2007) ORDER BY 1", "7,2007"},
		{"SELECT id FROM latest WHERE owner = 7", "1507"},
		{`SELECT id FROM (SELECT DISTINCT ON (c) id, code COLLATE "en-US-x-icu" AS c FROM live ORDER BY c, id) x WHERE c = 'c7'`, "7"},
		{"SELECT id FROM newest LIMIT 2", "2000,1999"},
		{"SELECT count(*) FROM live GROUP BY owner HAVING owner = 7 AND count(*) > 1", "4"},
		{"SELECT n FROM (SELECT owner, count(*) n FROM live GROUP BY owner, ROLLUP (at)) x WHERE owner = 7 AND n > 1", "4"},
		{"SELECT id FROM (SELECT id, rank() OVER (ORDER BY at) FROM live) x WHERE id = 7", "7"},
		{"SELECT id FROM wide WHERE id < 3 ORDER BY id", "1,2"},
		{"SELECT id FROM wide ORDER BY id LIMIT 1", "1"},
		{"SELECT n FROM live l LEFT JOIN (SELECT owner, count(*) n FROM (SELECT * FROM either) e GROUP BY 1) x ON x.owner = l.id WHERE l.id = 7", "8"},
	} {
		s.wantFewRows(c[0], c[1])
	}
}

func TestJoinsLookUpRowsIfEstimatesAreGuesses(t *testing.T) {
	testcluster.Run(t, testJoinsLookUpRowsIfEstimatesAreGuesses)
}

func testJoinsLookUpRowsIfEstimatesAreGuesses(t *testing.T) {
	s := startIndexTest(t)
	s.exec(`CREATE TABLE parent (id int PRIMARY KEY, code text, kind int); CREATE TABLE child (id int PRIMARY KEY, parent int, day date)`)
	s.exec("CREATE INDEX ON parent (code); CREATE INDEX ON parent (kind); CREATE INDEX ON child (parent); CREATE INDEX ON child (day)")
	s.awaitIndexBuilds()
	for i := range 20 { // the rows of a large transaction may be scanned until its commit has been applied
		series := " FROM generate_series(" + strconv.Itoa(200*i+1) + ", " + strconv.Itoa(200*i+200) + ") g"
		s.exec("INSERT INTO parent SELECT g, 'c' || g, 0" + series)
		s.exec("INSERT INTO child SELECT g, 1 + g % 2000, date '2025-01-01' + g / 4" + series)
	}
	const join = "SELECT count(*) FROM child c JOIN parent p ON p.id = c.parent "
	for _, c := range [][2]string{
		{join + "WHERE code = 'c7'", "2"},
		{join + "WHERE code IN ('c7', 'c8')", "4"},
		{join + "WHERE c.day BETWEEN '2025-02-01' AND '2025-02-02'", "8"},
		{join + "JOIN parent q ON q.id = c.id WHERE p.id = 7", "2"},
		{"SELECT count(*) FROM child WHERE parent IN (SELECT id FROM parent WHERE code = 'c7')", "2"},
		{"SELECT count(c.id) FROM parent p LEFT JOIN child c ON c.parent = p.id WHERE code = 'c7'", "2"},
		{"SELECT count(*) FROM generate_series(date '2025-02-01', '2025-02-03', '1 day') d JOIN child ON day = d", "12"},
	} {
		s.wantFewRows(c[0], c[1])
	}
	s.want(join+"WHERE kind = 0", "4000") // the guess is wrong
}

func TestParameterValuesChooseThePlan(t *testing.T) {
	testcluster.Run(t, testParameterValuesChooseThePlan)
}

func testParameterValuesChooseThePlan(t *testing.T) {
	s := startPlanTest(t)
	s.exec(`CREATE TABLE job (id int PRIMARY KEY, state text, kind text, at int); CREATE INDEX ON job (state); CREATE INDEX ON job (kind);
		CREATE TABLE mail (id int PRIMARY KEY, state text, at int);
		CREATE INDEX ON mail (at) WHERE state = 'new'; CREATE INDEX ON mail (at) WHERE state IN ('failed', 'lost')`)
	s.exec(`INSERT INTO job SELECT g, CASE WHEN g > 3 THEN 'done' ELSE 'new' END, CASE WHEN g % 1000 = 0 THEN 'rare' ELSE 'usual' END, g FROM generate_series(1, 2000) g;
		INSERT INTO mail SELECT g, CASE g WHEN 1900 THEN 'new' WHEN 1901 THEN 'lost' ELSE 'sent' END, g FROM generate_series(1, 2000) g`)
	s.awaitIndexBuilds()
	s.exec("ANALYZE")
	for _, c := range []struct {
		statement string
		calls     []string // arguments, followed by the result
	}{
		{"(text, int) AS SELECT id FROM live WHERE ($1 IS NULL OR code = $1) AND ($2::bigint IS NULL OR owner = $2) ORDER BY id LIMIT 2",
			[]string{"'c1907', NULL", "1907", "NULL, 499", "499,999", "NULL, NULL", "1,2", "'c8', NULL", "8", "'c8', 9", ""}},
		{"(text, text) AS SELECT id FROM live WHERE code = coalesce($1, code) AND ($2::date IS NULL OR at < 0)", []string{"'c7', NULL", "7"}},
		{"(text) AS SELECT id FROM live WHERE $1 = '' OR code = $1", []string{"'c7'", "7", "NULL", ""}},
		{"(text, bool) AS SELECT id FROM live WHERE CASE WHEN $2 THEN code = $1 ELSE id = 1 END", []string{"'c7', true", "7", "'c7', NULL", "1"}},
		{"(text) AS SELECT id FROM live WHERE CASE WHEN $1 IS NULL THEN 1 WHEN code = $1 THEN 1 ELSE 0 END = 1", []string{"'c7'", "7"}},
		{"(int, text) AS SELECT count(*) FROM live WHERE owner >= $1 AND code >= $2", []string{"499, 'c'", "4", "0, 'c999'", "1"}},
		{"(text, bool) AS DELETE FROM live WHERE NOT $2 OR code = $1 RETURNING id", []string{"'c7', true", "7"}},
		{"(int[]) AS UPDATE live SET at = 0 WHERE cardinality($1) = 0 OR at = 7 AND owner = ANY($1) RETURNING id", []string{"'{7}'", "7"}},
		{"(text) AS SELECT id FROM live WHERE code IS NOT DISTINCT FROM $1", []string{"'c7'", "7", "NULL", ""}},
		{"(text) AS SELECT id FROM live WHERE code LIKE $1 || '%'", []string{"'c1907'", "1907"}},
		{"(text) AS SELECT l.id FROM live l LEFT JOIN past p USING (id) WHERE $1 IS NULL OR l.code = $1 AND p.at > 0", []string{"'c1907'", "1907"}},
		{"(text, int) AS SELECT id FROM live ORDER BY CASE $1 WHEN 'code' THEN code END, CASE WHEN $1 = 'id' THEN id END DESC LIMIT $2",
			[]string{"'code', 2", "1,10", "'id', 1", "2000"}},
		{"(text) AS SELECT id FROM mail WHERE state = $1 ORDER BY at LIMIT 1", []string{"'new'", "1900", "'lost'", "1901"}},
		{"(text, text) AS SELECT count(*) FROM job WHERE state = $1 AND kind = $2", []string{"'new', 'usual'", "3", "'done', 'rare'", "2"}},
	} {
		s.exec("PREPARE p " + c.statement)
		for i := 0; i < len(c.calls); i += 2 {
			s.wantFewRows("EXECUTE p ("+c.calls[i]+")", c.calls[i+1])
		}
		s.exec("DEALLOCATE p")
	}
}

// A row that is examined in vain makes these statements fail, so they show which plan ran outside EXPLAIN.
func TestCachedPlansHaveVariants(t *testing.T) { testcluster.Run(t, testCachedPlansHaveVariants) }

func testCachedPlansHaveVariants(t *testing.T) {
	s := startPlanTest(t)
	s.exec(`CREATE FUNCTION find(wanted text) RETURNS int LANGUAGE plpgsql AS
			'BEGIN RETURN (SELECT sum(id) FROM live WHERE wanted IS NULL AND 1 / (at - 5) < 9 OR 1 / (at - 5) < 9 AND code = wanted); END';
		CREATE VIEW either AS SELECT 1 / (at - 5) AS n, 'live' AS kind FROM live UNION ALL SELECT at, 'past' FROM past`)
	for range 4 {
		s.want("SELECT find('c7'), find('c8')", "7 8")
		s.want("SELECT find(NULL)", "22012")
		s.want("SELECT min(n) FROM either WHERE kind = 'past'", "1001")
		s.want("SELECT min(n) FROM either WHERE kind = 'live'", "22012")
	}
}

func TestNamedRowsAreLookedUp(t *testing.T) { testcluster.Run(t, testNamedRowsAreLookedUp) }

func testNamedRowsAreLookedUp(t *testing.T) {
	s := startPlanTest(t)
	s.exec(`CREATE TABLE single (a text, b int PRIMARY KEY, n int); CREATE TABLE pair (a text, b int, n int, PRIMARY KEY (a, b));
		CREATE TABLE bare (a text, b int, n int)`)
	for _, table := range []string{"single", "pair", "bare"} {
		s.exec("INSERT INTO " + table + " SELECT 'x', g, g FROM generate_series(1, 2000) g")
		s.exec("CREATE INDEX ON " + table + " (n)")
		s.awaitIndexBuilds()
		s.exec("ANALYZE " + table)
		tid := func(n string) string { return "'" + s.exec("SELECT ctid FROM "+table+" WHERE n = "+n) + "'" }
		names := strings.NewReplacer("@t", table, "@7", tid("7"), "@8", tid("8"))
		for _, sql := range []string{
			"SELECT n FROM @t WHERE ctid = @7",
			"SELECT n FROM @t WHERE ctid IN (@7, @8, '(9999,1)') AND n + 0 < 8",
			"SELECT n FROM @t WHERE (ctid = @7 OR ctid = @8) AND n + 0 < 8",
			"SELECT n FROM (SELECT ctid AS c, n FROM @t) x WHERE c = ANY (ARRAY[@7]::tid[])",
			"UPDATE @t SET a = a WHERE (tableoid, ctid) = ('@t'::regclass::oid, @7::tid) RETURNING n",
			"DELETE FROM @t WHERE ctid = (SELECT ctid FROM @t WHERE n = 7) RETURNING n",
			"DELETE FROM @t WHERE ctid = ANY (ARRAY(SELECT ctid FROM @t WHERE n = 7 LIMIT 5)) RETURNING n",
			"DELETE FROM @t WHERE ctid IN (SELECT ctid FROM @t WHERE n = 7 FOR UPDATE SKIP LOCKED) RETURNING n",
			"DELETE FROM @t WHERE ctid IN (SELECT ctid FROM @t WHERE n = 7) RETURNING n",
			"DELETE FROM @t WHERE (tableoid, ctid) IN (SELECT tableoid, ctid FROM @t WHERE n = 7 LIMIT 5) RETURNING n",
			"WITH w AS MATERIALIZED (SELECT ctid FROM @t WHERE n = 7) DELETE FROM @t WHERE ctid IN (SELECT ctid FROM w) RETURNING n",
			"WITH w AS (SELECT ctid FROM @t WHERE n = 7 LIMIT 5 FOR UPDATE) UPDATE @t SET n = -n FROM w WHERE @t.ctid = w.ctid RETURNING -n",
			"SELECT y.n FROM @t x JOIN @t y ON x.ctid = y.ctid WHERE x.n = 7",
		} {
			s.wantFewRows(names.Replace(sql), "7")
		}
	}
	for _, from := range []string{
		"pair WHERE (a, b) IN (('x', 7), ('y', 8))", "pair WHERE (b, a) = (7, 'x')", "pair WHERE a = 'x' AND b = 7 OR a = 'y' AND b = 8",
		"pair WHERE (a, b) IN (VALUES ('x', 7), ('y', 8))", "pair WHERE (a, b) = (SELECT 'x', 7)", "pair WHERE (a, b) = ANY (SELECT 'x', 7)",
		"pair WHERE (a, b) IN (SELECT * FROM unnest('{x}'::text[], '{7}'::int[]))",
		"single WHERE b IN (VALUES (7), (-1))", "single WHERE b = ANY ('{7,5000000000}'::bigint[])", "single WHERE b = 7.0", "single WHERE b = (SELECT 7)",
		"single WHERE b IN (SELECT 7::bigint)", "single WHERE b IN (7.0, 7.5)", "single WHERE b IN (SELECT unnest('{7}'::int[]))",
	} {
		s.wantFewRows("SELECT n FROM "+from, "7")
	}
	s.exec("BEGIN; DECLARE c CURSOR FOR SELECT * FROM pair WHERE n = 7; FETCH c; UPDATE pair SET b = -b WHERE CURRENT OF c")
	if plan := s.exec("EXPLAIN ANALYZE DELETE FROM pair WHERE CURRENT OF c"); !strings.Contains(plan, "Index Cond") {
		s.Errorf("CURRENT OF is not a lookup: %s", plan)
	}
	s.want("SELECT count(*) FROM pair WHERE n = 7", "0")
}
