package oracle

import (
	"context"
	"encoding/binary"
	"encoding/json"
	"maps"
	"reflect"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/format"
	"github.com/ssmr/ssmr/internal/hlc"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/oracle/codec"
	"github.com/ssmr/ssmr/oracle/state"
)

const (
	// txnHeartbeatInterval is how often a node renews its catalog transactions. The oracle treats a transaction as
	// orphaned after catalogTxnTimeout without a heartbeat.
	txnHeartbeatInterval = time.Second
	catalogTxnTimeout    = 6 * txnHeartbeatInterval
	// finalizeTimeout limits the call that commits or aborts a catalog transaction. If the call fails, the oracle
	// resolves the transaction itself.
	finalizeTimeout = 10 * time.Second
	// maxPrepares limits the retries caused by concurrent catalog changes. The commit queue lets only the changes that
	// are already in flight cause more than two.
	maxPrepares = 1000
)

// Prepare logs the transaction's catalog changes at the oracle, which guarantees that they can be published.
//
// Set alone if the transaction writes nothing but catalog changes. Prepare then also commits the transaction.
// Otherwise Prepare returns a decision table, which records whether the transaction committed: the transaction
// commits by creating the object catalog.Decision in that table. The caller must afterwards call Commit, Rollback or
// Abandon.
//
// If the error is 40001 or the SQLSTATE of a rejected schema change, the transaction did not take effect and never
// will.
func (d *CatalogTxn) Prepare(ctx context.Context, alone bool) (decision *catalog.Table, err error) {
	if !alone && d.decision == 0 {
		if err := d.claim(ctx, state.ClaimRequest{OIDs: 1}); err != nil {
			return nil, err
		}
		d.decision = object.TableID(d.next.OID)
	}
	if err := d.checkContinuedSequences(ctx); err != nil {
		return nil, err
	}
	for range maxPrepares {
		now, err := d.replayed()
		if err != nil {
			return nil, err
		}
		p := &state.PreparedChanges{Txn: d.id, Delta: state.DiffCatalogs(d.published, now), Slot: d.commonSlot()}
		if !agreesWithSchemas(d.published, now, p.Delta) || takesGroupName(d.published, p.Delta) {
			return nil, errConcurrentSchemaChange()
		}
		d.prepareSequences(p)
		d.c.assignDatabaseSlots(ctx, d.published, p.Delta)
		for _, id := range slices.Sorted(maps.Keys(d.createdTables)) {
			if now.PlacementDescriptor(id) == nil {
				p.Discarded = append(p.Discarded, id)
			}
		}
		if !alone {
			p.Decision, p.Discarded = d.decision, append(p.Discarded, d.decision)
		}
		if err := d.sendPieces(ctx, p.Split(&d.published.Cluster)); err != nil {
			return nil, err
		}
		reply, err := d.c.client.schema(ctx, &state.SchemaRequest{Prepare: p})
		switch {
		case err != nil:
			return nil, err
		case reply.Stale:
			if err := d.c.Refresh(ctx); err != nil {
				return nil, err
			}
		case alone:
			d.c.catalogTxns.unregister(d)
			_ = d.c.Refresh(ctx) // already committed; readers that need the latest catalog refresh it themselves
			d.c.catalogTxns.removeGroupedTables(d)
			_ = d.c.awaitLeases(ctx, reply.Voided)
			return nil, nil
		default:
			return state.InSlot(catalog.DecisionTable(d.decision), p.Slot), nil
		}
	}
	return nil, pgerror.New(pgerror.SerializationFailure, "could not serialize access due to repeated concurrent schema changes").
		WithDetail("The transaction did not take effect.")
}

// sendPieces sends the pieces that differ from those of the last attempt to prepare. A piece changes nothing but the transaction's
// record, and the oracle uses it only for a later request that counts it. So each piece must be logged before that request is sent.
func (d *CatalogTxn) sendPieces(ctx context.Context, pieces []*state.PreparedChanges) error {
	sent := d.pieces
	d.pieces = nil // after a failure, the oracle may have either version of a piece
	for i, p := range pieces {
		if i < len(sent) && reflect.DeepEqual(p, sent[i]) {
			continue
		}
		if _, err := d.c.client.schema(ctx, &state.SchemaRequest{Prepare: p}); err != nil {
			return withoutEffect(err)
		}
	}
	d.pieces = pieces
	return nil
}

// withoutEffect converts the error of a request that cannot commit the transaction, even if the request's own outcome is unknown.
func withoutEffect(err error) error {
	if !pgerror.HasCode(err, pgerror.StatementCompletionUnknown) {
		return err
	}
	return pgerror.New(pgerror.SerializationFailure, "could not send the schema changes to the oracle").WithDetail("The transaction did not take effect.")
}

