package execution

import (
	"testing"

	"github.com/ssmr/ssmr/tests/lib/testcluster"
)

func TestFalseConditionsPreventReads(t *testing.T) {
	testcluster.Run(t, testFalseConditionsPreventReads)
}

func testFalseConditionsPreventReads(t *testing.T) {
	s := startPlanTest(t)
	s.exec("CREATE VIEW totals AS SELECT at, count(*) AS n FROM past GROUP BY at")
	for _, c := range [][2]string{
		{"SELECT count(*) FROM live WHERE 1 = 0", "0"},
		{"SELECT count(*) FROM live WHERE at IN (NULL)", "0"},
		{"SELECT count(*) FROM live WHERE at > NULL", "0"},
		{"SELECT count(*) FROM live WHERE now() < '2000-01-01'", "0"},
		{"SELECT count(*) FROM live WHERE current_setting('application_name') = 'none'", "0"},
		{"SELECT count(*) FROM live WHERE EXISTS (SELECT FROM past WHERE id = 1)", "0"},
		{"SELECT count(*) FROM totals a, live b, totals c WHERE a.n > b.at AND 1 = 0", "0"},
		{"SELECT count(*) FROM totals a FULL JOIN live b ON a.n = b.at WHERE now() IS NULL", "0"},
		{"SELECT count(*) FROM live l LEFT JOIN totals t ON false WHERE l.id < 3", "2"},
		{"SELECT count(*) FROM live l WHERE l.id < 3 AND NOT EXISTS (SELECT FROM totals t WHERE t.n < l.id AND 1 = 0)", "2"},
		{"SELECT count(*) FROM totals t WHERE EXISTS (SELECT FROM live l WHERE t.n < l.id AND now() IS NULL)", "0"},
		{"SELECT (SELECT count(*) FROM past WHERE l.at > 5) FROM live l WHERE l.id < 3", "0,0"},
		{"SELECT n FROM (SELECT count(*) AS n FROM live WHERE 1 = 0) x, (VALUES (1)) v WHERE now() IS NOT NULL", "0"},
		{"WITH d AS (DELETE FROM live WHERE 1 = 0 RETURNING id) SELECT count(*) FROM d", "0"},
	} {
		s.wantFewRows(c[0], c[1])
	}
}
