package client_test

import (
	"testing"

	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/testhooks/bubble"
	"github.com/ssmr/ssmr/internal/testhooks/poll"
	. "github.com/ssmr/ssmr/partitions/partitionstest"
	"github.com/ssmr/ssmr/partitions/service"
)

// A node without a replica reads from followers, and still sees every acknowledged write.
func TestReadsFromOtherNodesFollowers(t *testing.T) { bubble.Test(t, testReadsFromOtherNodesFollowers) }

func testReadsFromOtherNodesFollowers(t *testing.T) {
	nodes := NewCluster(t, service.New, 3, nil)
	MustWrite(t, nodes[0].Client, CreateOf(10, RangeOf(200)...))
	f := FollowerOf(t, nodes)
	poll.Until(t, "the follower to prefer its own replica", func() bool { return f.Client.ReadNode(TestPartition) == f.ID })
	c := ClientThrough(t, nodes[0], 0, nil)
	for want := int64(1); want <= 3; want++ {
		MustWrite(t, nodes[0].Client, IncrementOf(1))
		poll.Until(t, "the follower to serve a scan", func() bool {
			c.SpreadReads(TestPartition, []object.NodeID{f.ID})
			if got := ValueOf(t, c, TestPartition, 1); got != want {
				t.Fatalf("read %d, want %d", got, want)
			}
			return Must(c.Read(TestContext(t), TestPartition, ScanRead())).Cursor.Node == f.ID
		})
	}
}