// agreesWithSchemas reports whether each table has the placement of its schema after a transaction's changes. That is not the
// case if one transaction has added a table to a schema while another has changed the schema's placement.
func agreesWithSchemas(before, now *catalog.Snapshot, delta *state.CatalogDelta) bool {
	tables := slices.Clone(delta.Tables)
	schemas, _ := delta.SchemaChanges(before.Schemas)
	for _, s := range schemas {
		if old := before.SchemaByID(s.ID); old != nil && old.Placement != s.Placement {
			tables = append(tables, now.TablesIn(s.ID)...)
		}
	}
	return !slices.ContainsFunc(tables, func(t *catalog.Table) bool {
		s := now.SchemaByID(t.Schema)
		return s != nil && !s.Admits(t)
	})
}

// SetDatabase names the transaction's database, so that its commit can stay in that database's partition.
func (d *CatalogTxn) SetDatabase(database object.OID) { d.database = database }

// commonSlot returns the slot of the transaction's database, or nil if the transaction has changed a table that is not kept there.
func (d *CatalogTxn) commonSlot() *object.HashSlot {
	snap := d.c.Catalog()
	slot := snap.DatabaseSlot(d.database)
	for _, t := range d.ownTables {
		if !t.Placement.IsAuto() || t.Placement.Slot != slot {
			return nil
		}
	}
	return &slot
}

func (d *CatalogTxn) abortCommand() *state.FinalizeCatalogTxn {
	return &state.FinalizeCatalogTxn{Txn: d.id, CreatedTables: slices.Sorted(maps.Keys(d.createdTables)), Slot: d.commonSlot()}
}

// Commit publishes the prepared changes. If the oracle is unreachable now, it finds out later from the decision
// table that the transaction committed. at is the commit timestamp of the decision object.
func (d *CatalogTxn) Commit(ctx context.Context, at hlc.Timestamp) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), finalizeTimeout)
	defer cancel()
	defer d.c.catalogTxns.removeGroupedTables(d)
	d.c.catalogTxns.unregister(d)
	if invalidated, err := d.c.finalize(ctx, &state.FinalizeCatalogTxn{Txn: d.id, Commit: true, Timestamp: at}); err == nil {
		_ = d.c.Refresh(ctx)
		_ = d.c.awaitLeases(ctx, invalidated)
	}
}

// CancelsOut reports whether the steps together leave the catalog as it is, for example because they create a table and
// drop it again. There is then nothing to prepare: the transaction commits its rows alone and calls Discard.
func (d *CatalogTxn) CancelsOut() bool {
	now, err := d.current()
	return err == nil && now.Tables.Len() == d.published.Tables.Len() && state.DiffCatalogs(d.published, now).IsEmpty()
}

// Discard is like Rollback, but waits for the oracle, so that the session's next transaction finds the names free.
func (d *CatalogTxn) Discard(ctx context.Context) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), finalizeTimeout)
	defer cancel()
	d.c.catalogTxns.removeGroupedTables(d)
	if d.c.catalogTxns.unregister(d) {
		_, _ = d.c.finalize(ctx, d.abortCommand()) // on failure, the oracle times the transaction out
	}
}

// Rollback aborts the catalog transaction. It does not wait for the oracle.
func (d *CatalogTxn) Rollback() {
	d.c.catalogTxns.removeGroupedTables(d)
	if d.c.catalogTxns.unregister(d) {
		d.c.catalogTxns.finalizeAsync(d.abortCommand())
	}
}

// Abandon stops the heartbeats and leaves it to the oracle to determine whether the transaction committed.
func (d *CatalogTxn) Abandon() {
	d.c.catalogTxns.removeGroupedTables(d)
	d.c.catalogTxns.unregister(d)
}

// finalize commits or aborts a catalog transaction at the oracle. The result identifies the caches whose sequence
// blocks were invalidated, and should be passed to awaitLeases.
func (c *Cache) finalize(ctx context.Context, m *state.FinalizeCatalogTxn) (invalidated uint64, err error) {
	req, err := json.Marshal(m)
	if err != nil {
		return 0, err
	}
	answer, err := c.client.call(ctx, methodFinalize, req)
	invalidated, _ = binary.Uvarint(answer)
	return invalidated, err
}

// catalogTxnRegistry tracks this node's catalog transactions that the oracle may know about.
type catalogTxnRegistry struct {
	wake chan struct{} // signals that ended has transactions to finalize
	// groupedTables holds the tables with placement groups that this node's transactions hold exclusively, or nil
	// if there are none. It is replaced under mu.
	groupedTables atomic.Pointer[catalog.TableMap]

	mu    sync.Mutex // guards the fields below
	live  map[*CatalogTxn]bool
	ended []*state.FinalizeCatalogTxn
}

func newCatalogTxnRegistry() *catalogTxnRegistry {
	return &catalogTxnRegistry{wake: make(chan struct{}, 1), live: make(map[*CatalogTxn]bool)}
}

