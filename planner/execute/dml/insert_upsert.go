package dml

import (
	"context"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/planner/execute/operator"
	"github.com/ssmr/ssmr/planner/execute/txn"
	"github.com/ssmr/ssmr/planner/plans/plan"
)

// rewritten reports whether the current statement has already created or updated a row with the same id, either in
// another pass or in another part of the statement.
func (wr *Writer) rewritten(row plan.InsertedRow) bool {
	o := wr.Tx.ReadWriteSet().Object(row.ID)
	return wr.Tx.ReadWriteSet().WrittenByStatement(o) && o.Kind == command.EffectPut
}

// upsert executes an INSERT ... ON CONFLICT DO UPDATE that may change primary keys, and so move rows to other
// placement groups. It looks up the existing rows, updates them as UPDATE does, and creates the others.
func (in *insertExecution) upsert(ctx context.Context) error {
	wr, n, t := in.wr, in.n, in.n.Table
	if !in.arbitrated {
		if err := in.placeEarly(ctx); err != nil {
			return err
		}
	}
	var columns []int
	for i := range len(t.Columns) + len(catalog.SystemColumns) {
		if i >= len(t.Columns) || !t.Columns[i].Dropped {
			columns = append(columns, i)
		}
	}
	existing, err := wr.Scanner.LockAndRead(ctx, t, columns, idsOf(in.newRows), command.ForNoKeyUpdate, wr.lockWait)
	if err != nil {
		return err
	}
	if err := wr.Scanner.RequireVisible(ctx, t, idsOf(in.newRows)); err != nil {
		return err
	}
	wr.lockWait = command.LockWaits // triggers and volatile functions must not run twice
	m := n.Updates.ModifyRows
	m.NewRevision = len(t.Columns) + catalog.RevisionColumn
	if n.Returning {
		m.Returning = n.Program.Project
	}
	events := upsertEvents{triggers: in.triggers}
	found := &rowsToModify{wr: wr, m: &m, seen: map[object.ID]struct{}{}, triggers: in.triggers.update, sink: collectInto(&events.updated, in.triggers.update)}
	found.divert = in.rejectMove
	var missing []plan.InsertedRow
	var order []bool // for each written row, whether it was inserted
	for _, row := range in.newRows {
		have := existing[row.ID]
		if have == nil {
			if err := in.checkOptions(row); err != nil {
				return err
			}
			missing, order = append(missing, row), append(order, true)
			continue
		}
		was := make([]datum.Datum, m.OldRow)
		for n, i := range columns {
			was[i] = have[len(t.PrimaryKey)+n]
		}
		if err := wr.Catalog().ExtendRow(t, was); err != nil {
			return err
		}
		if revision := wr.OwnRevision(); revision != 0 {
			if _, own := wr.Tx.ReadWriteSet().OwnWrite(row.ID); own {
				was[m.NewRevision] = datum.NewInt(int64(revision))
			}
		}
		end := wr.Tx.ReadWriteSet().ReadStatementSnapshot() // subqueries in SET do not see the statement's own writes
		updated, err := n.UpsertRow(&wr.Env, was, row.Values)
		end()
		if err != nil {
			return err
		}
		if updated == nil {
			continue
		}
		before := found.pending()
		if err := found.addAndFire(ctx, updated); err != nil {
			return err
		}
		if found.pending() > before {
			order = append(order, false)
		}
	}
	var updated int64
	err = publishInOrder(ctx, wr, order, func(c txn.RowChange) bool { return c.Old == nil }, func() error {
		if err := found.write(ctx); err != nil {
			return err
		}
		updated = wr.Affected
		return in.createMissing(ctx, missing, collectInto(&events.inserted, in.triggers.insert))
	})
	if err != nil {
		return err
	}
	if err := events.queue(ctx, order); err != nil {
		return err
	}
	wr.Affected += updated
	if !n.Returning {
		return nil
	}
	wr.Rows = &upsertReturningRows{order: order, updated: found.returned, created: wr.Rows}
	return nil
}

// createMissing creates the rows of an upsert that have no conflict.
func (in *insertExecution) createMissing(ctx context.Context, rows []plan.InsertedRow, sink rowSink) error {
	wr, n := in.wr, in.n
	create := &plan.Insert{Table: n.Table, Returning: n.Returning}
	create.Program.Project, create.Program.UsesParams, create.Program.Volatile = n.Program.Project, n.Program.UsesParams, n.Program.Volatile
	create.Program.LazyParams = n.Program.LazyParams
	create.Program.Encoded = command.EncodePushdownExpr(&create.Program.PushdownExpr)
	in.n, in.newRows, wr.Rows = create, rows, nil
	return in.write(ctx, in.observedBy(sink, wr, n.Table, command.Create, nil))
}

// upsertReturningRows interleaves the RETURNING rows of inserted and updated rows in statement order.
type upsertReturningRows struct {
	order   []bool // for each remaining row, whether it was inserted
	updated [][]datum.Datum
	created operator.Rows
}

func (r *upsertReturningRows) Next(ctx context.Context) ([]datum.Datum, bool, error) {
	if len(r.order) == 0 {
		return nil, false, nil
	}
	created := r.order[0]
	r.order = r.order[1:]
	if created {
		return r.created.Next(ctx)
	}
	row := r.updated[0]
	r.updated = r.updated[1:]
	return row, true, nil
}

func (r *upsertReturningRows) Close() { r.created.Close() }
