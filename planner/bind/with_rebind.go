package bind

// A correlated WITH query receives the outer row's values as parameters of the query that the WITH clause belongs
// to. A subquery that references the WITH query needs those values as its own parameters. Otherwise it would be
// mistaken for an uncorrelated subquery.

// rebindCTE binds a copy of the correlated WITH query q inside the subquery that references it. Names in q still
// resolve as they do at its definition.
func (b *cteBinder) rebindCTE(q *withQuery, f *fromClause) (*withQuery, error) {
	written := (&Scope{level: q.level}).outer()
	for s := f.scope.outer(); s != nil && s != written; s = s.outer() {
		if !s.skipped {
			s.skipped = true
			defer func() { s.skipped = false }()
		}
	}
	defer b.budget.startRebinding()()
	b.rebinds++
	scope := *q.scope
	copied := newWithQuery(q.clause, &scope, q.index, f.nonLateralLevel())
	scope.rebound = copied
	if err := b.bindCTE(copied); err != nil {
		return nil, err
	}
	copied.Correlated = true
	return copied, nil
}
