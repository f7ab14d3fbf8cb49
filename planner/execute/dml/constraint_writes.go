package dml

import (
	"cmp"
	"context"
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/planner/execute/constraint"
	"github.com/ssmr/ssmr/planner/execute/globalindex"
	"github.com/ssmr/ssmr/planner/execute/routing"
	"github.com/ssmr/ssmr/planner/execute/rwset"
	"github.com/ssmr/ssmr/planner/execute/scans"
	"github.com/ssmr/ssmr/planner/execute/stmt"
	"github.com/ssmr/ssmr/planner/execute/txn"
	"github.com/ssmr/ssmr/planner/execute/txn/deferred"
	"github.com/ssmr/ssmr/planner/plans/plan"
)

// constraintWrites implements constraint.Writer.
type constraintWrites struct{ wr *Writer }

func (cw constraintWrites) WriteEntries(ctx context.Context, kind command.WriteKind, n *globalindex.Index, ids []object.ID, values map[object.ID][]datum.Datum) error {
	w := &writeOperation{}
	if err := w.prepare(ctx, cw.wr, n.EntryTable, kind, &plan.PushdownExpr{}, ids); err != nil {
		return err
	}
	w.evaluation.blocksCreates = kind == command.Delete // the index build may be about to create the old row's entry
	if kind == command.Create {
		for i, id := range ids {
			w.Items[i].Row = datum.AppendRow(nil, values[id])
		}
		if !n.EntryTable.Placement.Static {
			w.placer = &indexEntryPlacer{w, n, values}
		}
	}
	return w.run(ctx)
}

func (cw constraintWrites) LockWait() command.LockWaitPolicy { return cw.wr.lockWait }

// indexEntryPlacer assigns locations to new index entries that belong to placement groups. Usually the group got its
// location when the indexed row was placed. If the group has no committed rows, it may have lost that location
// since, and it is then assigned the row's location again.
type indexEntryPlacer struct {
	w      *writeOperation
	n      *globalindex.Index
	values map[object.ID][]datum.Datum
}

func (*indexEntryPlacer) tryAtomicCreate(context.Context) (bool, error) { return false, nil }

func (p *indexEntryPlacer) assignPlaces(ctx context.Context, count int, which func(*routing.Item) bool) error {
	w := p.w
	ids, at := w.Pick(count, which)
	_, rejected, err := w.Assign(ctx, w.tx.OwnedTable(w.Table.ID), func(int) ([]catalog.LocationAssignment, []int, error) {
		assignments := make([]catalog.LocationAssignment, len(ids))
		for i, id := range ids {
			row, err := p.n.RowOf(p.values[id])
			if err == nil {
				assignments[i], err = routing.Reassignment(w.Catalog, w.Table, id, cmp.Or(w.tx.ReadWriteSet().Object(row), &rwset.TrackedObject{}))
			}
			if err != nil {
				return nil, nil, err
			}
		}
		return assignments, at, nil
	})
	w.Backoff.ShouldWait = w.Backoff.ShouldWait || rejected
	return err
}

// open returns the writer of a step. The caller must close it.
func (cw constraintWrites) open(ctx context.Context, s *constraint.Step) *Writer {
	sub := cw.wr.step(ctx, stmt.AsTableOwner, stmt.ReferentialAction) // the role computes the index entries of deleted rows
	sub.ActFor(s.Declarer.OID)
	return sub
}

func (cw constraintWrites) FireEarlyTriggers(ctx context.Context, referenced bool) error {
	wr := cw.wr
	if wr.triggers == nil {
		return nil
	}
	wr.Tx.Deferred.BeginRegrouping() // a child cannot be found through a parent that is gone
	defer wr.Tx.Deferred.EndRegrouping()
	return wr.triggers.BeforeForeignKeys(ctx, referenced)
}

func (cw constraintWrites) ApplyAction(ctx context.Context, s *constraint.Step, a *constraint.Action) error {
	sub := cw.open(ctx, s)
	defer sub.Close()
	return sub.Constraints.RunStep(ctx, s, func() error {
		if needsDeclarer(s.Declarer, a.Modify) {
			return cw.applyThrough(ctx, sub, s.Declarer, a)
		}
		return cw.applyAction(ctx, sub, a)
	})
}

