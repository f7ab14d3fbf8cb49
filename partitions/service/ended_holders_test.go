package service

import (
	"testing"
	"time"

	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/testhooks/bubble"
	. "github.com/ssmr/ssmr/partitions/partitionstest"
)

func TestNoWaitIgnoresEndedHolder(t *testing.T) { bubble.Test(t, testNoWaitIgnoresEndedHolder) }

func testNoWaitIgnoresEndedHolder(t *testing.T) {
	nodes := NewClusterOf(t, New, 3, 1, func(c *Config) { c.RecoverAfter = time.Hour })
	Fill(t, nodes[0].Client, 1, 1)
	c := nodes[0].Client
	if LeaderOf(t, nodes) == nodes[0] {
		c = nodes[1].Client
	}
	owner := c.NewTransaction()
	MustLock(t, c, owner, 1, 1000)
	forgetSession(c, owner)
	if isLocked(t, nodes[2].Client, 1000, command.ForUpdate) {
		t.Error("NOWAIT has failed on the lock of a transaction that has ended")
	}
}

// The release of a lock can reach the old leader after the handover. The new leader may be the holder's own node.
func TestNoWaitIgnoresInheritedLockOfOwnNode(t *testing.T) {
	bubble.Test(t, testNoWaitIgnoresInheritedLockOfOwnNode)
}

func testNoWaitIgnoresInheritedLockOfOwnNode(t *testing.T) {
	nodes := NewClusterOf(t, New, 3, 1, func(c *Config) { c.RecoverAfter = time.Hour })
	Fill(t, nodes[0].Client, 1, len(nodes))
	var owners []object.TransactionID
	for i, n := range nodes {
		owners = append(owners, n.Client.NewTransaction())
		MustLock(t, n.Client, owners[i], 1, 1000+i)
	}
	transferLeadership(t, nodes, 1)
	for i, n := range nodes {
		if !isLocked(t, n.Client, 1000+i, command.ForUpdate) {
			t.Errorf("the lock of the open transaction %d was lost", i)
		}
		forgetSession(n.Client, owners[i])
		if isLocked(t, n.Client, 1000+i, command.ForUpdate) {
			t.Errorf("NOWAIT has failed on the lock of transaction %d, which has ended", i)
		}
	}
}
