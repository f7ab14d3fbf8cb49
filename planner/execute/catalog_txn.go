package execute

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"sync"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/datum"
	"github.com/ssmr/ssmr/internal/expr"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/pgerror"
	"github.com/ssmr/ssmr/planner/execute/interrupt"
	"github.com/ssmr/ssmr/planner/execute/routing"
	"github.com/ssmr/ssmr/planner/execute/rwset"
	"github.com/ssmr/ssmr/planner/plan"
)

// A transaction buffers its schema changes in a CatalogTxn until it commits, just as it buffers its writes in its
// read/write set.

// schema returns the target for the statement's DDL: the catalog transaction inside a transaction, and the Schema
// dependency otherwise.
func (e *Execution) schema() TransactionalDDL {
	if e.tx == nil {
		return e.x.deps.Schema
	}
	if e.tx.catalogTxn == nil {
		role := catalog.BootstrapRole
		if e.tx.opts.Actor != nil {
			role = e.tx.opts.Actor().ID
		}
		e.tx.catalogTxn = e.x.deps.BeginCatalogTxn(e.tx.owner(), role)
	}
	return e.tx.catalogTxn
}

// finishSchemaChange must be called with the result of each schema change. It updates the transaction's state and
// returns the statement's error.
func (e *Execution) finishSchemaChange(ctx context.Context, err error) error {
	if e.tx == nil {
		return schemaError(ctx, err)
	}
	t := e.tx
	t.readWriteSet.AdoptDescriptors(t.catalogTxn.Own)
	switch failed := t.catalogTxn.Failed(); {
	case err == nil:
		return t.chargeMemory(ctx)
	case failed != nil:
		return t.fail(failed)
	case ctx.Err() != nil: // the change was never visible to other sessions
		return context.Cause(ctx)
	case routing.NotExecuted(err):
		return routing.ErrReplan
	}
	return err
}

// catalog returns the catalog that the statement sees.
func (e *Execution) catalog() *catalog.Snapshot {
	if e.tx == nil {
		return e.x.deps.Catalog.Catalog()
	}
	return e.tx.Catalog()
}

// Catalog returns the node's latest catalog, overlaid with the transaction's uncommitted changes.
func (t *Transaction) Catalog() *catalog.Snapshot {
	if t.catalogTxn == nil {
		return t.x.deps.Catalog.Catalog()
	}
	return t.catalogTxn.Catalog()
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
	if t == nil || t.catalogTxn == nil {
		return nil
	}
	return t.catalogTxn.Own(id)
}

// installDescriptors sends all partitions the latest descriptors of the tables that the transaction has altered,
// including the entry tables of their new indexes. It covers the given tables and those in the read/write set.
// Other descriptors are sent when a partition reports them missing, but that is too late for a statement that reads
// a snapshot.
func (t *Transaction) installDescriptors(ctx context.Context, tables []*catalog.Table) error {
	if t.catalogTxn == nil {
		return nil
	}
	for _, table := range slices.AppendSeq(slices.Clone(tables), t.readWriteSet.Tables()) {
		if t.ownedTable(table.ID) == nil || t.installed[table.ID] == table.Version {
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
				for _, one := range append(table.EntryTables(snap.Tables[table.ID]), table) {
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
		if t.installed == nil {
			t.installed = make(map[object.TableID]object.SchemaVersion)
		}
		t.installed[table.ID] = table.Version
	}
	return nil
}

// rejectViolatingRows fails if any row, including the transaction's own writes, violates a new table descriptor.
func (e *Execution) rejectViolatingRows(ctx context.Context, t *catalog.Table, list []command.ViolationQuery) error {
	if len(list) == 0 {
		return nil
	}
	if err := e.tx.installDescriptors(ctx, []*catalog.Table{t}); err != nil {
		return err
	}
	for _, v := range list {
		program := plan.PushdownExpr{PushdownExpr: command.PushdownExpr{Filter: v.Filter}}
		program.Encoded = command.EncodePushdownExpr(&program.PushdownExpr)
		found, err := e.openScan(&plan.Scan{
			Table: t, Access: &plan.Access{Table: t, All: true}, Program: program,
			Limit: &plan.Limit{Count: expr.NewConst(datum.NewInt(1), datum.Int8)},
		})
		if err != nil {
			return err
		}
		_, violated, err := found.Next(ctx)
		found.Close()
		switch {
		case err != nil:
			return err
		case violated:
			return v.Err
		}
	}
	return nil
}

// markSchema records the position of the catalog transaction for a new savepoint.
func (t *Transaction) markSchema() {
	mark := 0
	if t.catalogTxn != nil {
		mark = t.catalogTxn.Mark()
	}
	t.marks = append(t.marks, mark)
}

// rollBackSchemaToSavepoint undoes the schema changes made since the latest savepoint.
func (t *Transaction) rollBackSchemaToSavepoint() {
	last := t.readWriteSet.Savepoints() - 1
	t.marks = t.marks[:last+1]
	t.marks[last] = t.undoSchema(t.marks[last])
}

// undoSchema undoes the schema changes made since a mark, and returns the mark that replaces it.
func (t *Transaction) undoSchema(mark int) int {
	if t.catalogTxn != nil {
		mark = t.catalogTxn.Undo(mark)
		t.readWriteSet.AdoptDescriptors(t.catalogTxn.Own)
	}
	return mark
}

// ChangesSchema reports whether the transaction has changed the schema, privileges or roles.
func (t *Transaction) ChangesSchema() bool { return t.catalogTxn != nil && t.catalogTxn.Changed() }

// maxSingleEntryPublishBytes limits the catalog changes that are prepared and published in one entry of the
// oracle's log. Larger changes take two entries.
const maxSingleEntryPublishBytes = 1 << 20

// commitSchema commits a transaction that has changed the schema. If it has not read or written any rows, the
// oracle decides the outcome. Otherwise the outcome is recorded in an extra decision object, which is written
// atomically with the rows.
func (t *Transaction) commitSchema(ctx context.Context) error {
	alone := t.readWriteSet.Empty() && t.bulkLoads.none() && t.catalogTxn.Bytes() <= maxSingleEntryPublishBytes
	decision, err := t.catalogTxn.Prepare(ctx, alone)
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
		t.catalogTxn.Commit(ctx)
		t.awaitBulkLoads(ctx)
	case !errors.As(err, &answered) || answered.Code == pgerror.StatementCompletionUnknown:
		t.catalogTxn.Abandon()
	}
	return err
}
