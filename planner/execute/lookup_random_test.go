package execute_test

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/ssmr/ssmr/internal/testhooks/testrand"
	"github.com/ssmr/ssmr/planner/execute/txn"
)

// lookupStatements use the tables @project and @task. Each $p is a random project, $t a task, and $n a small number.
var lookupStatements = []string{
	"INSERT INTO @project VALUES ($p, $n) ON CONFLICT DO NOTHING RETURNING id",
	"INSERT INTO @project VALUES ($p, $n) ON CONFLICT (id) DO UPDATE SET tenant = excluded.tenant RETURNING id",
	"INSERT INTO @task SELECT $t, id FROM @project WHERE id = $p ON CONFLICT DO NOTHING RETURNING id",
	"INSERT INTO @task VALUES ($t, $p) RETURNING id",
	"UPDATE @project SET tenant = $n WHERE id = $p RETURNING id",
	"UPDATE @project SET n = $n WHERE id IN ($p, $p, $p) AND n <> $n RETURNING id",
	"UPDATE @project p SET n = (SELECT count(*) FROM @task WHERE project = p.id) WHERE id = $p RETURNING n",
	"UPDATE @project SET tenant = (SELECT count(*) FROM @task WHERE project = $p) WHERE id = $p RETURNING tenant",
	"UPDATE @task SET project = $p WHERE id = $t RETURNING id",
	"UPDATE @task SET n = $n WHERE id = $t AND n <> $n RETURNING id",
	"UPDATE @task SET n = $n WHERE project = $p AND n <> $n RETURNING id",
	"UPDATE @task SET project = $p WHERE project = $p RETURNING id",
	"UPDATE @task SET n = $n WHERE id IN (SELECT id FROM @task WHERE project = $p ORDER BY id LIMIT 1) RETURNING id",
	"UPDATE @task t SET n = p.tenant FROM @project p WHERE p.id = t.project AND t.id = $t RETURNING t.n",
	"WITH u AS (UPDATE @project SET tenant = $n WHERE id = $p RETURNING id) UPDATE @task SET n = $n WHERE project IN (SELECT id FROM u) RETURNING id",
	"WITH u AS (UPDATE @project SET tenant = $n WHERE id = $p RETURNING id) SELECT t.id FROM u JOIN @task t ON t.project = u.id",
	"DELETE FROM @project WHERE id = $p AND n = $n RETURNING id",
	"DELETE FROM @project p WHERE id = $p AND NOT EXISTS (SELECT FROM @task WHERE project = p.id) RETURNING id",
	"DELETE FROM @task WHERE id IN ($t, $t) AND n = $n RETURNING id",
	"DELETE FROM @task WHERE project = $p AND n = $n RETURNING id",
	"UPDATE @task SET code = $n WHERE id = $t RETURNING id",
	"UPDATE @task SET code = NULL WHERE code = $n RETURNING id",
	"SELECT * FROM @task WHERE code = $n AND n <> $n",
	"SELECT * FROM @task t JOIN @project p ON p.id = t.project WHERE t.code = $n",
	"SELECT id, (SELECT id FROM @task WHERE code = p.n) FROM @project p WHERE id = $p",
	"SELECT * FROM @project WHERE id = $p",
	"SELECT * FROM @task WHERE id IN ($t, $t, $t)",
	"SELECT * FROM @task WHERE project IN ($p, $p)",
	"SELECT * FROM @project WHERE id = (SELECT project FROM @task WHERE id = $t)",
	"SELECT * FROM @task WHERE project IN (SELECT id FROM @project WHERE id = $p OR n = $n)",
	"SELECT * FROM @task WHERE id = $t AND n <> $n FOR UPDATE",
	"SELECT * FROM @task WHERE id IN ($t, $t, $t) AND n <> $n ORDER BY id LIMIT 2 FOR UPDATE SKIP LOCKED",
	"SELECT * FROM @project WHERE id IN ($p, $p, $p) ORDER BY tenant, id LIMIT 1 FOR UPDATE",
	"SELECT * FROM @task WHERE project = $p AND n <> $n FOR SHARE",
	"SELECT * FROM @project p JOIN @task t ON t.project = p.id WHERE p.id = $p FOR UPDATE",
	"SELECT * FROM @project p LEFT JOIN @task t ON t.project = p.id AND t.n = $n WHERE p.id IN ($p, $p)",
	"SELECT * FROM @task t LEFT JOIN @project p ON t.project = p.id AND p.n = $n WHERE t.project = $p",
	"SELECT * FROM @task t RIGHT JOIN @project p ON t.project = p.id AND t.id = $t",
	"SELECT * FROM @task t FULL JOIN @project p ON t.project = p.id AND p.id = $p",
	"SELECT * FROM @project p WHERE NOT EXISTS (SELECT FROM @task WHERE project = p.id AND n = $n)",
	"SELECT * FROM @task t WHERE id = $t AND project NOT IN (SELECT id FROM @project WHERE n = $n)",
	"SELECT a.id, b.id FROM @task a LEFT JOIN @project p ON p.id = a.project AND p.n = $n LEFT JOIN @task b ON b.project = p.id WHERE a.id = $t",
	"SELECT p.id, t.id, q.id FROM @project p LEFT JOIN @task t ON t.id = $t LEFT JOIN @project q ON q.id = t.project WHERE p.id = $p",
	"SELECT id FROM @task WHERE id = $t UNION ALL SELECT id FROM @task WHERE project = $p",
}

