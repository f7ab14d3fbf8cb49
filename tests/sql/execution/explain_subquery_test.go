package execution

import (
	"strings"
	"testing"

	"github.com/ssmr/ssmr/tests/lib/testcluster"
)

func TestExplainAnalyzeCountsSubqueries(t *testing.T) {
	testcluster.Run(t, func(t *testing.T) {
		s := startNode(t)
		s.exec("CREATE TABLE few (id int PRIMARY KEY, n int); CREATE TABLE many (id int PRIMARY KEY, n int)")
		s.exec("INSERT INTO few VALUES (1, 0), (2, 0); INSERT INTO many SELECT g, g FROM generate_series(1, 300) g")
		for sql, want := range map[string]string{
			"SELECT id, (SELECT sum(n) FROM many) FROM few":                                 "Rows Scanned: 302,",
			"SELECT id FROM few ORDER BY id + (SELECT sum(n) FROM many)":                    "Rows Scanned: 302,",
			"SELECT id FROM few WHERE n < (SELECT sum(n) FROM many)":                        "InitPlan 1,    ->  Finalize Aggregate (actual rows=1 loops=1)",
			"UPDATE few SET n = (SELECT sum(n) FROM many)":                                  "InitPlan 1,    ->  Finalize Aggregate (actual rows=1 loops=1)",
			"SELECT CASE WHEN id > 2 THEN (SELECT sum(n) FROM many) END FROM few":           "InitPlan 1,    ->  Finalize Aggregate (never executed)",
			"SELECT id FROM few WHERE id > 0 OR EXISTS (SELECT FROM many WHERE n < few.id)": "Rows Scanned: 2,",
		} {
			if plan := s.exec("EXPLAIN (ANALYZE, COSTS OFF, TIMING OFF) " + sql); !strings.Contains(plan, want) {
				t.Errorf("%s: the plan lacks %q: %s", sql, want, plan)
			}
		}
	})
}
