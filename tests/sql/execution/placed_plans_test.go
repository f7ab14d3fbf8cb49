package execution

import (
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/ssmr/ssmr/tests/lib/harness"
	"github.com/ssmr/ssmr/tests/lib/testcluster"
)

// trackerTables has 20 tenants. Tenant 0 owns half of the rows, which are those with even ids.
const trackerTables = `
	CREATE TABLE tenant (id int PRIMARY KEY);
	CREATE TABLE project (id int PRIMARY KEY, tenant_id int NOT NULL, name text NOT NULL);
	CREATE TABLE task (id int PRIMARY KEY, tenant_id int NOT NULL, project_id int NOT NULL, due int, rank int NOT NULL, title text);
	CREATE TABLE comment (id int PRIMARY KEY, task_id int NOT NULL, at int NOT NULL);
	INSERT INTO tenant SELECT generate_series(0, 19);
	INSERT INTO project SELECT g, (1 + g % 19) * (g % 2), 'p' || g FROM generate_series(0, 199) g;
	INSERT INTO task SELECT g, tenant_id, p.id, nullif(g, 2), 4000 - g FROM generate_series(0, 3999) g JOIN project p ON p.id = g % 200;
	INSERT INTO comment SELECT g, CASE WHEN g < 4000 THEN g ELSE 8 END, g FROM generate_series(0, 4599) g;
	CREATE INDEX ON task (project_id); CREATE INDEX ON task (tenant_id, due); CREATE INDEX ON task (rank);
	CREATE INDEX ON comment (task_id); CREATE INDEX ON comment (at);
	ALTER TABLE project ADD FOREIGN KEY (tenant_id) REFERENCES tenant;
	ALTER TABLE task ADD FOREIGN KEY (tenant_id) REFERENCES tenant, ADD FOREIGN KEY (project_id) REFERENCES project;
	ALTER TABLE comment ADD FOREIGN KEY (task_id) REFERENCES task INITIALLY DEFERRED;
	CREATE ROLE application;
	GRANT ALL ON tenant, project, task, comment TO application;
	ALTER TABLE task ENABLE ROW LEVEL SECURITY;
	CREATE POLICY own ON task USING (tenant_id = current_setting('app.tenant')::int)`

const (
	withComments = " FROM task t JOIN comment c ON c.task_id = t.id "
	asTenant     = "SET ROLE application; SET app.tenant = 0; "
)

// tenantStatements must stay in one partition after the advice.
var tenantStatements = []string{
	"SELECT count(*)" + withComments + "WHERE t.project_id = 6",
	"SELECT count(*)" + withComments + "WHERE t.tenant_id = 0 AND t.due BETWEEN 100 AND 140",
	"SELECT count(*)" + withComments + "WHERE t.tenant_id = 0 AND c.at BETWEEN 100 AND 120",
	"SELECT count(*)" + withComments + "WHERE t.tenant_id = 0",
	"SELECT count(*)" + withComments + "WHERE t.tenant_id = 3",
	"SELECT c.id" + withComments + "WHERE t.tenant_id = 0 ORDER BY c.id DESC LIMIT 20",
	"SELECT c.id" + withComments + "WHERE t.tenant_id = 0 ORDER BY c.at DESC LIMIT 20",
	"SELECT count(*)" + withComments + "WHERE c.id IN (10, 12, 14, 16, 18, 20, 22, 24, 26, 28, 30, 32)",
	"SELECT t.id FROM task t LEFT JOIN comment c ON c.task_id = t.id WHERE t.tenant_id = 0 ORDER BY t.due DESC LIMIT 20",
	"SELECT count(*) FROM task t WHERE project_id = 6 AND EXISTS (SELECT FROM comment c WHERE c.task_id = t.id)",
	"SELECT count(*) FROM task t WHERE tenant_id = 0 AND due > 3950 AND NOT EXISTS (SELECT FROM comment c WHERE c.task_id = t.id)",
	"SELECT count(*) FROM comment WHERE at < 30 AND task_id IN (SELECT id FROM task WHERE tenant_id = 0)",
	"SELECT count(*) FROM project p JOIN task t ON t.project_id = p.id WHERE p.tenant_id = 0 AND t.rank < 20",
	"SELECT min(due), max(due) FROM task WHERE tenant_id = 0",
	"SELECT max(rank) FROM task WHERE tenant_id = 0",
	"SELECT id FROM task WHERE tenant_id = 0 ORDER BY rank LIMIT 5",
	"SELECT id FROM task WHERE tenant_id = 0 AND id > 2000 ORDER BY id LIMIT 5",
	"SELECT id FROM task WHERE tenant_id = 0 AND id < 1000 ORDER BY id DESC LIMIT 5",
	"SELECT id FROM comment WHERE task_id = 8 AND id > 4500 ORDER BY id LIMIT 5",
	"SELECT id FROM comment WHERE task_id = 8 ORDER BY id DESC LIMIT 5",
	"SELECT max(id) FROM comment WHERE task_id = 8",
	asTenant + "SELECT count(*)" + withComments + "WHERE t.due BETWEEN 100 AND 140",
	asTenant + "SELECT count(*)" + withComments + "WHERE c.at = 100",
	asTenant + "SELECT max(due) FROM task",
	"PREPARE page AS SELECT c.id" + withComments + "WHERE t.tenant_id = $1 ORDER BY c.at LIMIT 5; EXECUTE page (0)",
}

