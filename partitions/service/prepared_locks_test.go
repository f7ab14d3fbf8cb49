package service

import (
	"context"
	"fmt"
	"testing"
	"time"

	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/testhooks/bubble"
	"github.com/ssmr/ssmr/internal/testhooks/poll"
	"github.com/ssmr/ssmr/internal/transport"
	"github.com/ssmr/ssmr/partitions"
	"github.com/ssmr/ssmr/partitions/client"
	. "github.com/ssmr/ssmr/partitions/partitionstest"
	"github.com/ssmr/ssmr/partitions/rpc"
)

// transferLeadership transfers the leadership of a partition to another node.
func transferLeadership(t *testing.T, nodes []*Node[*Service], p object.PartitionID) {
	t.Helper()
	var r *replica
	var term uint64
	poll.Until(t, "a leadership transfer", func() bool {
		for _, n := range nodes {
			if r = Must(n.Service.replica(p)); r.group.IsLeader() {
				term = r.group.Role().Term
				return r.group.(interface {
					TransferLeadership(context.Context, object.NodeID) error
				}).TransferLeadership(TestContext(t), "") == nil
			}
		}
		return false
	})
	poll.Until(t, "the old leader stops granting locks", func() bool { return !r.locks.leads(term) })
}

// changeLeaderLosingLocks gives a partition a new leader that does not get the row locks, as after an election.
func changeLeaderLosingLocks(t *testing.T, nodes []*Node[*Service], p object.PartitionID) {
	t.Helper()
	for _, n := range nodes {
		n.Transport.Handle(rpc.MethodHandOverLocks, func(context.Context, object.NodeID, []byte) ([]byte, error) { return nil, rpc.ErrMalformed })
		defer rpc.RegisterService(n.Transport, n.Service, nil)
	}
	transferLeadership(t, nodes, p)
	c := nodes[0].Client
	owner := c.NewTransaction()
	defer c.Unlock(owner)
	Must(c.Lock(TestContext(t), p, &command.LockRequest{Owner: owner, Mode: command.ForUpdate})) // waits for the term to begin
}

// TestCommitNeedsItsLocks commits lock-dependent transactions while the lock is held, and after it was lost through
// a leader change or because the session seemed to have ended. It covers a lock in a partition that the transaction
// writes, and in one that it does not.
func TestCommitNeedsItsLocks(t *testing.T) {
	EachLayout(t, func(t *testing.T, groups Layout) {
		nodes := NewClusterIn(t, New, 3, 2, groups, nil)
		c := nodes[0].Client
		Fill(t, c, 2, 1)
		sum := int64(0)
		for what, lose := range map[string]func(object.TransactionID){
			"kept":       nil,
			"new leader": func(object.TransactionID) { changeLeaderLosingLocks(t, nodes, 1) },
			"given up":   func(owner object.TransactionID) { abandonEverywhere(nodes, owner) },
		} {
			for _, writes := range []object.PartitionID{1, 2} {
				owner := c.NewTransaction()
				locked, err := c.Lock(TestContext(t), 1, LockOf(owner, 1000))
				if err != nil || locked.Err != nil {
					t.Fatal(err, locked)
				}
				if lose != nil {
					lose(owner)
				}
				x := TransactionOf(AddTo(1000, 1))
				if writes == 2 {
					x = TransactionOf(AddTo(1000, 0), AddTo(2000, 1))
					x.Parts[0].Part = command.TransactionPart{}
				}
				x.Owner, x.Parts[0].Grant = owner, locked.Grant
				votes, err := c.Transact(TestContext(t), x)
				if err != nil {
					t.Fatal(err)
				}
				first := votes[0]
				if lost := first.Rejection != nil && first.Rejection.Reason == command.LocksLost; lost != (lose != nil) || !lost && !first.Yes() {
					t.Errorf("%s, written in %d: %+v", what, writes, first.Rejection)
				}
				c.Unlock(owner)
				if lose == nil {
					sum++
				}
			}
		}
		if got := ValueOf(t, c, 1, 1000) + ValueOf(t, c, 2, 2000); got != sum {
			t.Errorf("%d were written, want %d", got, sum)
		}
		CheckNoLeftovers(t, nodes, 2)
	})
}

