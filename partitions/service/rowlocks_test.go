package service

import (
	"context"
	"errors"
	"sync/atomic"
	"testing"
	"testing/synctest"

	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/coordination/rowlocks"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/replication"
	"github.com/ssmr/ssmr/internal/testhooks/bubble"
	"github.com/ssmr/ssmr/internal/testhooks/crashpoint"
	"github.com/ssmr/ssmr/internal/transport"
	. "github.com/ssmr/ssmr/partitions/partitionstest"
	"github.com/ssmr/ssmr/partitions/rpc"
)

// A command keeps its locks while it is in the log, even if its sender has stopped waiting. A session that got one of them would
// read a row that is about to change or to leave the Raft group.
func TestLocksOutlastSenderOfCommand(t *testing.T) {
	deletion := func() *command.Write {
		return &command.Write{Kind: command.Delete, Table: TestTable, Schema: SchemaVersion, Targets: []command.Target{{ID: IDOf(1000), Version: 10}},
			PushdownExpr: command.EncodePushdownExpr(&command.PushdownExpr{})}
	}
	byRange := deletion()
	byRange.Targets, byRange.Spans = nil, ScanRead().Spans
	for name, body := range map[string]command.Body{
		"move":            &command.Depart{Move: 100, To: 2, Objects: []object.ID{IDOf(1000)}},
		"write":           deletion(),
		"evaluated write": byRange,
		"single entry": &command.Prepare{
			Transaction: object.TransactionID{Node: "gone", Incarnation: 1, Sequence: 1}, Participants: []object.PartitionID{1},
			Part: command.TransactionPart{Writes: []*command.Write{deletion()}},
		},
	} {
		bubble.Run(t, name, func(t *testing.T) { testLocksOutlastSender(t, body) })
	}
}

func testLocksOutlastSender(t *testing.T, body command.Body) {
	n := NewClusterOf(t, New, 1, 2, nil)[0]
	Fill(t, n.Client, 1, 1)
	k := rpc.NewCommand(1, object.CommandID{Node: "gone", Incarnation: 1, Sequence: 1}, 0, body)
	checkLockedWhileInLog(t, n, command.ForKeyShare, func(ctx context.Context) (err error) {
		if _, prepares := body.(*command.Prepare); prepares {
			_, err = n.Service.ExecuteSingleEntry(ctx, n.ID, nil, []rpc.Command{k}, false)
		} else {
			_, err = n.Service.Execute(ctx, n.ID, k, false)
		}
		return err
	})
}

// checkLockedWhileInLog calls send, and cancels it while its command is in the log. The command must exclude a lock of the
// given mode on row 1000 until it is applied, and no longer.
func checkLockedWhileInLog(t *testing.T, n *Node[*Service], mode command.RowLockMode, send func(context.Context) error) {
	t.Helper()
	if isLocked(t, n.Client, 1000, mode) {
		t.Fatal("the row is locked before the command")
	}
	r := Must(n.Service.replica(1))
	hold := Must(r.group.Hold(TestContext(t), replication.MaxHoldDuration, func() error { return nil })) // like a slow disk

	ctx, cancel := context.WithCancel(TestContext(t))
	go func() {
		synctest.Wait()
		cancel()
	}()
	if err := send(ctx); !errors.Is(err, replication.ErrUndecided) {
		t.Fatalf("the canceled command returned %v, want %v", err, replication.ErrUndecided)
	}
	if !isLocked(t, n.Client, 1000, mode) {
		t.Error("a session has locked the row while the command was in the log")
	}

	hold.Release(TestContext(t))
	synctest.Wait()
	if isLocked(t, n.Client, 1000, mode) {
		t.Error("the row is still locked after the command was applied")
	}
}

// The first attempt of a resent command may have been lost before it reached the log. The command must then not write a row
// that a session has locked. If the first attempt was executed, the sender must get its outcome without a wait.
func TestResentCommandRespectsRowLocks(t *testing.T) {
	for _, kind := range []string{"write", "prepare", "single entry"} {
		bubble.Run(t, kind+" was lost", func(t *testing.T) { testResentCommand(t, kind, false) })
		bubble.Run(t, kind+" was executed", func(t *testing.T) { testResentCommand(t, kind, true) })
	}
}

