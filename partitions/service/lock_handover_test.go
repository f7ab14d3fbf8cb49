package service

import (
	"context"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/testhooks/bubble"
	"github.com/ssmr/ssmr/internal/testhooks/poll"
	. "github.com/ssmr/ssmr/partitions/partitionstest"
)

// Locks keep their modes through several leadership transfers, and their transaction commits.
func TestTransferKeepsRowLocks(t *testing.T) {
	EachLayout(t, func(t *testing.T, groups Layout) {
		nodes := NewClusterIn(t, New, 3, 2, groups, nil)
		c := nodes[0].Client
		Fill(t, c, 2, 3)
		leaderTerm := func() uint64 {
			isLocked(t, c, 1002, command.ForUpdate) // waits for a leader
			return latestTerm(nodes)
		}
		for { // until no other election interferes
			owner, before := c.NewTransaction(), leaderTerm()
			x := dependentWrite(t, c, owner, 1)
			shared := LockOf(owner, 1001)
			shared.Mode = command.ForKeyShare
			Must(c.Lock(TestContext(t), 1, shared))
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
			MustTransact(t, c, x)
			c.Unlock(owner)
			break
		}
		if a, b := ValueOf(t, c, 1, 1000), ValueOf(t, c, 2, 2000); a != 1 || b != 1 {
			t.Errorf("the values are %d and %d", a, b)
		}
		CheckNoLeftovers(t, nodes, 2)
	})
}

// Sessions on all nodes lock a counter, read it and increment it, while the leadership keeps moving. Only the lock
// protects the read, so two sessions read the same value if two leaders honor conflicting locks.
func TestRowLocksExcludeAcrossTransfers(t *testing.T) {
	bubble.Test(t, testRowLocksExcludeAcrossTransfers)
}

func testRowLocksExcludeAcrossTransfers(t *testing.T) {
	nodes := NewClusterOf(t, New, 3, 1, nil)
	Fill(t, nodes[0].Client, 1, 1)
	ctx, stop := context.WithCancel(t.Context())
	var commits atomic.Int64
	var seen sync.Map
	var sessions sync.WaitGroup
	for _, n := range nodes {
		sessions.Go(func() {
			for c := n.Client; ctx.Err() == nil; {
				x := dependentWrite(t, c, c.NewTransaction(), 1)
				read := ValueOf(t, c, 1, 1000)
				if votes, err := c.Transact(TestContext(t), x); err == nil && votes[0].Yes() {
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
	CheckNoLeftovers(t, nodes, 1)
}

// latestTerm returns the highest term that a replica of partition 1 knows.
func latestTerm(nodes []*Node[*Service]) (term uint64) {
	for _, n := range nodes {
		term = max(term, Must(n.Service.replica(1)).group.Role().Term)
	}
	return term
}

// A NOWAIT or SKIP LOCKED request still waits for a planned leadership transfer to finish, because the transfer
// would lose its lock.
func TestNoWaitWaitsForLeadershipTransfer(t *testing.T) {
	bubble.Test(t, testNoWaitWaitsForLeadershipTransfer)
}

func testNoWaitWaitsForLeadershipTransfer(t *testing.T) {
	nodes := NewClusterOf(t, New, 3, 1, nil)
	Fill(t, nodes[0].Client, 1, 1)
	table := Must(LeaderOf(t, nodes).Service.replica(1)).locks
	for _, wait := range []command.LockWaitPolicy{command.LockFails, command.LockSkips} {
		c, asked := nodes[0].Client, make(chan *command.LockResponse, 1)
		request := LockOf(c.NewTransaction(), 1000)
		request.Wait = wait
		<-table.Drain()
		go func() { asked <- Must(c.Lock(TestContext(t), 1, request)) }()
		select {
		case <-asked:
			t.Fatal("a lock was granted just before it would be lost")
		case <-time.After(20 * time.Millisecond):
		}
		table.Resume()
		if answer := <-asked; answer.Err != nil || len(answer.Skipped) > 0 {
			t.Fatalf("%+v", answer)
		}
		c.Unlock(request.Owner)
	}
}
