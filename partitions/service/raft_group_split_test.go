package service

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/coordination/rowlocks"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/replication"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/internal/testhooks/bubble"
	"github.com/ssmr/ssmr/internal/testhooks/poll"
	"github.com/ssmr/ssmr/internal/transport"
	"github.com/ssmr/ssmr/partitions"
	. "github.com/ssmr/ssmr/partitions/partitionstest"
	"github.com/ssmr/ssmr/partitions/rpc"
)

// splitCluster has partitions 1 and 2 in the oracle's Raft group, until split moves partition 2 to Raft group 5.
type splitCluster struct {
	t      *testing.T
	nodes  []*Node[*Service]
	listed atomic.Bool // the clients' catalogs have the split
}

const childGroup object.RaftGroupID = 5

func newSplitCluster(t *testing.T, nodes, objects int) *splitCluster {
	c := &splitCluster{t: t}
	c.nodes = NewClusterIn(t, New, nodes, 2, func(p object.PartitionID) object.RaftGroupID {
		if p == 2 && c.listed.Load() {
			return childGroup
		}
		return object.OracleRaftGroup
	}, func(cfg *Config) { acceptAll(cfg); cfg.RecoverAfter = time.Second })
	Fill(t, c.nodes[0].Client, 2, objects)
	return c
}

func (c *splitCluster) attempt() error {
	leader := LeaderOf(c.t, c.nodes)
	return leader.Service.SplitRaftGroup(c.t.Context(), leader.Host.RaftGroup(object.OracleRaftGroup), childGroup, []object.PartitionID{2})
}

// split splits the Raft group, and serves the child on all nodes.
func (c *splitCluster) split() {
	poll.Until(c.t, "the split", func() bool { return c.attempt() == nil })
	for _, n := range c.nodes {
		poll.Until(c.t, "the split on each node", func() bool { return n.Host.RaftGroup(object.OracleRaftGroup).HasSplit(childGroup) })
		if err := n.Service.Open(2, Must(n.Host.Start(replication.RaftGroupConfig{ID: childGroup, Machine: n.Machine}))); err != nil {
			c.t.Fatal(err)
		}
	}
}

func (c *splitCluster) expect(first, second int64) {
	c.t.Helper()
	if a, b := ValueOf(c.t, c.nodes[0].Client, 1, 1000), ValueOf(c.t, c.nodes[0].Client, 2, 2000); a != first || b != second {
		c.t.Errorf("the values are %d and %d, want %d and %d", a, b, first, second)
	}
}

// Transfers between the partitions run before, during and after the split, at first with a stale catalog. Each one is
// executed once, and snapshots never see half of one.
func TestTransfersThroughSplit(t *testing.T) { bubble.Test(t, testTransfersThroughSplit) }

func testTransfersThroughSplit(t *testing.T) {
	c := newSplitCluster(t, 3, 1)
	ctx, stop := context.WithCancel(t.Context())
	var transfers atomic.Int64
	var clients sync.WaitGroup
	for _, n := range c.nodes {
		clients.Go(func() {
			for ctx.Err() == nil {
				MustTransact(t, n.Client, TransactionOf(AddTo(1000, -1), AddTo(2000, 1)))
				transfers.Add(1)
			}
		})
		clients.Go(func() {
			for ctx.Err() == nil && SumOf(t, n.Client, 2) {
				time.Sleep(time.Millisecond)
			}
		})
	}
	for _, step := range []func(){c.split, func() { c.listed.Store(true) }, stop} {
		before := transfers.Load()
		poll.Until(t, "transfers", func() bool { return transfers.Load() > before+30 })
		step()
	}
	clients.Wait()
	c.expect(-transfers.Load(), transfers.Load())
	CheckNoLeftovers(t, c.nodes, 2)
}

// lostReply makes the first single-entry commit fail with an unknown outcome, and calls then before the client retries.
type lostReply struct {
	rpc.Network
	delivered bool
	then      func()
	done      atomic.Bool
}

func (n *lostReply) Call(ctx context.Context, to object.NodeID, method uint16, req []byte) ([]byte, error) {
	if method != rpc.MethodSingleEntry || n.done.Load() {
		return n.Network.Call(ctx, to, method, req)
	}
	if n.delivered {
		if _, err := n.Network.Call(ctx, to, method, req); err != nil {
			return nil, err
		}
	}
	n.done.Store(true)
	n.then()
	return nil, transport.ErrInterrupted
}

