package bind

// A query of WITH that knows an outer row has that row's values as parameters of the query that it belongs to. A
// subquery that names it must have them as its own, or it would be taken for one that is the same for all rows.

// maxBoundAgain bounds the expressions that are bound anew: they can double with each query of a short statement.
const maxBoundAgain = 1 << 15

// bindAgain binds such a query anew where a subquery names it. Names mean what they do where it was written.
func (b *Binder) bindAgain(q *withQuery, f *source) (*withQuery, error) {
	written := (&Scope{level: q.level}).outer()
	for s := f.scope.outer(); s != nil && s != written; s = s.outer() {
		if !s.skipped {
			s.skipped = true
			defer func() { s.skipped = false }()
		}
	}
	defer func(was bool) { b.bindsAgain = was }(b.bindsAgain)
	b.bindsAgain = true
	b.copiesOfWith++
	scope := *q.scope
	copied := newWithQuery(q.clause, &scope, q.place, f.beside())
	scope.again = copied
	if err := b.withMember(copied); err != nil {
		return nil, err
	}
	copied.Dependent = true
	return copied, nil
}
