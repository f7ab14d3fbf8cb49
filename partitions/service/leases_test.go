package service

import (
	"sync/atomic"
	"testing"
	"time"

	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/coordination/rowlocks"
	"github.com/ssmr/ssmr/internal/testhooks/bubble"
	. "github.com/ssmr/ssmr/partitions/partitionstest"
)

// testLeases is the record of a transaction that has leases and reclaims nothing.
type testLeases struct {
	lapsed  atomic.Bool
	queries atomic.Int32
}

func (*testLeases) Reclaim(*rowlocks.Checkpoint, command.LockGrant) []*rowlocks.Request { return nil }

func (l *testLeases) HasLeases() bool {
	l.queries.Add(1)
	return !l.lapsed.Load()
}

// The row locks of the transaction stay intact, and its node sends the commit without checking the leases again.
func TestLeaderVerifiesLeasesOfCommit(t *testing.T) {
	for name, test := range map[string]struct {
		delay            time.Duration // between the lock and the commit
		lapses, transfer bool
		queries          int32 // that the commit causes
	}{
		"short transaction":       {},
		"long transaction":        {delay: 10*time.Second + time.Millisecond},
		"new leader":              {transfer: true, queries: 1},
		"lapsed":                  {delay: rowlocks.ConfirmationLifetime + time.Millisecond, lapses: true, queries: 1},
		"lapsed under new leader": {transfer: true, lapses: true, queries: 1},
	} {
		bubble.Run(t, name, func(t *testing.T) {
			nodes := NewClusterOf(t, New, 3, 1, func(c *Config) { c.DisableLeaderLocality, c.RecoverAfter = true, 3*time.Second })
			c, leases := nodes[0].Client, new(testLeases)
			Fill(t, c, 1, 1)
			owner := c.NewTransaction()
			defer c.Unlock(owner)
			c.SetReclaimer(owner, leases)
			x := dependentWrite(t, c, owner, 1)
			leases.lapsed.Store(test.lapses)
			time.Sleep(test.delay)
			if test.transfer {
				transferLeadership(t, nodes, 1)
				ValueOf(t, c, 1, 1000)
			}
			leases.queries.Store(0)
			vote := Must(c.Transact(TestContext(t), x))[0]
			if lost := vote.Rejection != nil && vote.Rejection.Reason == command.LocksLost; lost != test.lapses || vote.Yes() == lost {
				t.Errorf("the vote is %+v with the rejection %+v", vote, vote.Rejection)
			}
			if n := leases.queries.Load(); n != test.queries {
				t.Errorf("the leader has asked %d times, want %d", n, test.queries)
			}
		})
	}
}