// otherStatements may ask all partitions.
var otherStatements = []string{
	"SELECT count(*)" + withComments + "WHERE t.rank BETWEEN 100 AND 110",
	"SELECT count(*)" + withComments + "WHERE c.at BETWEEN 100 AND 200",
	"SELECT c.id" + withComments + "ORDER BY c.id LIMIT 10",
	"SELECT min(id), max(id) FROM task",
	"SELECT count(*) FROM task WHERE id BETWEEN 100 AND 120",
	"SELECT id FROM comment WHERE id > 2000 ORDER BY id LIMIT 10",
	"SELECT id FROM task WHERE rank < 900 AND project_id <> 7 ORDER BY id DESC LIMIT 3",
	"SELECT id FROM comment WHERE at BETWEEN 100 AND 400 ORDER BY id LIMIT 3",
	"BEGIN; DELETE FROM comment WHERE id = 101; SELECT id FROM comment WHERE at BETWEEN 100 AND 400 ORDER BY id LIMIT 3",
	"SELECT id FROM task WHERE due % 5 = 0 ORDER BY id LIMIT 10",
	"BEGIN; UPDATE task SET title = 'x' WHERE tenant_id = 0 AND due < 30",
	"BEGIN; DELETE FROM comment c USING task t WHERE t.id = c.task_id AND t.tenant_id = 0 AND c.at BETWEEN 100 AND 120",
}

// work is the outcome of a statement.
type work struct {
	result, plan string
	rows         int
}

// measure runs the last statement of a script, and undoes the others.
func (s session) measure(script string) (w work) {
	s.Helper()
	const undo = "ROLLBACK; RESET ROLE; DEALLOCATE ALL"
	w.result = s.exec(script)
	s.exec(undo)
	last := strings.LastIndex(script, ";") + 1
	w.plan = s.exec(script[:last] + "EXPLAIN ANALYZE " + script[last:])
	s.exec(undo)
	if m := rowsScanned.FindStringSubmatch(w.plan); m != nil {
		w.rows, _ = strconv.Atoi(m[1])
	}
	return w
}

func TestPlacementKeepsPlans(t *testing.T) { testcluster.Run(t, testPlacementKeepsPlans) }

func testPlacementKeepsPlans(t *testing.T) {
	const partitions = 4
	s := startNode(t, "--partitions", "4")
	s.exec(trackerTables)
	s.awaitIndexBuilds()
	s.exec("ANALYZE")
	before := map[string]work{}
	for _, sql := range slices.Concat(tenantStatements, otherStatements) {
		before[sql] = s.measure(sql)
	}
	s.exec("APPLY PLACEMENT ADVICE FOR tenant")
	s.awaitIndexBuilds()
	s.exec("ANALYZE")
	compare := func(sql string, partitions int) {
		got, want := s.measure(sql), before[sql]
		if got.result != want.result {
			t.Errorf("%s: got %q after the advice, want %q", sql, got.result, want.result)
		}
		if harness.ExceedsUnplaced(got.rows, want.rows, partitions) {
			t.Errorf("%s: read %d rows after the advice, and %d before: %s", sql, got.rows, want.rows, got.plan)
		}
		local := "Atomicity: one partition"
		if strings.HasPrefix(sql, asTenant) { // EXPLAIN hides the partitions from this role
			local = "Placement Group Of "
		}
		if partitions == 1 && !strings.Contains(got.plan, local) {
			t.Errorf("%s: want one partition: %s", sql, got.plan)
		}
	}
	for _, sql := range tenantStatements {
		compare(sql, 1)
	}
	for _, sql := range otherStatements {
		compare(sql, partitions)
	}

	// A table must not inherit a placement group while its rows can be elsewhere.
	const byTask = "SELECT c.id" + withComments + "WHERE t.tenant_id = 3 AND c.at < 0"
	const byProject = "SELECT t.id FROM project p JOIN task t ON t.project_id = p.id WHERE p.tenant_id = 0 AND t.rank < 0"
	for _, level := range isolationLevels {
		s.exec("BEGIN ISOLATION LEVEL " + level + "; INSERT INTO comment VALUES (-1, -1, -1); INSERT INTO task VALUES (-1, 3, 0, 0, -1)")
		s.want(byTask, "-1")
		s.want(byProject, "-1")
		s.exec("ROLLBACK")
	}
	s.want(byProject, "")
	s.exec("INSERT INTO task VALUES (-1, 3, 0, 0, -1)")
	s.want(byProject, "-1")
	s.want("SELECT count(*) FROM comment c LEFT JOIN task t ON t.id = c.task_id AND t.tenant_id = 3 WHERE c.at < 50", "50")
	s.want("SELECT count(*) FROM comment c WHERE at < 4 AND NOT EXISTS (SELECT FROM task WHERE id = c.task_id AND tenant_id = 0)", "2")
}
