package execute_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/ssmr/ssmr/planner/execute/txn"
	"github.com/ssmr/ssmr/planner/plans/plan"
)

// withFollowers is withTenants with two followers. Each project p has the tasks 10p+1 and 10p+2, and each task has one
// comment with the same id.
func withFollowers(t *testing.T, test func(t *testing.T, f *tenants)) {
	withTenants(t, func(t *testing.T, f *tenants) {
		f.run("CREATE TABLE task (id int PRIMARY KEY, project int NOT NULL REFERENCES project ON DELETE CASCADE, n int NOT NULL DEFAULT 0) WITH ('placement.follow' = 'task_project_fkey')")
		f.run("CREATE TABLE comment (id int PRIMARY KEY, task int NOT NULL REFERENCES task ON DELETE CASCADE) WITH ('placement.follow' = 'comment_task_fkey')")
		f.run("INSERT INTO task SELECT 10 * id + t, id FROM project, generate_series(1, 2) t")
		f.run("INSERT INTO comment SELECT id, id FROM task")
		test(t, f)
	})
}

func TestChildrenAreFoundInTheirParentsGroup(t *testing.T) {
	withFollowers(t, func(t *testing.T, f *tenants) {
		f.local("SELECT id FROM task WHERE project = 21 ORDER BY id", "211 212")
		f.local("SELECT count(*) FROM task WHERE project IN (21, 22)", "4")
		f.local("SELECT count(*) FROM task WHERE project = 21 AND n = 5", "0")
		f.local("SELECT n FROM task WHERE project = 21 FOR UPDATE", "0 0")
		const update = "UPDATE task SET n = n + 1 WHERE project = 21 RETURNING n"
		if f.options != nil {
			f.local(update, "1 1")
		} else { // the statement is sent with the step "transact", which names no partition
			f.want(nil, update, "1 1")
		}
		f.local("SELECT tenant FROM project WHERE id = (SELECT project FROM task WHERE id = 211)", "2")
		f.local("SELECT p.tenant FROM task t JOIN project p ON p.id = t.project WHERE t.id = 211", "2")
		f.local("SELECT count(*) FROM task t JOIN project p ON p.id = t.project WHERE t.project = 21", "2")
		for sql, want := range map[string]string{
			"SELECT count(*) FROM task WHERE project IN (21, 31, 41, 99)":                                          "6",
			"SELECT count(*) FROM task WHERE project = 99":                                                         "0",
			"SELECT count(*) FROM task WHERE project = 21 OR id = 311":                                             "3",
			"SELECT count(*) FROM project p JOIN task t ON t.project = p.id JOIN comment c ON c.task = t.id":       "48",
			"SELECT count(*) FROM project p LEFT JOIN task t ON t.project = p.id AND t.n = 1 WHERE t.id IS NULL":   "23",
			"SELECT count(*) FROM project p JOIN task t ON t.project = p.id + 10":                                  "42",
			"SELECT count(*) FROM project p JOIN comment c ON c.task = p.id * 10 + 101 WHERE p.id IN (21, 22, 81)": "2",
		} {
			if rows, _ := f.do(sql); rows != want {
				t.Errorf("%s: %q, want %q", sql, rows, want)
			}
		}
	})
}

func TestMissingParentSparesOtherPartitions(t *testing.T) {
	withFollowers(t, func(t *testing.T, f *tenants) {
		const sql = "SELECT count(*) FROM task WHERE project = 99"
		rows, requests := f.do(sql)
		slices.Sort(requests)
		if asked := slices.Compact(requests); rows != "0" || len(asked) > 2 {
			t.Errorf("%s: %q from partitions %v, want 0 from those of the index entry and of the default placement group", sql, rows, asked)
		}
	})
}

func TestWritesWithSnapshotStayInTheGroup(t *testing.T) {
	withFollowers(t, func(t *testing.T, f *tenants) {
		if f.options == nil || f.options.Isolation == txn.Serializable {
			return
		}
		f.local("DELETE FROM task WHERE project = 21 AND n = 5 RETURNING id", "")
		f.local("UPDATE task SET n = 1 WHERE id IN (SELECT id FROM task WHERE project = 21 ORDER BY id LIMIT 1) RETURNING id", "211")
		f.local("UPDATE project SET n = (SELECT count(*) FROM task WHERE project = 21) WHERE id = 21 RETURNING n", "2")
		f.local("UPDATE project p SET n = (SELECT sum(n) FROM task WHERE project = p.id) WHERE id = 21 RETURNING n", "1")
		f.local("UPDATE task t SET n = p.tenant FROM project p WHERE p.id = t.project AND t.id = 211 RETURNING t.n", "2")
	})
}

func TestLockingJoinsStayInTheGroup(t *testing.T) {
	withFollowers(t, func(t *testing.T, f *tenants) {
		if f.options == nil || f.options.Isolation == txn.Serializable {
			return
		}
		const join = " FROM task t JOIN project p ON p.id = t.project WHERE "
		f.local("SELECT p.tenant"+join+"t.id = 211 FOR UPDATE", "2")
		f.local("SELECT t.id"+join+"p.id = 21 ORDER BY t.id FOR UPDATE OF t", "211 212")
		f.local("SELECT t.id"+join+"p.id = 21 ORDER BY t.id LIMIT 1 FOR UPDATE SKIP LOCKED", "211")
		for sql, want := range map[string]string{ // the guess fails before and after the rows are locked
			"SELECT t.id FROM task t JOIN project p ON p.id = t.project + 10 WHERE t.id = 211 FOR UPDATE":            "211",
			"SELECT (SELECT count(*) FROM task WHERE n >= j.n) FROM (SELECT t.n" + join + "t.id = 211 FOR UPDATE) j": "48",
		} {
			if rows, _ := f.do(sql); rows != want {
				t.Errorf("%s: %q, want %q", sql, rows, want)
			}
		}
	})
}

