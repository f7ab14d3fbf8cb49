package txn

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"sync"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/internal/testhooks/crashpoint"
	"github.com/ssmr/ssmr/planner/execute/interrupt"
	"github.com/ssmr/ssmr/planner/execute/routing"
	"github.com/ssmr/ssmr/planner/execute/rwset"
	"github.com/ssmr/ssmr/planner/execute/txn/txnstate"
)

// SchemaChanges buffers a transaction's schema changes until it commits, just as the read/write set buffers its writes.
type SchemaChanges struct {
	tx         *Transaction
	catalogTxn CatalogTxn // nil until the transaction changes the schema
	marks      []int      // position of catalogTxn at each savepoint
	// installed holds, for each table that catalogTxn has changed, the descriptor version that its partitions have
	// received.
	installed map[object.TableID]object.SchemaVersion
	rows      map[object.OID]rowChanges // for the tables that were altered or truncated
}

// Catalog returns the node's latest catalog, overlaid with the transaction's uncommitted changes.
func (t *Transaction) Catalog() *catalog.Snapshot {
	if t.Schema.catalogTxn == nil {
		return t.mgr.deps.Catalog.Catalog()
	}
	return t.Schema.catalogTxn.Catalog()
}

// Await must be called repeatedly while a statement waits for a table that holder has locked. It
// returns 40P01 if holder is in turn waiting for t.
func (t *Transaction) Await(ctx context.Context, holder object.TransactionID) error {
	if t == nil || t.Locks.owner.IsZero() || holder.IsZero() || t.mgr.deps.Await == nil {
		return nil // a transaction that holds nothing cannot be part of a deadlock
	}
	return t.mgr.deps.Await(ctx, t.Locks.owner, holder)
}

// OwnedTable returns the latest descriptor of a table that the transaction has created or changed, or nil for any other
// table. t may be nil.
func (t *Transaction) OwnedTable(id object.TableID) *catalog.Table {
	if t == nil || t.Schema.catalogTxn == nil {
		return nil
	}
	return t.Schema.catalogTxn.Own(id)
}

// InstallDescriptors sends the partitions the latest descriptors of the tables that the transaction has altered,
// including the entry tables of their new indexes. This must happen before a statement takes a snapshot, because a
// descriptor cannot be installed in a pinned state. It considers only the given tables and those in the read/write
// set. Any other descriptor is sent on demand, when a partition reports it missing.
func (ts *SchemaChanges) InstallDescriptors(ctx context.Context, tables []*catalog.Table) error {
	t := ts.tx
	if ts.catalogTxn == nil {
		return nil
	}
	for _, table := range slices.AppendSeq(slices.Clone(tables), t.readWriteSet.Tables()) {
		if t.OwnedTable(table.ID) == nil || ts.installed[table.ID] == table.Version {
			continue
		}
		if err := ts.install(ctx, table); err != nil {
			return err
		}
		if ts.installed == nil {
			ts.installed = make(map[object.TableID]object.SchemaVersion)
		}
		ts.installed[table.ID] = table.Version
	}
	return nil
}

// install sends a descriptor to the table's partitions, with the entry tables of its new indexes.
func (ts *SchemaChanges) install(ctx context.Context, table *catalog.Table) error {
	t := ts.tx
	snap := t.mgr.deps.Catalog.Catalog()
	parts := snap.PartitionsOf(table)
	errs := make([]error, len(parts))
	var wait sync.WaitGroup
	slots := make(chan struct{}, t.mgr.cfg.Parallelism)
	for i, p := range parts {
		slots <- struct{}{}
		wait.Go(func() {
			defer func() { <-slots }()
			defer t.mgr.router.RecoverPanic(&errs[i])
			for _, one := range append(table.EntryTables(snap.Tables.Get(table.ID)), table) {
				if errs[i] = t.mgr.router.InstallDescriptor(ctx, p, one); errs[i] != nil {
					return
				}
			}
		})
	}
	wait.Wait()
	return cmp.Or(errs...)
}

// savepoint records the position of the catalog transaction for a new savepoint.
func (ts *SchemaChanges) savepoint() {
	ts.marks = append(ts.marks, ts.Mark())
}

// rollbackTo undoes the schema changes made since the given savepoint.
func (ts *SchemaChanges) rollbackTo(savepoints int) {
	last := savepoints - 1
	ts.marks = ts.marks[:last+1]
	ts.marks[last] = ts.Undo(ts.marks[last])
}

// release is called after RELEASE SAVEPOINT, with the number of savepoints that remain. It discards the marks of the
// released savepoints.
func (ts *SchemaChanges) release(savepoints int) { ts.marks = ts.marks[:savepoints] }

// Undo undoes the schema changes made since a mark, and returns the mark that replaces it.
func (ts *SchemaChanges) Undo(mark int) int {
	if ts.catalogTxn != nil {
		mark = ts.catalogTxn.Undo(mark)
		ts.tx.readWriteSet.AdoptDescriptors(ts.catalogTxn.Own)
	}
	return mark
}

// maxSingleEntryPublishBytes limits the catalog changes that are prepared and published in one entry of the
// oracle's log. Larger changes take two entries.
const maxSingleEntryPublishBytes = 1 << 20