// isLocked reports whether a new transaction fails to lock an object of partition 1.
func isLocked(t *testing.T, c *partitions.Client, id int, mode command.RowLockMode) bool {
	t.Helper()
	l := LockOf(c.NewTransaction(), id)
	l.Mode, l.Wait = mode, command.LockFails
	answer, err := c.Lock(TestContext(t), 1, l)
	if err != nil {
		t.Fatal(err)
	}
	if answer.Err == nil {
		c.UnlockObjects(1, l.Owner, l.IDs) // unlike Unlock, this is synchronous
	}
	c.Unlock(l.Owner)
	return answer.Err != nil
}

// halfCommitted makes a session lock object 1000 FOR KEY SHARE. It returns the first of the two Prepares of a
// commit that depends on this lock. The coordinator reports the transaction as undecided until it is unregistered.
func halfCommitted(t *testing.T, c *partitions.Client) *command.Prepare {
	t.Helper()
	l := LockOf(c.NewTransaction(), 1000)
	l.Mode = command.ForKeyShare
	locked, err := c.Lock(TestContext(t), 1, l)
	if err != nil || locked.Err != nil {
		t.Fatal(err, locked)
	}
	id := c.Active.NextID()
	c.Active.BeginDeciding(id)
	return &command.Prepare{Transaction: id, Participants: []object.PartitionID{1, 2}, Owner: l.Owner, Grant: locked.Grant}
}

// forgetSession ends a session without notifying the leaders.
func forgetSession(c *partitions.Client, owner object.TransactionID) {
	c.Active.TakeLocks(owner)
	c.Unlock(owner)
}

func abandonEverywhere(nodes []*Node[*Service], owner object.TransactionID) {
	for _, n := range nodes {
		Must(n.Service.replica(1)).releaseOrphanedLocks(owner)
	}
}

// TestLocksSurviveBetweenPrepares tries to make a transaction lose its lock while it is prepared in the lock's
// partition, but not yet in the other one. A transaction that got the lock now would miss the write in the other
// partition, such as a new child of the parent row that it deletes.
func TestLocksSurviveBetweenPrepares(t *testing.T) { bubble.Test(t, testLocksSurviveBetweenPrepares) }

func testLocksSurviveBetweenPrepares(t *testing.T) {
	nodes := NewClusterOf(t, New, 3, 2, func(c *Config) { c.RecoverAfter = 100 * time.Millisecond })
	c := nodes[0].Client
	Fill(t, c, 2, 2)
	for _, loss := range []struct {
		name string
		lose func(owner object.TransactionID)
	}{
		{"new leader", func(object.TransactionID) { changeLeaderLosingLocks(t, nodes, 1) }},
		{"given up after a transfer", func(owner object.TransactionID) {
			transferLeadership(t, nodes, 1)
			isLocked(t, c, 1001, command.ForUpdate) // waits for the new leader's term to begin
			abandonEverywhere(nodes, owner)
		}},
		{"given up", func(owner object.TransactionID) { abandonEverywhere(nodes, owner) }},
		{"given up by a new leader", func(owner object.TransactionID) {
			changeLeaderLosingLocks(t, nodes, 1)
			abandonEverywhere(nodes, owner)
		}},
		{"schema change", func(object.TransactionID) {
			next := Table()
			next.Version++
			next.Fenced = true
			if _, err := c.Execute(TestContext(t), 1, &command.InstallTable{Table: next}); err != nil {
				t.Fatal(err)
			}
		}},
	} {
		var first *command.Prepare
		for { // until no election drops the lock before the Prepare
			before := latestTerm(nodes)
			first = halfCommitted(t, c)
			vote := Must(rpc.AsVote(1, Must(c.Execute(TestContext(t), 1, first))))
			if vote.Yes() {
				break
			} else if latestTerm(nodes) == before {
				t.Fatalf("%s: %+v, %+v", loss.name, vote, vote.Rejection)
			}
			forgetSession(c, first.Owner)
			c.Active.EndDeciding(first.Transaction)
		}
		loss.lose(first.Owner)
		if !isLocked(t, c, 1000, command.ForUpdate) {
			t.Errorf("%s: the lock is gone", loss.name)
		}
		if isLocked(t, c, 1000, command.ForNoKeyUpdate) || isLocked(t, c, 1001, command.ForUpdate) {
			t.Errorf("%s: additional objects are locked", loss.name)
		}
		forgetSession(c, first.Owner)
		c.Active.EndDeciding(first.Transaction)
		CheckNoLeftovers(t, nodes, 2)
	}
}

