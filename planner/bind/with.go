package bind

import (
	"github.com/ssmr/ssmr/internal/datum"
	"github.com/ssmr/ssmr/internal/expr"
	"github.com/ssmr/ssmr/internal/pgerror"
	"github.com/ssmr/ssmr/planner/ast"
	"github.com/ssmr/ssmr/planner/logical"
	"github.com/ssmr/ssmr/planner/plan"
)

// withQuery is a query of WITH that names can mean.
type withQuery struct {
	*logical.With
	clause  *ast.CTE
	columns *query // nil while it is not known which columns it has
	// scope is that of its WITH, place its number there, and level that of the query with the WITH.
	scope *withScope
	place int
	level *level
	begun bool // to be bound
	// base is the first side of a UNION whose second side is being bound: that may refer to the query,
	// which makes it recursive.
	base *selection
	// misplaced is the error of any other reference to the query within itself.
	misplaced error
	// working says that the second side is bound and has referred to the query: the name means the
	// rows that came last.
	working bool
	again   bool // it has
	levels  int  // of its expressions; see Binder.nest
}

// withScope holds the queries of one WITH clause that names can mean.
type withScope struct {
	queries   map[string]*withQuery
	around    *withScope // of the queries around; nil: none
	recursive bool
	binding   *withQuery // the one that is being bound; nil: none
	// again, if not nil, is the query that is bound anew (see bindAgain). Without RECURSIVE it does not know those behind it.
	again *withQuery
}

func newWithQuery(c *ast.CTE, scope *withScope, place int, l *level) *withQuery {
	return &withQuery{With: &logical.With{Name: c.Name, Hint: c.Materialized}, clause: c, scope: scope, place: place, level: l}
}

// Find returns the query that a name means; nil where it means none.
func (s *withScope) find(name string) *withQuery {
	for ; s != nil; s = s.around {
		switch q := s.queries[name]; {
		case q == nil:
		case s.again != nil && s.recursive && q.place == s.again.place:
			return s.again
		case s.again == nil || s.recursive || q.place < s.again.place:
			return q
		}
	}
	return nil
}

// restoreWith ends what a WITH clause makes known.
func (b *Binder) restoreWith(around *withScope) { b.with = around }

// withClause binds WITH. Its queries stand at the level of the one that it belongs to.
func (b *Binder) withClause(w *ast.With, l *level) error {
	scope := &withScope{queries: make(map[string]*withQuery, len(w.Tables)), around: b.with, recursive: w.Recursive}
	b.with = scope
	list, names := make([]*withQuery, len(w.Tables)), make(map[string]bool, len(w.Tables))
	for i := range w.Tables {
		c := &w.Tables[i]
		if names[c.Name] {
			return pgerror.New(pgerror.DuplicateAlias, "WITH query name %q specified more than once", c.Name).At(c.Position())
		}
		if names[c.Name], list[i] = true, newWithQuery(c, scope, i, l); w.Recursive {
			scope.queries[c.Name] = list[i] // each can name all, and itself
		}
	}
	for _, q := range list {
		if err := b.withMember(q); err != nil {
			return err
		}
		scope.queries[q.Name] = q
	}
	return nil
}

// withMember binds a query or statement of WITH, unless one before it has named it.
func (b *Binder) withMember(q *withQuery) error {
	if q.begun {
		return nil
	}
	q.begun = true
	with, binding := b.with, q.scope.binding
	b.with, q.scope.binding = q.scope, q
	defer func() { b.with, q.scope.binding = with, binding }()
	var err error
	if changesData(*q.clause) {
		q.levels, err = b.levelsOf(func() error { return b.withChange(q) })
		return err
	}
	uses, steps := q.level.uses(), b.steps
	q.levels, err = b.levelsOf(func() error { return b.withOne(q) })
	q.Dependent = q.level.uses() != uses || b.steps != steps
	return err
}

func changesData(c ast.CTE) bool {
	_, reads := c.Query.(*ast.Select)
	return !reads
}

