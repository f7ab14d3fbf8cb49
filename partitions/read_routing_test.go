package partitions

import (
	"testing"
	"time"

	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/testhooks/bubble"
	"github.com/ssmr/ssmr/internal/testhooks/poll"
)

func TestReadsAreSpreadOnlyIfFollowersCanHoldLeases(t *testing.T) {
	var reports readReports
	now := time.Now()
	for _, step := range []struct {
		name      string
		from      object.NodeID
		perSecond int
		applied   uint64
		want      bool
	}{
		{"first report", "d", 5000, 1, false},
		{"one reader", "d", 5000, 1, false},
		{"unknown rate of writes", "e", 100, 1, false},
		{"two readers", "d", 5000, 2, true},
		{"many writes", "d", 5000, 50, false},
		{"few reads", "d", 100, 50, false},
	} {
		now = now.Add(readReportInterval)
		if got := reports.add(step.from, readReport{now, step.perSecond, step.applied}); got != step.want {
			t.Errorf("%s: spreads: %t, want %t", step.name, got, step.want)
		}
	}
}

// A node without a replica reads from followers, and still sees every acknowledged write.
func TestReadsFromOtherNodesFollowers(t *testing.T) { bubble.Test(t, testReadsFromOtherNodesFollowers) }

func testReadsFromOtherNodesFollowers(t *testing.T) {
	nodes := newCluster(t, 3, nil)
	mustWrite(t, nodes[0].client, createOf(10, rangeOf(200)...))
	f := followerOf(t, nodes)
	poll.Until(t, "the follower to prefer its own replica", func() bool { return f.client.ReadNode(testPartition) == f.id })
	c := clientThrough(t, nodes[0], 0, nil)
	for want := int64(1); want <= 3; want++ {
		mustWrite(t, nodes[0].client, incrementOf(1))
		poll.Until(t, "the follower to serve a scan", func() bool {
			c.session(testPartition).reads.use([]object.NodeID{f.id})
			if got := valueOf(t, c, testPartition, 1); got != want {
				t.Fatalf("read %d, want %d", got, want)
			}
			return must(c.Read(testContext(t), testPartition, scanRead())).Cursor.Node == f.id
		})
	}
}
