//go:build cluster

package scaleout

import (
	"errors"
	"slices"
	"testing"

	"github.com/ssmr/ssmr/internal/testhooks/poll"
	"github.com/ssmr/ssmr/tests/lib/harness"
	"github.com/ssmr/ssmr/tests/lib/testcluster"
)

func hasExited(n *harness.Node) bool {
	select {
	case <-n.Exited():
		return true
	default:
		return false
	}
}

// TestRestartAfterCrashDuringSchemaCommit kills all nodes while the oracle does not know the outcome of a migration.
// Only a partition can tell it, so the nodes must serve their partitions before they wait for the catalog.
func TestRestartAfterCrashDuringSchemaCommit(t *testing.T) {
	for _, c := range []struct {
		name, point string
		nodes       int
		want        string // the numbers of the migration's tables and rows
	}{
		{"single node before the decision", "after prepareCatalogTxn", 1, "0 0"},
		{"six nodes after the decision", "before FinalizeCatalogTxn", 6, "1 1"},
	} {
		t.Run(c.name, func(t *testing.T) {
			testcluster.Run(t, func(t *testing.T) {
				a := newAllocatorTest(t, testcluster.Start(t, c.nodes, harness.Hash, "--partitions", "16"))
				client := a.Nodes[c.nodes-1]
				for _, n := range a.Nodes {
					n.SetCrashPoint("kill " + c.point)
				}
				wait := execAsync(t, client, "BEGIN; CREATE TABLE migrated (id int); INSERT INTO t VALUES (0, NULL); COMMIT")
				err := poll.Retry(poll.Timeout, func() error {
					if !slices.ContainsFunc(a.Nodes, hasExited) {
						return errors.New("no node has reached the crash point")
					}
					return nil
				})
				if err != nil {
					t.Fatalf("%v; the migration returns %v", err, wait())
				}
				for _, n := range a.Nodes {
					n.Kill()
					n.SetCrashPoint("")
				}
				_ = wait() // the connection is lost

				a.Start()
				a.checkAvailable(client)
				for _, n := range a.Nodes {
					a.await(n, "(SELECT count(*) FROM pg_tables WHERE tablename = 'migrated') || ' ' || (SELECT count(*) FROM t WHERE id = 0)", c.want)
				}
			})
		})
	}
}
