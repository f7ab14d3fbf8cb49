package bind

import (
	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/planner/plans/logical"
	"github.com/ssmr/ssmr/planner/semantics/resolve"
)

// outerSort describes an ORDER BY that an enclosing query executes. It is needed if a sort key is computed from an
// output column that must not be evaluated twice, or that DISTINCT has to see first.
type outerSort struct {
	base logical.ColumnID // the first column of the inner query
	// keys holds, for each key of ORDER BY, its expression over the columns of the inner query. A key that is not an
	// output column adds a column after those.
	keys []expr.Expr
}

// collateOrder makes ORDER BY compare sort keys for the strings whose collation does not order by bytes.
func (b *QueryBinder) collateOrder(sel *SelectBuilder) error {
	collations := &b.exprs.collations
	keys, outside := make([]expr.Expr, len(sel.order)), false
	for i := range sel.order {
		k := &sel.order[i]
		x := k.expr(sel)
		key, err := collations.sortKey(k.collation, x)
		if err != nil {
			return resolve.At(err, k.at)
		}
		if key != x {
			keys[i] = key
			outside = outside || k.item >= 0 && (sel.distinct || expr.VolatilityOf(x) == expr.Volatile || expr.HasSubquery(x))
		}
	}
	if outside && len(sel.distinctOn) == 0 {
		return b.sortOutside(sel)
	}
	for i, key := range keys {
		if key == nil {
			continue
		}
		k := &sel.order[i]
		x := k.expr(sel)
		b.exprs.Subqueries.MarkRepeated(x)
		for n, on := range sel.distinctOn {
			if expr.Same(on, x) {
				sel.distinctOn[n] = key
			}
		}
		k.item, k.x = -1, key
	}
	return nil
}

func (b *QueryBinder) sortOutside(sel *SelectBuilder) error {
	s := &outerSort{base: b.optimizer.NewColumnIDs(len(sel.Items) + len(sel.order))}
	extra := len(sel.Items)
	for _, k := range sel.order {
		x, at := k.expr(sel), k.item
		if at < 0 {
			at, extra = extra, extra+1
		}
		key, err := b.exprs.collations.sortKey(k.collation, expr.NewColumn(s.base+at, x.Type(), expr.ColumnLabel(x)))
		if err != nil {
			return resolve.At(err, k.at)
		}
		s.keys = append(s.keys, key)
	}
	sel.outerSort = s
	return nil
}

// toLogical converts sel to a query that sorts and limits the result of the rest of sel.
func (s *outerSort) toLogical(sel *SelectBuilder) *logical.Select {
	inner, q := *sel, &logical.Select{Limit: sel.limit}
	inner.outerSort, inner.order, inner.limit = nil, nil, nil
	inner.Items = inner.Items[:len(inner.Items):len(inner.Items)]
	for i, it := range sel.Items {
		q.Output = append(q.Output, logical.Column{Expr: expr.NewColumn(s.base+i, it.X.Type(), it.Name), Name: it.Name})
	}
	for i, k := range sel.order {
		if k.item < 0 {
			inner.Items = append(inner.Items, OutputColumn{X: k.x, Name: expr.ColumnLabel(k.x)})
		}
		q.Order = append(q.Order, logical.SortKey{Column: -1, Expr: s.keys[i], Descending: k.descending, NullsFirst: k.nullsFirst})
	}
	q.From = &logical.Subquery{Base: s.base, Query: inner.clausesToLogical()}
	return q
}
