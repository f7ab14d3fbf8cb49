package execution

import (
	"strings"
	"testing"

	"github.com/ssmr/ssmr/internal/testhooks/poll"
	"github.com/ssmr/ssmr/tests/lib/testcluster"
)

// startParameterizedJoinTest creates the table few with 3 rows, and the tables many and child with 6,000 rows each.
func startParameterizedJoinTest(t *testing.T) session {
	if testing.Short() {
		t.Skip("many plans in one session")
	}
	s := startIndexTest(t)
	s.exec(`CREATE EXTENSION citext;
		CREATE TABLE few (id int PRIMARY KEY, picks int[], word text, since timestamptz, f float8);
		CREATE TABLE many (id int PRIMARY KEY, other int, parent int, kind int, code text UNIQUE, mail citext, tags text[], plain timestamp, hits int);
		CREATE TABLE child (many int, n int, PRIMARY KEY (many, n));
		CREATE INDEX ON many (kind); CREATE INDEX ON many (other); CREATE INDEX ON many (parent); CREATE INDEX ON many (mail);
		CREATE INDEX ON many (upper(code)); CREATE INDEX ON many USING gin (tags); CREATE INDEX ON many (plain) WHERE hits IS NULL;
		CREATE VIEW totals AS SELECT m.id, count(c.n) AS n FROM many m LEFT JOIN child c ON c.many = m.id GROUP BY m.id;
		CREATE VIEW latest AS SELECT DISTINCT ON (many) many, n FROM child ORDER BY many, n DESC;
		CREATE VIEW ranked AS SELECT many, rank() OVER (PARTITION BY many ORDER BY n) FROM child;
		CREATE VIEW either AS SELECT id FROM many UNION SELECT many FROM child`)
	s.awaitIndexBuilds()
	s.exec(`INSERT INTO few SELECT g, ARRAY[g, g + 500], 'c' || g, timestamptz '2025-01-01' + g * interval '1 hour', g FROM generate_series(1, 3) g;
		INSERT INTO many SELECT g, 6001 - g, g / 2, g % 2, 'c' || g, 'c' || g, ARRAY['c' || g], timestamp '2025-01-01' + g * interval '1 min'
			FROM generate_series(1, 6000) g;
		INSERT INTO child SELECT g / 2, g % 2 FROM generate_series(0, 5999) g`)
	return s
}

func TestParameterizedJoinsReadFewRows(t *testing.T) {
	testcluster.Run(t, testParameterizedJoinsReadFewRows)
}

func testParameterizedJoinsReadFewRows(t *testing.T) {
	s := startParameterizedJoinTest(t)
	s.exec("ANALYZE few, many, child")
	for _, c := range []struct{ from, count string }{
		{"few f JOIN many m ON m.id = ANY (f.picks)", "6"},
		{"few f JOIN many m ON m.other IN (f.id, f.id + 10)", "6"},
		{"few f LEFT JOIN many m ON m.id = f.id OR m.other = f.id", "6"},
		{"few f JOIN many m ON m.code = f.word OR m.parent BETWEEN f.id + 9 AND f.id + 10", "15"},
		{"few f JOIN many m ON m.id BETWEEN f.id AND f.id + 2 OR m.parent = f.id", "12"},
		{"many WHERE id > 5990 OR other = 1 OR other = 20", "11"},
		{"many m JOIN few f ON m.other >= f.id AND m.other < f.id + 5", "15"},
		{"few f JOIN child c ON c.many = ANY (f.picks)", "12"},
		{"few f JOIN child c ON (c.many, c.n) > (f.id + 2995, 0)", "15"},
		{"few f JOIN many m ON upper(m.code) = upper(f.word)", "3"},
		{"few f JOIN many m ON m.tags @> ARRAY[f.word]", "3"},
		{"few f JOIN many m ON m.plain = f.since AND m.hits IS NULL", "3"},
		{"few f JOIN many m ON m.mail = f.word", "3"},
		{"few f JOIN many m ON m.other = f.f", "3"},
		{"few f JOIN many m ON m.kind = f.id % 2 AND m.other BETWEEN f.id AND f.id + 1", "3"},
		{"few f JOIN many m ON m.id = ANY (f.picks) JOIN child c ON c.many = m.id", "12"},
		{"few f WHERE EXISTS (SELECT FROM many m WHERE m.kind = f.id)", "1"},
		{"few f WHERE NOT EXISTS (SELECT FROM many m WHERE m.other BETWEEN f.id - 3 AND f.id - 2)", "2"},
		{"few f WHERE EXISTS (SELECT FROM many m JOIN child c ON c.many = m.id WHERE m.parent = f.id)", "3"},
		{"few f WHERE f.id = 9 OR EXISTS (SELECT FROM many m JOIN child c ON c.many = m.id WHERE m.parent = f.id)", "3"},
		{"few f WHERE (SELECT count(*) FROM many m JOIN child c ON c.many = m.id WHERE m.parent BETWEEN f.id AND f.id + 1) = 8", "3"},
		{"few f LEFT JOIN (many m JOIN child c ON c.many = m.id) ON m.parent = f.id", "12"},
		{"few f JOIN totals t ON t.id = f.id", "3"},
		{"totals t JOIN few f ON t.id BETWEEN f.id AND f.id + 1", "6"},
		{"few f LEFT JOIN (SELECT parent, count(*) FROM many GROUP BY parent) g ON g.parent = f.id", "3"},
		{"few f JOIN latest l ON l.many = f.id", "3"},
		{"few f JOIN ranked r ON r.many = ANY (f.picks)", "12"},
		{"few f JOIN either e ON e.id = f.id", "3"},
		{"many m LEFT JOIN child c ON c.many = m.id WHERE m.id IN (SELECT id FROM many ORDER BY id LIMIT 3)", "6"},
		{"many m WHERE m.id IN (SELECT id + 1 FROM few)", "3"},
		{"generate_series(1, 3) g JOIN many m ON m.other = g", "3"},
		{"generate_series(1, 20) g JOIN many m ON m.other BETWEEN g AND g + 1", "40"},
		{"(VALUES (1, 2), (7, 9)) v (lo, hi) JOIN many m ON m.id BETWEEN lo AND hi", "5"},
		{`json_to_recordset('[{"a": 1, "b": 2}]') r (a int, b int) JOIN many m ON m.id BETWEEN a AND b`, "2"},
		{"(WITH RECURSIVE r AS (SELECT 500 AS id UNION ALL SELECT m.id FROM r JOIN many m ON m.parent = r.id) SELECT * FROM r) r", "15"},
		{"many WHERE kind = 1 AND parent = 7", "1"},
		{"many WHERE 7 IN (other, parent)", "3"},
		{"few f JOIN many m ON f.id IN (m.id, m.other, m.parent)", "12"},
		{"many m WHERE EXISTS (SELECT FROM few f WHERE f.id = 2 AND m.id = ANY (f.picks))", "2"},
		{"many m WHERE EXISTS (SELECT FROM few f WHERE f.id = 2 AND f.id IN (m.other, m.parent))", "3"},
		{"many m WHERE EXISTS (SELECT FROM few f WHERE f.id = 9 AND m.other < f.id)", "0"},
	} {
		s.wantFewRows("SELECT count(*) FROM "+c.from, c.count)
	}
	s.wantFewRows("UPDATE many m SET hits = 1 FROM few f WHERE m.id = ANY (f.picks) RETURNING hits", "1,1,1,1,1,1")
	s.wantFewRows("DELETE FROM many m USING few f WHERE m.other BETWEEN f.id AND f.id + 1 RETURNING 1", "1,1,1,1")
}