func testResentCommand(t *testing.T, kind string, executed bool) {
	n := NewClusterOf(t, New, 1, 1, nil)[0]
	Fill(t, n.Client, 1, 1)
	k := incrementCommand(kind)
	send := func(resent bool) any { return Must(sendCommand(TestContext(t), n, kind, k, resent)) }
	want := int64(0)
	if executed {
		send(false)
		want = 1
	}
	owner := n.Client.NewTransaction()
	defer n.Client.Unlock(owner)
	MustLock(t, n.Client, owner, 1, 1000)

	rejection := rpc.RejectionOf(send(true))
	if executed && rejection != nil || !executed && (rejection == nil || rejection.Reason != command.EvaluationStale) {
		t.Errorf("the resent command got the rejection %+v", rejection)
	}
	if got := ValueOf(t, n.Client, 1, 1000); got != want {
		t.Errorf("the locked row has the value %d, want %d", got, want)
	}
}

// incrementCommand returns a command that increments object 1000.
func incrementCommand(kind string) rpc.Command {
	var body command.Body = IncrementOf(1000)
	if kind != "write" {
		body = &command.Prepare{
			Transaction: object.TransactionID{Node: "gone", Incarnation: 1, Sequence: 1}, Participants: []object.PartitionID{1},
			Part: command.TransactionPart{Writes: []*command.Write{IncrementOf(1000)}},
		}
	}
	return rpc.NewCommand(1, object.CommandID{Node: "gone", Incarnation: 1, Sequence: 1}, 0, body)
}

func sendCommand(ctx context.Context, n *Node[*Service], kind string, k rpc.Command, resent bool) (any, error) {
	if kind != "single entry" {
		return n.Service.Execute(ctx, n.ID, k, resent)
	}
	outcomes, err := n.Service.ExecuteSingleEntry(ctx, n.ID, nil, []rpc.Command{k}, resent)
	if err != nil {
		return nil, err
	}
	return outcomes[0], nil
}

// A resent Prepare that meets another session's lock has not committed its transaction, even if its first attempt was staged.
// The transaction therefore keeps its own locks.
func TestResentPrepareKeepsItsLocks(t *testing.T) { bubble.Test(t, testResentPrepareKeepsItsLocks) }

func testResentPrepareKeepsItsLocks(t *testing.T) {
	n := NewClusterOf(t, New, 1, 1, nil)[0]
	Fill(t, n.Client, 1, 2)
	owner, other := n.Client.NewTransaction(), n.Client.NewTransaction()
	defer n.Client.Unlock(owner)
	defer n.Client.Unlock(other)
	k := incrementCommand("prepare")
	b := *k.Body.(*command.Prepare)
	b.Owner, b.Grant, b.More = owner, Must(n.Client.Lock(TestContext(t), 1, LockOf(owner, 1001))).Grant, true
	k = k.WithBody(&b)
	Must(n.Service.Execute(TestContext(t), n.ID, k, false))
	r := Must(n.Service.replica(1))
	r.locks.ReleaseObjects(owner, []object.ID{IDOf(1000)})
	if !r.locks.Acquire(&rowlocks.Request{Owner: other, Mode: command.ForUpdate, IDs: []object.ID{IDOf(1000)}, Partition: 1}) {
		t.Fatal("the other session did not get its lock")
	}

	if vote := Must(n.Service.Execute(TestContext(t), n.ID, k, true)).(*command.Vote); !vote.Yes() {
		t.Fatalf("the resent command got %+v, want the first attempt's yes vote", vote)
	}
	if got := r.locks.GrantOf(owner); got != b.Grant {
		t.Fatalf("the transaction has the grant %v, want %v", got, b.Grant)
	}
	commit := &rowlocks.Request{Owner: owner, Grant: b.Grant}
	if !r.locks.BeginCommit(commit) || !r.locks.IsCommitting(owner, func() bool { return false }) {
		t.Error("the next command of the commit does not protect the locks")
	}
	r.locks.EndCommit(commit)
}

