package partitions

import (
	"testing"
	"time"

	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/testhooks/bubble"
)

func TestNoWaitIgnoresEndedHolder(t *testing.T) { bubble.Test(t, testNoWaitIgnoresEndedHolder) }

func testNoWaitIgnoresEndedHolder(t *testing.T) {
	nodes := newClusterOf(t, 3, 1, func(c *Config) { c.RecoverAfter = time.Hour })
	fill(t, nodes[0].client, 1, 1)
	c := nodes[0].client
	if leaderOf(t, nodes) == nodes[0] {
		c = nodes[1].client
	}
	owner := c.NewTransaction()
	mustLock(t, c, owner, 1, 1000)
	forgetSession(c, owner)
	if isLocked(t, nodes[2].client, 1000, command.ForUpdate) {
		t.Error("NOWAIT has failed on the lock of a transaction that has ended")
	}
}