// TestCascadeSearchesOnePartition deletes two tasks with a comment each. Only their index entries are elsewhere.
func TestCascadeSearchesOnePartition(t *testing.T) {
	withFollowers(t, func(t *testing.T, f *tenants) {
		// Each of the four rows is found with at most two requests, and has one index entry.
		if _, requests := f.do("DELETE FROM task WHERE project = 21"); len(requests) > 12 {
			t.Errorf("%d requests: %v", len(requests), requests)
		}
		f.want(nil, "SELECT count(*) FROM comment", "46")
	})
}

func TestJoinAlongFollowedKeyIsPushedDown(t *testing.T) {
	withFollowers(t, func(t *testing.T, f *tenants) {
		for on, want := range map[string]bool{"t.project = p.id": true, "p.id = t.project": true, "t.id = p.id": false, "t.project = p.n": false} {
			scan, _ := plan.FirstScan(f.plan("SELECT count(*) FROM project p JOIN task t ON " + on).Root.(*plan.Query).Stage)
			if pushed := scan.Joined != nil; pushed != want {
				t.Errorf("ON %s: pushed down is %v", on, pushed)
			}
		}
	})
}

// TestJoinAfterWriteStaysInGroup covers the plan that replaces a pushed-down join once the transaction has written.
func TestJoinAfterWriteStaysInGroup(t *testing.T) {
	withFollowers(t, func(t *testing.T, f *tenants) {
		f.run("CREATE INDEX ON task (project)")
		f.run("CREATE INDEX ON comment (task)")
		const tasks, comments = "task t JOIN project p ON t.project = p.id", "comment c JOIN task t ON c.task = t.id"
		for from, want := range map[string]string{
			tasks + " WHERE p.tenant = 2":                                       "6,1",
			tasks + " WHERE p.id = 21":                                          "2,1",
			tasks + " WHERE t.project = 21":                                     "2,1",
			comments + " WHERE t.project = 21":                                  "2,1",
			comments + " JOIN project p ON t.project = p.id WHERE p.tenant = 2": "6,1",
			"project p LEFT JOIN task t ON t.project = p.id WHERE p.tenant = 2": "6,1",
		} {
			rows, requests := f.do("UPDATE task SET n = 1 WHERE id = 211", "SELECT count(*), sum(t.n) FROM "+from)
			if rows != want || len(slices.Compact(slices.Clone(requests))) != 1 {
				t.Errorf("%s: %q from partitions %v, want %q from one", from, rows, requests, want)
			}
		}
		rows, _ := f.do("UPDATE task SET project = 31 WHERE id = 211", "SELECT count(*) FROM "+tasks+" WHERE p.tenant = 3")
		if rows != "7" {
			t.Errorf("%s tasks after one has changed its tenant, want 7", rows)
		}
	})
}

// TestChildrenOfReparentedRow runs each statement with a hint for the parent that another node has just invalidated.
func TestChildrenOfReparentedRow(t *testing.T) {
	withFollowers(t, func(t *testing.T, f *tenants) {
		for i, s := range [][2]string{
			{"SELECT count(*) FROM task WHERE project = 21", "2"},
			{"SELECT count(*) FROM task WHERE project IN (21, 22)", "4"},
			{"SELECT count(*) FROM comment WHERE task = 211", "1"},
			{"SELECT count(*) FROM task t JOIN comment c ON c.task = t.id WHERE t.project = 21", "2"},
			{"SELECT n FROM task WHERE project = 21 FOR UPDATE", "0 0"},
			{"UPDATE task SET n = n + 1 WHERE project = 21 RETURNING n", "1 1"},
			{"DELETE FROM comment WHERE task = 211 RETURNING id", "211"},
			{"DELETE FROM project WHERE id = 21 RETURNING id", "21"},
		} {
			f.must(nil, "SELECT 1 FROM project WHERE id = 21")
			f.must(nil, "SELECT 1 FROM task WHERE id = 211")
			f.other.must(nil, fmt.Sprintf("UPDATE project SET tenant = %d WHERE id = 21", 3+i))
			if rows, _ := f.do(s[0]); rows != s[1] {
				t.Errorf("%s: %q, want %q", s[0], rows, s[1])
			}
		}
		f.want(nil, "SELECT (SELECT count(*) FROM task), (SELECT count(*) FROM comment)", "46,46")
	})
}

// TestChildrenDuringReparenting moves the parent to another placement group before each read of a query in turn.
func TestChildrenDuringReparenting(t *testing.T) {
	withFollowers(t, func(t *testing.T, f *tenants) {
		for nth := int64(1); nth <= 3; nth++ {
			f.must(nil, "SELECT 1 FROM project WHERE id = 21")
			f.other.beforeRead(nth, "UPDATE project SET tenant = tenant + 1 WHERE id = 21")
			tx := f.begin()
			rows, _, err := f.in(tx, "SELECT count(*) FROM task WHERE project = 21")
			if f.w.SetHook(nil); tx != nil {
				tx.Rollback()
			}
			if mayConflict := tx != nil && f.options.Isolation == txn.Serializable; strings.Join(rows, " ") != "2" && (!mayConflict || code(err) != "40001") {
				t.Errorf("with a change before read %d: %q, %v", nth, rows, err)
			}
		}
	})
}
