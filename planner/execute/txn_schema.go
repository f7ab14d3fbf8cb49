package execute

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"sync"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/pgerror"
	"github.com/ssmr/ssmr/planner/execute/interrupt"
	"github.com/ssmr/ssmr/planner/execute/routing"
	"github.com/ssmr/ssmr/planner/execute/rwset"
)

// txnSchema buffers a transaction's schema changes until it commits, just as the read/write set buffers its writes.
type txnSchema struct {
	tx         *Transaction
	catalogTxn CatalogTxn // nil until the transaction changes the schema
	marks      []int      // position of catalogTxn at each savepoint
	// installed holds, for each table that catalogTxn has changed, the descriptor version that all partitions have
	// received.
	installed map[object.TableID]object.SchemaVersion
}

// Catalog returns the node's latest catalog, overlaid with the transaction's uncommitted changes.
func (t *Transaction) Catalog() *catalog.Snapshot {
	if t.schema.catalogTxn == nil {
		return t.x.deps.Catalog.Catalog()
	}
	return t.schema.catalogTxn.Catalog()
}

// Await must be called repeatedly while a statement waits for a table that holder has locked exclusively. It
// returns 40P01 if holder is in turn waiting for t.
func (t *Transaction) Await(ctx context.Context, holder object.TransactionID) error {
	if t == nil || t.locks.owner.IsZero() || holder.IsZero() || t.x.deps.Await == nil {
		return nil // a transaction that holds nothing cannot be part of a deadlock
	}
	return t.x.deps.Await(ctx, t.locks.owner, holder)
}

// ownedTable returns the latest descriptor of a table that the transaction holds exclusively, or nil for any other
// table.
func (t *Transaction) ownedTable(id object.TableID) *catalog.Table {
	if t == nil || t.schema.catalogTxn == nil {
		return nil
	}
	return t.schema.catalogTxn.Own(id)
}

// installDescriptors sends all partitions the latest descriptors of the tables that the transaction has altered,
// including the entry tables of their new indexes. This must happen before a statement takes a snapshot, because a
// descriptor cannot be installed in a pinned state. It considers only the given tables and those in the read/write
// set. Any other descriptor is sent on demand, when a partition reports it missing.
func (ts *txnSchema) installDescriptors(ctx context.Context, tables []*catalog.Table) error {
	t := ts.tx
	if ts.catalogTxn == nil {
		return nil
	}
	for _, table := range slices.AppendSeq(slices.Clone(tables), t.readWriteSet.Tables()) {
		if t.ownedTable(table.ID) == nil || ts.installed[table.ID] == table.Version {
			continue
		}
		snap := t.x.deps.Catalog.Catalog()
		errs := make([]error, len(snap.Partitions))
		var wait sync.WaitGroup
		slots := make(chan struct{}, t.x.cfg.Parallelism)
		for i := range snap.Partitions {
			slots <- struct{}{}
			wait.Go(func() {
				defer func() { <-slots }()
				defer t.x.router.RecoverPanic(&errs[i])
				for _, one := range append(table.EntryTables(snap.Tables.Get(table.ID)), table) {
					if errs[i] = t.x.router.InstallDescriptor(ctx, snap.Partitions[i].ID, one); errs[i] != nil {
						return
					}
				}
			})
		}
		wait.Wait()
		if err := cmp.Or(errs...); err != nil {
			return err
		}
		if ts.installed == nil {
			ts.installed = make(map[object.TableID]object.SchemaVersion)
		}
		ts.installed[table.ID] = table.Version
	}
	return nil
}

// savepoint records the position of the catalog transaction for a new savepoint.
func (ts *txnSchema) savepoint() {
	mark := 0
	if ts.catalogTxn != nil {
		mark = ts.catalogTxn.Mark()
	}
	ts.marks = append(ts.marks, mark)
}

// rollbackTo undoes the schema changes made since the given savepoint.
func (ts *txnSchema) rollbackTo(savepoints int) {
	last := savepoints - 1
	ts.marks = ts.marks[:last+1]
	ts.marks[last] = ts.undo(ts.marks[last])
}

// release is called after RELEASE SAVEPOINT, with the number of savepoints that remain. It discards the marks of the
// released savepoints.
func (ts *txnSchema) release(savepoints int) { ts.marks = ts.marks[:savepoints] }

// undo undoes the schema changes made since a mark, and returns the mark that replaces it.
func (ts *txnSchema) undo(mark int) int {
	if ts.catalogTxn != nil {
		mark = ts.catalogTxn.Undo(mark)
		ts.tx.readWriteSet.AdoptDescriptors(ts.catalogTxn.Own)
	}
	return mark
}

// ChangesSchema reports whether the transaction has changed the schema, privileges or roles.
func (t *Transaction) ChangesSchema() bool {
	return t.schema.catalogTxn != nil && t.schema.catalogTxn.Changed()
}

// maxSingleEntryPublishBytes limits the catalog changes that are prepared and published in one entry of the
// oracle's log. Larger changes take two entries.
const maxSingleEntryPublishBytes = 1 << 20

// commit commits a transaction that has changed the schema. If it has not read or written any rows, the
// oracle decides the outcome. Otherwise the outcome is recorded in an extra decision object, which is written
// atomically with the rows.
func (ts *txnSchema) commit(ctx context.Context) error {
	t := ts.tx
	if t.bulkLoads.none() && ts.catalogTxn.CancelsOut() {
		return ts.commitRowsOnly(ctx)
	}
	alone := t.readWriteSet.Empty() && t.bulkLoads.none() && ts.catalogTxn.Bytes() <= maxSingleEntryPublishBytes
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
		ts.catalogTxn.Commit(ctx)
		t.bulkLoads.await(ctx)
	case !errors.As(err, &answered) || answered.Code == pgerror.StatementCompletionUnknown:
		ts.catalogTxn.Abandon()
	}
	return err
}

// commitRowsOnly commits a transaction whose schema changes cancel out, such as one that creates a temporary table with
// ON COMMIT DROP. The catalog keeps its version, and other schema changes are not blocked.
func (ts *txnSchema) commitRowsOnly(ctx context.Context) (err error) {
	t := ts.tx
	if t.readWriteSet.Writes() > 0 && !ts.usedOnlyDroppedTables() {
		err = t.commit(ctx)
	} else {
		err = t.locks.confirm(ctx)
	}
	if err == nil {
		ts.catalogTxn.Discard(ctx)
	}
	return err
}

// usedOnlyDroppedTables reports whether the transaction has dropped every table that it has read or written.
func (ts *txnSchema) usedOnlyDroppedTables() bool {
	for table := range ts.tx.readWriteSet.Tables() {
		if ts.catalogTxn.Own(table.ID) == nil || ts.catalogTxn.Catalog().Tables.Get(table.ID) != nil {
			return false
		}
	}
	return true
}
