package search

import (
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/planner/plans/logical"
	"github.com/ssmr/ssmr/planner/plans/optimize/core"
	"github.com/ssmr/ssmr/planner/plans/optimize/estimate"
	"github.com/ssmr/ssmr/planner/plans/optimize/normalize"
	"github.com/ssmr/ssmr/planner/plans/optimize/transform"
	"github.com/ssmr/ssmr/planner/plans/plan"
	"github.com/ssmr/ssmr/planner/plans/rule"
)

// If a table has several partitions, none of them can skip the rows of an OFFSET. The query then finds the keys of its page first,
// often from an index alone, and fetches only those rows.

const (
	// minDeepOffset and minOffsetPerRow are the smallest OFFSET, and its smallest ratio to the LIMIT, that pay for a second read.
	minDeepOffset, minOffsetPerRow = 500, 8
	// minOmittedColumns is the number of columns that the first read must save.
	minOmittedColumns = 2
)

// withPageOfKeys returns q as a join of t with the keys of its page, or nil if that does not pay. q must read only t, and the
// partitions must be able to evaluate all its expressions.
func withPageOfKeys(p *core.Planner, q *logical.Select, t *logical.Table) (*logical.Select, error) {
	if !hasDeepOffset(p, q, t) {
		return nil, nil
	}
	page := &logical.Select{From: t, Where: q.Where, Limit: q.Limit}
	sent, used := map[int]bool{}, map[int]bool{}
	for _, c := range t.Table.PrimaryKey {
		column := t.Table.Columns[c]
		if !column.NotNull || column.GroupCopy { // the join would lose the rows of the default placement group
			return nil, nil
		}
		page.Output = append(page.Output, logical.Column{Expr: expr.NewColumn(t.Base+c, column.Type, column.Name), Name: column.Name})
		sent[t.Base+c], used[t.Base+c] = true, true
	}
	for _, k := range q.Order {
		k.Column, k.Expr = -1, sortExpr(q, k)
		page.Order = append(page.Order, k)
		expr.Columns(k.Expr, sent)
		expr.Columns(k.Expr, used)
	}
	for _, c := range q.Output {
		expr.Columns(c.Expr, used)
	}
	if len(used) < len(sent)+rule.Threshold(p.Rules, minOmittedColumns, 1) || !p.Rules.Apply(rule.PageOfKeys) {
		return nil, nil
	}
	rows := *t
	rows.Base = p.NewColumnIDs(len(t.Table.Columns) + len(catalog.SystemColumns))
	keys := &logical.Subquery{Base: p.NewColumnIDs(len(page.Output)), Query: page}
	var on []expr.Expr
	for i, c := range t.Table.PrimaryKey {
		column := page.Output[i].Expr.(*expr.Column)
		equal, err := expr.NewOperator("=", column.At(rows.Base+c), column.At(keys.Base+i))
		if err != nil {
			return nil, err
		}
		on = append(on, equal)
	}
	out, err := q.RenumberColumns(p.Folder.Interrupt, func(id logical.ColumnID) int { return id - t.Base + rows.Base })
	if err != nil {
		return nil, err
	}
	join := &logical.Join{Kind: plan.InnerJoin, Left: keys, Right: &rows}
	out.From, out.Where, out.Limit = join, nil, nil
	join.On, err = expr.NewAnd(on...)
	return out, err
}

// hasDeepOffset reports whether q skips many rows of several partitions, whose output has neither errors nor effects.
func hasDeepOffset(p *core.Planner, q *logical.Select, t *logical.Table) bool {
	l := q.Limit
	isPage := l != nil && l.Offset != nil && l.Count != nil && !l.WithTies && len(q.Order) > 0
	returnsTableRows := !q.Grouped && !q.Distinct && len(q.On) == 0 && !q.SecurityBarrier && t.Lock == nil
	isSpread := !t.Table.InSchemaGroup() && !t.Table.Placement.Replicated && !t.Table.ID.HoldsCopies()
	if !isPage || !returnsTableRows || !isSpread || !p.Rules.Enabled(rule.PageOfKeys) {
		return false
	}
	offset, count := estimate.LimitRows(p, &plan.Limit{Count: l.Offset}), estimate.LimitRows(p, &plan.Limit{Count: l.Count})
	if offset < rule.Threshold(p.Rules, max(minDeepOffset, minOffsetPerRow*count), 2) {
		return false
	}
	isUnsafe := func(c logical.Column) bool { return normalize.MayFailOrChange(p, c.Expr) }
	guard := t.RowSecurityFilter
	if slices.ContainsFunc(q.Output, isUnsafe) || normalize.IsVolatileQuery(q) || guard != nil && (expr.HasSubquery(guard) || normalize.ExprMayChange(p, guard)) {
		return false
	}
	s, err := (&joinPlanner{Joins: transform.NewJoins(p, q)}).scanOf(t, q.Where)
	return err == nil && !s.Access.SinglePartition() && !s.Access.InOneGroup() && !s.Access.IsPointLookup() // an error recurs
}
