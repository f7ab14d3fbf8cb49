package replication

import (
	"testing"

	"github.com/ssmr/ssmr/internal/storage/storagetest"
	"github.com/ssmr/ssmr/internal/testhooks/bubble"
	"github.com/ssmr/ssmr/internal/testhooks/poll"
)

// The followers have stored an entry, but the leader has not synced it yet. The Raft library considers the entry
// committed, but it must not be applied, acknowledged or announced to the followers.
func TestNoAcknowledgementBeforeLeaderSync(t *testing.T) {
	bubble.Test(t, testNoAcknowledgementBeforeLeaderSync)
}

func testNoAcknowledgementBeforeLeaderSync(t *testing.T) {
	c := newStableLeaderCluster(t, nil)
	c.add("x 1")
	leader := c.leader()
	resume := leader.disk.Stall(storagetest.Sync)
	defer resume()
	done := make(chan error, 1)
	before := leader.group.AppliedIndex()
	go func() {
		_, err := leader.group.Propose(t.Context(), []byte("x 1"))
		done <- err
	}()
	poll.Until(t, "raft to commit", func() bool { return leader.group.raft.CommitIndex() > before })
	_, last, _ := leader.group.logs.extent()
	for _, r := range c.replicas {
		if r != leader {
			poll.Until(t, "the followers' copies", func() bool { _, have, _ := r.group.logs.extent(); return have == last })
		}
	}
	// Wait for a heartbeat. By then, the Raft library's idle messages would have leaked the commit index to the
	// followers.
	sent := leader.group.lease.state.Load().sent
	poll.Until(t, "a heartbeat", func() bool { return leader.group.lease.state.Load().sent.After(sent) })
	for _, r := range c.replicas {
		if r != leader && r.group.raft.CommitIndex() >= last {
			t.Errorf("follower %s was told that %d is committed", r.id, last)
		}
		if r.group.AppliedIndex() >= last {
			t.Errorf("%s has applied %d", r.id, last)
		}
	}
	if leader.group.logs.durableIndex() >= last {
		t.Errorf("entry %d is reported as durable on a stalled disk", last)
	}
	select {
	case err := <-done:
		t.Fatalf("answered: %v", err)
	default:
	}
	resume()
	if err := <-done; err != nil {
		t.Error(err)
	}
	c.equal()
}

// The durable index stays correct if the end of the log is truncated while a sync is in flight.
func TestDurableIndexAfterTruncation(t *testing.T) {
	f := newLogFixture(t, Limits{})
	f.append(1, 3, 10)
	f.log.canSyncAsync = func() bool { return true }
	f.log.ready.Store(true)
	resume := f.disk.Stall(storagetest.Sync)
	defer resume()
	f.append(4, 5, 10)
	f.append(6, 6, 10)
	if got := f.log.durableIndex(); got != 3 {
		t.Errorf("the durable index is %d, want 3", got)
	}
	if err := f.log.DeleteRange(5, 6); err != nil {
		t.Fatal(err)
	}
	if err := f.log.waitDurable(6); err != nil {
		t.Errorf("for a truncated entry: %v", err)
	}
	resume()
	if err := f.log.waitDurable(4); err != nil {
		t.Error(err)
	}
	if got := f.log.durableIndex(); got != 4 {
		t.Errorf("the durable index is %d, want 4", got)
	}
	f.log.canSyncAsync = func() bool { return false }
	f.append(5, 7, 10)
	if got := f.log.durableIndex(); got != 7 {
		t.Errorf("the durable index is %d, want 7", got)
	}
}
