package execution

import (
	"fmt"
	"regexp"
	"strconv"
	"testing"
	"time"

	"github.com/ssmr/ssmr/tests/lib/harness"
	"github.com/ssmr/ssmr/tests/lib/testcluster"
)

var roundTrips = regexp.MustCompile(`Round Trips: (\d+)`)

// TestReferentialActionsWorkOnSets changes 300 of 3,000 parents. The children must be found in a few round trips, and
// through their index.
func TestReferentialActionsWorkOnSets(t *testing.T) {
	testcluster.Run(t, testReferentialActionsWorkOnSets)
}

func testReferentialActionsWorkOnSets(t *testing.T) {
	s := startNode(t, harness.Hash)
	const remove, rekey = "DELETE FROM parent WHERE id <= 300", "UPDATE parent SET id = -id WHERE id <= 300"
	for _, c := range []struct{ columns, action, parentOptions, childOptions, statement, want string }{
		{"id", "ON DELETE CASCADE", "", "", remove, "2700 301"},
		{"id", "ON UPDATE CASCADE", "", "", rekey, "3000 -300"},
		{"id", "", "", "", "WITH c AS (DELETE FROM child WHERE id <= 300) " + remove, "2700 301"},
		{"id, kind", "ON DELETE CASCADE", "", "", remove, "2700 301"},
		{"id", "ON DELETE CASCADE", "WITH ('placement.group' = 'id')", "WITH ('placement.follow' = 'up')", remove, "2700 301"},
	} {
		s.exec(fmt.Sprintf(`DROP TABLE IF EXISTS parent, child;
			CREATE TABLE parent (id int, kind int, PRIMARY KEY (%[1]s)) %[3]s;
			CREATE TABLE child (n int PRIMARY KEY, id int NOT NULL, kind int, CONSTRAINT up FOREIGN KEY (%[1]s) REFERENCES parent %[2]s) %[4]s;
			CREATE INDEX ON child (id)`, c.columns, c.action, c.parentOptions, c.childOptions))
		s.exec("INSERT INTO parent SELECT g, g % 7 FROM generate_series(1, 3000) g; INSERT INTO child SELECT id, id, kind FROM parent")
		s.wantScanned("BEGIN", c.statement, 2900)
		plan := s.exec("EXPLAIN ANALYZE " + c.statement)
		if trips, _ := strconv.Atoi(roundTrips.FindStringSubmatch(plan)[1]); trips > 30 {
			t.Errorf("%+v took %d round trips, want at most 30: %s", c, trips, plan)
		}
		s.want("SELECT count(*), min(id) FROM child", c.want)
	}
}

// The search for the children of a row has no statistics. It must use their index, and not scan their placement group.
func TestChildrenInPlacementGroupAreFoundByIndex(t *testing.T) {
	for _, action := range []string{"CASCADE", "SET NULL", "NO ACTION"} {
		t.Run(action, func(t *testing.T) {
			testcluster.Run(t, func(t *testing.T) {
				s := startNode(t)
				s.exec(`CREATE TABLE org (id int PRIMARY KEY) WITH ('placement.group' = 'id');
					CREATE TABLE task (id int PRIMARY KEY, org int CONSTRAINT o REFERENCES org) WITH ('placement.follow' = 'o');
					CREATE TABLE note (id int PRIMARY KEY, task int CONSTRAINT t REFERENCES task ON DELETE ` + action + `) WITH ('placement.follow' = 't');
					CREATE INDEX ON note (task)`)
				s.exec(`INSERT INTO org SELECT generate_series(0, 5); INSERT INTO task SELECT g, g % 6 FROM generate_series(1, 60) g;
					INSERT INTO note SELECT g, 50 + g % 6 FROM generate_series(1, 1200) g; INSERT INTO note VALUES (0, 30)`)
				s.awaitIndexBuilds()
				for _, sql := range []string{
					"DELETE FROM task WHERE id = 1",
					"DELETE FROM task WHERE id IN (6, 12, 18)",
					"DELETE FROM task WHERE id IN (20, 21, 22, 23, 24, 25)",
					"UPDATE task SET org = 1 WHERE id = 30",
				} {
					s.wantAtMost(sql, "Rows Scanned", 50)
				}
			})
		})
	}
}

func TestLargeInsertLetsParentsBeUpdated(t *testing.T) {
	testcluster.Run(t, func(t *testing.T) {
		s := startNode(t)
		s.exec("CREATE TABLE account (id int PRIMARY KEY, n int); CREATE TABLE event (id int PRIMARY KEY, account int REFERENCES account)")
		s.exec("INSERT INTO account VALUES (1, 0); INSERT INTO event VALUES (0, 1)")
		s.slowDownSyncs()
		loader, loaded := s.another(), make(chan error, 1)
		go func() {
			_, err := loader.query("INSERT INTO event SELECT generate_series(1, 30000), 1")
			loaded <- err
		}()
		for len(loaded) == 0 {
			began := time.Now()
			s.exec("UPDATE account SET n = n + 1 WHERE id = 1")
			if took := time.Since(began); took > 50*time.Millisecond { // ten log entries, in virtual time
				t.Errorf("an update of the parent took %v", took)
			}
		}
		if err := <-loaded; err != nil {
			t.Error(err)
		}
	})
}
