package execution

import (
	"fmt"
	"strings"
	"testing"

	"github.com/ssmr/ssmr/tests/lib/testcluster"
)

// memberTables has 200 tenants, each with 10 members, 5 projects, 20 tasks and 20 notes. The role u7 belongs to tenant 7.
const memberTables = `
	CREATE ROLE u7;
	CREATE TABLE org (id int PRIMARY KEY);
	CREATE TABLE member (org int NOT NULL, who text, PRIMARY KEY (org, who));
	CREATE TABLE project (id int PRIMARY KEY, org int NOT NULL, name text);
	CREATE TABLE task (id int PRIMARY KEY, org int NOT NULL, project int NOT NULL, due int);
	CREATE TABLE note (id int PRIMARY KEY, task int NOT NULL, body text);
	INSERT INTO org SELECT generate_series(0, 199);
	INSERT INTO member SELECT g % 200, 'u' || g FROM generate_series(0, 1999) g;
	INSERT INTO project SELECT g, g % 200 FROM generate_series(0, 999) g;
	INSERT INTO task SELECT g, g % 200, g % 1000, g FROM generate_series(0, 3999) g;
	INSERT INTO note SELECT g, g FROM generate_series(0, 3999) g;
	CREATE INDEX ON member (who); CREATE INDEX ON project (org); CREATE INDEX ON task (org, due); CREATE INDEX ON task (project);
	CREATE INDEX ON note (task);
	ALTER TABLE member ADD FOREIGN KEY (org) REFERENCES org;
	ALTER TABLE project ADD FOREIGN KEY (org) REFERENCES org;
	ALTER TABLE task ADD FOREIGN KEY (org) REFERENCES org, ADD FOREIGN KEY (project) REFERENCES project;
	ALTER TABLE note ADD FOREIGN KEY (task) REFERENCES task;
	GRANT ALL ON ALL TABLES IN SCHEMA public TO u7;
	ALTER TABLE project ENABLE ROW LEVEL SECURITY; ALTER TABLE task ENABLE ROW LEVEL SECURITY; ALTER TABLE note ENABLE ROW LEVEL SECURITY;
	CREATE POLICY p ON project USING (org IN (SELECT org FROM member WHERE who = current_user));
	CREATE POLICY p ON task USING (EXISTS (SELECT FROM member m WHERE m.org = task.org AND m.who = current_user));
	CREATE POLICY p ON note USING (EXISTS (SELECT FROM task t WHERE t.id = note.task))`

// memberStatements are statements of u7, with the rows that they may read. Those that are local name their tenant, or one of
// its rows, and must then stay in its partition.
var memberStatements = []struct {
	sql, want string
	rows      int
	local     bool
}{
	{"SELECT count(*) FROM task", "20", 21, false},
	{"SELECT count(*) FROM project", "5", 6, false},
	{"SELECT count(*) FROM note", "20", 61, false},
	{"SELECT count(*) FROM task t JOIN note n ON n.task = t.id", "20", 102, false},
	{"UPDATE note SET body = 'x'", "", 101, false},
	{"SELECT count(*) FROM task WHERE org = 7", "20", 21, true},
	{"SELECT count(*) FROM task WHERE org = current_setting('app.org')::int", "20", 21, true},
	{"SELECT count(*) FROM task WHERE org = (SELECT length(current_user) + 5)", "20", 21, true},
	{"SELECT count(*) FROM project WHERE org = 7", "5", 6, true},
	{"SELECT id FROM task WHERE org = 7 ORDER BY due DESC LIMIT 1", "3807", 21, true},
	{"SELECT due FROM task WHERE id = 207", "207", 3, true},
	{"SELECT id FROM note WHERE task = 207", "207", 5, true},
	{"SELECT count(*) FROM task WHERE project = 7", "4", 21, true},
	{"SELECT count(*) FROM project p JOIN task t ON t.project = p.id WHERE p.org = 7", "20", 32, true},
	{"SELECT count(*) FROM task t JOIN note n ON n.task = t.id WHERE t.org = 7", "20", 102, true},
	{"SELECT id FROM task WHERE org = 7 AND due % 2 = 1 ORDER BY due LIMIT 1 FOR UPDATE SKIP LOCKED", "7", 22, true},
	{"UPDATE task SET due = 0 WHERE id = 207", "", 5, true},
	{"UPDATE task SET due = 0 WHERE org = 7", "", 61, true},
	{"MERGE INTO task t USING (VALUES (207)) s(id) ON t.org = 7 AND t.id = s.id WHEN MATCHED THEN UPDATE SET due = 0", "", 66, true},
}