// The participants of a single-entry commit are separated before the client has learned its outcome. Whether the client
// or the leader notices that, the transaction is executed exactly once.
func TestSingleEntryCommitWithLostReplyAcrossSplit(t *testing.T) {
	for name, test := range map[string]struct{ delivered, listed, assign bool }{
		"executed, stale catalog":     {delivered: true},
		"executed, current catalog":   {delivered: true, listed: true},
		"not executed, stale catalog": {},
		"executed with the oracle":    {delivered: true, assign: true},
	} {
		bubble.Run(t, name, func(t *testing.T) {
			c := newSplitCluster(t, 1, 1)
			own := c.nodes[0].Client
			network := &lostReply{Network: c.nodes[0].Transport, delivered: test.delivered, then: func() { c.split(); c.listed.Store(test.listed) }}
			cfg := *own.Config()
			cfg.Incarnation = 2
			client := Must(partitions.NewClient(cfg, WithoutHandlers{Network: network}, nil))
			defer client.Close()
			if test.assign {
				_, votes, err := client.AssignAndCreate(TestContext(t), TransactionOf(nil, CreateOf(0, 7)), AssignmentOf(7))
				if err != nil || !votes[0].Yes() {
					t.Errorf("the executed command returned %+v, %v", votes, err)
				}
				return
			}
			votes := MustTransact(t, client, TransactionOf(AddTo(1000, -1), AddTo(2000, 1)))
			if got := Number(t, votes[1].Results[0].Rows); got != 1 || !network.done.Load() {
				t.Errorf("the transaction returned %d", got)
			}
			c.expect(-1, 1)
		})
	}
}

// dependentWrite returns a transaction that increments an object that owner has locked.
func dependentWrite(t *testing.T, c *partitions.Client, owner object.TransactionID, p object.PartitionID) *command.Transaction {
	id := 1000 * int(p)
	answer := Must(c.Lock(TestContext(t), p, LockOf(owner, id)))
	return &command.Transaction{Owner: owner, Parts: []command.ParticipantPart{
		{Partition: p, Grant: answer.Grant, Part: command.TransactionPart{Writes: []*command.Write{AddTo(id, 1)}}},
	}}
}

// verified returns x with the lock grants that rowlocks.Verify finds.
func verified(t *testing.T, c *partitions.Client, x *command.Transaction) *command.Transaction {
	t.Helper()
	grants, parts := make(map[object.PartitionID]command.LockGrant), make(map[object.PartitionID]command.TransactionPart)
	for _, part := range x.Parts {
		grants[part.Partition], parts[part.Partition] = part.Grant, part.Part
	}
	if held, err := rowlocks.Verify(grants, func(p object.PartitionID) (*command.LockResponse, error) {
		return c.Lock(TestContext(t), p, &command.LockRequest{Owner: x.Owner, Mode: command.ForKeyShare})
	}); !held {
		t.Fatalf("the locks are lost: %v", err)
	}
	with := &command.Transaction{Owner: x.Owner}
	for p, grant := range grants {
		with.Parts = append(with.Parts, command.ParticipantPart{Partition: p, Grant: grant, Part: parts[p]})
	}
	return with
}

// A transaction that has only used one partition cannot commit after the other side of a split has lost its locks.
func TestCommitVerifiesBothSidesOfSplit(t *testing.T) {
	bubble.Test(t, testCommitVerifiesBothSidesOfSplit)
}

func testCommitVerifiesBothSidesOfSplit(t *testing.T) {
	c := newSplitCluster(t, 1, 1)
	client := c.nodes[0].Client
	losers := map[object.RaftGroupID]*command.Transaction{
		childGroup:             dependentWrite(t, client, client.NewTransaction(), 1),
		object.OracleRaftGroup: dependentWrite(t, client, client.NewTransaction(), 2),
	}
	c.split()
	for group, x := range losers {
		complete := verified(t, client, x)
		c.nodes[0].Service.locksOf(group).Release(x.Owner)
		Must(client.Transact(TestContext(t), x))
		Must(client.Transact(TestContext(t), complete))
	}
	c.expect(0, 0)
}

// A commit that depends on locks and is prepared already would not verify their copy.
func TestSplitWaitsForLockDependentCommit(t *testing.T) {
	bubble.Test(t, testSplitWaitsForLockDependentCommit)
}

