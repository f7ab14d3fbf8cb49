package execution

import (
	"context"
	"testing"
	"time"

	"github.com/ssmr/ssmr/tests/lib/harness"
	"github.com/ssmr/ssmr/tests/lib/testcluster"
)

// A stale scan has no snapshot, so it misses a row that is between two partitions. A build must not inherit that setting
// from its session.
func TestBuildIgnoresStaleReadSetting(t *testing.T) {
	testcluster.Run(t, testBuildIgnoresStaleReadSetting)
}

func testBuildIgnoresStaleReadSetting(t *testing.T) {
	c := testcluster.Start(t, 1, harness.Hash, "--partitions", "2", "--raft-groups", "2")
	s := session{T: t, node: c.Nodes[0]}.another()
	s.exec("CREATE TABLE parent (id int PRIMARY KEY); CREATE TABLE child (id int PRIMARY KEY, parent int); INSERT INTO child VALUES (1, 7)")
	s.exec("ALTER TABLE child ADD CONSTRAINT k FOREIGN KEY (parent) REFERENCES parent NOT VALID")
	s.exec("MOVE child WHERE id = 1 TO PARTITION 1")
	c.Settle()

	pause := c.PauseAt("after Depart")
	mover, moved := s.another(), make(chan struct{})
	go func() {
		defer close(moved)
		mover.want("MOVE child WHERE id = 1 TO PARTITION 2", "")
	}()
	pause.Wait()
	time.AfterFunc(time.Second, pause.Resume)
	s.exec("SET ssmr.read_consistency = stale")
	s.want("ALTER TABLE child VALIDATE CONSTRAINT k", "23503")
	<-moved
}

// A node resumes an orphaned build, and is then cut off. Another node completes the build. The first node's run fails, but must
// not remove the valid constraint.
func TestFailedResumedBuildKeepsCompletedConstraint(t *testing.T) {
	testcluster.Run(t, testFailedResumedBuildKeepsCompletedConstraint)
}

func testFailedResumedBuildKeepsCompletedConstraint(t *testing.T) {
	c := testcluster.Start(t, 3, "--cluster-leadership", "stay")
	c.Settle()
	followers := c.Others(c.Leader(1))
	s := session{T: t, node: followers[0]}.another()
	s.exec("CREATE TABLE item (id int PRIMARY KEY, name text); INSERT INTO item VALUES (1, 'a')")
	c.Settle()

	const fillsValueColumn = "before Prepare"
	pause := c.PauseAt(fillsValueColumn)
	owner, ended := harness.Connect(t, followers[1]), make(chan struct{})
	go func() {
		defer close(ended)
		_, _ = owner.Exec(context.Background(), "ALTER TABLE item ADD CONSTRAINT built EXCLUDE (regexp_replace(name, 'x', '') WITH =)")
	}()
	pause.Wait()
	pause = c.PauseAt(fillsValueColumn)
	followers[1].Kill()
	<-ended
	followers[1].Start()

	c.Network.Split(pause.Wait().Name)
	const isValid = "SELECT indisvalid FROM pg_index WHERE indexrelid = to_regclass('built')"
	time.Sleep(30 * time.Second)
	s.await(isValid, "t")
	pause.Resume()
	time.Sleep(2 * time.Minute) // the first run gives up
	c.Network.Heal(true)
	time.Sleep(20 * time.Second) // its rollback reaches the oracle
	s.want(isValid, "t")
	s.want("INSERT INTO item VALUES (2, 'a')", "23P01")
}

// A session is cut off during its build, and cannot roll it back. It tells its client that the index may stay. When its node returns,
// the rollback must keep the index that the other nodes have completed.
func TestCutOffSessionKeepsCompletedIndex(t *testing.T) {
	for name, build := range map[string]struct{ step, sql string }{
		"resumed by another node": {"before Prepare", "ALTER TABLE item ADD CONSTRAINT built EXCLUDE (regexp_replace(name, 'x', '') WITH =)"},
		"built by the partitions": {"before BuildIndex", "CREATE INDEX built ON item (name)"},
	} {
		t.Run(name, func(t *testing.T) {
			testcluster.Run(t, func(t *testing.T) {
				c := testcluster.Start(t, 3, "--cluster-leadership", "stay")
				c.Settle()
				followers := c.Others(c.Leader(1))
				s := session{T: t, node: followers[0]}.another()
				s.exec("CREATE TABLE item (id int PRIMARY KEY, name text); INSERT INTO item VALUES (1, 'a')")
				c.Settle()

				pause := c.PauseAt(build.step)
				owner := session{T: t, node: followers[1]}.another()
				owner.exec("SET statement_timeout = '20s'")
				result := owner.start(build.sql)
				pause.Wait()
				c.Network.Split(followers[1].Name)
				const isValid = "SELECT indisvalid FROM pg_index WHERE indexrelid = to_regclass('built')"
				time.Sleep(30 * time.Second)
				s.await(isValid, "t")
				pause.Resume()
				if code := <-result; code != "40003" {
					t.Errorf("the statement returned %q, want 40003", code)
				}
				c.Network.Heal(true)
				time.Sleep(20 * time.Second) // the rollback reaches the oracle
				s.want(isValid, "t")
			})
		})
	}
}
