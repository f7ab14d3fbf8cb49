package snapshot_test

import (
	"testing"
	"time"

	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/internal/testhooks/bubble"
	"github.com/ssmr/ssmr/internal/testhooks/poll"
	"github.com/ssmr/ssmr/partitions/client"
	. "github.com/ssmr/ssmr/partitions/partitionstest"
	"github.com/ssmr/ssmr/partitions/service"
)

// KeepAlive renews a snapshot's pinned states on their nodes until the snapshot is too old or is closed.
func TestSnapshotKeepAlive(t *testing.T) { bubble.Test(t, testSnapshotKeepAlive) }

func testSnapshotKeepAlive(t *testing.T) {
	const idle = 2 * client.KeepAliveInterval
	nodes := NewClusterOf(t, service.New, 3, 3, func(c *service.Config) { c.PinIdle = idle })
	Fill(t, nodes[0].Client, 3, 2)
	s := MustSnapshot(t, nodes[0].Client, 1, 2, 3)
	s.KeepAlive(time.Hour)
	pins := func() (n int) {
		for _, node := range nodes {
			n += node.Pins()
		}
		return n
	}
	time.Sleep(2 * idle)
	if ValuesIn(t, s, 2); pins() != 3 {
		t.Fatalf("%d states are pinned", pins())
	}
	s.KeepAlive(time.Nanosecond)
	poll.Until(t, "the snapshot to be too old", func() bool { return pins() == 0 })
	_, err := s.Read(TestContext(t), 1, ScanRead())
	if e := pgerror.As(err); e == nil || e.Code != pgerror.SnapshotTooOld {
		t.Errorf("a read of an old snapshot: %v", err)
	}
}
