package dml

import (
	"context"
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/planner/execute/constraint"
	"github.com/ssmr/ssmr/planner/execute/operator"
	"github.com/ssmr/ssmr/planner/execute/trigger"
	"github.com/ssmr/ssmr/planner/plans/plan"
)

// insertTriggers holds the triggers of an INSERT, and those of its ON CONFLICT DO UPDATE. Either may be nil.
type insertTriggers struct{ insert, update *trigger.Write }

// inputRow is a row of an INSERT before its defaults are computed. See plan.Insert.Build.
type inputRow struct {
	index  int
	values []datum.Datum
}

// insertWithTriggers executes an INSERT that may fire triggers or call volatile functions.
func (wr *Writer) insertWithTriggers(ctx context.Context, n *plan.Insert) error {
	return wr.withTriggers(ctx, n.Table, catalog.InsertEvent, nil, func(inserts *trigger.Write) error {
		switch {
		case n.Table.IsView():
			return wr.insertIntoView(ctx, n, inserts)
		case n.Updates == nil:
			return wr.insertTriggered(ctx, n, insertTriggers{insert: inserts})
		}
		return wr.withTriggers(ctx, n.Table, catalog.UpdateEvent, n.Updates.Assigned, func(updates *trigger.Write) error {
			return wr.insertTriggered(ctx, n, insertTriggers{inserts, updates})
		})
	})
}

// insertTriggered writes all rows together, unless a BEFORE ROW trigger or a volatile function could tell the difference.
func (wr *Writer) insertTriggered(ctx context.Context, n *plan.Insert, triggers insertTriggers) error {
	in, snap := &insertExecution{wr: wr, n: n, triggers: triggers}, wr.Catalog()
	switch {
	case n.Tree != nil:
		return in.executeRouted(ctx)
	case n.RowByRow:
		defer wr.hideOwnWrites()()
		return in.executeOneByOne(ctx)
	case n.Source == nil && len(n.Rows) == 1:
	case triggers.insert.SeesEarlierRows(ctx, snap), triggers.update.SeesEarlierRows(ctx, snap), wr.writesRowByRow(ctx):
		return in.executeOneByOne(ctx)
	}
	return in.execute(ctx)
}

// executeOneByOne writes each row before it computes the next one.
func (in *insertExecution) executeOneByOne(ctx context.Context) error {
	wr, n, triggers := in.wr, in.n, in.triggers
	var batches writeBatches
	err := wr.eachInputRow(ctx, n, func(row inputRow) error {
		*in = insertExecution{wr: wr, n: n, triggers: triggers, only: &row, reserved: in.reserved, notice: in.notice}
		return batches.write(ctx, wr, func() error {
			if err := in.insertRows(ctx); err != nil {
				return err
			}
			return wr.completeReturning(ctx, n)
		})
	})
	batches.finish(wr)
	if err == nil && in.notice != "" {
		wr.WarnOfFallback(n.Table, in.notice)
	}
	return err
}

// completeReturning applies plan.Insert.AfterRow to the result of inserting one row.
func (wr *Writer) completeReturning(ctx context.Context, n *plan.Insert) error {
	if n.AfterRow == nil || wr.Rows == nil {
		return nil
	}
	row, ok, err := wr.Rows.Next(ctx)
	if ok {
		row, err = wr.appendValues(row, n.AfterRow)
	}
	wr.Rows.Close()
	wr.Rows = operator.EmptyRows{}
	if ok && err == nil {
		wr.Rows = &operator.BufferedRows{Rows: [][]datum.Datum{row}}
	}
	return err
}

// appendValues returns a copy of row, followed by the values of expressions that read it.
func (wr *Writer) appendValues(row []datum.Datum, list []expr.Expr) ([]datum.Datum, error) {
	outer := wr.Env.Row
	defer func() { wr.Env.Row = outer }()
	wr.Env.Row = row
	row = slices.Clone(row)
	for _, x := range list {
		v, err := x.Eval(&wr.Env)
		if err != nil {
			return nil, err
		}
		row = append(row, v)
	}
	return row, nil
}

// eachInputRow calls fn for each row of an INSERT's VALUES list or query.
func (wr *Writer) eachInputRow(ctx context.Context, n *plan.Insert, fn func(inputRow) error) error {
	if n.Source != nil {
		return wr.eachRow(ctx, n.Source, func(row []datum.Datum) error { return fn(inputRow{values: row}) })
	}
	for i := range n.Rows {
		if err := fn(inputRow{index: i}); err != nil {
			return err
		}
	}
	return nil
}

func (wr *Writer) eachRow(ctx context.Context, query plan.Stage, fn func([]datum.Datum) error) error {
	source, err := wr.Run.Open(query)
	if err != nil {
		return err
	}
	defer source.Close()
	for {
		row, ok, err := source.Next(ctx)
		if !ok {
			return err
		}
		if err := fn(row); err != nil {
			return err
		}
	}
}

// buildRow computes a row, and passes it to the BEFORE ROW triggers after its defaults and before its generated columns.
// keep is false if a trigger has skipped the row.
func (in *insertExecution) buildRow(ctx context.Context, i int, input []datum.Datum) (row plan.InsertedRow, keep bool, err error) {
	env := &in.wr.Env
	if !in.triggers.insert.HasBeforeRow() {
		row, err = in.n.Build(env, i, input, in.values, in.serial)
		return row, err == nil, err
	}
	values, err := in.n.Values(env, i, input, nil, in.serial)
	if err != nil {
		return row, false, err
	}
	if keep, err := in.triggers.insert.BeforeRow(ctx, nil, values); !keep || err != nil {
		return row, false, err
	}
	row, err = in.n.Complete(env, values)
	return row, err == nil, err
}

// upsertEvents queues the AFTER ROW triggers of an upsert in the order of its input, although all updates are written
// before all inserts.
type upsertEvents struct {
	triggers          insertTriggers
	inserted, updated []constraint.RowChange
}

// collectInto returns a sink that appends to list, or nil if the triggers need no rows.
func collectInto(list *[]constraint.RowChange, triggers *trigger.Write) rowSink {
	if !triggers.HasAfterRow() {
		return nil
	}
	return func(_ context.Context, changes []constraint.RowChange) error {
		*list = append(*list, changes...)
		return nil
	}
}

// queue queues the collected rows. order says for each written row whether it was inserted.
func (u *upsertEvents) queue(ctx context.Context, order []bool) error {
	for _, inserted := range order {
		list, triggers := &u.updated, u.triggers.update
		if inserted {
			list, triggers = &u.inserted, u.triggers.insert
		}
		if len(*list) == 0 {
			continue
		}
		if err := triggers.AfterRow(ctx, (*list)[0].Old, (*list)[0].New); err != nil {
			return err
		}
		*list = (*list)[1:]
	}
	return nil
}
