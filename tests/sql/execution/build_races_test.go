package execution

import (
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
