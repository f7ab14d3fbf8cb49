package oracle

import (
	"context"
	"encoding/json"
	"sync"
	"time"

	"github.com/ssmr/ssmr/internal/format"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/oracle/codec"
)

// FenceWait records that the transaction Waiter is waiting for the transaction Holder, which is changing the
// schema.
type FenceWait struct {
	Waiter object.TransactionID `json:"waiter"`
	Holder object.TransactionID `json:"holder"`
}

// fenceWaitGraph is the wait-for graph of the fence waits recently reported to this node. The zero value is ready
// for use.
type fenceWaitGraph struct {
	mu    sync.Mutex // guards the fields below
	waits map[object.TransactionID]fenceWaitEdge
}

type fenceWaitEdge struct {
	holder     object.TransactionID
	reportedAt time.Time
}

// fenceWaitExpiry is how long a reported wait remains in the graph. Waiters repeat their report more often than
// this.
const fenceWaitExpiry = 2 * longPollTimeout

// report adds wait to the graph, unless it is empty, and returns all current waits.
func (w *fenceWaitGraph) report(wait FenceWait) []FenceWait {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.add(wait)
	all := make([]FenceWait, 0, len(w.waits))
	for waiter, x := range w.waits {
		all = append(all, FenceWait{waiter, x.holder})
	}
	return all
}

// add records a wait and removes expired ones. The caller must hold mu.
func (w *fenceWaitGraph) add(wait FenceWait) {
	now := time.Now()
	if w.waits == nil {
		w.waits = make(map[object.TransactionID]fenceWaitEdge)
	}
	switch {
	case wait.Holder.IsZero(): // the wait has ended, or the caller only reads the graph
		delete(w.waits, wait.Waiter)
	case !wait.Waiter.IsZero():
		w.waits[wait.Waiter] = fenceWaitEdge{wait.Holder, now}
	}
	for waiter, x := range w.waits {
		if now.Sub(x.reportedAt) > fenceWaitExpiry {
			delete(w.waits, waiter)
		}
	}
}

// addUnlessDeadlock records that a claim is waiting for another catalog transaction. If the wait would close a
// cycle, it returns a deadlock error and does not keep the wait. Checking and removing the wait under one lock
// ensures that only one transaction in the cycle is aborted.
func (w *fenceWaitGraph) addUnlessDeadlock(wait FenceWait) *pgerror.Error {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.add(wait)
	at := wait.Holder
	for range w.waits {
		if at == wait.Waiter {
			delete(w.waits, wait.Waiter)
			return pgerror.New(pgerror.DeadlockDetected, "deadlock detected").
				WithDetail("Transactions %s and %s are waiting for each other's schema changes.", wait.Waiter, wait.Holder)
		}
		at = w.waits[at].holder
	}
	return nil
}

// handleFenceWait records a wait between transactions and returns all current waits.
func (s *Service) handleFenceWait(ctx context.Context, req []byte) ([]byte, error) {
	var wait FenceWait
	if err := format.Unmarshal(req, &wait); err != nil {
		return nil, codec.ErrMalformed
	}
	var all []FenceWait
	if err := s.group.Read(ctx, func() error { all = s.fences.report(wait); return nil }); err != nil {
		return nil, err
	}
	return json.Marshal(all)
}

// ReportFenceWait reports that waiter is waiting for tables fenced by holder, and returns all such waits in the
// cluster. A zero holder ends the wait. With a zero waiter, the call only reads the waits.
func (c *Cache) ReportFenceWait(ctx context.Context, waiter, holder object.TransactionID) ([]FenceWait, error) {
	req, err := json.Marshal(FenceWait{waiter, holder})
	if err != nil {
		return nil, err
	}
	answer, err := c.client.call(ctx, methodFenceWait, req)
	if err != nil {
		return nil, err
	}
	var all []FenceWait
	if err := format.Unmarshal(answer, &all); err != nil {
		return nil, codec.ErrMalformed
	}
	return all, nil
}
