package bind

import (
	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/planner/plans/logical"
)

// A correlated WITH query usually runs separately for each reference. That is wrong if it is volatile, because the references
// would see different rows. It is impossible if a subquery references a WITH query that reads a working table. Such a query is
// scoped instead: it runs once for each run of the SELECT that has the WITH clause, and all references read the stored rows.

// needsScope reports whether a reference to q must read stored rows. inSubquery is true if the reference is in a subquery of
// the SELECT that defines q.
func (q *withQuery) needsScope(inSubquery bool) bool {
	return q.Correlated && q.scope.ofSelect && (q.Volatile || q.readsWorkingTable && inSubquery)
}

// referenceScoped makes q scoped, and prepares its reference in f. Each subquery around the reference gets a parameter, so that it
// counts as correlated and does not keep its result from one run of the SELECT to the next.
func (b *CTEBinder) referenceScoped(q *withQuery, f *FromClause) {
	if !q.Scoped {
		q.Scoped = true
		q.scope.scoped = append(q.scope.scoped, q.CTE)
	}
	const noParam = -1
	written := (&Scope{level: q.level}).outer()
	for s := f.Scope; s.outer() != nil && s.outer() != written; s = s.outer() {
		if refs := s.level.refs; refs != nil && !refs.lateral {
			b.queries.columns.outerParam(refs, outerValue{isParam: true, index: noParam}, expr.NewBool(true))
			b.rebinds++
		}
	}
}

// enclose returns a query with the rows of q, which keeps the rows of the scoped WITH queries while it runs.
func (b *CTEBinder) enclose(q *logical.Select, scoped []*logical.CTE) *logical.Select {
	base := b.optimizer.NewColumnIDs(len(q.Output))
	out := &logical.Select{From: &logical.WithScope{Base: base, With: scoped, Query: q}}
	for i, c := range q.Output {
		out.Output = append(out.Output, logical.Column{Expr: expr.NewColumn(base+i, c.Expr.Type(), c.Name), Name: c.Name})
	}
	return out
}
