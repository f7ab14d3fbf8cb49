//go:build cluster

package scaleout

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/ssmr/ssmr/internal/testhooks/testrand"
	"github.com/ssmr/ssmr/tests/lib/harness"
	"github.com/ssmr/ssmr/tests/lib/testcluster"
)

// TestSplitRaftGroups lets the allocator split one Raft group into four after a fourth node has joined, under traffic,
// moves and schema changes. The partitions are added first, in the same run.
func TestSplitRaftGroups(t *testing.T) {
	for name, kills := range map[string]int{"no faults": 0, "kills": 3} {
		if kills == 0 && !*all {
			continue
		}
		t.Run(name, func(t *testing.T) {
			testcluster.Run(t, func(t *testing.T) {
				c := testcluster.Start(t, 3, harness.Hash, "--partitions", "4")
				l := newLedger(t, slices.Clone(c.Nodes), kills > 0)
				harness.MustExec(t, harness.Connect(t, c.Nodes[0]), "ALTER CLUSTER SET (partitions = 16)")
				l.nodes = append(l.nodes, c.Join())
				stop := l.start(c.Network)
				defer stop()
				harness.MustExec(t, harness.Connect(t, c.Nodes[0]), "ALTER CLUSTER SET (raft_groups = 4)")
				for i := range kills { // as soon as a split has begun
					l.awaitRow("true", fmt.Sprintf("SELECT count(*) + count(child) > %d FROM ssmr.raft_groups", i+1))
					n := c.Nodes[testrand.Shared().IntN(len(c.Nodes))]
					n.Kill()
					n.Start()
					n.WaitReady(time.Minute)
				}
				l.awaitRow("4 3 0", "SELECT count(leader), count(parent), count(operation) FROM ssmr.raft_groups")
				stop()
				if kills > 0 {
					for _, n := range c.Nodes {
						n.Kill()
					}
					c.Start()
				}
				l.check()
			})
		})
	}
}
