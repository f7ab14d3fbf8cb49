package txn

import (
	"cmp"
	"context"
	"slices"
	"sync"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/planner/execute/routing"
	"github.com/ssmr/ssmr/planner/execute/txn/locking"
	"github.com/ssmr/ssmr/planner/execute/txn/txnstate"
)

// SchemaChanges buffers a transaction's schema changes until it commits, just as the read/write set buffers its writes.
type SchemaChanges struct {
	mgr      *Manager
	opts     *Options
	state    *txnstate.State
	catalogs *txnstate.Catalogs
	memory   *txnstate.Memory
	locks    *locking.Rows
	tables   *locking.Tables

	catalogTxn CatalogTxn // nil until the transaction changes the schema
	marks      []int      // position of catalogTxn at each savepoint
	// installed holds, for each table that catalogTxn has changed, the descriptor version that its partitions have
	// received.
	installed map[object.TableID]object.SchemaVersion
	rows      map[object.OID]rowChanges // for the tables that were altered or truncated
}

// InstallDescriptors sends the partitions the latest descriptors of the tables that the transaction has altered,
// including the entry tables of their new indexes. This must happen before a statement takes a snapshot, because a
// descriptor cannot be installed in a pinned state. It considers only the given tables and those in the read/write
// set. Any other descriptor is sent on demand, when a partition reports it missing.
func (ts *SchemaChanges) InstallDescriptors(ctx context.Context, tables []*catalog.Table) error {
	if ts.catalogTxn == nil {
		return nil
	}
	for _, table := range slices.AppendSeq(slices.Clone(tables), ts.state.Set.Tables()) {
		if ts.catalogs.OwnedTable(table.ID) == nil || ts.installed[table.ID] == table.Version {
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
	snap := ts.mgr.deps.Catalog.Catalog()
	parts := snap.PartitionsOf(table)
	errs := make([]error, len(parts))
	var wait sync.WaitGroup
	slots := make(chan struct{}, ts.mgr.cfg.Parallelism)
	for i, p := range parts {
		slots <- struct{}{}
		wait.Go(func() {
			defer func() { <-slots }()
			defer ts.mgr.router.RecoverPanic(&errs[i])
			for _, one := range append(table.EntryTables(snap.Tables.Get(table.ID)), table) {
				if errs[i] = ts.mgr.router.InstallDescriptor(ctx, p, one); errs[i] != nil {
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
		ts.state.Set.AdoptDescriptors(ts.catalogTxn.Own)
	}
	return mark
}

// usedOnlyDroppedTables reports whether the transaction has dropped every table that it has read or written.
func (ts *SchemaChanges) usedOnlyDroppedTables() bool {
	for table := range ts.state.Set.Tables() {
		if ts.catalogTxn.Own(table.ID) == nil || ts.catalogTxn.Catalog().Tables.Get(table.ID) != nil {
			return false
		}
	}
	return true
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
	if ts.catalogTxn == nil {
		role := catalog.BootstrapRole
		if ts.opts.Actor != nil {
			role = ts.opts.Actor().ID
		}
		ts.catalogTxn = ts.mgr.deps.BeginCatalogTxn(ts.locks.Owner(), role)
		ts.catalogTxn.SetDatabase(ts.opts.Database)
		ts.catalogs.Changes = ts.catalogTxn
	}
	return ts.catalogTxn
}

// Finish must be called with the result of each schema change. It updates the transaction's state and returns the
// statement's error.
func (ts *SchemaChanges) Finish(ctx context.Context, err error) error {
	ts.state.Set.AdoptDescriptors(ts.catalogTxn.Own)
	for _, fence := range ts.catalogTxn.TakeFences() {
		if ts.install(ctx, fence) != nil { // a restarted statement would not send it again
			return cmp.Or(context.Cause(ctx), ts.state.Fail(txnstate.ErrTableChanged(fence.Name)))
		}
	}
	switch failed := ts.catalogTxn.Failed(); {
	case err == nil:
		return ts.memory.Charge(ctx)
	case failed != nil:
		return ts.state.Fail(failed)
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
