package oracle

import (
	"context"
	"encoding/json"
	"slices"
	"sync"
	"time"

	"github.com/ssmr/ssmr/internal/coordination/deadlock"
	"github.com/ssmr/ssmr/internal/format"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/oracle/codec"
)

// fenceWaits holds the waits for table locks and schema changes that were recently reported to this node. The zero value is
// ready for use.
type fenceWaits struct {
	mu    sync.Mutex // guards the fields below
	waits map[object.TransactionID]fenceWaitEdge
}

type fenceWaitEdge struct {
	holder     object.TransactionID
	reportedAt time.Time
}

// fenceWaitExpiry is how long a reported wait is kept. Waiters repeat their report more often than
// this.
const fenceWaitExpiry = 2 * longPollTimeout

// report records wait, and returns all current waits. A zero holder ends the waiter's wait, and a zero waiter changes nothing.
func (w *fenceWaits) report(wait deadlock.Wait) []deadlock.Wait {
	w.mu.Lock()
	defer w.mu.Unlock()
	now := time.Now()
	if w.waits == nil {
		w.waits = make(map[object.TransactionID]fenceWaitEdge)
	}
	switch {
	case wait.Holder.IsZero():
		delete(w.waits, wait.Waiter)
	case !wait.Waiter.IsZero():
		w.waits[wait.Waiter] = fenceWaitEdge{wait.Holder, now}
	}
	all := make([]deadlock.Wait, 0, len(w.waits))
	for waiter, x := range w.waits {
		if now.Sub(x.reportedAt) > fenceWaitExpiry {
			delete(w.waits, waiter)
		} else {
			all = append(all, deadlock.Wait{Waiter: waiter, Holder: x.holder})
		}
	}
	return all
}

// watchClaim checks for deadlocks whenever a claim of the transaction is recorded as waiting. The check runs here because
// the requester does not learn which transaction blocks its claim.
func (s *Service) watchClaim(ctx context.Context, txn object.TransactionID) (context.Context, *deadlock.Watch) {
	read := func(context.Context) []deadlock.Wait { return s.fences.report(deadlock.Wait{}) }
	return deadlock.StartWatch(ctx, deadlock.Waiter{ID: txn, Kind: deadlock.TableLock}, func() (sources []deadlock.Source) {
		if s.cfg.OtherWaits != nil && slices.ContainsFunc(read(ctx), func(w deadlock.Wait) bool { return w.Waiter == txn }) {
			sources = s.cfg.OtherWaits()
		}
		return append(sources, deadlock.Source{Kind: deadlock.TableLock, Read: read})
	})
}

// handleFenceWait records a wait between transactions and returns all current waits.
func (s *Service) handleFenceWait(ctx context.Context, req []byte) ([]byte, error) {
	var wait deadlock.Wait
	if err := format.Unmarshal(req, &wait); err != nil {
		return nil, codec.ErrMalformed
	}
	var all []deadlock.Wait
	if err := s.group.Read(ctx, func() error { all = s.fences.report(wait); return nil }); err != nil {
		return nil, err
	}
	return json.Marshal(all)
}

// ReportFenceWait reports that waiter is waiting for tables fenced by holder, and returns all such waits in the
// cluster. A zero holder ends the wait. With a zero waiter, the call only reads the waits.
func (c *Cache) ReportFenceWait(ctx context.Context, waiter, holder object.TransactionID) ([]deadlock.Wait, error) {
	req, err := json.Marshal(deadlock.Wait{Waiter: waiter, Holder: holder})
	if err != nil {
		return nil, err
	}
	answer, err := c.client.call(ctx, methodFenceWait, req)
	if err != nil {
		return nil, err
	}
	var all []deadlock.Wait
	if err := format.Unmarshal(answer, &all); err != nil {
		return nil, codec.ErrMalformed
	}
	return all, nil
}
