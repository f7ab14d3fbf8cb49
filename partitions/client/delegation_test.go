package client_test

import (
	"context"
	"errors"
	"runtime"
	"slices"
	"sync/atomic"
	"testing"

	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/testhooks/bubble"
	"github.com/ssmr/ssmr/internal/testhooks/poll"
	"github.com/ssmr/ssmr/internal/transport"
	"github.com/ssmr/ssmr/partitions/client"
	. "github.com/ssmr/ssmr/partitions/partitionstest"
	"github.com/ssmr/ssmr/partitions/rpc"
	"github.com/ssmr/ssmr/partitions/service"
)

// newDelegationPair returns the leader of three nodes and one of the followers.
func newDelegationPair(t *testing.T) (delegate, sender *Node[*service.Service]) {
	nodes := NewCluster(t, service.New, 3, nil)
	delegate = LeaderOf(t, nodes)
	return delegate, nodes[(slices.Index(nodes, delegate)+1)%len(nodes)]
}

func creationOf(id int) *command.Transaction {
	return &command.Transaction{Parts: []command.ParticipantPart{{Partition: TestPartition, Part: command.TransactionPart{
		Tables:  []command.TableVersion{{Table: TestTable, Schema: SchemaVersion}},
		Effects: []command.Effect{{Target: CreateOf(10, id).Targets[0], Kind: command.EffectPut}},
	}}}}
}

func TestDelegatedCommitSurvivesItsDelegate(t *testing.T) {
	bubble.Test(t, testDelegatedCommitSurvivesItsDelegate)
}

func testDelegatedCommitSurvivesItsDelegate(t *testing.T) {
	delegate, sender := newDelegationPair(t)
	closed := make(chan struct{})
	delegate.Client.Delegations().Serve(func(ctx context.Context, _ []byte) []byte {
		if err := delegate.Client.Delegations().Commit(ctx, creationOf(1), []byte("receipt")); err != nil {
			t.Errorf("commit: %v", err)
		}
		go func() {
			defer close(closed)
			delegate.Close()
		}()
		<-ctx.Done()
		runtime.Goexit() // without a response
		return nil
	})
	reply, err := sender.Client.Delegations().Run(TestContext(t), delegate.ID, TestPartition, object.TransactionID{}, true, nil)
	if string(reply) != "receipt" || err != nil {
		t.Fatalf("got %q, %v; want the receipt", reply, err)
	}
	<-closed
}

func TestDelegatedCommitReleasesLocksAfterLeadershipTransfer(t *testing.T) {
	bubble.Test(t, testDelegatedCommitReleasesLocksAfterLeadershipTransfer)
}

func testDelegatedCommitReleasesLocksAfterLeadershipTransfer(t *testing.T) {
	delegate, sender := newDelegationPair(t)
	delegate.Client.Delegations().Serve(func(ctx context.Context, _ []byte) []byte {
		c, creation := delegate.Client, creationOf(1)
		creation.Owner = c.NewTransaction()
		defer c.Unlock(creation.Owner)
		lock := &command.LockRequest{Owner: creation.Owner, Mode: command.ForUpdate, IDs: []object.ID{IDOf(1)}}
		creation.Parts[0].Grant = Must(c.Lock(ctx, TestPartition, lock)).Grant
		group := delegate.Host.RaftGroup(Apart(TestPartition))
		poll.Until(t, "another leader", func() bool {
			_ = group.TransferLeadership(ctx, "")
			return !group.IsLeader()
		})
		if err := c.Delegations().Commit(ctx, creation, []byte("receipt")); err != nil && !errors.Is(err, client.ErrNotCommitted) {
			t.Errorf("the commit returned %v; want an outcome, so that its locks can be released", err)
		}
		return []byte("reply")
	})
	if reply, err := sender.Client.Delegations().Run(TestContext(t), delegate.ID, TestPartition, object.TransactionID{}, true, nil); string(reply) != "reply" {
		t.Errorf("got %q, %v; want the delegate's reply", reply, err)
	}
}

// A partition that has forgotten a command rejects it. That rules out a commit only if the command was not sent before.
func TestExpiredCommitIsUnknownOnlyIfResent(t *testing.T) {
	bubble.Test(t, testExpiredCommitIsUnknownOnlyIfResent)
}

