package dml

import (
	"slices"

	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/planner/plans/logical"
	"github.com/ssmr/ssmr/planner/plans/optimize/search"
	"github.com/ssmr/ssmr/planner/plans/plan"
)

// returningAsQuery plans a RETURNING list that partitions cannot evaluate, such as one with correlated subqueries.
// The INSERT is treated as a data-modifying WITH query that returns the referenced columns, and an outer query
// computes the list. The INSERT itself computes the items that cannot wait for its last row.
func (b *dmlBinder) returningAsQuery(n *plan.Insert, project []expr.Expr) (plan.Root, error) {
	if len(n.Program.Project) == 0 { // a partition returns no rows for an empty list
		n.Program.Project = []expr.Expr{expr.NewConst(datum.NewBool(true), datum.Bool)}
	}
	returned := n.Program.Project
	with := &logical.CTE{Change: n, References: 1}
	base := b.optimizer.NewColumnIDs(len(returned) + len(project))
	q := &logical.Select{From: &logical.CTEReference{Base: base, With: with}}
	for _, x := range project {
		first := base
		interleaves := b.exprs.InterleavesWithInsert(x)
		if interleaves {
			first = 0
		}
		x, err := expr.MapColumnsInterruptible(b.ctx, x, func(i int) int {
			return first + slices.IndexFunc(returned, func(e expr.Expr) bool { return e.(*expr.Column).Index == i })
		})
		if err != nil {
			return nil, err
		}
		if interleaves {
			n.RowByRow = true
			n.AfterRow = append(n.AfterRow, x)
			x = expr.NewColumn(base+len(returned)+len(n.AfterRow)-1, x.Type(), expr.ColumnLabel(x))
		}
		q.Output = append(q.Output, logical.Column{Expr: x, Name: expr.ColumnLabel(x)})
	}
	with.Columns = len(returned) + len(n.AfterRow)
	b.ctes.HasModifying = true
	search.AddModifyingCTE(b.optimizer, with)
	root := &plan.Query{}
	b.builder.AddQuery(&root.Stage, q)
	return root, nil
}

// columnsIn returns the distinct columns that the expressions reference.
func columnsIn(list []expr.Expr) (columns []expr.Expr) {
	for _, x := range list {
		expr.Walk(x, func(x expr.Expr) bool {
			if c, ok := x.(*expr.Column); ok && !slices.ContainsFunc(columns, func(e expr.Expr) bool { return e.(*expr.Column).Index == c.Index }) {
				columns = append(columns, c)
			}
			return true
		})
	}
	return columns
}