func (s *catalogTxnRegistry) register(d *CatalogTxn) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.live[d] = true
}

// addGroupedTable records a table with placement groups that a transaction holds exclusively.
func (s *catalogTxnRegistry) addGroupedTable(t *catalog.Table) {
	s.mu.Lock()
	defer s.mu.Unlock()
	var next catalog.TableMap
	if now := s.groupedTables.Load(); now != nil {
		next = *now
	}
	next.Set(t.ID, t)
	s.groupedTables.Store(&next)
}

// removeGroupedTables removes the tables of a finished transaction from groupedTables.
func (s *catalogTxnRegistry) removeGroupedTables(d *CatalogTxn) {
	s.mu.Lock()
	defer s.mu.Unlock()
	now := s.groupedTables.Load()
	if now == nil {
		return
	}
	next := *now
	for id := range d.createdTables {
		next.Delete(id)
	}
	for id := range d.ownTables {
		next.Delete(id)
	}
	if next.Len() > 0 {
		s.groupedTables.Store(&next)
	} else {
		s.groupedTables.Store(nil)
	}
}

// unregister stops the heartbeats for d and reports whether d was registered.
func (s *catalogTxnRegistry) unregister(d *CatalogTxn) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	was := s.live[d]
	delete(s.live, d)
	return was
}

// finalizeAsync queues a catalog transaction to be finalized in the background.
func (s *catalogTxnRegistry) finalizeAsync(m *state.FinalizeCatalogTxn) {
	s.mu.Lock()
	s.ended = append(s.ended, m)
	s.mu.Unlock()
	select {
	case s.wake <- struct{}{}:
	default:
	}
}

// take drains the queue of transactions to finalize, and also returns the transactions that are still open.
func (s *catalogTxnRegistry) take() (ended []*state.FinalizeCatalogTxn, live []*CatalogTxn) {
	s.mu.Lock()
	defer s.mu.Unlock()
	ended, s.ended = s.ended, nil
	return ended, slices.Collect(maps.Keys(s.live))
}

// maintainCatalogTxns sends heartbeats and queued aborts for this node's catalog transactions until the cache is
// closed.
func (c *Cache) maintainCatalogTxns() {
	tick := time.NewTicker(txnHeartbeatInterval)
	defer tick.Stop()
	for {
		renew := false
		select {
		case <-c.catalogTxns.wake:
		case <-tick.C:
			renew = true
		case <-c.ctx.Done():
			return
		}
		ended, live := c.catalogTxns.take()
		for _, m := range ended {
			ctx, cancel := context.WithTimeout(c.ctx, finalizeTimeout)
			_, _ = c.finalize(ctx, m) // on failure, the oracle times the transaction out
			cancel()
		}
		if renew && len(live) > 0 {
			c.renewCatalogTxns(live)
		}
	}
}

// renewCatalogTxns sends a heartbeat for the open catalog transactions and marks those that the oracle has already
// aborted.
func (c *Cache) renewCatalogTxns(live []*CatalogTxn) {
	ids := make([]object.TransactionID, len(live))
	claimed := make([]bool, len(live)) // before the call, because a heartbeat can overtake the first claim
	for i, d := range live {
		ids[i], claimed[i] = d.id, d.claimed.Load()
	}
	req, err := json.Marshal(ids)
	if err != nil {
		return
	}
	ctx, cancel := context.WithTimeout(c.ctx, attemptTimeout+c.client.networkAllowance())
	defer cancel()
	answer, err := c.client.call(ctx, methodRenew, req)
	if err != nil || len(answer) != len(live) {
		return
	}
	for i, d := range live {
		d.expired.Store(answer[i] == 0 && claimed[i])
	}
}

// handleFinalize commits or aborts a catalog transaction.
func (s *Service) handleFinalize(ctx context.Context, req []byte) ([]byte, error) {
	c := new(state.FinalizeCatalogTxn)
	if err := format.Unmarshal(req, c); err != nil {
		return nil, codec.ErrMalformed
	}
	result, err := s.propose(ctx, c)
	invalidated, _ := result.(uint64)
	return binary.AppendUvarint(nil, invalidated), err
}

// handleRenew records heartbeats of catalog transactions and reports for each whether the oracle still knows it.
func (s *Service) handleRenew(ctx context.Context, req []byte) ([]byte, error) {
	var live []object.TransactionID
	if err := format.Unmarshal(req, &live); err != nil {
		return nil, codec.ErrMalformed
	}
	known := make([]byte, len(live))
	return known, s.group.Read(ctx, func() error {
		txns := s.machine.CatalogTxns()
		for i, id := range live {
			s.txnLiveness.recordContact(id)
			if _, ok := txns[id]; ok {
				known[i] = 1
			}
		}
		return nil
	})
}
