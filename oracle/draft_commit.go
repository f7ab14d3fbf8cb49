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
	// renewEvery is how often a node says that its drafts go on, and draftSilence how long one may
	// be silent until it is given up.
	renewEvery   = time.Second
	draftSilence = 6 * renewEvery
	// concludeFor bounds the call that ends a draft: if there is no answer the oracle finds out.
	concludeFor = 10 * time.Second
	// maxPrepares bounds how often a draft is made anew because the catalog has changed.
	maxPrepares = 100
)

// Prepare has the oracle make ready what the transaction publishes: from now on it is certain that
// this can be done. With alone the transaction writes nothing else, and is committed by it. Otherwise
// it is committed if it creates the object of the table that is returned (catalog.Decision), and
// Commit has to follow, or Rollback, or Abandon.
//
// 40001 and the SQLSTATEs of schema changes say that it did not take effect, and will not.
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
			_ = d.c.Refresh(ctx) // it is committed; others who need the newest catalog ask, too
			d.c.drafts.ungroup(d)
			_ = d.c.awaitLeases(ctx, reply.Voided)
			return nil, nil
		default:
			return catalog.DecisionTable(d.decision), nil
		}
	}
	return nil, pgerror.New(pgerror.SerializationFailure, "the schema was changed by others again and again").
		WithDetail("The transaction did not take effect.")
}

// Commit publishes what was prepared. Where the oracle does not answer it finds out by itself that the
// transaction is committed.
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

// Rollback gives the draft up. It does not wait.
func (d *Draft) Rollback() {
	d.c.drafts.ungroup(d)
	if d.c.drafts.leave(d) {
		d.c.drafts.end(&concludeDraft{Draft: d.id, Made: d.made})
	}
}

// Abandon leaves it to the oracle to find out whether the transaction is committed.
func (d *Draft) Abandon() {
	d.c.drafts.ungroup(d)
	d.c.drafts.leave(d)
}

// conclude ends a draft. voided is for awaitLeases.
func (c *Cache) conclude(ctx context.Context, m *concludeDraft) (voided uint64, err error) {
	req, err := json.Marshal(m)
	if err != nil {
		return 0, err
	}
	answer, err := c.client.call(ctx, methodConclude, req)
	voided, _ = binary.Uvarint(answer)
	return voided, err
}

// drafts are those of a node that the oracle may know of.
type drafts struct {
	wake chan struct{} // there is something to be concluded
	// groups are the tables with groups that transactions of this node have for themselves. It is replaced under mu,
	// and never changed; nil: there are none.
	groups atomic.Pointer[map[object.TableID]*catalog.Table]

	mu    sync.Mutex // guards what follows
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

// grouped notes a table with groups that a transaction has for itself.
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

// ungroup forgets the tables of a transaction that has ended.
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

// leave reports whether the draft was there.
func (s *drafts) leave(d *Draft) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	was := s.live[d]
	delete(s.live, d)
	return was
}

// end has a draft concluded behind the caller.
func (s *drafts) end(m *concludeDraft) {
	s.mu.Lock()
	s.ended = append(s.ended, m)
	s.mu.Unlock()
	select {
	case s.wake <- struct{}{}:
	default:
	}
}

// take returns what is to be concluded, and the drafts that go on.
func (s *drafts) take() (ended []*concludeDraft, live []*Draft) {
	s.mu.Lock()
	defer s.mu.Unlock()
	ended, s.ended = s.ended, nil
	return ended, slices.Collect(maps.Keys(s.live))
}

// keepDrafts tells the oracle of this node's drafts, until the cache is closed.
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
			_, _ = c.conclude(ctx, m) // what is not heard of is given up by the oracle
			cancel()
		}
		if renew && len(live) > 0 {
			c.renewDrafts(live)
		}
	}
}

// renewDrafts says that drafts go on, and hears which the oracle has given up.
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

// handleConclude ends a draft.
func (s *Service) handleConclude(ctx context.Context, req []byte) ([]byte, error) {
	c := new(concludeDraft)
	if err := format.Unmarshal(req, c); err != nil {
		return nil, errMalformed
	}
	result, err := s.propose(ctx, c)
	voided, _ := result.(uint64)
	return binary.AppendUvarint(nil, voided), err
}

// handleRenew hears of drafts that go on, and answers for each whether it is known.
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

// checkClaim refuses claims that the state machine should not keep.
func checkClaim(c *claim) error {
	if c.Draft.IsZero() || c.OIDs > maxClaim || c.Versions > 64*maxClaim || len(c.Names)+len(c.Tables) > maxClaim {
		return pgerror.New(pgerror.ProgramLimitExceeded, "a transaction changes too much of the schema at once")
	}
	return nil
}

// maxClaim bounds what one statement of a draft may claim.
const maxClaim = 1 << 16

func checkPreparation(p *preparation) error {
	if p.Delta == nil || p.Draft.IsZero() || p.Delta.Version != p.Delta.Base { // made over another catalog than it names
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
