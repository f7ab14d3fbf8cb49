package client_test

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"testing"
	"time"

	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/internal/testhooks/bubble"
	"github.com/ssmr/ssmr/internal/testhooks/poll"
	"github.com/ssmr/ssmr/internal/transport"
	"github.com/ssmr/ssmr/partitions"
	"github.com/ssmr/ssmr/partitions/client"
	. "github.com/ssmr/ssmr/partitions/partitionstest"
	"github.com/ssmr/ssmr/partitions/rpc"
	"github.com/ssmr/ssmr/partitions/service"
)

// delayedResponses is a Network that delays every response.
type delayedResponses struct {
	rpc.Network
	after time.Duration
}

func (n delayedResponses) Call(ctx context.Context, to object.NodeID, method uint16, req []byte) ([]byte, error) {
	answer, err := n.Network.Call(ctx, to, method, req)
	select {
	case <-time.After(n.after):
		return answer, err
	case <-ctx.Done():
		return nil, fmt.Errorf("%w: %w", transport.ErrInterrupted, ctx.Err())
	}
}

// The lock timeout does not cancel a command that is slow but is not waiting for a lock. A part may take long, and
// canceling it would lose its result.
func TestLockTimeoutIgnoresSlowCommands(t *testing.T) {
	bubble.Test(t, testLockTimeoutIgnoresSlowCommands)
}

func testLockTimeoutIgnoresSlowCommands(t *testing.T) {
	nodes := NewClusterOf(t, service.New, 1, 1, nil)
	Fill(t, nodes[0].Client, 1, 1)
	c, err := partitions.NewClient(client.Config{
		Incarnation: 2, GracePeriod: time.Millisecond, Replicas: func(object.PartitionID) []object.NodeID { return []object.NodeID{"a"} },
	}, delayedResponses{nodes[0].Transport, 150 * time.Millisecond}, nil)
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	body := &command.Prepare{
		Transaction: c.NewTransaction(), Participants: []object.PartitionID{1}, Wait: true, Part: TransactionOf(AddTo(1000, 1)).Parts[0].Part,
	}
	outcome, err := c.SendWithLockTimeout(TestContext(t), 1, 20*time.Millisecond, body)
	if vote, ok := outcome.(*command.Vote); err != nil || !ok || !vote.Yes() {
		t.Fatalf("%v %+v", err, outcome)
	}
	if got := ValueOf(t, nodes[0].Client, 1, 1000); got != 1 {
		t.Fatalf("the object has %d", got)
	}
}

// The lock timeout does not cancel a part that the leader evaluates and stages in several steps.
func TestLockTimeoutIgnoresStaging(t *testing.T) { bubble.Test(t, testLockTimeoutIgnoresStaging) }

func testLockTimeoutIgnoresStaging(t *testing.T) {
	c := NewClusterOf(t, service.New, 1, 1, nil)[0].Client
	MustWrite(t, c, CreateOf(10, RangeOf(3*rpc.MaxStagedChanges)...))
	all := AddTo(0, 1)
	all.Targets, all.Spans = nil, ScanRead().Spans
	outcome, err := c.SendWithLockTimeout(TestContext(t), 1, time.Microsecond, &command.Prepare{
		Transaction: c.NewTransaction(), Participants: []object.PartitionID{1, 2}, Wait: true, Part: TransactionOf(all).Parts[0].Part,
	})
	if vote, ok := outcome.(*command.Vote); err != nil || !ok || !vote.Yes() {
		t.Fatalf("%v %+v", err, outcome)
	}
}

// Commands are retried with the same id across leader changes. Each increment takes effect once, and no
// acknowledged write is lost.
func TestAtMostOnceThroughLeaderChanges(t *testing.T) {
	bubble.Test(t, testAtMostOnceThroughLeaderChanges)
}

func testAtMostOnceThroughLeaderChanges(t *testing.T) {
	nodes := NewCluster(t, service.New, 3, nil)
	MustWrite(t, nodes[0].Client, CreateOf(10, 1))
	const clients, each = 6, 40
	var wg sync.WaitGroup
	for i := range clients {
		wg.Go(func() {
			for range each {
				r, err := nodes[i%3].Client.Write(TestContext(t), TestPartition, IncrementOf(1))
				if err != nil || r.Err != nil || r.Rejection != nil {
					t.Errorf("write: %v %+v", err, r)
					return
				}
			}
		})
	}
	stop := make(chan struct{})
	var changes sync.WaitGroup
	changes.Go(func() {
		for i := 0; ; i++ {
			select {
			case <-stop:
				return
			case <-time.After(100 * time.Millisecond):
			}
			_, _ = nodes[0].Client.Read(TestContext(t), TestPartition, PointRead(1)) // waits until the new leader serves requests
			leader := LeaderOf(t, nodes)
			if i%2 == 0 {
				ctx, cancel := context.WithTimeout(context.Background(), time.Second)
				_ = leader.Host.RaftGroup(1).TransferLeadership(ctx, "")
				cancel()
				continue
			}
			leader.Transport.SetStalled(true)
			time.Sleep(300 * time.Millisecond)
			leader.Transport.SetStalled(false)
		}
	})
	wg.Wait()
	close(stop)
	changes.Wait()
	chunk, err := nodes[0].Client.Read(TestContext(t), TestPartition, PointRead(1))
	if err != nil {
		t.Fatal(err)
	}
	if got := Number(t, chunk.Rows); got != clients*each {
		t.Fatalf("n is %d after %d increments", got, clients*each)
	}
}

// Without a majority, a command that reached a leader has an unknown outcome. A command that found no leader had no
// effect.
func TestErrorsDistinguishUnknownOutcome(t *testing.T) {
	bubble.Test(t, testErrorsDistinguishUnknownOutcome)
}

func testErrorsDistinguishUnknownOutcome(t *testing.T) {
	nodes := NewCluster(t, service.New, 3, nil)
	MustWrite(t, nodes[0].Client, CreateOf(10, 1))
	leader := LeaderOf(t, nodes)
	for _, n := range nodes {
		n.Transport.SetStalled(true)
	}
	ctx, cancel := context.WithTimeout(context.Background(), 300*time.Millisecond)
	defer cancel()
	_, err := leader.Client.Write(ctx, TestPartition, IncrementOf(1))
	if e := pgerror.As(err); e == nil || e.Code != "40003" {
		t.Errorf("at the leader: %v", err)
	}
	poll.Until(t, "the leader to step down", func() bool {
		return !leader.Service.Leads(TestPartition)
	})
	ctx, cancel = context.WithTimeout(context.Background(), 300*time.Millisecond)
	defer cancel()
	_, err = leader.Client.Write(ctx, TestPartition, IncrementOf(1))
	if e := pgerror.As(err); e == nil || e.Code != "40001" || !errors.Is(err, context.DeadlineExceeded) {
		t.Errorf("without a leader: %v", err)
	}
	for _, n := range nodes {
		n.Transport.SetStalled(false)
	}
	MustWrite(t, nodes[0].Client, IncrementOf(1))
}