// commit commits a transaction that has changed the schema. If it has not read or written any rows, the
// oracle decides the outcome. Otherwise the outcome is recorded in an extra decision object, which is written
// atomically with the rows.
func (ts *SchemaChanges) commit(ctx context.Context) error {
	ctx = crashpoint.Within(ctx, crashpoint.SchemaCommit)
	t := ts.tx
	if ts.catalogTxn.CancelsOut() {
		return ts.commitRowsOnly(ctx)
	}
	if err := ts.revealRewrites(ctx); err != nil {
		return err
	}
	alone := t.readWriteSet.Empty() && ts.catalogTxn.Bytes() <= maxSingleEntryPublishBytes
	if alone { // no partition takes part in the commit
		if err := t.Locks.confirm(ctx); err != nil {
			return err
		}
	}
	decision, err := ts.catalogTxn.Prepare(ctx, alone)
	switch {
	case routing.IsSerializationFailure(err): // a statement that is its own transaction is restarted
		return t.fail(err)
	case err != nil && !alone:
		return interrupt.Cause(ctx, err)
	case err != nil && ctx.Err() != nil:
		return routing.ErrUnknownOutcome(ctx, err)
	case err != nil || alone:
		return err
	}
	id, row := catalog.Decision(decision.ID, true)
	t.readWriteSet.UseTable(decision)
	t.readWriteSet.Read(id, rwset.Place{}, 0, command.UsedColumns{})
	t.readWriteSet.Write(id, command.EffectPut, row)
	err = t.commit(ctx)
	var answered *pgerror.Error
	switch {
	case err == nil:
		ts.catalogTxn.Commit(ctx, t.committedAt)
		t.bulk.await(ctx)
	case !errors.As(err, &answered) || answered.Code == pgerror.StatementCompletionUnknown:
		ts.catalogTxn.Abandon()
	}
	return err
}

// commitRowsOnly commits a transaction whose schema changes cancel out, such as one that creates a temporary table with
// ON COMMIT DROP. The catalog keeps its version, and other schema changes are not blocked.
func (ts *SchemaChanges) commitRowsOnly(ctx context.Context) (err error) {
	t := ts.tx
	if t.hasWrites() && !ts.usedOnlyDroppedTables() {
		err = t.commit(ctx)
	} else {
		err = t.Locks.confirm(ctx)
	}
	if err == nil {
		ts.catalogTxn.Discard(ctx)
	}
	return err
}

// usedOnlyDroppedTables reports whether the transaction has dropped every table that it has read or written.
func (ts *SchemaChanges) usedOnlyDroppedTables() bool {
	for table := range ts.tx.readWriteSet.Tables() {
		if ts.catalogTxn.Own(table.ID) == nil || ts.catalogTxn.Catalog().Tables.Get(table.ID) != nil {
			return false
		}
	}
	return true
}

// IsUnusedNewTable reports whether the transaction has created a table, and has neither read nor written it since.
func (t *Transaction) IsUnusedNewTable(id object.TableID) bool {
	return t.OwnedTable(id) != nil && t.mgr.deps.Catalog.Catalog().Tables.Get(id) == nil && !t.HasUsed(id)
}

// HasUsed reports whether a table is in the transaction's read/write set.
func (t *Transaction) HasUsed(id object.TableID) bool {
	for table := range t.readWriteSet.Tables() {
		if table.ID.Original() == id {
			return true
		}
	}
	return false
}

// SchemaError converts the error of a schema change. A change that was based on an outdated descriptor gives
// ErrReplan.
func SchemaError(ctx context.Context, err error) error {
	switch {
	case err == nil:
		return nil
	case routing.NotExecuted(err):
		return routing.ErrReplan
	case ctx.Err() != nil:
		return routing.ErrUnknownOutcome(ctx, err)
	}
	return err
}

// Begin returns the catalog transaction that buffers the changes, and starts it if necessary.
func (ts *SchemaChanges) Begin() TransactionalDDL {
	if t := ts.tx; ts.catalogTxn == nil {
		role := catalog.BootstrapRole
		if t.opts.Actor != nil {
			role = t.opts.Actor().ID
		}
		ts.catalogTxn = t.mgr.deps.BeginCatalogTxn(t.Locks.ownerID(), role)
		ts.catalogTxn.SetDatabase(t.opts.Database)
	}
	return ts.catalogTxn
}

// Finish must be called with the result of each schema change. It updates the transaction's state and returns the
// statement's error.
func (ts *SchemaChanges) Finish(ctx context.Context, err error) error {
	t := ts.tx
	t.readWriteSet.AdoptDescriptors(ts.catalogTxn.Own)
	for _, fence := range ts.catalogTxn.TakeFences() {
		if ts.install(ctx, fence) != nil { // a restarted statement would not send it again
			return cmp.Or(context.Cause(ctx), t.fail(txnstate.ErrTableChanged(fence.Name)))
		}
	}
	switch failed := ts.catalogTxn.Failed(); {
	case err == nil:
		return t.ChargeMemory(ctx)
	case failed != nil:
		return t.fail(failed)
	case ctx.Err() != nil: // the change was never visible to other sessions
		return context.Cause(ctx)
	case routing.NotExecuted(err):
		return routing.ErrReplan
	}
	return err
}

// Mark returns the current position in the list of changes.
func (ts *SchemaChanges) Mark() int {
	if ts.catalogTxn == nil {
		return 0
	}
	return ts.catalogTxn.Mark()
}
