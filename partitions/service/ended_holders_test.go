package service

import (
	"testing"
	"time"

	"github.com/ssmr/ssmr/internal/command"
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