// The locks of a lock-dependent transaction survive while its first Prepare waits in the lock queue, even if the
// sender gives up and the session seems to have ended.
func TestLocksSurviveWhilePrepareIsQueued(t *testing.T) {
	bubble.Test(t, testLocksSurviveWhilePrepareIsQueued)
}

func testLocksSurviveWhilePrepareIsQueued(t *testing.T) {
	nodes := NewClusterOf(t, New, 1, 2, func(c *Config) { c.RecoverAfter = 100 * time.Millisecond })
	c := nodes[0].Client
	Fill(t, c, 2, 2)
	blocking := halfCommitted(t, c)
	blocking.Part = TransactionOf(AddTo(1001, 1)).Parts[0].Part
	if _, err := c.Execute(TestContext(t), 1, blocking); err != nil {
		t.Fatal(err)
	}
	c.Unlock(blocking.Owner)

	first := halfCommitted(t, c)
	first.Wait, first.Part = true, blocking.Part
	r := Must(nodes[0].Service.replica(1))
	ctx, cancel := context.WithCancel(TestContext(t))
	sent := make(chan struct{})
	go func() {
		defer close(sent)
		header := command.AppendHeader(nil, object.CommandID{Node: "gone", Incarnation: 1, Sequence: 1}, 0)
		_, _ = r.execute(ctx, nodes[0].ID, command.AppendBody(header, first), first, false)
	}()
	poll.Until(t, "the command to be queued", func() bool { return r.lockWaits.Load() > 0 })
	cancel()
	<-sent
	if r.releaseOrphanedLocks(first.Owner) || !isLocked(t, c, 1000, command.ForUpdate) {
		t.Error("the lock is gone")
	}
	forgetSession(c, first.Owner)
	c.Active.EndDeciding(blocking.Transaction)
	c.Active.EndDeciding(first.Transaction)
	CheckNoLeftovers(t, nodes, 2)
}

// silentB is a Network in which node b receives calls but never responds.
type silentB struct {
	rpc.Network
	called func()
}

func (n silentB) Call(ctx context.Context, to object.NodeID, method uint16, req []byte) ([]byte, error) {
	if to != "b" {
		return n.Network.Call(ctx, to, method, req)
	}
	n.called()
	<-ctx.Done()
	return nil, fmt.Errorf("%w: %w", transport.ErrInterrupted, ctx.Err())
}

// A session's locks outlive the session if its commit may still be prepared in a partition that does not respond.
func TestLocksSurviveUnknownOutcome(t *testing.T) { bubble.Test(t, testLocksSurviveUnknownOutcome) }

func testLocksSurviveUnknownOutcome(t *testing.T) {
	a := NewCluster(t, New, 1, nil)[0]
	Fill(t, a.Client, 1, 1)
	ctx, cancel := context.WithCancel(TestContext(t))
	defer cancel()
	c, err := partitions.NewClient(client.Config{
		Incarnation: 2, GracePeriod: time.Millisecond,
		Replicas: func(p object.PartitionID) []object.NodeID { return []object.NodeID{"a", "b"}[p-1 : p] },
	}, silentB{a.Transport, func() {
		for ctx.Err() == nil && len(Must(a.Service.replica(1)).machine.LockDependencies()) == 0 {
			time.Sleep(time.Millisecond)
		}
		cancel()
	}}, nil)
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	owner := c.NewTransaction()
	locked, err := c.Lock(ctx, 1, LockOf(owner, 1000))
	if err != nil {
		t.Fatal(err)
	}
	x := TransactionOf(AddTo(1000, 0), AddTo(2000, 1))
	x.Owner, x.Parts[0].Part, x.Parts[0].Grant = owner, command.TransactionPart{}, locked.Grant
	if _, err := c.Transact(ctx, x); !client.MayStillCommit(err) {
		t.Fatalf("the outcome is known: %v", err)
	}
	for p := range c.Active.TakeLocks(owner) { // like Unlock, but synchronous
		_ = a.Service.Unlock(ctx, p, owner, nil)
	}
	if !isLocked(t, a.Client, 1000, command.ForUpdate) {
		t.Error("the lock is gone")
	}
}