func TestParameterizedJoinSwitchesToFullScan(t *testing.T) {
	testcluster.Run(t, testParameterizedJoinSwitchesToFullScan)
}

func testParameterizedJoinSwitchesToFullScan(t *testing.T) {
	s := startParameterizedJoinTest(t)
	s.exec("ANALYZE few, many, child")
	const manyMoreThanEstimated = "unnest(ARRAY(SELECT generate_series(1, 3000))) g"
	for _, c := range []struct{ from, count string }{
		{manyMoreThanEstimated + " JOIN either e ON e.id = g WHERE g % 1 = 0", "3000"},
		{manyMoreThanEstimated + " JOIN many m ON m.plain = timestamptz '2025-01-01' + g * interval '1 min' AND m.hits IS NULL WHERE g % 1 = 0", "3000"},
	} {
		s.want("SELECT count(*) FROM "+c.from, c.count)
		if plan := s.exec("EXPLAIN ANALYZE SELECT count(*) FROM " + c.from); !strings.Contains(plan, "Rows Before Switch To Hash Join") {
			s.Errorf("%s: no switch: %s", c.from, plan)
		}
	}
	if plan := s.exec("EXPLAIN SELECT * FROM many m JOIN totals t ON t.id = m.other"); strings.Contains(plan, "Nested Loop") {
		s.Errorf("a large outer side is not hashed: %s", plan)
	}
	// The division fails for a row that the first term rejects.
	s.want("SELECT count(m.id) FROM few f LEFT JOIN many m ON f.id <> 2 AND m.id BETWEEN 8 / (f.id - 2) AND 9", "11")
	s.want("SELECT count(m.id) FROM generate_series(1, 20) g LEFT JOIN many m ON g <> 5 AND m.id BETWEEN 9 + 0 / (g - 5) AND 9", "19")
}

func TestSmallTableWithoutStatisticsLooksUpRows(t *testing.T) {
	testcluster.Run(t, testSmallTableWithoutStatisticsLooksUpRows)
}

func testSmallTableWithoutStatisticsLooksUpRows(t *testing.T) {
	s := startParameterizedJoinTest(t)
	poll.Until(t, "the partitions report the sizes", func() bool { return strings.Contains(s.exec("EXPLAIN SELECT * FROM few"), "rows=3 ") })
	s.exec("ANALYZE child")
	for _, from := range []string{
		"child c JOIN few f ON c.many = f.id",
		"few f LEFT JOIN (child c JOIN many m ON m.id = c.many) ON c.many = f.id",
		"child c WHERE c.many IN (SELECT id FROM few)",
	} {
		s.wantFewRows("SELECT count(*) FROM "+from, "6")
	}
}
