package oracle

import (
	"context"
	"encoding/binary"
	"encoding/json"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/format"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/pgerror"
)

const (
	// txnHeartbeatInterval is how often a node renews its catalog transactions. The oracle treats a transaction as
	// orphaned after catalogTxnTimeout without a heartbeat.
	renewEvery   = time.Second
	draftSilence = 6 * renewEvery
	// finalizeTimeout limits the call that commits or aborts a catalog transaction. If the call fails, the oracle
	// resolves the transaction itself.
	concludeFor = 10 * time.Second
	// maxPrepares limits the retries caused by concurrent catalog changes.
	maxPrepares = 100
)

// Prepare logs the transaction's catalog changes at the oracle, which guarantees that they can be published. If
// alone is set, the transaction writes nothing else and Prepare also commits it. Otherwise Prepare returns a
// decision table, and the transaction commits by creating that table's object (catalog.Decision). The caller must
// then call Commit, Rollback or Abandon.
//
// 40001 and the SQLSTATEs of schema changes mean that the transaction did not take effect and never will.
func (d *Draft) Prepare(ctx context.Context, alone bool) (decision *catalog.Table, err error) {
	if !alone && d.decision == 0 {
		if err := d.claim(ctx, claim{First: !d.claimed.Load(), OIDs: 1}); err != nil {
			return nil, err
		}
		d.decision = object.TableID(d.next.OID)
	}
	for range maxPrepares {
		now, err := d.current()
		if err != nil {
			return nil, err
		}
		p := &preparation{Draft: d.id, Delta: difference(d.public, now)}
		d.prepareSequences(p)
		for _, id := range d.made {
			if now.Placed(id) == nil {
				p.Discarded = append(p.Discarded, id)
			}
		}
		if !alone {
			p.Decision, p.Discarded = d.decision, append(p.Discarded, d.decision)
		}
		reply, err := d.c.client.schema(ctx, &schemaRequest{Prepare: p})
		switch {
		case err != nil:
			return nil, err
		case reply.Stale:
			if err := d.c.Refresh(ctx); err != nil {
				return nil, err
			}
		case alone:
			d.c.drafts.leave(d)
			_ = d.c.Refresh(ctx) // already committed; readers that need the latest catalog refresh it themselves
			d.c.drafts.ungroup(d)
			_ = d.c.awaitLeases(ctx, reply.Voided)
			return nil, nil
		default:
			return catalog.DecisionTable(d.decision), nil
		}
	}
	return nil, pgerror.New(pgerror.SerializationFailure, "could not serialize access due to repeated concurrent schema changes").
		WithDetail("The transaction did not take effect.")
}

// Commit publishes the prepared changes. If the oracle is unreachable, it later discovers by itself that the
// transaction committed.
func (d *Draft) Commit(ctx context.Context) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), concludeFor)
	defer cancel()
	defer d.c.drafts.ungroup(d)
	d.c.drafts.leave(d)
	if voided, err := d.c.conclude(ctx, &concludeDraft{Draft: d.id, Commit: true}); err == nil {
		_ = d.c.Refresh(ctx)
		_ = d.c.awaitLeases(ctx, voided)
	}
}

// Rollback aborts the catalog transaction. It does not wait for the oracle.
func (d *Draft) Rollback() {
	d.c.drafts.ungroup(d)
	if d.c.drafts.leave(d) {
		d.c.drafts.end(&concludeDraft{Draft: d.id, Made: d.made})
	}
}

// Abandon stops the heartbeats and leaves it to the oracle to determine whether the transaction committed.
func (d *Draft) Abandon() {
	d.c.drafts.ungroup(d)
	d.c.drafts.leave(d)
}

// finalize commits or aborts a catalog transaction at the oracle. Pass voided to awaitLeases.
func (c *Cache) conclude(ctx context.Context, m *concludeDraft) (voided uint64, err error) {
	req, err := json.Marshal(m)
	if err != nil {
		return 0, err
	}
	answer, err := c.client.call(ctx, methodConclude, req)
	voided, _ = binary.Uvarint(answer)
	return voided, err
}

// catalogTxnRegistry tracks this node's catalog transactions that the oracle may know about.
type drafts struct {
	wake chan struct{} // signals that ended has transactions to finalize
	// groupedTables holds the tables with placement groups that this node's transactions hold exclusively, or nil
	// if there are none. The map is copy-on-write and is replaced under mu.
	groups atomic.Pointer[map[object.TableID]*catalog.Table]

	mu    sync.Mutex // guards the fields below
	live  map[*Draft]bool
	ended []*concludeDraft
}

func newDrafts() *drafts {
	return &drafts{wake: make(chan struct{}, 1), live: make(map[*Draft]bool)}
}

func (s *drafts) enter(d *Draft) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.live[d] = true
}

// addGroupedTable records a table with placement groups that a transaction holds exclusively.
func (s *drafts) grouped(t *catalog.Table) {
	s.mu.Lock()
	defer s.mu.Unlock()
	next := make(map[object.TableID]*catalog.Table)
	if now := s.groups.Load(); now != nil {
		if (*now)[t.ID] == t {
			return
		}
		maps.Copy(next, *now)
	}
	next[t.ID] = t
	s.groups.Store(&next)
}

