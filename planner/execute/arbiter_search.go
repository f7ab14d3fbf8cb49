package execute

import (
	"context"

	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/datum"
	"github.com/ssmr/ssmr/internal/expr"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/planner/execute/interrupt"
	"github.com/ssmr/ssmr/planner/optimize"
	"github.com/ssmr/ssmr/planner/plan"
)

// searchRows scans the table for keys that have no index entry. While the index is being built, existing rows may
// have these keys. The entries are locked, so no row can gain or lose the keys during the scan.
func (a *conflictArbiter) searchRows(ctx context.Context, e *Execution, made []plan.InsertedRow) error {
	wanted := make(map[object.ID][]datum.Datum)
	for i, id := range a.ids {
		if err := interrupt.Poll(ctx, i); err != nil {
			return err
		}
		if id != "" && a.existing[id] == nil {
			var err error
			if _, wanted[id], err = a.chargedEntry(ctx, e, made[i].Values); err != nil {
				return err
			}
		}
	}
	if len(wanted) == 0 {
		return nil
	}
	where, err := a.candidateFilter(ctx, wanted)
	if err != nil {
		return err
	}
	scan := &plan.Scan{Table: a.table, Program: plan.PushdownExpr{PushdownExpr: projectKeyAndColumns(a.table, a.index.Reads)}}
	planner := optimize.Planner{Folder: &expr.ConstantFolder{Interrupt: ctx}}
	if scan.Access, err = planner.ChooseAccess(&scan.Program, a.table, nil, where); err != nil {
		return err
	}
	scan.Columns, scan.Program.Encoded = len(scan.Program.Project), command.EncodePushdownExpr(&scan.Program.PushdownExpr)
	sub := e.subExecution(ctx, e.tx)
	defer sub.Close()
	rows, err := sub.openScan(scan)
	if err != nil {
		return err
	}
	defer rows.Close()
	for {
		row, ok, err := rows.Next(ctx)
		if err != nil || !ok {
			return err
		}
		id, values, err := a.entry(&e.env, expandRow(a.table, a.index.Reads, row))
		if err != nil {
			return err
		}
		if wanted[id] != nil {
			a.existing[id] = values
		}
	}
}

// candidateFilter returns a condition that matches the rows of the wanted index entries, and few other rows.
func (n *globalIndex) candidateFilter(ctx context.Context, wanted map[object.ID][]datum.Datum) (expr.Expr, error) {
	terms := make([]expr.Expr, len(n.keys))
	for i, key := range n.keys {
		var err error
		if terms[i], err = oneOf(ctx, key, wanted, i); err != nil {
			return nil, err
		}
	}
	all, err := expr.NewAnd(terms...)
	if err != nil || n.where == nil {
		return all, err
	}
	return expr.NewCase(nil, []expr.When{{Cond: n.where, Then: all}}, expr.NewBool(false)) // key expressions may fail on rows outside the partial index
}

// oneOf returns the condition that key equals value i of one of the wanted entries. NULL matches NULL.
func oneOf(ctx context.Context, key expr.Expr, wanted map[object.ID][]datum.Datum, i int) (expr.Expr, error) {
	list, null := make([]expr.Expr, 0, len(wanted)), false
	for _, values := range wanted {
		if err := interrupt.Poll(ctx, len(list)); err != nil {
			return nil, err
		}
		list, null = append(list, expr.NewConst(values[i], key.Type().WithMod(-1))), null || values[i].IsNull()
	}
	in, err := expr.NewIn(ctx, key, list, false)
	if err != nil || !null {
		return in, err
	}
	isNull, err := expr.NewIsNull(key, false)
	if err != nil {
		return nil, err
	}
	return expr.NewOr(in, isNull)
}