func testSplitWaitsForLockDependentCommit(t *testing.T) {
	c := newSplitCluster(t, 1, 1)
	client := c.nodes[0].Client
	prepare := halfCommitted(t, client)
	Must(client.Send(TestContext(t), 1, prepare))
	if err := c.attempt(); !errors.Is(err, errSplitPostponed) {
		t.Fatalf("the split returned %v", err)
	}
	client.Active.EndDeciding(prepare.Transaction)
	c.split()
}

// queueBehindPrepared sends a command that waits in the lock queue of partition 1 for object 1000, until release is called.
func queueBehindPrepared(ctx context.Context, t *testing.T, n *Node[*Service], body command.Body) (release func()) {
	id := n.Client.Active.NextID()
	n.Client.Active.BeginDeciding(id)
	Must(n.Client.Send(ctx, 1, &command.Prepare{Transaction: id, Participants: []object.PartitionID{1, 2}, Part: TransactionOf(AddTo(1000, 1)).Parts[0].Part}))
	var sender sync.WaitGroup
	sender.Go(func() { _, _ = n.Client.Send(ctx, 1, body) })
	poll.Until(t, "the queued command", func() bool { return len(Must(n.Service.replica(1)).machine.Waiting()) > 0 })
	return func() {
		n.Client.Active.EndDeciding(id)
		sender.Wait()
	}
}

// A move that ignores row locks must not end up crossing Raft groups.
func TestSplitWaitsForMoveWithinRaftGroup(t *testing.T) {
	bubble.Test(t, testSplitWaitsForMoveWithinRaftGroup)
}

func testSplitWaitsForMoveWithinRaftGroup(t *testing.T) {
	c := newSplitCluster(t, 1, 1)
	release := queueBehindPrepared(TestContext(t), t, c.nodes[0], &command.Depart{Move: 20, To: 2, Objects: []object.ID{IDOf(1000)}})
	if err := c.attempt(); !errors.Is(err, errSplitPostponed) {
		t.Errorf("the split returned %v", err)
	}
	release()
	c.split()
}

// A new leader grants no lock on the objects of a command that its predecessor has left in the lock queue.
func TestQueuedCommandKeepsRowLocks(t *testing.T) { bubble.Test(t, testQueuedCommandKeepsRowLocks) }

func testQueuedCommandKeepsRowLocks(t *testing.T) {
	c := newSplitCluster(t, 3, 2)
	client := c.nodes[0].Client
	release := queueBehindPrepared(TestContext(t), t, c.nodes[0], &command.Depart{Move: 20, To: 2, Objects: []object.ID{IDOf(1000), IDOf(1001)}})
	transferLeadership(t, c.nodes, 1)
	if !isLocked(t, client, 1001, command.ForShare) {
		t.Error("a transaction has locked an object of the queued command")
	}
	release()
	poll.Until(t, "the release of the lock", func() bool { return !isLocked(t, client, 1001, command.ForShare) })
}

// Transactions that outlast the drain keep their locks in both Raft groups. A request that was waiting gets its lock from
// the child, and the copies that no transaction releases are recovered.
func TestSplitKeepsRowLocks(t *testing.T) { bubble.Test(t, testSplitKeepsRowLocks) }

func testSplitKeepsRowLocks(t *testing.T) {
	c := newSplitCluster(t, 1, 2)
	client := c.nodes[0].Client
	staying, leaving := dependentWrite(t, client, client.NewTransaction(), 1), dependentWrite(t, client, client.NewTransaction(), 2)
	parent, child := c.nodes[0].Service.locksOf(object.OracleRaftGroup), c.nodes[0].Service.locksOf(childGroup)
	waiter := make(chan *command.Transaction, 1)
	go func() { waiter <- dependentWrite(t, client, client.NewTransaction(), 2) }()
	poll.Until(t, "the waiter", func() bool { return len(parent.Waits()) > 0 })
	c.split()
	c.listed.Store(true)
	poll.Until(t, "the waiter in the child", func() bool { return len(child.Waits()) > 0 })
	if !isLocked(t, client, 1000, command.ForShare) {
		t.Error("the lock in the parent is gone")
	}
	for _, locks := range []*raftGroupLocks{parent, child} {
		if now := locks.GrantOf(leaving.Owner); !rowlocks.SameGrant(now, leaving.Parts[0].Grant) || !rowlocks.IsCopied(now) {
			t.Errorf("the grant %+v became %+v", leaving.Parts[0].Grant, now)
		}
	}
	commit := func(x *command.Transaction) {
		MustTransact(t, client, verified(t, client, x))
		client.Unlock(x.Owner)
	}
	commit(staying)
	commit(leaving)
	commit(<-waiter)
	c.expect(1, 2)
	poll.Until(t, "the release of all copies", func() bool { return len(parent.Holders())+len(child.Holders()) == 0 })
}

