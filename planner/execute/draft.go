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
	"github.com/ssmr/ssmr/planner/execute/footprint"
	"github.com/ssmr/ssmr/planner/plan"
)

// What a transaction changes of the schema is kept in a Draft until it is committed, as what it
// writes is kept in its footprint.

// schema is who carries out the schema changes of a statement.
func (e *Execution) schema() SchemaChanges {
	if e.tx == nil {
		return e.x.deps.Schema
	}
	if e.tx.draft == nil {
		role := catalog.BootstrapRole
		if e.tx.opts.Actor != nil {
			role = e.tx.opts.Actor().ID
		}
		e.tx.draft = e.x.deps.Draft(e.tx.owner(), role)
	}
	return e.tx.draft
}

// changed is called after each schema change with its error, and returns that of the statement.
func (e *Execution) changed(ctx context.Context, err error) error {
	if e.tx == nil {
		return schemaError(ctx, err)
	}
	t := e.tx
	t.print.Adopt(t.draft.Own)
	switch failed := t.draft.Failed(); {
	case err == nil:
		return t.keep(ctx)
	case failed != nil:
		return t.fail(failed)
	case ctx.Err() != nil: // nobody has seen anything of it
		return context.Cause(ctx)
	case notExecuted(err):
		return ErrReplan
	}
	return err
}

// catalog is the catalog as the statement sees it.
func (e *Execution) catalog() *catalog.Snapshot {
	if e.tx == nil {
		return e.x.deps.Catalog.Catalog()
	}
	return e.tx.Catalog()
}

// Catalog is the node's newest catalog, with what the transaction has changed of it.
func (t *Transaction) Catalog() *catalog.Snapshot {
	if t.draft == nil {
		return t.x.deps.Catalog.Catalog()
	}
	return t.draft.Catalog()
}

// Await is called again and again while a statement waits for a table that another transaction has for
// itself. The error is 40P01 where that one waits for this.
func (t *Transaction) Await(ctx context.Context, holder object.TransactionID) error {
	if t == nil || t.locks.owner.IsZero() || holder.IsZero() || t.x.deps.Await == nil {
		return nil // nobody waits for who has nothing
	}
	return t.x.deps.Await(ctx, t.locks.owner, holder)
}

// own is the newest descriptor of a table that the transaction has for itself; nil for others.
func (t *Transaction) own(id object.TableID) *catalog.Table {
	if t == nil || t.draft == nil {
		return nil
	}
	return t.draft.Own(id)
}

// install has all partitions know the newest descriptors of tables that the transaction has changed, and of their new indexes' entries,
// as far as a statement needs them, or checks what was read of them. Others they know, or are given
// when they say so; but a statement that reads a snapshot cannot wait for that.
func (t *Transaction) install(ctx context.Context, tables []*catalog.Table) error {
	if t.draft == nil {
		return nil
	}
	for _, table := range slices.AppendSeq(slices.Clone(tables), t.print.Tables()) {
		if t.own(table.ID) == nil || t.installed[table.ID] == table.Version {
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
				defer t.x.caught(&errs[i])
				for _, one := range append(table.EntryTables(snap.Tables[table.ID]), table) {
					if errs[i] = t.x.install(ctx, snap.Partitions[i].ID, one); errs[i] != nil {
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

// refuseObjects looks for objects that a new descriptor does not allow, with what the transaction has
// written.
func (e *Execution) refuseObjects(ctx context.Context, t *catalog.Table, list []command.Violation) error {
	if len(list) == 0 {
		return nil
	}
	if err := e.tx.install(ctx, []*catalog.Table{t}); err != nil {
		return err
	}
	for _, v := range list {
		program := plan.Program{Program: command.Program{Filter: v.Filter}}
		program.Encoded = command.EncodeProgram(&program.Program)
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

// markSchema notes how far the schema changes have come at a savepoint that was just made.
func (t *Transaction) markSchema() {
	mark := 0
	if t.draft != nil {
		mark = t.draft.Mark()
	}
	t.marks = append(t.marks, mark)
}

// backToMark takes back the schema changes since the newest savepoint.
func (t *Transaction) backToMark() {
	last := t.print.Savepoints() - 1
	t.marks = t.marks[:last+1]
	t.marks[last] = t.undoSchema(t.marks[last])
}

// undoSchema takes back the schema changes since a mark, and returns the one that takes its place.
func (t *Transaction) undoSchema(mark int) int {
	if t.draft != nil {
		mark = t.draft.Undo(mark)
		t.print.Adopt(t.draft.Own)
	}
	return mark
}

// ChangesSchema reports whether the transaction has changed the schema, privileges or roles.
func (t *Transaction) ChangesSchema() bool { return t.draft != nil && t.draft.Changed() }

// publishedAlone bounds what is prepared and published by one entry of the oracle's log. Of more, these are two.
const publishedAlone = 1 << 20

// commitSchema commits a transaction that has changed the schema. Where it has read or written
// nothing else the oracle decides; otherwise one more object does, which is written with the others.
func (t *Transaction) commitSchema(ctx context.Context) error {
	alone := t.print.Empty() && t.loads.none() && t.draft.Bytes() <= publishedAlone
	decision, err := t.draft.Prepare(ctx, alone)
	switch {
	case serialization(err): // a statement that is its own transaction is started over
		return t.fail(err)
	case err != nil && !alone:
		return interrupted(ctx, err)
	case err != nil && ctx.Err() != nil:
		return unknownEffect(ctx, err)
	case err != nil || alone:
		return err
	}
	id, row := catalog.Decision(decision.ID, true)
	t.print.Use(decision)
	t.print.Read(id, footprint.Place{}, 0, command.Used{})
	t.print.Write(id, command.EffectPut, row)
	err = t.commit(ctx)
	var answered *pgerror.Error
	switch {
	case err == nil:
		t.draft.Commit(ctx)
		t.awaitLoads(ctx)
	case !errors.As(err, &answered) || answered.Code == pgerror.StatementCompletionUnknown:
		t.draft.Abandon()
	}
	return err
}