func (cw constraintWrites) applyAction(ctx context.Context, sub *Writer, a *constraint.Action) (err error) {
	m, child, event := a.Modify, a.Modify.Table, plan.TriggerEventOf(a.Modify.Kind)
	sub.Env.Params = a.Params
	usesSession := len(a.Serial) > 0 || slices.ContainsFunc(m.Program.Set, func(s command.Assignment) bool { return needsNode(s.Value) })
	write := func() error {
		if usesSession || child.HasRowTriggers(catalog.BeforeTrigger, event) || a.RowsNeedNode ||
			slices.ContainsFunc(m.Program.Set, func(s command.Assignment) bool { return slices.Contains(child.PrimaryKey, s.Column) }) {
			return sub.updateOnNode(ctx, m, a.Serial)
		}
		m.Program.Encoded = command.EncodePushdownExpr(&m.Program.PushdownExpr)
		return sub.modify(ctx, m)
	}
	switch {
	case child.HasTriggers(event): // as in PostgreSQL, BEFORE triggers run as the owner, and AFTER triggers join the statement's queue
		for _, s := range m.Program.Set {
			m.Assigned = append(m.Assigned, s.Column)
		}
		if sub.triggers, err = cw.wr.statementTriggers(); err == nil {
			err = sub.Tx.Triggers.Nest(func() error { return sub.ActAsOwner(m, write) })
		}
	case usesSession || a.CallsRoutines:
		err = sub.ActAsOwner(m, write)
	default:
		err = write()
	}
	return err
}

func (cw constraintWrites) DeferredChecker() deferred.Checker {
	return cw.wr.svc.Checkers(cw.wr.Settings)(cw.wr.Tx)
}

// Checkers returns a function that creates the checker of a transaction's deferred constraints.
func (svc *Service) Checkers(settings *stmt.Settings) func(*txn.Transaction) deferred.Checker {
	return func(tx *txn.Transaction) deferred.Checker { return &checker{svc: svc, tx: tx, settings: *settings} }
}

// checker implements deferred.Checker.
type checker struct {
	svc      *Service
	tx       *txn.Transaction
	settings stmt.Settings // a copy, because a statement's settings are valid only until it is closed
}

func (c *checker) CheckUnique(ctx context.Context, t *catalog.Table, x *catalog.Index, keys *deferred.Keys) error {
	return c.run(ctx, []*catalog.Table{t}, func(ce *constraint.Enforcer) error { return ce.CheckDeferredRows(ctx, t, x, keys) })
}

func (c *checker) CheckForeignKey(ctx context.Context, t *catalog.Table, k *catalog.ForeignKey, keys *deferred.Keys) error {
	return c.eachBatch(ctx, t, k, keys, func(ce *constraint.Enforcer, some []deferred.Key) error {
		return ce.CheckDeferredKeys(ctx, t, k, some)
	})
}

func (c *checker) eachBatch(ctx context.Context, t *catalog.Table, k *catalog.ForeignKey, keys *deferred.Keys, check func(*constraint.Enforcer, []deferred.Key) error) error {
	return keys.EachBatch(ctx, scans.BatchRows, func(some []deferred.Key) error {
		tables := []*catalog.Table{t, c.tx.Catalog().TableByOID(k.Parent)}
		if err := c.run(ctx, tables, func(ce *constraint.Enforcer) error { return check(ce, some) }); err != nil {
			return err
		}
		return c.tx.Buffer.SpillIfLarge(ctx)
	})
}

func (c *checker) CheckSeparations(ctx context.Context, t *catalog.Table, k *catalog.ForeignKey, list []deferred.Separation) (separated bool, err error) {
	for some := range slices.Chunk(list, scans.BatchRows) {
		err = c.run(ctx, []*catalog.Table{t}, func(ce *constraint.Enforcer) (err error) {
			separated, err = ce.AnySeparated(ctx, catalog.ReferencingKey{Table: t, Key: k}, some)
			return err
		})
		if separated || err != nil {
			break
		}
	}
	return separated, err
}

// run calls check in a statement of its own, which uses the given tables.
func (c *checker) run(ctx context.Context, tables []*catalog.Table, check func(*constraint.Enforcer) error) error {
	wr := c.svc.Open(ctx, stmt.Spec{Plan: &plan.Plan{Tables: tables}, Settings: &c.settings, Tx: c.tx})
	defer wr.Close()
	wr.RecordDeferredCheck()
	if err := c.tx.Schema.InstallDescriptors(ctx, tables); err != nil {
		return err
	}
	if err := check(&wr.Constraints); err != nil {
		return wr.ToClient(err)
	}
	return nil
}