// removeGroupedTables removes the tables of a finished transaction from groupedTables.
func (s *drafts) ungroup(d *Draft) {
	s.mu.Lock()
	defer s.mu.Unlock()
	now := s.groups.Load()
	if now == nil {
		return
	}
	next := maps.Clone(*now)
	for _, id := range slices.AppendSeq(slices.Clip(d.made), maps.Keys(d.own)) {
		delete(next, id)
	}
	if len(next) > 0 {
		s.groups.Store(&next)
	} else {
		s.groups.Store(nil)
	}
}

// unregister stops the heartbeats for d and reports whether d was registered.
func (s *drafts) leave(d *Draft) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	was := s.live[d]
	delete(s.live, d)
	return was
}

// finalizeAsync queues a catalog transaction to be finalized in the background.
func (s *drafts) end(m *concludeDraft) {
	s.mu.Lock()
	s.ended = append(s.ended, m)
	s.mu.Unlock()
	select {
	case s.wake <- struct{}{}:
	default:
	}
}

// take drains the queue of transactions to finalize, and also returns the transactions that are still open.
func (s *drafts) take() (ended []*concludeDraft, live []*Draft) {
	s.mu.Lock()
	defer s.mu.Unlock()
	ended, s.ended = s.ended, nil
	return ended, slices.Collect(maps.Keys(s.live))
}

// maintainCatalogTxns sends heartbeats and queued aborts for this node's catalog transactions until the cache is
// closed.
func (c *Cache) keepDrafts() {
	tick := time.NewTicker(renewEvery)
	defer tick.Stop()
	for {
		renew := false
		select {
		case <-c.drafts.wake:
		case <-tick.C:
			renew = true
		case <-c.ctx.Done():
			return
		}
		ended, live := c.drafts.take()
		for _, m := range ended {
			ctx, cancel := context.WithTimeout(c.ctx, concludeFor)
			_, _ = c.conclude(ctx, m) // on failure, the oracle times the transaction out
			cancel()
		}
		if renew && len(live) > 0 {
			c.renewDrafts(live)
		}
	}
}

// renewCatalogTxns sends a heartbeat for the open catalog transactions and marks those that the oracle has already
// aborted.
func (c *Cache) renewDrafts(live []*Draft) {
	ids := make([]object.TransactionID, len(live))
	for i, d := range live {
		ids[i] = d.id
	}
	req, err := json.Marshal(ids)
	if err != nil {
		return
	}
	ctx, cancel := context.WithTimeout(c.ctx, attemptFor)
	defer cancel()
	answer, err := c.client.call(ctx, methodRenew, req)
	if err != nil || len(answer) != len(live) {
		return
	}
	for i, d := range live {
		d.lost.Store(answer[i] == 0 && d.claimed.Load())
	}
}

// handleFinalize commits or aborts a catalog transaction.
func (s *Service) handleConclude(ctx context.Context, req []byte) ([]byte, error) {
	c := new(concludeDraft)
	if err := format.Unmarshal(req, c); err != nil {
		return nil, errMalformed
	}
	result, err := s.propose(ctx, c)
	voided, _ := result.(uint64)
	return binary.AppendUvarint(nil, voided), err
}

// handleRenew records heartbeats of catalog transactions and reports for each whether the oracle still knows it.
func (s *Service) handleRenew(ctx context.Context, req []byte) ([]byte, error) {
	var live []object.TransactionID
	if err := format.Unmarshal(req, &live); err != nil {
		return nil, errMalformed
	}
	known := make([]byte, len(live))
	return known, s.group.Read(ctx, func() error {
		drafts := s.machine.drafts()
		for i, id := range live {
			s.drafts.note(id)
			if _, ok := drafts[id]; ok {
				known[i] = 1
			}
		}
		return nil
	})
}

// checkClaim rejects claims that are malformed or too large to store.
func checkClaim(c *claim) error {
	if c.Draft.IsZero() || c.OIDs > maxClaim || c.Versions > 64*maxClaim || len(c.Names)+len(c.Tables) > maxClaim {
		return pgerror.New(pgerror.ProgramLimitExceeded, "too many schema changes in one statement of a transaction")
	}
	return nil
}

// maxClaim limits the OIDs, names and tables that one statement of a catalog transaction may claim.
const maxClaim = 1 << 16

func checkPreparation(p *preparation) error {
	if p.Delta == nil || p.Draft.IsZero() || p.Delta.Version != p.Delta.Base { // the delta must be computed from its stated base catalog
		return errMalformed
	}
	for _, t := range p.Delta.Tables {
		if err := checkTable(t); err != nil {
			return err
		}
	}
	if len(p.Delta.Slots) > 0 || p.Delta.Policies != nil || slices.ContainsFunc(p.Delta.Entries, func(e *catalog.Entry) bool { return e == nil }) {
		return errMalformed
	}
	return nil
}