// TestLookupsMatchUnplacedTables runs random transactions on two nodes, which make each other's hints stale. Each statement
// must have the same result on placed and unplaced tables.
func TestLookupsMatchUnplacedTables(t *testing.T) {
	withTenants(t, func(t *testing.T, f *tenants) {
		random := testrand.New(t)
		for prefix, with := range map[string][2]string{"plain_": {}, "placed_": {"WITH ('placement.group' = 'tenant')", "WITH ('placement.follow' = 'parent')"}} {
			for _, sql := range []string{
				"CREATE TABLE @project (id int PRIMARY KEY, tenant int NOT NULL, n int NOT NULL DEFAULT 0) " + with[0],
				"CREATE TABLE @task (id int PRIMARY KEY, project int NOT NULL CONSTRAINT parent REFERENCES @project ON DELETE CASCADE, n int NOT NULL DEFAULT 0, code int UNIQUE) " + with[1],
				"INSERT INTO @project SELECT g, g % 4 FROM generate_series(0, 5) g",
				"INSERT INTO @task SELECT g, g % 6 FROM generate_series(0, 11) g",
			} {
				f.run(strings.ReplaceAll(sql, "@", prefix))
			}
		}
		placeholder, limits := regexp.MustCompile(`\$.`), map[string]int{"$p": 7, "$t": 14, "$n": 4}
		result := func(node *fixture, tx *txn.Transaction, sql, prefix string) string {
			rows, _, err := node.in(tx, strings.ReplaceAll(sql, "@", prefix))
			if err != nil {
				return "error " + code(err)
			}
			slices.Sort(rows)
			return strings.Join(rows, " ")
		}
		for range 300 {
			node := []*fixture{f.fixture, f.other}[random.IntN(2)]
			var tx *txn.Transaction
			if f.options != nil {
				tx = node.x.Begin(*f.options)
			}
			failed := false
			for i := 0; i < 4 && !failed; i++ {
				sql := placeholder.ReplaceAllStringFunc(lookupStatements[random.IntN(len(lookupStatements))], func(s string) string {
					return fmt.Sprint(random.IntN(limits[s]))
				})
				want, got := result(node, tx, sql, "plain_"), result(node, tx, sql, "placed_")
				if failed = strings.HasPrefix(want, "error"); got != want || failed && want != "error 23503" && want != "error 23505" {
					t.Fatalf("%s: %q, want %q", sql, got, want)
				}
			}
			switch {
			case tx == nil:
			case failed || random.IntN(5) == 0:
				tx.Rollback()
			default:
				node.commit(tx)
			}
		}
		f.checked("placed_task")
	})
}
