package oracle

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/ssmr/ssmr/internal/lib/broadcast"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/oracle/state"
)

const (
	// The head of the commit queue loses its place if it needs more than maxReplayTime for its next prepare, or if its node has
	// sent no heartbeat for maxHeadSilence.
	maxReplayTime  = 15 * time.Second
	maxHeadSilence = 3 * txnHeartbeatInterval
)

// commitQueue lists the catalog transactions whose prepare was overtaken by another change of the catalog. The leader delays other
// schema changes while the first of them replays its steps. The queue only ensures progress, so a new leader need not know it.
// The zero value is ready for use.
type commitQueue struct {
	advanced broadcast.Signal

	mu    sync.Mutex // guards the fields below
	txns  []object.TransactionID
	since time.Time // when the head got its place, or last prepared
}

// add appends a transaction, unless it has a place.
func (q *commitQueue) add(txn object.TransactionID) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if !slices.Contains(q.txns, txn) {
		q.txns = append(q.txns, txn)
	}
	if q.txns[0] == txn {
		q.since = time.Now()
	}
}

func (q *commitQueue) remove(txn object.TransactionID) {
	q.mu.Lock()
	defer q.mu.Unlock()
	i := slices.Index(q.txns, txn)
	if i >= 0 {
		q.txns = slices.Delete(q.txns, i, i+1)
	}
	if i == 0 {
		q.since = time.Now()
		q.advanced.Wake()
	}
}

// head returns the first transaction, or zero if there is none. It also reports whether txn has a place.
func (q *commitQueue) head(txn object.TransactionID) (head object.TransactionID, since time.Time, queued bool) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if len(q.txns) > 0 {
		head = q.txns[0]
	}
	return head, q.since, slices.Contains(q.txns, txn)
}

// awaitCommitQueue delays a request that would overtake the head of the commit queue. A queued transaction waits until it is the
// head. Any other request waits only for the current head, so that a long queue cannot starve it.
func (s *Service) awaitCommitQueue(ctx context.Context, m *state.SchemaRequest, deadline <-chan time.Time) (timedOut bool, err error) {
	if m.Claim != nil && len(m.Claim.Tables) == 0 || m.Prepare.IsPiece() {
		return false, nil // it leaves the catalog unchanged
	}
	var own, awaited object.TransactionID
	if m.Prepare != nil {
		own = m.Prepare.Txn
	}
	for !timedOut && err == nil {
		changed, advanced := s.machine.Changed(), s.commits.advanced.Wait()
		head, since, queued := s.commits.head(own)
		_, logged := s.machine.Request(m.Request)
		waited := !queued && !awaited.IsZero() && head != awaited
		if head.IsZero() || head == own || logged || waited {
			break
		}
		awaited = head
		silent := s.txnLiveness.sinceLastContact(head, since) > maxHeadSilence
		if silent || time.Since(since) > maxReplayTime || !s.machine.HasCatalogTxn(head) {
			s.commits.remove(head)
			continue
		}
		timedOut, err = s.awaitEither(ctx, changed, advanced, deadline)
	}
	return timedOut, err
}

// proposeSchemaChange proposes the command of a request, and updates the commit queue.
func (s *Service) proposeSchemaChange(ctx context.Context, m *state.SchemaRequest, c state.Command) (state.SchemaChangeResult, error) {
	result, err := s.propose(ctx, c)
	answer, _ := result.(state.SchemaChangeResult)
	switch {
	case m.Prepare == nil, m.Prepare.IsPiece(), answer.BehindCommit: // a commit blocks all other requests too
	case answer.Request.Stale:
		s.commits.add(m.Prepare.Txn)
	default:
		s.commits.remove(m.Prepare.Txn)
	}
	return answer, err
}