func testExpiredCommitIsUnknownOnlyIfResent(t *testing.T) {
	c := LeaderOf(t, NewCluster(t, service.New, 1, nil)).Client
	forgotten := rpc.Delegation{Partition: TestPartition, Command: 1, Acknowledged: 2}
	if _, err := c.Delegations().FetchReceipt(TestContext(t), forgotten); !client.MayStillCommit(err) || !errors.Is(err, client.ErrOutcomeExpired) {
		t.Errorf("fetching the receipt returned %v; want an unknown outcome", err)
	}
	ctx := c.WithOwnDelegation(TestContext(t), forgotten)
	if err := c.Delegations().Commit(ctx, creationOf(1), []byte("receipt")); !errors.Is(err, client.ErrNotCommitted) {
		t.Errorf("the first attempt to commit returned %v; want %v", err, client.ErrNotCommitted)
	}
}

func TestAbandonedDelegateCannotCommit(t *testing.T) {
	bubble.Test(t, testAbandonedDelegateCannotCommit)
}

func testAbandonedDelegateCannotCommit(t *testing.T) {
	delegate, sender := newDelegationPair(t)
	ctx, cancel := context.WithCancel(TestContext(t))
	defer cancel()
	abandoned, committed := make(chan struct{}), make(chan error, 1)
	delegate.Client.Delegations().Serve(func(ctx context.Context, _ []byte) []byte {
		cancel()
		<-abandoned
		committed <- delegate.Client.Delegations().Commit(context.WithoutCancel(ctx), creationOf(1), []byte("receipt"))
		return nil
	})
	_, err := sender.Client.Delegations().Run(ctx, delegate.ID, TestPartition, object.TransactionID{}, true, nil)
	if close(abandoned); !errors.Is(err, client.ErrNotCommitted) {
		t.Fatalf("the sender got %v; want %v", err, client.ErrNotCommitted)
	}
	if err := <-committed; !errors.Is(err, client.ErrNotCommitted) {
		t.Errorf("the late commit returned %v; want %v", err, client.ErrNotCommitted)
	}
	if ids, _ := ScanAll(t, sender.Client, ScanRead()); len(ids) > 0 {
		t.Errorf("the table has the rows %v; want none", ids)
	}
}

func TestAbandonedDelegateCannotReleaseLaterLocks(t *testing.T) {
	bubble.Test(t, testAbandonedDelegateCannotReleaseLaterLocks)
}

func testAbandonedDelegateCannotReleaseLaterLocks(t *testing.T) {
	delegate, sender := newDelegationPair(t)
	ctx, cancel := context.WithCancel(TestContext(t))
	defer cancel()
	owner := sender.Client.NewTransaction()
	lock := command.LockRequest{Owner: owner, Mode: command.ForUpdate, Wait: command.LockFails, IDs: []object.ID{IDOf(1)}}
	var relocked atomic.Bool
	stop := delegate.Client.Delegations().Serve(func(ctx context.Context, _ []byte) []byte {
		if _, err := delegate.Client.Lock(ctx, TestPartition, &lock); err != nil {
			t.Errorf("the delegate could not lock: %v", err)
		}
		cancel()
		poll.Until(t, "the sender's next call", func() bool {
			return delegate.Client.Delegations().HasRevocations() || relocked.Load()
		})
		delegate.Client.UnlockObjects(TestPartition, owner, lock.IDs)
		return nil
	})
	if _, err := sender.Client.Delegations().Run(ctx, delegate.ID, TestPartition, owner, false, nil); err == nil {
		t.Fatal("the canceled delegation succeeded")
	}
	Must(sender.Client.Lock(TestContext(t), TestPartition, &lock))
	relocked.Store(true)
	late := rpc.Delegation{ID: rpc.DelegationID{Incarnation: owner.Incarnation, Number: 1}, Partition: TestPartition, Owner: owner.Sequence}
	if _, _, err := delegate.Client.Delegations().Delegate(TestContext(t), sender.ID, late); !errors.Is(err, transport.ErrOverloaded) {
		t.Errorf("a request that arrived after its revocation got %v; want a rejection", err)
	}
	stop()
	lock.Owner = sender.Client.NewTransaction()
	if Must(sender.Client.Lock(TestContext(t), TestPartition, &lock)).Err == nil {
		t.Error("another transaction got the lock")
	}
}
