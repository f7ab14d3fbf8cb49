package bind

// A correlated WITH query reads the outer row through parameters. Those parameters belong to the query that has the
// WITH clause. If a subquery references the WITH query, the subquery needs parameters of its own for the same
// values, or it would be mistaken for an uncorrelated subquery. The WITH query is therefore bound again inside that
// subquery.

// rebindCTE binds a copy of the correlated WITH query q inside the subquery that references it. Names in q still
// resolve as they do at its definition.
func (b *CTEBinder) rebindCTE(q *withQuery, f *FromClause) (*withQuery, error) {
	written := (&Scope{level: q.level}).outer()
	for s := f.Scope.outer(); s != nil && s != written; s = s.outer() {
		if !s.skipped {
			s.skipped = true
			defer func() { s.skipped = false }()
		}
	}
	defer b.budget.StartRebinding()()
	b.rebinds++
	scope := *q.scope
	copied := newWithQuery(q.clause, &scope, q.index, f.nonLateralLevel())
	scope.rebound, scope.ofSelect = copied, false
	if err := b.bindCTE(copied); err != nil {
		return nil, err
	}
	copied.Correlated = true
	return copied, nil
}