// A transaction with locks on both sides of a split commits in two phases, although its catalog lacks the split.
func TestSplitBetweenLocksOfTransaction(t *testing.T) {
	bubble.Test(t, testSplitBetweenLocksOfTransaction)
}

func testSplitBetweenLocksOfTransaction(t *testing.T) {
	c := newSplitCluster(t, 1, 1)
	client := c.nodes[0].Client
	x := dependentWrite(t, client, client.NewTransaction(), 1)
	x.Parts = append(x.Parts, dependentWrite(t, client, x.Owner, 2).Parts...)
	c.split()
	MustTransact(t, client, verified(t, client, x))
	client.Unlock(x.Owner)
	c.expect(1, 1)
	CheckNoLeftovers(t, c.nodes, 2)
}

// A write that waits for a prepared transaction, and an open snapshot, both outlive the split.
func TestPreparedTransactionMovesWithPartition(t *testing.T) {
	bubble.Test(t, testPreparedTransactionMovesWithPartition)
}

func testPreparedTransactionMovesWithPartition(t *testing.T) {
	c := newSplitCluster(t, 1, 1)
	client := c.nodes[0].Client
	snapshot := MustSnapshot(t, client, 1, 2)
	id := client.Active.NextID()
	client.Active.BeginDeciding(id) // keeps recovery from deciding it
	for _, part := range TransactionOf(AddTo(1000, -1), AddTo(2000, 1)).Parts {
		Must(client.Send(TestContext(t), part.Partition, &command.Prepare{Transaction: id, Participants: []object.PartitionID{1, 2}, Part: part.Part}))
	}
	written := make(chan *command.Result)
	go func() { written <- Must(client.Write(TestContext(t), 2, AddTo(2000, 10))) }()
	poll.Until(t, "the queued write", func() bool { return len(Must(c.nodes[0].Service.replica(2)).machine.Waiting()) > 0 })
	c.split()
	client.Active.EndDeciding(id)
	if got := Number(t, (<-written).Rows); got != 11 {
		t.Errorf("the queued write returned %d", got)
	}
	c.expect(-1, 11)
	if got := ValuesIn(t, snapshot, 2); got[2000] != 0 || len(got) != 1 {
		t.Errorf("the snapshot has %v", got)
	}
}

// A node whose catalog lacks the split finds a deadlock across the Raft groups once the catalog arrives. The locks that
// it forgets meanwhile are released by recovery.
func TestRowLocksWithStaleCatalog(t *testing.T) { bubble.Test(t, testRowLocksWithStaleCatalog) }

func testRowLocksWithStaleCatalog(t *testing.T) {
	c := newSplitCluster(t, 1, 1)
	c.split()
	client := c.nodes[0].Client
	owner := client.NewTransaction()
	MustLock(t, client, owner, 2, 2000)
	MustTransact(t, client, dependentWrite(t, client, owner, 1))
	client.Unlock(owner)

	owners := []object.TransactionID{client.NewTransaction(), client.NewTransaction()}
	MustLock(t, client, owners[0], 1, 1000)
	MustLock(t, client, owners[1], 2, 2000)
	failures := make(chan *pgerror.Error, 2)
	for i, p := range []object.PartitionID{2, 1} {
		go func() {
			defer client.Unlock(owners[i])
			failures <- Must(client.Lock(TestContext(t), p, LockOf(owners[i], 1000*int(p)))).Err
		}()
	}
	time.Sleep(time.Second) // lets the first check pass
	c.listed.Store(true)
	if victim, other := <-failures, <-failures; victim == nil || victim.Code != pgerror.DeadlockDetected || other != nil {
		t.Errorf("the requests returned %v and %v", victim, other)
	}
}

func acceptAll(c *Config) { c.CheckAssign = func([]byte) error { return nil } }