// The locks of a command end with the term. If the node leads again when the command is about to be proposed, a session may
// have locked the row in between.
func TestCommandIsProposedInTermOfItsLocks(t *testing.T) {
	move := incrementCommand("write").WithBody(&command.Depart{Move: 100, To: 2, Objects: []object.ID{IDOf(1000)}})
	bubble.Run(t, "move", func(t *testing.T) { testCommandOutlastsTerm(t, "move", move) })
	for _, kind := range []string{"write", "prepare", "single entry"} {
		bubble.Run(t, kind, func(t *testing.T) { testCommandOutlastsTerm(t, kind, incrementCommand(kind)) })
	}
}

func testCommandOutlastsTerm(t *testing.T, kind string, k rpc.Command) {
	var pauses atomic.Bool
	resume := make(chan struct{})
	nodes := NewClusterOf(t, New, 2, 2, func(c *Config) {
		c.DisableLeaderLocality = true
		c.CrashPoints = func(crashpoint.Point) {
			if pauses.Swap(false) {
				<-resume
			}
		}
	})
	Fill(t, nodes[0].Client, 1, 1)
	n := LeaderOf(t, nodes)
	synctest.Wait()
	pauses.Store(true)
	sent := make(chan error)
	go func() {
		_, err := sendCommand(TestContext(t), n, kind, k, false)
		sent <- err
	}()
	synctest.Wait()
	transferLeadership(t, nodes, 1)
	for LeaderOf(t, nodes) != n {
		transferLeadership(t, nodes, 1)
	}
	owner := n.Client.NewTransaction()
	defer n.Client.Unlock(owner)
	MustLock(t, n.Client, owner, 1, 1000)

	close(resume)
	if err := <-sent; !errors.As(err, new(*transport.NotLeader)) {
		t.Fatalf("the command returned %v while a session held the lock, want a NotLeader error", err)
	}
	if got := ValueOf(t, n.Client, 1, 1000); got != 0 {
		t.Errorf("the locked row has the value %d, want 0", got)
	}
}

// steppedDown is a Raft group whose leader has stepped down, but has not yet published its new role.
type steppedDown struct{ raftGroupHandle }

func (steppedDown) IsLeader() bool { return false }

// Raft fails the entries in flight before the role changes. That releases their locks, although the next leader may still
// apply the entries. No session may use such a lock.
func TestNoLockIsUsableAfterStepDown(t *testing.T) { bubble.Test(t, testNoLockIsUsableAfterStepDown) }

func testNoLockIsUsableAfterStepDown(t *testing.T) {
	n := NewClusterOf(t, New, 1, 1, nil)[0]
	Fill(t, n.Client, 1, 1)
	leader := Must(n.Service.replica(1))
	r := &replica{id: 1, group: steppedDown{leader.group}, locks: leader.locks}
	owner := n.Client.NewTransaction()
	defer n.Client.Unlock(owner)
	if answer, err := r.acquireSessionLocks(TestContext(t), LockOf(owner, 1000)); !errors.As(err, new(*transport.NotLeader)) {
		t.Errorf("the request returned %+v and %v, want a NotLeader error", answer, err)
	}
}

// A commit without a lock grant takes row locks in the name of its transaction, which may end while the command is in the log.
func TestLocksOutlastOwnerOfCommitWithoutGrant(t *testing.T) {
	bubble.Test(t, testLocksOutlastOwnerOfCommitWithoutGrant)
}

func testLocksOutlastOwnerOfCommitWithoutGrant(t *testing.T) {
	n := NewClusterOf(t, New, 1, 2, nil)[0]
	Fill(t, n.Client, 1, 1)
	owner := n.Client.NewTransaction()
	k := rpc.NewCommand(1, object.CommandID{Node: "gone", Incarnation: 1, Sequence: 1}, 0, &command.Prepare{
		Transaction: n.Client.Active.NextID(), Participants: []object.PartitionID{1}, Owner: owner,
		Part: command.TransactionPart{Writes: []*command.Write{AddTo(1000, 1)}},
	})
	checkLockedWhileInLog(t, n, command.ForShare, func(ctx context.Context) error {
		_, err := n.Service.Execute(ctx, n.ID, k, false)
		if err := n.Service.Unlock(TestContext(t), 1, owner, nil); err != nil {
			t.Fatal(err)
		}
		return err
	})
	if got := ValueOf(t, n.Client, 1, 1000); got != 1 {
		t.Errorf("n is %d after the command, want 1", got)
	}
}
