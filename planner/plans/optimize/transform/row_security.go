package transform

import (
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/planner/plans/logical"
	"github.com/ssmr/ssmr/planner/plans/optimize/normalize"
	"github.com/ssmr/ssmr/planner/plans/plan"
)

// The terms of a row security filter that partitions can evaluate stay with the scan. The other terms become the WHERE clause
// of a security barrier around the table, and are planned like any condition: a membership test becomes a semi-join, for
// example. Rows are locked above the barrier, after all conditions of the statement.

// FiltersOnCoordinator reports whether a row security filter, which may be nil, has a term that partitions cannot evaluate.
func FiltersOnCoordinator(filter expr.Expr) bool {
	return filter != nil && slices.ContainsFunc(FilterTerms(filter), func(x expr.Expr) bool { return !normalize.CanPushDown(x) })
}

// FilterTerms is like conjuncts for a filter that is not normalized.
func FilterTerms(filter expr.Expr) (terms []expr.Expr) {
	and, ok := filter.(*expr.And)
	if !ok {
		return []expr.Expr{filter}
	}
	for _, x := range and.Args {
		terms = append(terms, FilterTerms(x)...)
	}
	return terms
}

// SplitFilter divides a filter into the terms that partitions can evaluate and the others. The filter and both
// results may be nil.
func SplitFilter(filter expr.Expr) (pushed, kept expr.Expr, err error) {
	if !FiltersOnCoordinator(filter) {
		return filter, nil, nil
	}
	if terms := slices.DeleteFunc(FilterTerms(filter), func(x expr.Expr) bool { return !normalize.CanPushDown(x) }); len(terms) > 0 {
		if pushed, err = expr.NewAnd(terms...); err != nil {
			return nil, nil, err
		}
	}
	kept, err = expr.NewAnd(slices.DeleteFunc(FilterTerms(filter), normalize.CanPushDown)...)
	return pushed, kept, err
}

// addSecuredTable adds the barrier around t as a leaf, whose columns replace those of t.
func (j *Joins) addSecuredTable(t *logical.Table) (Node, error) {
	pushed, kept, err := SplitFilter(t.RowSecurityFilter)
	if err != nil {
		return nil, err
	}
	inner := *t
	inner.RowSecurityFilter, inner.Lock = pushed, nil
	q := &logical.Select{From: &inner, SecurityBarrier: true}
	if q.Where, err = expr.MapColumns(kept, func(i int) int { return t.Base + i }); err != nil {
		return nil, err
	}
	columns := slices.Concat(t.Table.Columns, catalog.SystemColumns[:])
	barrier := &logical.Subquery{Base: j.Planner.NewColumnIDs(len(columns) + 1), Query: q}
	stored := plan.StoredIn{Table: t.Table}
	for i, c := range columns {
		var x expr.Expr = expr.NewColumn(t.Base+i, c.Type, c.Name)
		if c.Dropped {
			x = expr.NewConst(datum.Null, c.Type)
		}
		q.Output = append(q.Output, logical.Column{Expr: x, Name: c.Name})
		j.columns[t.Base+i] = expr.NewColumn(barrier.Base+i, c.Type, c.Name)
		stored.Positions = append(stored.Positions, i)
	}
	if t.Lock != nil {
		q.Output = append(q.Output, logical.Column{Expr: expr.NewConst(datum.NewInt(int64(t.Table.OID)), datum.OID), Name: "tableoid"})
		barrier.Locks = &logical.RowLocks{Lock: t.Lock, Tables: []plan.StoredIn{stored},
			TableOID: len(columns), Revision: len(t.Table.Columns) + catalog.RevisionColumn}
	}
	return j.addLeaf(barrier, barrier.Base)
}
