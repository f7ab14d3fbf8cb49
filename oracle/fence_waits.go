package oracle

import (
	"context"
	"encoding/json"
	"sync"
	"time"

	"github.com/ssmr/ssmr/internal/format"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/pgerror"
)

// FenceWait says that a transaction waits for another one, which is changing the schema.
type FenceWait struct {
	Waiter object.TransactionID `json:"waiter"`
	Holder object.TransactionID `json:"holder"`
}

// fenceWaits are those that this node has heard of lately. The zero value is ready for use.
type fenceWaits struct {
	mu    sync.Mutex // guards what follows
	waits map[object.TransactionID]fenceWait
}

type fenceWait struct {
	holder object.TransactionID
	heard  time.Time
}

// waitHeard is how long a wait counts after it was heard of: who waits says so more often.
const waitHeard = 2 * holdFor

// note takes a wait in, if it is one, and returns all that there are.
func (w *fenceWaits) note(wait FenceWait) []FenceWait {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.add(wait)
	all := make([]FenceWait, 0, len(w.waits))
	for waiter, x := range w.waits {
		all = append(all, FenceWait{waiter, x.holder})
	}
	return all
}

// add takes a wait in, and drops those that are old. mu is held.
func (w *fenceWaits) add(wait FenceWait) {
	now := time.Now()
	if w.waits == nil {
		w.waits = make(map[object.TransactionID]fenceWait)
	}
	switch {
	case wait.Holder.IsZero(): // it waits for nobody any more, or somebody only asks
		delete(w.waits, wait.Waiter)
	case !wait.Waiter.IsZero():
		w.waits[wait.Waiter] = fenceWait{wait.Holder, now}
	}
	for waiter, x := range w.waits {
		if now.Sub(x.heard) > waitHeard {
			delete(w.waits, waiter)
		}
	}
}

// block takes in that a claim waits for another draft. It is refused where that waits, over others,
// for the claim's. Nobody sees a wait that is refused: else both ends of a circle would be.
func (w *fenceWaits) block(wait FenceWait) *pgerror.Error {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.add(wait)
	at := wait.Holder
	for range w.waits {
		if at == wait.Waiter {
			delete(w.waits, wait.Waiter)
			return pgerror.New(pgerror.DeadlockDetected, "deadlock detected").
				WithDetail("Transactions %s and %s wait for what the other one is changing of the schema.", wait.Waiter, wait.Holder)
		}
		at = w.waits[at].holder
	}
	return nil
}

// handleAwait hears of a transaction that waits for another one.
func (s *Service) handleAwait(ctx context.Context, req []byte) ([]byte, error) {
	var wait FenceWait
	if err := format.Unmarshal(req, &wait); err != nil {
		return nil, errMalformed
	}
	var all []FenceWait
	if err := s.group.Read(ctx, func() error { all = s.fences.note(wait); return nil }); err != nil {
		return nil, err
	}
	return json.Marshal(all)
}

// Await says that a transaction waits for one that has tables for itself. It returns all such waits; without
// a waiter it only does that.
func (c *Cache) Await(ctx context.Context, waiter, holder object.TransactionID) ([]FenceWait, error) {
	req, err := json.Marshal(FenceWait{waiter, holder})
	if err != nil {
		return nil, err
	}
	answer, err := c.client.call(ctx, methodAwait, req)
	if err != nil {
		return nil, err
	}
	var all []FenceWait
	if err := format.Unmarshal(answer, &all); err != nil {
		return nil, errMalformed
	}
	return all, nil
}
