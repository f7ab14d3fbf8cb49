package commit_test

import (
	"context"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/testhooks/bubble"
	"github.com/ssmr/ssmr/internal/testhooks/poll"
	"github.com/ssmr/ssmr/partitions"
	"github.com/ssmr/ssmr/partitions/client"
	. "github.com/ssmr/ssmr/partitions/partitionstest"
	"github.com/ssmr/ssmr/partitions/rpc"
	"github.com/ssmr/ssmr/partitions/service"
)

// pausedClock is a real-time clock that can be paused.
type pausedClock struct {
	mu     sync.Mutex // guards the fields below
	behind time.Duration
	pause  time.Time // the time to report while paused; zero while running
}

func (c *pausedClock) Now() time.Time {
	c.mu.Lock()
	defer c.mu.Unlock()
	if !c.pause.IsZero() {
		return c.pause
	}
	return time.Now().Add(-c.behind)
}

func (c *pausedClock) stop() {
	now := c.Now()
	c.mu.Lock()
	defer c.mu.Unlock()
	c.pause = now
}

func (c *pausedClock) resumeClock() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.behind, c.pause = time.Since(c.pause), time.Time{}
}

// A coordinator dies at each step of a transaction over two partitions. The participants' leaders recover the
// transaction, and it either commits in both partitions or in neither.
func TestRecoveryAtEachStep(t *testing.T) { bubble.Test(t, testRecoveryAtEachStep) }

func testRecoveryAtEachStep(t *testing.T) {
	clock := new(pausedClock) // delays recovery until each case is set up
	nodes := NewClusterOf(t, service.New, 3, 2, func(c *service.Config) { c.RecoverAfter, c.Clock = 200*time.Millisecond, clock })
	Fill(t, nodes[0].Client, 2, 1)
	c := nodes[0].Client
	parts := []object.PartitionID{1, 2}
	sequence := uint64(0)
	total := int64(0)
	for _, one := range []struct {
		what              string
		prepared, partial []object.PartitionID
		finalized         []object.PartitionID
		commits           bool
	}{
		{what: "nothing"},
		{what: "one prepared", prepared: parts[:1]},
		{what: "the other prepared", prepared: parts[1:]},
		{what: "one prepared, one partly", prepared: parts[:1], partial: parts[1:]},
		{what: "partly prepared", partial: parts},
		{what: "both prepared", prepared: parts, commits: true},
		{what: "one notified of the commit", prepared: parts, finalized: parts[:1], commits: true},
		{what: "the other notified of the commit", prepared: parts, finalized: parts[1:], commits: true},
		{what: "both notified, before Forget", prepared: parts, finalized: parts, commits: true},
	} {
		for _, gone := range []object.TransactionID{
			{Node: nodes[1].ID, Incarnation: 0}, // an earlier incarnation of a live node
			{Node: nodes[1].ID, Incarnation: 1}, // a live coordinator that has given up
		} {
			sequence++
			gone.Sequence = 1_000_000 + sequence
			prepare := func(p object.PartitionID, more bool) {
				outcome, err := c.Execute(TestContext(t), p, &command.Prepare{
					Transaction: gone, Participants: parts, More: more, Part: command.TransactionPart{Writes: []*command.Write{AddTo(1000*int(p), 1)}},
				})
				if vote, ok := outcome.(*command.Vote); err != nil || !ok || !vote.Yes() {
					t.Fatalf("%s: %v %+v", one.what, err, outcome)
				}
			}
			clock.stop()
			for _, p := range one.prepared {
				prepare(p, false)
			}
			for _, p := range one.partial {
				prepare(p, true)
			}
			for _, p := range one.finalized {
				if _, err := c.Execute(TestContext(t), p, &command.Finalize{Commit: []object.TransactionID{gone}}); err != nil {
					t.Fatal(err)
				}
			}
			clock.resumeClock()
			if one.commits {
				total++
			}
			// Reads wait until the transaction is decided.
			if a, b := ValueOf(t, c, 1, 1000), ValueOf(t, c, 2, 2000); a != total || b != total {
				t.Fatalf("%s: %d and %d, want %d", one.what, a, b, total)
			}
			CheckNoLeftovers(t, nodes, 2)
		}
	}
}

// Recovery leaves a transaction alone while its coordinator still knows it.
func TestRecoverySkipsLiveCoordinator(t *testing.T) { bubble.Test(t, testRecoverySkipsLiveCoordinator) }

func testRecoverySkipsLiveCoordinator(t *testing.T) {
	nodes := NewClusterOf(t, service.New, 3, 2, func(c *service.Config) { c.RecoverAfter = 50 * time.Millisecond })
	Fill(t, nodes[0].Client, 2, 1)
	c := nodes[1].Client
	id := c.Active.NextID()
	c.Active.BeginDeciding(id)
	if _, err := c.Execute(TestContext(t), 1, &command.Prepare{
		Transaction: id, Participants: []object.PartitionID{1, 2}, Part: command.TransactionPart{Writes: []*command.Write{AddTo(1000, 1)}},
	}); err != nil {
		t.Fatal(err)
	}
	state := func() command.TransactionState {
		ctx, cancel := context.WithTimeout(context.Background(), time.Second)
		defer cancel()
		for _, one := range c.Transactions(ctx, []object.PartitionID{1}) {
			if one.ID == id && one.Age > 500*time.Millisecond {
				return one.State
			}
		}
		return command.TransactionUnknown
	}
	poll.Until(t, "the leader to have it for ten times RecoverAfter", func() bool { return state() == command.TransactionPrepared })
	c.Active.EndDeciding(id)
	CheckNoLeftovers(t, nodes, 2)
	if got := ValueOf(t, c, 1, 1000); got != 0 {
		t.Errorf("%d after an abort", got)
	}
	poll.Until(t, "the recovery to be counted", func() bool {
		return slices.ContainsFunc(nodes, func(n *Node[*service.Service]) bool { return n.Client.Coordinator.Counters.Recovered.Load() > 0 })
	})
}