// TestMoveLockedObject moves one object that a session has locked and one that is unlocked. Within a Raft group,
// the lock stays valid after the move. A move to another Raft group waits briefly for the lock, and then skips the
// object.
func TestMoveLockedObject(t *testing.T) {
	EachLayout(t, func(t *testing.T, groups Layout) {
		nodes := NewClusterIn(t, New, 3, 2, groups, nil)
		c := nodes[0].Client
		Fill(t, c, 2, 4)
		depart := func(move int, ids ...int) (outcomes string) {
			b := &command.Depart{Move: object.LocationVersion(move), To: 2}
			for _, id := range ids {
				b.Objects = append(b.Objects, IDOf(id))
			}
			out, err := nodes[1].Client.Execute(TestContext(t), 1, b)
			d, ok := out.(*command.DepartResult)
			if err != nil || !ok || d.Rejection != nil {
				t.Fatalf("%v %+v", err, out)
			}
			for _, o := range d.Objects {
				outcomes += map[[2]bool]string{{true, false}: "gone ", {false, true}: "locked "}[[2]bool{o.Gone, o.Locked}]
			}
			return outcomes
		}
		owner := c.NewTransaction()
		defer c.Unlock(owner)
		grant := func() command.LockGrant {
			answer, err := c.Lock(TestContext(t), 1, &command.LockRequest{Owner: owner, Mode: command.ForUpdate})
			if err != nil {
				t.Fatal(err)
			}
			return answer.Grant
		}
		MustLock(t, c, owner, 1, 1000)
		before, want := grant(), "locked gone "
		if groups(1) == groups(2) {
			want = "gone gone "
		}
		if got := depart(100, 1000, 1001); got != want || grant() != before {
			t.Errorf("the objects are %q, want %q; the lock %+v became %+v", got, want, before, grant())
		}
		MustLock(t, c, owner, 1, 1001) // by a session that does not know about the move
		if got := depart(100, 1000, 1001); got != want {
			t.Errorf("after resending: the objects are %q, want %q", got, want)
		}
		MustLock(t, c, owner, 1, 1002)
		c.Unlock(owner)
		move := 100
		poll.Until(t, "the unlocked object moves", func() bool { // Unlock is asynchronous
			move++
			return depart(move, 1002) == "gone "
		})
	})
}

// A schema change revokes the row locks on its table, except for those of the transaction that changes the schema.
func TestSchemaChangeRevokesRowLocks(t *testing.T) {
	for _, batched := range []bool{false, true} {
		bubble.Test(t, func(t *testing.T) { testSchemaChangeRevokesRowLocks(t, batched) })
	}
}

func testSchemaChangeRevokesRowLocks(t *testing.T, batched bool) {
	c := NewCluster(t, New, 1, nil)[0].Client
	Fill(t, c, 1, 2)
	grantOf := func(owner object.TransactionID) command.LockGrant {
		answer, err := c.Lock(TestContext(t), 1, &command.LockRequest{Owner: owner, Mode: command.ForUpdate})
		if err != nil {
			t.Fatal(err)
		}
		return answer.Grant
	}
	changing, other := c.NewTransaction(), c.NewTransaction()
	defer c.Unlock(changing)
	defer c.Unlock(other)
	next := Table()
	next.Version++
	next.Fenced, next.Holder = true, changing
	var install command.Body = &command.InstallTable{Table: next}
	if batched {
		install = &command.TableBatch{Commands: []command.Body{&command.DropTable{Table: next.ID + 1}, install}}
	}
	for _, lost := range []bool{true, false} { // the descriptor may be installed twice
		MustLock(t, c, changing, 1, 1000)
		MustLock(t, c, other, 1, 1001)
		own, others := grantOf(changing), grantOf(other)
		if _, err := c.Execute(TestContext(t), 1, install); err != nil {
			t.Fatal(err)
		}
		if grantOf(changing) != own || (grantOf(other) != others) != lost {
			t.Errorf("locks of the transaction that changes the schema are valid: %v; locks of another: %v", grantOf(changing) == own, grantOf(other) == others)
		}
	}
}
