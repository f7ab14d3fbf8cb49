package partitions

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
)

// failsAfterDelivery delivers the first call but loses its reply. All later calls fail with err, without being sent.
type failsAfterDelivery struct {
	Network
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
	nodes := newClusterIn(t, 1, 2, together, nil)
	own := nodes[0].client
	fill(t, own, 2, 1)
	calls := map[string]func(context.Context, *Client) error{
		"write": func(ctx context.Context, c *Client) error {
			_, err := c.Write(ctx, 1, addTo(1000, 1))
			return err
		},
		"commit in one partition": func(ctx context.Context, c *Client) error {
			_, err := c.Transact(ctx, transactionOf(addTo(1000, 1)))
			return err
		},
		"single-entry commit": func(ctx context.Context, c *Client) error {
			_, err := c.Transact(ctx, transactionOf(addTo(1000, 1), addTo(2000, 1)))
			return err
		},
	}
	cfg := own.cfg
	cfg.Rand, cfg.GracePeriod, cfg.LeaderTimeout = nil, 20*time.Millisecond, minRouteBackoff/4 // shorter than any backoff
	for name, call := range calls {
		for _, later := range []error{transport.ErrUnreachable, &transport.NotLeader{}, pgerror.Unavailable("partition 1"), pgerror.New(pgerror.DeadlockDetected, "deadlock")} {
			for _, canceled := range []bool{false, true} {
				ctx, cancel := context.WithCancel(testContext(t))
				network := &failsAfterDelivery{Network: own.network, err: later, delivered: func() {
					if canceled {
						cancel()
					}
				}}
				cfg.Incarnation++
				client := must(NewClient(cfg, withoutHandlers{network}, nil))
				before := valueOf(t, own, 1, 1000)
				err := call(ctx, client)
				client.Close()
				if errors.Is(ctx.Err(), context.DeadlineExceeded) {
					t.Fatalf("%s, then %q: the call ignored LeaderTimeout", name, later)
				}
				cancel()
				if added, e := valueOf(t, own, 1, 1000)-before, pgerror.As(err); added != 1 || e == nil || e.Code != pgerror.StatementCompletionUnknown {
					t.Errorf("%s, then %q (canceled: %t): added %d and returned %v; want 1 and SQLSTATE 40003", name, later, canceled, added, err)
				}
			}
		}
	}
}
