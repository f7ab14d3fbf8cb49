package partitions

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
)

// newDelegationPair returns the leader of three nodes and one of the followers.
func newDelegationPair(t *testing.T) (delegate, sender *node) {
	nodes := newCluster(t, 3, nil)
	delegate = leaderOf(t, nodes)
	return delegate, nodes[(slices.Index(nodes, delegate)+1)%len(nodes)]
}

func creationOf(id int) *command.Transaction {
	return &command.Transaction{Parts: []command.ParticipantPart{{Partition: testPartition, Part: command.TransactionPart{
		Tables:  []command.TableVersion{{Table: testTable, Schema: schemaVersion}},
		Effects: []command.Effect{{Target: createOf(10, id).Targets[0], Kind: command.EffectPut}},
	}}}}
}

func TestDelegatedCommitSurvivesItsDelegate(t *testing.T) {
	bubble.Test(t, testDelegatedCommitSurvivesItsDelegate)
}

func testDelegatedCommitSurvivesItsDelegate(t *testing.T) {
	delegate, sender := newDelegationPair(t)
	closed := make(chan struct{})
	delegate.client.Delegations().Serve(func(ctx context.Context, _ []byte) []byte {
		if err := delegate.client.Delegations().Commit(ctx, creationOf(1), []byte("receipt")); err != nil {
			t.Errorf("commit: %v", err)
		}
		go func() {
			defer close(closed)
			delegate.close()
		}()
		<-ctx.Done()
		runtime.Goexit() // without a response
		return nil
	})
	reply, err := sender.client.Delegations().Run(testContext(t), delegate.id, testPartition, object.TransactionID{}, true, nil)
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
	delegate.client.Delegations().Serve(func(ctx context.Context, _ []byte) []byte {
		c, creation := delegate.client, creationOf(1)
		creation.Owner = c.NewTransaction()
		defer c.Unlock(creation.Owner)
		lock := &command.LockRequest{Owner: creation.Owner, Mode: command.ForUpdate, IDs: []object.ID{idOf(1)}}
		creation.Parts[0].Grant = must(c.Lock(ctx, testPartition, lock)).Grant
		group := delegate.host.RaftGroup(apart(testPartition))
		poll.Until(t, "another leader", func() bool {
			_ = group.TransferLeadership(ctx, "")
			return !group.IsLeader()
		})
		if err := c.Delegations().Commit(ctx, creation, []byte("receipt")); err != nil && !errors.Is(err, errNotCommitted) {
			t.Errorf("the commit returned %v; want an outcome, so that its locks can be released", err)
		}
		return []byte("reply")
	})
	if reply, err := sender.client.Delegations().Run(testContext(t), delegate.id, testPartition, object.TransactionID{}, true, nil); string(reply) != "reply" {
		t.Errorf("got %q, %v; want the delegate's reply", reply, err)
	}
}

// A partition that has forgotten a command rejects it. That rules out a commit only if the command was not sent before.
func TestExpiredCommitIsUnknownOnlyIfResent(t *testing.T) {
	bubble.Test(t, testExpiredCommitIsUnknownOnlyIfResent)
}

func testExpiredCommitIsUnknownOnlyIfResent(t *testing.T) {
	c := leaderOf(t, newCluster(t, 1, nil)).client
	forgotten := delegationRequest{Partition: testPartition, Command: 1, Acknowledged: 2}
	if _, err := c.Delegations().fetchReceipt(testContext(t), forgotten); !mayStillCommit(err) || !errors.Is(err, errOutcomeExpired) {
		t.Errorf("fetching the receipt returned %v; want an unknown outcome", err)
	}
	received := &receivedDelegation{from: c.node, delegationRequest: forgotten}
	received.ID.Incarnation = c.cfg.Incarnation
	ctx := context.WithValue(testContext(t), delegationKey{}, received)
	if err := c.Delegations().Commit(ctx, creationOf(1), []byte("receipt")); !errors.Is(err, errNotCommitted) {
		t.Errorf("the first attempt to commit returned %v; want %v", err, errNotCommitted)
	}
}

func TestAbandonedDelegateCannotCommit(t *testing.T) {
	bubble.Test(t, testAbandonedDelegateCannotCommit)
}

func testAbandonedDelegateCannotCommit(t *testing.T) {
	delegate, sender := newDelegationPair(t)
	ctx, cancel := context.WithCancel(testContext(t))
	defer cancel()
	abandoned, committed := make(chan struct{}), make(chan error, 1)
	delegate.client.Delegations().Serve(func(ctx context.Context, _ []byte) []byte {
		cancel()
		<-abandoned
		committed <- delegate.client.Delegations().Commit(context.WithoutCancel(ctx), creationOf(1), []byte("receipt"))
		return nil
	})
	_, err := sender.client.Delegations().Run(ctx, delegate.id, testPartition, object.TransactionID{}, true, nil)
	if close(abandoned); !errors.Is(err, errNotCommitted) {
		t.Fatalf("the sender got %v; want %v", err, errNotCommitted)
	}
	if err := <-committed; !errors.Is(err, errNotCommitted) {
		t.Errorf("the late commit returned %v; want %v", err, errNotCommitted)
	}
	if ids, _ := scanAll(t, sender.client, scanRead()); len(ids) > 0 {
		t.Errorf("the table has the rows %v; want none", ids)
	}
}

func TestAbandonedDelegateCannotReleaseLaterLocks(t *testing.T) {
	bubble.Test(t, testAbandonedDelegateCannotReleaseLaterLocks)
}

func testAbandonedDelegateCannotReleaseLaterLocks(t *testing.T) {
	delegate, sender := newDelegationPair(t)
	ctx, cancel := context.WithCancel(testContext(t))
	defer cancel()
	owner, received := sender.client.NewTransaction(), &delegate.client.delegations.received
	lock := command.LockRequest{Owner: owner, Mode: command.ForUpdate, Wait: command.LockFails, IDs: []object.ID{idOf(1)}}
	var relocked atomic.Bool
	stop := delegate.client.Delegations().Serve(func(ctx context.Context, _ []byte) []byte {
		if _, err := delegate.client.Lock(ctx, testPartition, &lock); err != nil {
			t.Errorf("the delegate could not lock: %v", err)
		}
		cancel()
		poll.Until(t, "the sender's next call", func() bool {
			received.mu.Lock()
			defer received.mu.Unlock()
			return len(received.revoked) > 0 || relocked.Load()
		})
		delegate.client.UnlockObjects(testPartition, owner, lock.IDs)
		return nil
	})
	if _, err := sender.client.Delegations().Run(ctx, delegate.id, testPartition, owner, false, nil); err == nil {
		t.Fatal("the canceled delegation succeeded")
	}
	must(sender.client.Lock(testContext(t), testPartition, &lock))
	relocked.Store(true)
	late := appendDelegation(nil, delegationRequest{ID: delegationID{owner.Incarnation, 1}, Partition: testPartition, Owner: owner.Sequence})
	if _, err := sender.transport.Call(testContext(t), delegate.id, methodDelegate, late); !errors.Is(err, transport.ErrOverloaded) {
		t.Errorf("a request that arrived after its revocation got %v; want a rejection", err)
	}
	stop()
	lock.Owner = sender.client.NewTransaction()
	if must(sender.client.Lock(testContext(t), testPartition, &lock)).Err == nil {
		t.Error("another transaction got the lock")
	}
}
