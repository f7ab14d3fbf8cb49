package partitions

import (
	"testing"
	"time"

	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/internal/testhooks/bubble"
	"github.com/ssmr/ssmr/internal/testhooks/poll"
)

// KeepAlive renews a snapshot's pinned states on their nodes until the snapshot is too old or is closed.
func TestSnapshotKeepAlive(t *testing.T) { bubble.Test(t, testSnapshotKeepAlive) }

func testSnapshotKeepAlive(t *testing.T) {
	nodes := newClusterOf(t, 3, 3, nil)
	fill(t, nodes[0].client, 3, 2)
	s := mustSnapshot(t, nodes[0].client, 1, 2, 3)
	s.KeepAlive(time.Hour)
	pins := func() (n int) {
		for _, node := range nodes {
			n += node.service.pins.count()
		}
		return n
	}
	idle := time.Now()
	s.renew()
	renewed := func() bool {
		for p := object.PartitionID(1); p <= 3; p++ {
			pin := s.parts[p].pinned.Pin
			for _, node := range nodes {
				if node.id != pin.Node {
					continue
				}
				node.service.pins.mu.Lock()
				used := node.service.pins.open[pin.ID].used
				node.service.pins.mu.Unlock()
				if !used.After(idle) {
					return false
				}
			}
		}
		return true
	}
	poll.Until(t, "all states to be renewed", renewed)
	for _, node := range nodes {
		node.service.pins.expire(idle, time.Time{})
	}
	if valuesIn(t, s, 2); pins() != 3 {
		t.Fatalf("%d states are pinned", pins())
	}
	s.KeepAlive(time.Nanosecond)
	poll.Until(t, "the snapshot to be too old", func() bool { return pins() == 0 })
	_, err := s.Read(testContext(t), 1, scanRead())
	if e := pgerror.As(err); e == nil || e.Code != pgerror.SnapshotTooOld {
		t.Errorf("a read of an old snapshot: %v", err)
	}
}