// withChange binds an INSERT, UPDATE or DELETE of WITH.
func (b *Binder) withChange(q *withQuery) error {
	c := q.clause
	q.misplaced = pgerror.New(pgerror.InvalidRecursion, "recursive query %q must not contain data-modifying statements", c.Name).At(c.Position())
	switch {
	case q.level != nil:
		return pgerror.New(pgerror.FeatureNotSupported, "WITH clause containing a data-modifying statement must be at the top level").At(c.Position())
	case b.naming != nil:
		return pgerror.New(pgerror.FeatureNotSupported, "views must not contain data-modifying statements in WITH")
	}
	b.changes = true
	var p *plan.Plan
	var err error
	switch s := c.Query.(type) {
	case *ast.Insert:
		p, err = b.insert(s)
	case *ast.Update:
		p, err = b.update(s)
	case *ast.Delete:
		p, err = b.delete(s)
	case *ast.Merge:
		err = pgerror.New(pgerror.FeatureNotSupported, "MERGE not supported in WITH query").At(c.Position())
	default:
		err = pgerror.NotSupported("this statement in WITH").At(c.Position())
	}
	if err != nil {
		return err
	}
	q.Change, q.Hint = p.Root, ast.MaterializedDefault
	if err := q.named(query{columns: p.Columns}); err != nil {
		return err
	}
	b.optimizer.Change(q.With)
	return nil
}

// withOne binds one query of WITH. Each part of it is bound once: whether a query is recursive is known
// when a reference to it is met.
func (b *Binder) withOne(q *withQuery) error {
	s, l, recursive := q.clause.Query.(*ast.Select), q.level, q.scope.recursive
	if !recursive && (q.clause.Search != nil || q.clause.Cycle != nil) {
		return pgerror.New(pgerror.SyntaxError, "WITH query is not recursive").At(q.clause.Position())
	}
	if recursive {
		if q.misplaced = notRecursive(q.clause, s); q.misplaced == nil {
			return b.perhapsRecursive(q, s, l)
		}
	}
	bound, err := b.query(s, nil, l)
	if err != nil {
		return err
	}
	q.Query = bound.meaning
	return q.named(bound)
}

// notRecursive says why a query cannot refer to itself; nil: its second side can.
func notRecursive(c *ast.CTE, s *ast.Select) error {
	if s.Op != ast.Union {
		return pgerror.New(pgerror.InvalidRecursion,
			"recursive query %q does not have the form non-recursive-term UNION [ALL] recursive-term", c.Name).At(c.Position())
	}
	for _, clause := range []struct {
		there bool
		what  string
	}{{len(s.OrderBy) > 0, "ORDER BY"}, {s.Offset != nil, "OFFSET"}, {s.Limit != nil, "LIMIT"}, {len(s.Locking) > 0, "FOR UPDATE/SHARE"}} {
		if clause.there {
			return pgerror.New(pgerror.FeatureNotSupported, "%s in a recursive query is not implemented", clause.what).At(s.Position())
		}
	}
	return nil
}

// Named gives the columns the names of the clause.
func (q *withQuery) named(bound query) error {
	if c := q.clause; len(c.Columns) > len(bound.columns) {
		return pgerror.New(pgerror.InvalidColumnReference, "WITH query %q has %d columns available but %d columns specified",
			c.Name, len(bound.columns), len(c.Columns)).At(c.Position())
	}
	for i, name := range q.clause.Columns {
		bound.columns[i].Name = name.Name
	}
	q.columns, q.Columns = &bound, len(bound.columns)
	return nil
}

// perhapsRecursive binds base UNION [ALL] step, which is recursive if the step refers to the query.
func (b *Binder) perhapsRecursive(q *withQuery, s *ast.Select, l *level) error {
	if err := b.step(); err != nil {
		return err
	}
	defer b.restoreWith(b.with)
	q.misplaced = pgerror.New(pgerror.InvalidRecursion,
		"recursive reference to query %q must not appear within its non-recursive term", q.Name).At(q.clause.Position())
	if s.With != nil {
		if err := b.withClause(s.With, l); err != nil {
			return err
		}
	}
	left, right, marked := s.Left, s.Right, marks{q.clause}
	added := marked.names()
	if added != nil {
		left = marked.base(left)
	}
	base, err := b.selection(left, l)
	if err != nil {
		return marked.missing(err)
	}
	if added != nil {
		var columns []string
		for _, it := range base.items[:len(base.items)-len(added)] {
			columns = append(columns, it.name)
		}
		if err := marked.check(columns); err != nil {
			return err
		}
		if right, err = marked.step(right, columns); err != nil {
			return err
		}
	}
	around := b.unrecursive
	q.base, b.unrecursive = base, ""
	step, err := b.selection(right, l)
	q.base, b.unrecursive = nil, around
	if err != nil {
		return err
	}
	if !q.working {
		whole := &selection{}
		if err := b.combine(s, whole, base, step, l); err != nil {
			return err
		}
		if err := resolveItems(whole, nil); err != nil {
			return err
		}
		bound := whole.query()
		q.Query = bound.meaning
		return q.named(bound)
	}
	q.working = false
	types, err := stepTypes(q.clause, *q.columns, step)
	if err != nil {
		return err
	}
	q.All = s.All
	q.Step, err = b.typed(step, types, "UNION")
	return err
}

