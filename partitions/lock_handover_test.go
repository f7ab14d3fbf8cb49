package partitions

import (
	"context"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/coordination/rowlocks"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/testhooks/bubble"
	"github.com/ssmr/ssmr/internal/testhooks/poll"
)

// Locks keep their modes through several leadership transfers, and their transaction commits.
func TestTransferKeepsRowLocks(t *testing.T) {
	eachLayout(t, func(t *testing.T, groups layout) {
		nodes := newClusterIn(t, 3, 2, groups, nil)
		c := nodes[0].client
		fill(t, c, 2, 3)
		leaderTerm := func() uint64 {
			isLocked(t, c, 1002, command.ForUpdate) // waits for a leader
			return latestTerm(nodes)
		}
		for { // until no other election interferes
			owner, before := c.NewTransaction(), leaderTerm()
			x := dependentWrite(t, c, owner, 1)
			shared := lockOf(owner, 1001)
			shared.Mode = command.ForKeyShare
			must(c.Lock(testContext(t), 1, shared))
			for range 2 {
				transferLeadership(t, nodes, 1)
				leaderTerm()
			}
			x.Parts = append(x.Parts, dependentWrite(t, c, owner, 2).Parts...)
			kept := isLocked(t, c, 1000, command.ForKeyShare) && isLocked(t, c, 1001, command.ForUpdate) && !isLocked(t, c, 1001, command.ForShare)
			if leaderTerm() != before+2 {
				c.Unlock(owner)
				continue
			}
			if !kept {
				t.Error("the new leader has other locks")
			}
			mustTransact(t, c, x)
			c.Unlock(owner)
			break
		}
		if a, b := valueOf(t, c, 1, 1000), valueOf(t, c, 2, 2000); a != 1 || b != 1 {
			t.Errorf("the values are %d and %d", a, b)
		}
		checkNoLeftovers(t, nodes, 2)
	})
}

// Sessions on all nodes lock a counter, read it and increment it, while the leadership keeps moving. Only the lock
// protects the read, so two sessions read the same value if two leaders honor conflicting locks.
func TestRowLocksExcludeAcrossTransfers(t *testing.T) {
	bubble.Test(t, testRowLocksExcludeAcrossTransfers)
}

func testRowLocksExcludeAcrossTransfers(t *testing.T) {
	nodes := newClusterOf(t, 3, 1, nil)
	fill(t, nodes[0].client, 1, 1)
	ctx, stop := context.WithCancel(t.Context())
	var commits atomic.Int64
	var seen sync.Map
	var sessions sync.WaitGroup
	for _, n := range nodes {
		sessions.Go(func() {
			for c := n.client; ctx.Err() == nil; {
				x := dependentWrite(t, c, c.NewTransaction(), 1)
				read := valueOf(t, c, 1, 1000)
				if votes, err := c.Transact(testContext(t), x); err == nil && votes[0].Yes() {
					if _, twice := seen.LoadOrStore(read, true); twice {
						t.Errorf("two committed transactions have read %d", read)
					}
					commits.Add(1)
				}
				c.Unlock(x.Owner)
			}
		})
	}
	for range 6 {
		before := commits.Load()
		poll.Until(t, "commits", func() bool { return commits.Load() > before+5 })
		transferLeadership(t, nodes, 1)
	}
	stop()
	sessions.Wait()
	checkNoLeftovers(t, nodes, 1)
}

func FuzzDecodeLocks(f *testing.F) {
	owner := object.TransactionID{Node: "a", Incarnation: 1, Sequence: 1}
	f.Add(appendLocks(nil, []*rowlocks.Request{{Owner: owner, Partition: 1, Mode: command.ForUpdate, IDs: []object.ID{idOf(1)}}}))
	f.Fuzz(func(t *testing.T, b []byte) { _, _ = decodeLocks(b) })
}

// latestTerm returns the highest term that a replica of partition 1 knows.
func latestTerm(nodes []*node) (term uint64) {
	for _, n := range nodes {
		term = max(term, must(n.service.replica(1)).group.Role().Term)
	}
	return term
}
