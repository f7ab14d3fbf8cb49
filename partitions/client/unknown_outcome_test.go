package client_test

import (
	"context"
	"errors"
	"sync/atomic"
	"testing"
	"time"

	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/internal/testhooks/bubble"
	"github.com/ssmr/ssmr/internal/transport"
	"github.com/ssmr/ssmr/partitions"
	"github.com/ssmr/ssmr/partitions/client"
	. "github.com/ssmr/ssmr/partitions/partitionstest"
	"github.com/ssmr/ssmr/partitions/rpc"
	"github.com/ssmr/ssmr/partitions/service"
)

// failsAfterDelivery delivers the first call but loses its reply. All later calls fail with err, without being sent.
type failsAfterDelivery struct {
	rpc.Network
	done      atomic.Bool
	delivered func()
	err       error
}

func (n *failsAfterDelivery) Call(ctx context.Context, to object.NodeID, method uint16, req []byte) ([]byte, error) {
	if n.done.Swap(true) {
		return nil, n.err
	}
	_, err := n.Network.Call(context.WithoutCancel(ctx), to, method, req)
	n.delivered()
	return nil, errors.Join(transport.ErrInterrupted, err)
}

// After a write has been sent, no later failure may make its error say that it had no effect.
func TestErrorAfterLostReplyLeavesOutcomeUnknown(t *testing.T) {
	bubble.Test(t, testErrorAfterLostReplyLeavesOutcomeUnknown)
}

func testErrorAfterLostReplyLeavesOutcomeUnknown(t *testing.T) {
	nodes := NewClusterIn(t, service.New, 1, 2, Together, nil)
	own := nodes[0].Client
	Fill(t, own, 2, 1)
	calls := map[string]func(context.Context, *partitions.Client) error{
		"write": func(ctx context.Context, c *partitions.Client) error {
			_, err := c.Write(ctx, 1, AddTo(1000, 1))
			return err
		},
		"commit in one partition": func(ctx context.Context, c *partitions.Client) error {
			_, err := c.Transact(ctx, TransactionOf(AddTo(1000, 1)))
			return err
		},
		"single-entry commit": func(ctx context.Context, c *partitions.Client) error {
			_, err := c.Transact(ctx, TransactionOf(AddTo(1000, 1), AddTo(2000, 1)))
			return err
		},
	}
	cfg := *own.Config()
	cfg.GracePeriod, cfg.LeaderTimeout = 20*time.Millisecond, client.MinRouteBackoff/4 // shorter than any backoff
	for name, call := range calls {
		for _, later := range []error{transport.ErrUnreachable, &transport.NotLeader{}, pgerror.Unavailable("partition 1"), pgerror.New(pgerror.DeadlockDetected, "deadlock")} {
			for _, canceled := range []bool{false, true} {
				ctx, cancel := context.WithCancel(TestContext(t))
				network := &failsAfterDelivery{Network: nodes[0].Transport, err: later, delivered: func() {
					if canceled {
						cancel()
					}
				}}
				cfg.Incarnation++
				client := Must(partitions.NewClient(cfg, WithoutHandlers{Network: network}, nil))
				before := ValueOf(t, own, 1, 1000)
				err := call(ctx, client)
				client.Close()
				if errors.Is(ctx.Err(), context.DeadlineExceeded) {
					t.Fatalf("%s, then %q: the call ignored LeaderTimeout", name, later)
				}
				cancel()
				if added, e := ValueOf(t, own, 1, 1000)-before, pgerror.As(err); added != 1 || e == nil || e.Code != pgerror.StatementCompletionUnknown {
					t.Errorf("%s, then %q (canceled: %t): added %d and returned %v; want 1 and SQLSTATE 40003", name, later, canceled, added, err)
				}
			}
		}
	}
}