// workOfMember runs a statement as u7 and rolls it back. EXPLAIN would hide the partitions from that role.
func (s session) workOfMember(sql, want string) (rows, partitions, rounds int) {
	s.Helper()
	s.exec("SELECT pg_stat_statements_reset(); BEGIN; SET LOCAL app.org = 7; SET LOCAL ROLE u7")
	s.want(sql, want)
	s.exec("ROLLBACK")
	work := s.exec("SELECT rows_read, partitions, rounds FROM ssmr.statements WHERE role = 'u7' AND query ~ 'project|task|note'")
	if _, err := fmt.Sscan(work, &rows, &partitions, &rounds); err != nil {
		s.Fatalf("%s: got the statistics %q: %v", sql, work, err)
	}
	return rows, partitions, rounds
}

// TestMembershipPolicyWork checks that a policy that looks up memberships uses indexes, and that it takes no query of a tenant
// to another partition.
func TestMembershipPolicyWork(t *testing.T) { testcluster.Run(t, testMembershipPolicyWork) }

func testMembershipPolicyWork(t *testing.T) {
	const maxRounds = 10
	s := startNode(t, "--partitions", "4")
	s.exec(memberTables)
	for _, placed := range []bool{false, true} {
		if placed {
			s.exec("APPLY PLACEMENT ADVICE FOR org")
		}
		s.awaitIndexBuilds()
		s.exec("ANALYZE")
		for _, c := range memberStatements {
			rows, partitions, rounds := s.workOfMember(c.sql, c.want)
			if rows > c.rows || rounds > maxRounds {
				t.Errorf("%s (placed: %t): read %d rows in %d rounds, want at most %d in %d", c.sql, placed, rows, rounds, c.rows, maxRounds)
			}
			if placed && c.local && partitions != 1 {
				t.Errorf("%s: visited %d partitions, want 1", c.sql, partitions)
			}
		}
	}

	// Only the search for the memberships asks all partitions, and a global index avoids that.
	s.exec("DROP INDEX member_who_idx; CREATE INDEX ON member (who) WITH (scope = 'global')")
	s.awaitIndexBuilds()
	if rows, partitions, _ := s.workOfMember("SELECT count(*) FROM task", "20"); rows > 22 || partitions > 2 {
		t.Errorf("with a global index: read %d rows in %d partitions, want at most 22 in those of the entry and the tenant", rows, partitions)
	}
}

// TestMembershipPolicyLocks checks that a statement locks only the rows that pass both the policy and its own conditions.
func TestMembershipPolicyLocks(t *testing.T) { testcluster.Run(t, testMembershipPolicyLocks) }

func testMembershipPolicyLocks(t *testing.T) {
	s := startNode(t, "--partitions", "4")
	s.exec(memberTables)
	other := s.another()
	for _, sql := range []string{
		"SELECT FROM task WHERE due::text = '207' FOR UPDATE",
		"SELECT FROM task WHERE due > 100 ORDER BY due LIMIT 1 FOR UPDATE SKIP LOCKED",
		"SELECT FROM task t JOIN note n ON n.task = t.id WHERE n.id::text = '207' FOR UPDATE OF t",
		"SELECT FROM generate_series(207, 208) g WHERE EXISTS (SELECT FROM task WHERE id = g FOR UPDATE)",
		"UPDATE task SET due = 0 WHERE due::text = '207'",
	} {
		s.exec("BEGIN; SET LOCAL ROLE u7; " + sql)
		if got := other.exec("SELECT id FROM task EXCEPT (SELECT id FROM (SELECT id FROM task FOR UPDATE SKIP LOCKED) free)"); got != "207" {
			t.Errorf("%s: locked the tasks %q, want 207", sql, got)
		}
		s.exec("ROLLBACK")
	}
	if plan := s.exec("SET ROLE u7; EXPLAIN SELECT FROM task FOR UPDATE"); strings.Count(plan, "on member") != 1 {
		t.Errorf("want one scan of member, although the policy applies to two commands: %s", plan)
	}
}

