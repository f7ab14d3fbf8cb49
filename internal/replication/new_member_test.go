package replication

import (
	"fmt"
	"testing"

	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/testhooks/bubble"
)

func TestNewMemberGetsNoOldEntries(t *testing.T) {
	for _, oldSnapshot := range []bool{false, true} {
		bubble.Run(t, fmt.Sprint("old snapshot ", oldSnapshot), func(t *testing.T) {
			c := newTestCluster(t, 1, func(_ object.NodeID, cfg *Config) { cfg.Timing.Heartbeat = 5 * testHeartbeat })
			c.add("x 1")
			g := c.leader().group
			if oldSnapshot {
				if err := g.DiscardLog(t.Context(), g.AppliedIndex()); err != nil || g.Status().FirstIndex != g.Status().LastIndex {
					t.Fatalf("the log is %+v, %v", g.Status(), err)
				}
			}
			c.add("x 1")
			old := g.AppliedIndex()
			joined := c.join(memberIDs("b#1")[0])
			c.converge("a", "b")
			if got := c.add("x 1"); got != 3 {
				t.Errorf("x is %d", got)
			}
			if first := joined.group.Status().FirstIndex; first <= old {
				t.Errorf("the new member's log starts at %d, but it was added after %d", first, old)
			}
		})
	}
}