// A node that dies while it coordinates transactions leaves no locks and no partly committed transactions behind.
func TestCoordinatorNodeFailure(t *testing.T) { bubble.Test(t, testCoordinatorNodeFailure) }

func testCoordinatorNodeFailure(t *testing.T) {
	nodes := NewClusterOf(t, service.New, 4, 2, func(c *service.Config) { c.RecoverAfter = 200 * time.Millisecond })
	Fill(t, nodes[0].Client, 2, 8)
	dying := nodes[3]
	stop := make(chan struct{})
	var clients sync.WaitGroup
	for i := range 8 {
		clients.Go(func() {
			for {
				select {
				case <-stop:
					return
				default:
				}
				ctx, cancel := context.WithTimeout(context.Background(), 500*time.Millisecond)
				_, _ = dying.Client.Transact(ctx, TransactionOf(AddTo(1000+i%4, -1), AddTo(2000+i%3, 1)))
				cancel()
			}
		})
	}
	poll.Until(t, "some transactions", func() bool { return dying.Client.Coordinator.Counters.SeveralPartitions.Load() > 200 })
	dying.Transport.SetStalled(true)
	close(stop)
	clients.Wait()
	poll.Until(t, "all to be decided", func() bool {
		ctx, cancel := context.WithTimeout(context.Background(), time.Second)
		defer cancel()
		for _, one := range nodes[0].Client.Transactions(ctx, []object.PartitionID{1, 2}) {
			if one.State != command.TransactionCommitted { // kept while the coordinator may still ask
				return false
			}
		}
		return ctx.Err() == nil
	})
	if !SumOf(t, nodes[0].Client, 2) {
		t.Error("no snapshot")
	}
	dying.Transport.SetStalled(false)
	CheckNoLeftovers(t, nodes[:3], 2)
}

// A client that is closed first sends its pending commit decisions to the participants.
func TestCloseSendsPendingDecisions(t *testing.T) { bubble.Test(t, testCloseSendsPendingDecisions) }

func testCloseSendsPendingDecisions(t *testing.T) {
	nodes := NewClusterOf(t, service.New, 3, 2, func(c *service.Config) { c.RecoverAfter = time.Hour })
	Fill(t, nodes[0].Client, 2, 100)
	c := nodes[2].Client
	for i := range 100 {
		MustTransact(t, c, TransactionOf(AddTo(1000+i, 1), AddTo(2000+i, 1)))
	}
	if err := c.Close(); err != nil {
		t.Fatal(err)
	}
	CheckNoLeftovers(t, nodes[:2], 2)
}

// forgetfulLeader loses the first vote of partition 2 after a pause, and then does not know the transaction.
type forgetfulLeader struct {
	DroppingNetwork
	pause time.Duration
	lost  atomic.Bool
}

func (l *forgetfulLeader) Call(_ context.Context, _ object.NodeID, method uint16, req []byte) ([]byte, error) {
	var outcome any = &command.FinalizeResult{}
	switch Must(command.DecodeCommand(req[2:])).Body.(type) {
	case *command.Resolve:
		outcome = &command.ResolveResult{State: command.TransactionAborted}
	case *command.Prepare:
		outcome = &command.Vote{Results: []*command.Result{{Affected: 1}}}
		if req[1] == 2 && !l.lost.Swap(true) {
			time.Sleep(l.pause)
			outcome = rpc.RejectionVote(command.Expired)
		}
	}
	answer := command.AppendOutcome(nil, outcome)
	if method != rpc.MethodExecute { // a retry asks for a report of its waits
		answer = append(answer, make([]byte, 16)...)
	}
	return answer, nil
}

func TestPausedCoordinatorDoesNotRepeatForgottenCommit(t *testing.T) {
	for pause, wantUnknown := range map[time.Duration]bool{time.Second: false, rpc.ForgetCommittedAfter: true} {
		bubble.Run(t, pause.String(), func(t *testing.T) {
			replicas := func(object.PartitionID) []object.NodeID { return []object.NodeID{"leader"} }
			c := Must(partitions.NewClient(client.Config{Incarnation: 1, Replicas: replicas}, &forgetfulLeader{pause: pause}, nil))
			defer c.Close()
			_, err := c.Transact(t.Context(), TransactionOf(AddTo(1000, 1), AddTo(2000, 1)))
			if client.MayStillCommit(err) != wantUnknown || !wantUnknown && err != nil {
				t.Errorf("got the error %v; want an unknown outcome: %v", err, wantUnknown)
			}
		})
	}
}
