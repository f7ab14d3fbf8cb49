package dml

import (
	"context"
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/planner/execute/operator"
	"github.com/ssmr/ssmr/planner/execute/trigger"
	"github.com/ssmr/ssmr/planner/plans/plan"
)

// viewWrite executes a write to a view by passing each row to the view's INSTEAD OF triggers.
type viewWrite struct {
	wr        *Writer
	view      *catalog.Table
	triggers  *trigger.Write
	checks    []command.RowCheck // the check options of the views through which the statement reaches the view
	returning []expr.Expr
	returned  [][]datum.Datum
	affected  int64
}

func (wr *Writer) insertIntoView(ctx context.Context, n *plan.Insert, triggers *trigger.Write) error {
	v := &viewWrite{wr: wr, view: n.Table, triggers: triggers, checks: slices.Concat(n.Security, n.CheckOptions, n.Program.Checks), returning: n.Program.Project}
	err := wr.eachInputRow(ctx, n, func(row inputRow) error {
		values, err := n.Values(&wr.Env, row.index, row.values, nil, nil)
		if err != nil {
			return err
		}
		next := len(v.returned)
		if err := v.add(ctx, nil, values, values); err != nil || n.AfterRow == nil || len(v.returned) == next {
			return err
		}
		v.returned[next], err = wr.appendValues(v.returned[next], n.AfterRow)
		return err
	})
	v.finish(n.Returning)
	return err
}

func (wr *Writer) modifyView(ctx context.Context, m *plan.ModifyRows, triggers *trigger.Write) error {
	v := &viewWrite{wr: wr, view: m.Table, triggers: triggers, checks: m.Checks, returning: m.Returning}
	err := wr.eachRow(ctx, m.Source, func(row []datum.Datum) error {
		row = operator.Clone(row)
		if err := m.CheckBeforeTriggers(&wr.Env, row); err != nil {
			return err
		}
		oldRow, newRow := m.OldAndNew(row)
		return v.add(ctx, oldRow, newRow, row)
	})
	v.finish(m.Returning != nil)
	return err
}

// add fires the triggers for one row. input is the row that RETURNING reads. It starts with newRow, unless that is nil.
func (v *viewWrite) add(ctx context.Context, oldRow, newRow, input []datum.Datum) error {
	if keep, err := v.triggers.BeforeRow(ctx, oldRow, newRow); !keep || err != nil {
		return err
	}
	env := &v.wr.Env
	defer func(outer []datum.Datum) { env.Row = outer }(env.Row)
	env.Row = newRow
	if err := command.CheckViewOptions(v.checks, env, v.view); err != nil {
		return err
	}
	if v.affected++; v.returning == nil {
		return nil
	}
	env.Row = input
	values := make([]datum.Datum, len(v.returning))
	for i, x := range v.returning {
		var err error
		if values[i], err = x.Eval(env); err != nil {
			return err
		}
	}
	v.returned = append(v.returned, values)
	return v.wr.Held.Add(ctx, operator.RowBytes(values))
}

func (v *viewWrite) finish(returns bool) {
	if v.wr.Affected = v.affected; returns {
		v.wr.Rows = &operator.BufferedRows{Rows: v.returned}
	}
}