// recur makes a query recursive, whose second side refers to it.
func (q *withQuery) recur() error {
	if q.base == nil {
		return q.misplaced
	}
	if err := resolveItems(q.base, nil); err != nil {
		return err
	}
	base := q.base.query()
	q.Base, q.working = base.meaning, true
	return q.named(base)
}

// stepTypes are the types of a recursive query, which are those of its base.
func stepTypes(c *ast.CTE, base query, step *selection) ([]datum.Type, error) {
	if len(base.columns) != len(step.items) {
		return nil, pgerror.New(pgerror.SyntaxError, "each UNION query must have the same number of columns")
	}
	types := make([]datum.Type, len(base.columns))
	for i := range types {
		t, x := base.columns[i].Type, step.items[i].x
		overall, err := expr.CommonType([]datum.Type{t, x.Type()}, "UNION")
		if err != nil {
			return nil, At(err, step.items[i].at)
		}
		if overall != t && !(t.IsPseudo() && overall.Is(t)) { // rows have one type, whatever their fields
			return nil, pgerror.New(pgerror.DatatypeMismatch, "recursive query %q column %d has type %s in non-recursive term but type %s overall",
				c.Name, i+1, t, overall).WithHint("Cast the output of the non-recursive term to the correct type.").At(start(base.at[i]))
		}
		types[i] = t
	}
	return types, nil
}

// fromWith binds a name in FROM that means a query of WITH; nil where it means none.
func (b *Binder) fromWith(f *source, e *ast.Table) (logical.Relation, error) {
	if e.Name.Schema != "" || e.Name.Catalog != "" {
		return nil, nil
	}
	q := b.with.find(e.Name.Name)
	if q == nil {
		return nil, nil
	}
	if err := b.withMember(q); err != nil {
		return nil, err
	}
	if (q.columns == nil || q.working) && q.scope.binding != q {
		return nil, pgerror.New(pgerror.FeatureNotSupported, "mutual recursion between WITH items is not implemented").At(q.clause.Position())
	}
	if q.columns == nil {
		if err := q.recur(); err != nil {
			return nil, err
		}
	}
	switch {
	case q.Change != nil && len(q.columns.columns) == 0:
		return nil, pgerror.New(pgerror.FeatureNotSupported, "WITH query \"%s\" does not have a RETURNING clause", q.Name).At(e.Position())
	case q.working && f.scope.level.frame() != q.level.frame():
		return nil, pgerror.New(pgerror.InvalidRecursion, "recursive reference to query %q must not appear within a subquery", q.Name).At(e.Position())
	case q.working && b.unrecursive != "":
		return nil, pgerror.New(pgerror.InvalidRecursion, "recursive reference to query %q must not appear within %s", q.Name, b.unrecursive).At(e.Position())
	case q.working && q.again:
		return nil, pgerror.New(pgerror.InvalidRecursion, "recursive reference to query %q must not appear more than once", q.Name).At(e.Position())
	case q.Dependent && f.scope.level.frame() != q.level.frame():
		var err error
		if q, err = b.bindAgain(q, f); err != nil {
			return nil, err
		}
	}
	if err := b.nest(q.levels); err != nil {
		return nil, err
	}
	name := q.Name
	if e.Alias != "" {
		name = e.Alias
	}
	r, first := b.queryRelation(name, q.columns)
	if e.Alias != "" {
		r.hiddenBy = q.Name
	}
	if err := r.rename(e.Columns, "table"); err != nil {
		return nil, err
	}
	for i := range marks.names(marks{q.clause}) { // they are not among those of the step's *
		r.columns[len(r.columns)-1-i].hidden = r.columns[len(r.columns)-1-i].hidden || q.working
	}
	for i := range r.columns {
		r.columns[i].hidden = r.columns[i].hidden || b.merging && isMergeColumn(r.columns[i].name)
	}
	if b.mergeJoin != nil && (q.Name == mergeRows || q.Name == mergeNew) {
		b.mergeJoin.split(f, r)
	}
	if q.again = q.working; !q.working {
		q.References++
	}
	f.working = f.working || q.working
	if q.working || q.Dependent {
		b.steps++
	}
	return f.add(r, &logical.Reference{Base: first, With: q.With, Working: q.working}), nil
}
