package service

import (
	"context"
	"testing"
	"time"

	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/internal/testhooks/bubble"
	"github.com/ssmr/ssmr/internal/testhooks/poll"
	. "github.com/ssmr/ssmr/partitions/partitionstest"
)

// Row locks are released when their session ends or its node fails.
func TestLocksAreReleasedWithSession(t *testing.T) { bubble.Test(t, testLocksAreReleasedWithSession) }

func testLocksAreReleasedWithSession(t *testing.T) {
	nodes := NewClusterOf(t, New, 3, 1, func(c *Config) { c.RecoverAfter = 200 * time.Millisecond })
	Fill(t, nodes[0].Client, 1, 3)
	leader := LeaderOf(t, nodes)
	var others []*Node[*Service]
	for _, n := range nodes {
		if n != leader {
			others = append(others, n)
		}
	}
	c := others[0].Client
	// A session ends without notifying the leader.
	owner := c.NewTransaction()
	MustLock(t, c, owner, 1, 1000)
	forgetSession(c, owner)
	if r, err := leader.Client.Write(TestContext(t), 1, AddTo(1000, 1)); err != nil || r.Affected != 1 {
		t.Fatalf("%v %+v", err, r)
	}
	if _, err := c.Lock(TestContext(t), 1, LockOf(owner, 1001)); err == nil {
		t.Fatal("a closed session acquired a lock")
	}
	// A live session keeps its locks.
	kept, other := c.NewTransaction(), others[1].Client.NewTransaction()
	MustLock(t, c, kept, 1, 1001)
	fails := LockOf(other, 1001)
	fails.Wait = command.LockFails
	skips := LockOf(other, 1001)
	skips.Wait, skips.IDs = command.LockSkips, append(skips.IDs, IDOf(1002))
	poll.Until(t, "the leader to have queried the coordinator several times", func() bool {
		ctx, cancel := context.WithTimeout(context.Background(), time.Second)
		defer cancel()
		list := c.Transactions(ctx, []object.PartitionID{1})
		return len(list) == 1 && list[0].Age > 5*200*time.Millisecond
	})
	if g, err := others[1].Client.Lock(TestContext(t), 1, fails); err != nil || g.Err == nil || g.Err.Code != pgerror.LockNotAvailable {
		t.Fatalf("%v %+v", err, g)
	}
	if g, err := others[1].Client.Lock(TestContext(t), 1, skips); err != nil || g.Err != nil || len(g.Skipped) != 1 || g.Skipped[0] != 0 {
		t.Fatalf("%v %+v", err, g)
	}
	others[1].Client.Unlock(other)
	// The session's node is cut off from the network.
	others[0].Transport.SetStalled(true)
	if r, err := leader.Client.Write(TestContext(t), 1, AddTo(1001, 1)); err != nil || r.Affected != 1 {
		t.Fatalf("%v %+v", err, r)
	}
	others[0].Transport.SetStalled(false)
	CheckNoLeftovers(t, []*Node[*Service]{leader}, 1)
}