// TestErrorOfValueRevealsNoRow checks that a comparison whose value fails does so whether or not a hidden row passes the
// other conditions. Task 8 is hidden, and is due at 8.
func TestErrorOfValueRevealsNoRow(t *testing.T) { testcluster.Run(t, testErrorOfValueRevealsNoRow) }

func testErrorOfValueRevealsNoRow(t *testing.T) {
	s := startNode(t)
	s.exec(memberTables)
	s.exec("SET ROLE u7")
	for _, failing := range []string{"project < (SELECT 1 / (count(*) - 200) FROM org)", "project < current_user::text::int", "(project < 0 OR project < current_user::text::int)"} {
		right, _ := s.query("SELECT id FROM task WHERE id = 8 AND due = 8 AND " + failing)
		wrong, _ := s.query("SELECT id FROM task WHERE id = 8 AND due = 9 AND " + failing)
		if right != wrong {
			t.Errorf("%s: got %q for a right guess, and %q for a wrong one", failing, right, wrong)
		}
	}
}

// TestMergeOfUnreadRows checks that a MERGE is rejected if PostgreSQL would let it match the rows that SELECT policies hide.
func TestMergeOfUnreadRows(t *testing.T) { testcluster.Run(t, testMergeOfUnreadRows) }

func testMergeOfUnreadRows(t *testing.T) {
	const merge = "MERGE INTO note USING (VALUES ('x')) s(body) ON true WHEN MATCHED THEN UPDATE SET body = s.body"
	s := startNode(t)
	s.exec(memberTables)
	s.want(merge, "")
	s.want("SET ROLE u7; "+merge, "0A000")
}

// TestMoveUnderMembershipPolicy checks that MOVE GROUP selects placement groups only by their visible rows.
func TestMoveUnderMembershipPolicy(t *testing.T) { testcluster.Run(t, testMoveUnderMembershipPolicy) }

func testMoveUnderMembershipPolicy(t *testing.T) {
	s := startNode(t, "--partitions", "4")
	s.exec(`CREATE ROLE kim; CREATE TABLE member (org int PRIMARY KEY, who text); INSERT INTO member VALUES (1, 'kim'), (2, 'lee'), (3, 'kim');
		CREATE TABLE doc (org int, id int, PRIMARY KEY (org, id)) WITH (placement = 'least_loaded', 'placement.group' = 'org', 'placement.group_name' = 'orgs');
		INSERT INTO doc SELECT g / 2, g FROM generate_series(2, 7) g; GRANT ALL ON member, doc TO kim; ALTER TABLE doc ENABLE ROW LEVEL SECURITY;
		CREATE POLICY p ON doc USING (EXISTS (SELECT FROM member m WHERE m.org = doc.org AND m.who = current_user AND m.org < doc.id))`)
	s.exec("MOVE GROUP orgs WHERE org > 0 TO PARTITION 1")
	s.exec("SET ROLE kim")
	s.exec("MOVE GROUP orgs WHERE org < 3 TO PARTITION 2")
	s.exec("MOVE GROUP orgs WHERE EXISTS (SELECT FROM member m WHERE m.org = orgs.org - 1) TO PARTITION 3")
	s.exec("RESET ROLE")
	s.want("SELECT DISTINCT org, _partition FROM doc ORDER BY org", "1 2,2 1,3 3")
}
