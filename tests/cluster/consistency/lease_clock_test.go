//go:build cluster

package consistency

import (
	"testing"
	"time"

	"github.com/ssmr/ssmr/internal/changelog"
	"github.com/ssmr/ssmr/tests/lib/harness"
	"github.com/ssmr/ssmr/tests/lib/testcluster"
)

// The hybrid logical clock stands still until the physical time has caught up with it. The lease of a reader that has crashed
// must expire nevertheless.
func TestLeaseExpiresAfterClockWentBack(t *testing.T) {
	testcluster.Run(t, func(t *testing.T) {
		n := testcluster.Start(t, 1).Nodes[0]
		restart := func(skew time.Duration) {
			n.Kill()
			n.SetSkew(skew, 0)
			n.Start()
			n.WaitReady(time.Minute)
		}
		restart(24 * time.Hour)
		answerOf(t, harness.Connect(t, n), "SELECT pg_create_logical_replication_slot('orphan', 'pgoutput', true)")
		restart(0)
		conn := harness.Connect(t, n)
		time.Sleep(2 * changelog.LeaseTime)
		wantAnswer(t, conn, "SELECT active FROM pg_replication_slots", "f")
		time.Sleep(changelog.TemporaryTime)
		wantAnswer(t, conn, "SELECT count(*) FROM pg_replication_slots", "0")
	})
}
