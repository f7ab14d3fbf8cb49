package execution

import (
	"testing"

	"github.com/ssmr/ssmr/tests/lib/testcluster"
)

func TestEmptyRelationsSpareReads(t *testing.T) { testcluster.Run(t, testEmptyRelationsSpareReads) }

func testEmptyRelationsSpareReads(t *testing.T) {
	s := startPlanTest(t)
	s.exec(`CREATE VIEW totals AS SELECT max(at + 1) AS n FROM live UNION ALL SELECT count(at) FROM past;
		CREATE VIEW page AS SELECT 4 AS kind, id FROM live ORDER BY at + 1 LIMIT 5`)
	for _, c := range [][2]string{
		{"SELECT id FROM live WHERE at = 1 AND at = 2", ""},
		{"SELECT count(*) FROM live WHERE at IS NULL AND at > 2", "0"},
		{"SELECT n FROM totals WHERE n IS NULL AND n = 3", ""},
		{"SELECT count(*) FROM past, totals WHERE n IN (0, 3) AND n = 4", "0"},
		{"SELECT count(*) FROM live l FULL JOIN past p ON p.at = l.at WHERE p.code IS NULL AND p.code = 'a'", "0"},
		{"SELECT id FROM page WHERE kind = 3", ""},
		{"SELECT count(*) FROM past p JOIN live l ON l.at = p.at WHERE p.at = 1001 AND l.at = 1002", "0"},
		{"SELECT n FROM totals, (SELECT DISTINCT at FROM live WHERE false) e", ""},
		{"SELECT count(*) FROM (SELECT at FROM live WHERE false) e RIGHT JOIN past p ON p.at = e.at JOIN totals ON n = e.at", "0"},
		{"SELECT l.id FROM live l LEFT JOIN past p ON p.at = 1 AND p.at = 2 WHERE l.id = 7", "7"},
		{"SELECT n FROM live, (SELECT count(*) n FROM past WHERE false) e WHERE id = 7", "0"},
		{"SELECT id FROM live WHERE id = 7 AND NOT EXISTS (SELECT FROM past WHERE at = live.at AND code = 'a' AND code = 'b')", "7"},
	} {
		s.wantFewRows(c[0], c[1])
	}

	s.exec("PREPARE twice(int, int) AS SELECT id FROM live WHERE at = $1 AND at = $2")
	s.wantFewRows("EXECUTE twice(1, 2)", "")
	s.want("EXECUTE twice(2, 2)", "2")
	s.want("SELECT id FROM live WHERE at = 1 AND at = 2", "")
	s.want("SELECT id FROM live WHERE at = 3 AND at = 3", "3")
}

func TestJoinReadsCheapEmptySideFirst(t *testing.T) {
	testcluster.Run(t, testJoinReadsCheapEmptySideFirst)
}

func testJoinReadsCheapEmptySideFirst(t *testing.T) {
	s := startPlanTest(t)
	s.exec("INSERT INTO past SELECT g, g % 500, g, 'c' || g FROM generate_series(3001, 5000) g; ANALYZE past")
	s.wantFewRows("SELECT p.id FROM past p, live l WHERE p.code IS NULL AND l.id = 3 AND l.at = 4", "")
	s.wantFewRows("SELECT p.id FROM live l, past p WHERE p.code IS NULL AND l.id = 3 AND l.at = 4", "")
	s.want("SELECT p.id FROM past p, live l WHERE p.code = 'c4000' AND l.id = 3 AND l.at = 3", "4000")
}

func TestFirstRowsWithUnhelpfulSortKeys(t *testing.T) {
	testcluster.Run(t, testFirstRowsWithUnhelpfulSortKeys)
}

func testFirstRowsWithUnhelpfulSortKeys(t *testing.T) {
	s := startPlanTest(t)
	s.exec(`CREATE TABLE line (a int, b int, v int, PRIMARY KEY (a, b)); CREATE INDEX ON live (at) WHERE code IS NOT NULL;
		INSERT INTO line SELECT g / 4, g % 4, g FROM generate_series(0, 1999) g`)
	s.awaitIndexBuilds()
	for _, c := range [][2]string{
		{"SELECT -v FROM line ORDER BY a DESC, 1 LIMIT 5", "-1999,-1998,-1997,-1996,-1995"},
		{"SELECT v FROM line ORDER BY a, -v LIMIT 2 OFFSET 3", "0,7"},
		{"SELECT id FROM live WHERE code = 'c7' ORDER BY at DESC LIMIT 2", "7"},
		{"SELECT 'y' FROM live l LEFT JOIN past p ON p.owner = l.owner ORDER BY 1 LIMIT 2", "y,y"},
		{"SELECT (SELECT min(id) FROM past) FROM live ORDER BY 1 LIMIT 2", "1001,1001"},
		{"SELECT id FROM (SELECT 1 AS kind, id FROM live) x ORDER BY kind, id DESC LIMIT 2", "2000,1999"},
	} {
		s.wantFewRows(c[0], c[1])
	}
}
