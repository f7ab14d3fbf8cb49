//go:build cluster

package consistency

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/ssmr/ssmr/internal/testhooks/poll"
	"github.com/ssmr/ssmr/tests/lib/harness"
	"github.com/ssmr/ssmr/tests/lib/testcluster"
)

// commitCrash is a crash at a step of one participant, after the other participant has advanced as far as it can.
type commitCrash struct {
	victim       string // "coordinator" or "leader"
	step         string
	acknowledged bool // the client is told that the transaction has committed
	committed    bool
}

// TestCrashAtCommitSteps checks that two-phase commit is atomic, and that an acknowledged commit survives a crash.
func TestCrashAtCommitSteps(t *testing.T) {
	for _, crash := range []commitCrash{
		// Recovery commits the transaction only if both participants have logged a yes vote.
		{victim: "coordinator", step: "before Prepare"},
		{victim: "coordinator", step: "after Prepare", committed: true},
		{victim: "coordinator", step: "before Finalize", acknowledged: true, committed: true},
		// The coordinator sends its command again to the next leader.
		{victim: "leader", step: "before ProposePrepare", acknowledged: true, committed: true},
		{victim: "leader", step: "after ProposePrepare", acknowledged: true, committed: true},
		{victim: "leader", step: "before ProposeFinalize", acknowledged: true, committed: true},
		{victim: "leader", step: "after ProposeFinalize", acknowledged: true, committed: true},
	} {
		t.Run(crash.victim+" "+crash.step, func(t *testing.T) { testcluster.Run(t, crash.test) })
	}
}

func (crash commitCrash) test(t *testing.T) {
	c := testcluster.Start(t, 6, harness.Hash)
	leaders := createRowsInTwoRaftGroups(t, c)
	bystanders := slices.DeleteFunc(slices.Clone(c.Nodes), func(n *harness.Node) bool { return slices.Contains(leaders, n) })
	coordinator := bystanders[0]
	conn := harness.Connect(t, coordinator)
	harness.MustExec(t, conn, "BEGIN")
	harness.MustExec(t, conn, "UPDATE pair SET updates = updates + 1")

	pause := c.PauseAt(crash.step)
	result := make(chan error, 1)
	go func() {
		_, err := conn.Exec(t.Context(), "COMMIT")
		result <- err
	}()
	victim := pause.Wait()
	if (victim == coordinator) != (crash.victim == "coordinator") {
		t.Fatalf("%s reached the step, want the %s; the coordinator is %s", victim.Name, crash.victim, coordinator.Name)
	}
	// This virtual time is enough for the other participant's messages, and too short for recovery to begin.
	time.Sleep(20 * time.Millisecond)
	victim.SetDisk("power")
	if err := <-result; (err == nil) != crash.acknowledged {
		t.Errorf("COMMIT returned the error %v, want acknowledged = %t", err, crash.acknowledged)
	}

	want := 0
	if crash.committed {
		want = 1
	}
	c.Settle()
	survivor := harness.Connect(t, bystanders[1])
	checkPairUpdates(t, survivor, want)

	// This update would block if the transaction had left a lock.
	harness.MustExec(t, survivor, "UPDATE pair SET updates = updates + 1")
	victim.SetDisk("")
	victim.Start()
	victim.WaitReady(poll.Timeout)
	c.Settle()
	checkPairUpdates(t, harness.Connect(t, victim), want+1)
}

// createRowsInTwoRaftGroups creates the table pair with two rows, and returns the leaders of their partitions.
func createRowsInTwoRaftGroups(t *testing.T, c *testcluster.Cluster) []*harness.Node {
	t.Helper()
	conn := harness.Connect(t, c.Nodes[0])
	harness.MustExec(t, conn, "CREATE TABLE pair (id int PRIMARY KEY, updates int NOT NULL)")
	harness.MustExec(t, conn, "INSERT INTO pair VALUES (1, 0), (2, 0)")
	for id := 1; id <= 2; id++ {
		harness.MustExec(t, conn, fmt.Sprintf("MOVE pair WHERE id = %d TO PARTITION %d", id, id))
	}
	harness.RequireSpread(t, conn, "pair")
	c.Settle() // otherwise a pause could catch the second phase of the INSERT
	return []*harness.Node{c.Leader(1), c.Leader(2)}
}

func checkPairUpdates(t *testing.T, conn *pgx.Conn, want int) {
	t.Helper()
	var got []int
	err := conn.QueryRow(harness.StepContext(t), "SELECT array_agg(updates ORDER BY id) FROM pair").Scan(&got)
	if err != nil || !slices.Equal(got, []int{want, want}) {
		t.Fatalf("the two rows have %v updates (%v), want %d each", got, err, want)
	}
}
