//go:build cluster

package scaleout

import (
	"errors"
	"os"
	"path/filepath"
	"testing"

	"github.com/ssmr/ssmr/tests/lib/harness"
	"github.com/ssmr/ssmr/tests/lib/testcluster"
)

// copyDataDir restarts a node to copy its data directory. restore puts the copy back, after the node has stopped.
func copyDataDir(t *testing.T, n *harness.Node) (restore func()) {
	t.Helper()
	n.Terminate()
	old := filepath.Join(t.TempDir(), "copy")
	if err := os.CopyFS(old, os.DirFS(n.Dir)); err != nil {
		t.Fatal(err)
	}
	n.Start()
	n.WaitReady(joinLimit)
	return func() {
		t.Helper()
		if err := errors.Join(os.RemoveAll(n.Dir), os.CopyFS(n.Dir, os.DirFS(old)), os.Truncate(n.LogFile(), 0)); err != nil {
			t.Fatal(err)
		}
	}
}

// The copies are from before the nodes shared replicas, and start while no peer runs. n1 then leads its own Raft group,
// and n2 has no replica that could lag. Neither may take part in the cluster before it has been repaired.
func TestOldCopyFromBeforeGrowth(t *testing.T) { testcluster.Run(t, testOldCopyFromBeforeGrowth) }

func testOldCopyFromBeforeGrowth(t *testing.T) {
	cluster := testcluster.Start(t, 1, harness.Hash, "--timing-leader-wait", "4s")
	n1, n2 := cluster.Nodes[0], cluster.Join()
	harness.MustExec(t, harness.Connect(t, n1), "CREATE TABLE t AS SELECT 1 id")
	restore := map[*harness.Node]func(){n1: copyDataDir(t, n1), n2: copyDataDir(t, n2)}
	n3 := cluster.Join()
	awaitThreeCopies(t, n3)
	harness.MustExec(t, harness.Connect(t, n3), "INSERT INTO t VALUES (2)")
	for _, old := range []*harness.Node{n2, n1} {
		for _, n := range cluster.Nodes {
			n.Terminate()
		}
		restore[old]()
		old.Start()
		awaitAnswer(t, old, "SELECT count(*) FROM ssmr.nodes WHERE self", "1")
		for _, n := range cluster.Nodes {
			if n != old {
				n.Start()
			}
		}
		old.WaitLog("has accepted this node as a new member")
		awaitThreeCopies(t, n3)
		awaitAnswer(t, old, "SELECT sum(id) FROM t", "3")
	}
}

// The only replica returns to a state from before a join and a schema change, and the operator accepts the loss.
func TestDataLossRollsBackJoin(t *testing.T) { testcluster.Run(t, testDataLossRollsBackJoin) }

func testDataLossRollsBackJoin(t *testing.T) {
	cluster := testcluster.Start(t, 1, harness.Hash)
	n1, n2 := cluster.Nodes[0], cluster.Join()
	harness.MustExec(t, harness.Connect(t, n1), "ALTER NODE n2 DRAIN") // so that it gets no replicas
	restore := copyDataDir(t, n1)
	n3 := cluster.Join()
	harness.MustExec(t, harness.Connect(t, n2), "CREATE TABLE lost (id int PRIMARY KEY)")
	n1.Terminate()
	restore()
	wantStartError(t, n1, "accept-data-loss")
	runServerCommand(t, "accept-data-loss", "--data-dir", n1.Dir)
	n1.Start()

	n3.WaitExit(joinLimit)
	n3.WaitLog(`the cluster has lost its record of node "n3"`)
	cluster.Forget(n3)
	awaitAnswer(t, n2, "SELECT count(*) FROM pg_tables WHERE tablename = 'lost'", "0")
	n4 := cluster.Join()
	harness.MustExec(t, harness.Connect(t, n4), "CREATE TABLE t AS SELECT 1 id")
	for _, n := range cluster.Nodes {
		awaitMembers(t, n, "n1 n2 n4")
		awaitAnswer(t, n, "SELECT count(*) FROM t", "1")
	}
}

// After a recovery, nodes with new names take the places of the lost ones.
func TestDecommissionAfterRecovery(t *testing.T) { testcluster.Run(t, testDecommissionAfterRecovery) }

func testDecommissionAfterRecovery(t *testing.T) {
	cluster := testcluster.Start(t, 3, harness.Hash)
	n1 := cluster.Nodes[0]
	harness.MustExec(t, harness.Connect(t, n1), "CREATE TABLE t AS SELECT generate_series(1, 100) id")
	awaitThreeCopies(t, n1)
	for _, n := range cluster.Nodes {
		if n.Kill(); n != n1 {
			cluster.Forget(n)
		}
	}
	runServerCommand(t, "recover", "--node", n1.Name, "--data-dir", n1.Dir, "--yes")
	n1.Start()
	n1.WaitReady(joinLimit)
	n4, _ := cluster.Join(), cluster.Join()
	for _, name := range []string{"n2", "n3"} {
		harness.MustExec(t, harness.Connect(t, n1), "ALTER NODE "+name+" DECOMMISSION")
	}
	awaitMembers(t, n4, "n1 n4 n5")
	awaitThreeCopies(t, n4)
	n1.Kill()
	awaitAnswer(t, n4, "SELECT count(*) FROM t", "100")
}
