package bind

// A query of WITH that knows an outer row has that row's values as parameters of the query that it belongs to. A
// subquery that names it must have them as its own, or it would be taken for one that is the same for all rows.

// bindAgain binds such a query anew where a subquery names it. Names mean what they do where it was written.
func (b *Binder) bindAgain(q *withQuery, f *source) (*withQuery, error) {
	written := (&Scope{level: q.level}).outer()
	for s := f.scope.outer(); s != nil && s != written; s = s.outer() {
		if !s.skipped {
			s.skipped = true
			defer func() { s.skipped = false }()
		}
	}
	scope := *q.scope
	copied := newWithQuery(q.clause, &scope, q.place, f.beside())
	scope.again = copied
	if err := b.withMember(copied); err != nil {
		return nil, err
	}
	copied.Dependent = true
	b.boundAgain++
	return copied, nil
}
