package bind

import (
	"slices"

	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/planner/plans/logical"
	"github.com/ssmr/ssmr/planner/plans/optimize/core"
	"github.com/ssmr/ssmr/planner/plans/optimize/normalize"
	"github.com/ssmr/ssmr/planner/plans/optimize/search"
	"github.com/ssmr/ssmr/planner/plans/plan"
	"github.com/ssmr/ssmr/planner/semantics/resolve"
	"github.com/ssmr/ssmr/planner/syntax/ast"
)

// CTEBinder binds WITH clauses and the references to their queries.
type CTEBinder struct {
	budget    *resolve.Budget
	names     *Resolver
	queries   *QueryBinder
	Changes   Changes // nil if the binder accepts only queries
	optimizer *core.Planner

	Scope *withScope // the WITH queries in scope, or nil
	// HasModifying is true if WITH contains data-modifying statements. In that case every UPDATE and DELETE finds
	// its rows with a query.
	HasModifying bool
	// varying lists the references so far to rows that can change during one execution: those of a working table or of a
	// correlated query.
	varying []*withQuery
	started int // counts the queries whose binding has started
	rebinds int // grows whenever a reference to a WITH query gives subqueries parameters
	// recursionBarredBy is set while binding a construct in which a recursive self-reference is forbidden. It names
	// that construct for the error message, for example "an outer join". At other times it is empty.
	recursionBarredBy string
	IsMerge           bool             // the WITH clause is the rewritten form of a MERGE
	MergeTarget       *MergeTarget     // nil unless IsMerge is set
	MergeJoin         *MergeSourceJoin // the MERGE source, if it is a join without an alias
}

// withQuery is a WITH query (a common table expression) that names in FROM can resolve to.
type withQuery struct {
	*logical.CTE
	clause  *ast.CTE
	columns *BoundQuery // nil until the query's columns are known
	// scope is the WITH clause that defines the query, and index is its position in that clause. level is the
	// nesting level of the statement that the clause belongs to.
	scope  *withScope
	index  int
	level  *QueryLevel
	number int // position in the order in which binding starts, from 1; 0 until then
	// base is the left operand of the query's UNION, set while the right operand is being bound. If the right
	// operand references the query, the query is recursive.
	base *SelectBuilder
	// selfReferenceErr is the error for a self-reference anywhere other than in the recursive term.
	selfReferenceErr error
	// inRecursiveTerm is true from the first self-reference until the recursive term is fully bound. During that
	// time the query's name denotes the working table, which holds the rows of the previous iteration.
	inRecursiveTerm bool
	selfReferenced  bool // the recursive term has already referenced the query
	// readsWorkingTable is true if the query is part of another query's recursive term, and has its self-reference.
	readsWorkingTable bool
	subqueries        int // the number of the statement's subqueries when the query was bound
	nestingDepth      int // depth of its expressions; see resolve.Budget.CheckNesting
}

// withScope holds the visible queries of one WITH clause.
type withScope struct {
	queries   map[string]*withQuery
	parent    *withScope // the enclosing WITH clause, or nil
	recursive bool
	binding   *withQuery // the query currently being bound, or nil
	// rebound, if not nil, is the query that rebindCTE is binding again. Without RECURSIVE, the queries defined
	// after it are not visible.
	rebound *withQuery
	// ofSelect is true if the clause belongs to a SELECT, which can keep the rows of the queries in scoped. See with_scoped.go.
	ofSelect bool
	scoped   []*logical.CTE
}

func newWithQuery(c *ast.CTE, scope *withScope, place int, l *QueryLevel) *withQuery {
	return &withQuery{CTE: &logical.CTE{Name: c.Name, Hint: c.Materialized}, clause: c, scope: scope, index: place, level: l}
}

// find returns the visible WITH query with the given name, or nil if there is none.
func (s *withScope) find(name string) *withQuery {
	for ; s != nil; s = s.parent {
		switch q := s.queries[name]; {
		case q == nil:
		case s.rebound != nil && s.recursive && q.index == s.rebound.index:
			return s.rebound
		case s.rebound == nil || s.recursive || q.index < s.rebound.index:
			return q
		}
	}
	return nil
}

// RestoreScope leaves the scope of a WITH clause by restoring the enclosing one.
func (b *CTEBinder) RestoreScope(around *withScope) { b.Scope = around }

// WithClause binds a WITH clause. Its queries have the same nesting level as the statement that the clause belongs
// to. owner is that statement if it is a SELECT, and otherwise nil.
func (b *CTEBinder) WithClause(w *ast.With, l *QueryLevel, owner *SelectBuilder) error {
	scope := &withScope{queries: make(map[string]*withQuery, len(w.Tables)), parent: b.Scope, recursive: w.Recursive}
	b.Scope = scope
	if owner != nil {
		scope.ofSelect = true
		owner.with = scope
	}
	list, names := make([]*withQuery, len(w.Tables)), make(map[string]bool, len(w.Tables))
	for i := range w.Tables {
		c := &w.Tables[i]
		if names[c.Name] {
			return pgerror.New(pgerror.DuplicateAlias, "WITH query name %q specified more than once", c.Name).At(c.Position())
		}
		if names[c.Name], list[i] = true, newWithQuery(c, scope, i, l); w.Recursive {
			scope.queries[c.Name] = list[i] // with RECURSIVE, every query can reference all of them
		}
	}
	for _, q := range list {
		if err := b.bindCTE(q); err != nil {
			return err
		}
		scope.queries[q.Name] = q
	}
	return nil
}

// bindCTE binds a WITH query, unless a forward reference has already caused it to be bound.
func (b *CTEBinder) bindCTE(q *withQuery) error {
	if q.number > 0 {
		return nil
	}
	b.started++
	q.number = b.started
	with, binding := b.Scope, q.scope.binding
	b.Scope, q.scope.binding = q.scope, q
	defer func() { b.Scope, q.scope.binding = with, binding }()
	var err error
	if ChangesData(*q.clause) {
		q.nestingDepth, err = b.budget.MeasureNesting(func() error { return b.bindModifyingCTE(q) })
		return err
	}
	uses, first := q.level.uses(), len(b.varying)
	if q.nestingDepth, err = b.budget.MeasureNesting(func() error { return b.bindSelectCTE(q) }); err != nil {
		return err
	}
	// q's own working table and the queries nested in q vary only while q runs, so q has the same result each time.
	outside := slices.DeleteFunc(b.varying[first:], func(read *withQuery) bool { return read.number >= q.number })
	b.varying = b.varying[:first+len(outside)]
	q.Correlated = q.level.uses() != uses || len(outside) > 0
	q.subqueries = b.optimizer.SubqueryCount()
	q.Volatile = normalize.IsVolatileCTE(b.optimizer, q.CTE)
	q.HasEffect = normalize.HasEffect(b.optimizer, q.Query) || normalize.HasEffect(b.optimizer, q.Base) || normalize.HasEffect(b.optimizer, q.Step)
	q.readsWorkingTable = slices.ContainsFunc(outside, func(read *withQuery) bool { return read.inRecursiveTerm })
	return nil
}

// ChangesData reports whether a WITH query is not a SELECT.
func ChangesData(c ast.CTE) bool {
	_, reads := c.Query.(*ast.Select)
	return !reads
}

// countReference counts a reference to q from outside its definition. If q is inlined at several references, the optimizer could
// turn a subquery into a join in one of them, and keep it in another. That includes the subqueries of the WITH queries that q reads.
func (b *CTEBinder) countReference(q *withQuery) {
	q.References++
	if q.References == 2 && (q.Hint == ast.MaterializedNever || q.Correlated) {
		for number := range min(q.subqueries, b.optimizer.SubqueryCount()) {
			b.optimizer.MarkSubqueryRepeated(number)
		}
	}
}

// bindModifyingCTE binds an INSERT, UPDATE or DELETE in a WITH clause.
func (b *CTEBinder) bindModifyingCTE(q *withQuery) error {
	c := q.clause
	q.selfReferenceErr = pgerror.New(pgerror.InvalidRecursion, "recursive query %q must not contain data-modifying statements", c.Name).At(c.Position())
	switch {
	case q.level != nil:
		return pgerror.New(pgerror.FeatureNotSupported, "WITH clause containing a data-modifying statement must be at the top level").At(c.Position())
	case b.names.Stored != nil && !b.names.Stored.InRoutine:
		return pgerror.New(pgerror.FeatureNotSupported, "views must not contain data-modifying statements in WITH")
	}
	b.HasModifying = true
	var p *plan.Plan
	var err error
	switch c.Query.(type) {
	case *ast.Insert, *ast.Update, *ast.Delete:
		if b.Changes == nil {
			return pgerror.NotSupported("a data-modifying statement in this query").At(c.Position())
		}
		p, err = b.Changes.Change(c.Query)
	case *ast.Merge:
		err = pgerror.New(pgerror.FeatureNotSupported, "MERGE not supported in WITH query").At(c.Position())
	default:
		err = pgerror.NotSupported("this statement in WITH").At(c.Position())
	}
	if err != nil {
		return err
	}
	q.Change, q.Hint = p.Root, ast.MaterializedDefault
	if err := q.setColumns(BoundQuery{Columns: p.Columns, Domains: p.Domains.WithoutCollations(), Collations: derivationsOf(p.Domains)}); err != nil {
		return err
	}
	search.AddModifyingCTE(b.optimizer, q.CTE)
	return nil
}

// bindSelectCTE binds a read-only WITH query in a single pass. The query is found to be recursive when a
// self-reference is encountered.
func (b *CTEBinder) bindSelectCTE(q *withQuery) error {
	s, l, recursive := q.clause.Query.(*ast.Select), q.level, q.scope.recursive
	if !recursive && (q.clause.Search != nil || q.clause.Cycle != nil) {
		return pgerror.New(pgerror.SyntaxError, "WITH query is not recursive").At(q.clause.Position())
	}
	if recursive {
		if q.selfReferenceErr = recursionFormError(q.clause, s); q.selfReferenceErr == nil {
			return b.bindRecursiveUnion(q, s, l)
		}
	}
	bound, err := b.queries.Query(s, nil, l)
	if err != nil {
		return err
	}
	q.Query = bound.Logical
	return q.setColumns(bound)
}

// recursionFormError returns the error to report if query s references itself. It returns nil if s has a form that
// allows recursion.
func recursionFormError(c *ast.CTE, s *ast.Select) error {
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

// setColumns sets q's columns from the bound query and applies the column aliases of the WITH clause.
func (q *withQuery) setColumns(bound BoundQuery) error {
	if c := q.clause; len(c.Columns) > len(bound.Columns) {
		return pgerror.New(pgerror.InvalidColumnReference, "WITH query %q has %d columns available but %d columns specified",
			c.Name, len(bound.Columns), len(c.Columns)).At(c.Position())
	}
	for i, name := range q.clause.Columns {
		bound.Columns[i].Name = name.Name
	}
	q.columns, q.Columns = &bound, len(bound.Columns)
	return nil
}

// bindRecursiveUnion binds "base UNION [ALL] step" under WITH RECURSIVE. If step does not reference the query, the
// result is an ordinary union.
func (b *CTEBinder) bindRecursiveUnion(q *withQuery, s *ast.Select, l *QueryLevel) error {
	if err := b.budget.CountNode(); err != nil {
		return err
	}
	defer b.RestoreScope(b.Scope)
	q.selfReferenceErr = pgerror.New(pgerror.InvalidRecursion,
		"recursive reference to query %q must not appear within its non-recursive term", q.Name).At(q.clause.Position())
	if s.With != nil {
		if err := b.WithClause(s.With, l, nil); err != nil {
			return err
		}
	}
	left, right, marked := s.Left, s.Right, searchCycleRewriter{q.clause}
	added := marked.names()
	if added != nil {
		left = marked.base(left)
	}
	base, err := b.queries.BuildSelect(left, l)
	if err != nil {
		return marked.translateError(err)
	}
	if added != nil {
		var columns []string
		for _, it := range base.Items[:len(base.Items)-len(added)] {
			columns = append(columns, it.Name)
		}
		if err := marked.check(columns); err != nil {
			return err
		}
		if right, err = marked.step(right, columns); err != nil {
			return err
		}
	}
	around := b.recursionBarredBy
	q.base, b.recursionBarredBy = base, ""
	step, err := b.queries.BuildSelect(right, l)
	q.base, b.recursionBarredBy = nil, around
	if err != nil {
		return err
	}
	if !q.inRecursiveTerm {
		whole := &SelectBuilder{}
		if err := b.queries.combineSetOperands(s, whole, base, step, l); err != nil {
			return err
		}
		if err := ResolveItems(whole, nil); err != nil {
			return err
		}
		bound := whole.Query()
		q.Query = bound.Logical
		return q.setColumns(bound)
	}
	q.inRecursiveTerm = false
	types, err := recursiveColumnTypes(q.clause, *q.columns, step)
	if err != nil {
		return err
	}
	q.All = s.All
	if q.Step, err = b.queries.coerceOutput(step, types, "UNION"); err != nil {
		return err
	}
	return b.queries.exprs.checkRecursiveTerm(q.Step, resultDomains(step.Items), q.columns.Domains)
}

// markRecursive is called at the first self-reference of q. It takes q's column names and types from the
// non-recursive term. It fails if the reference is outside the recursive term.
func (q *withQuery) markRecursive() error {
	if q.base == nil {
		return q.selfReferenceErr
	}
	if err := ResolveItems(q.base, nil); err != nil {
		return err
	}
	base := q.base.Query()
	base.Domains = base.Domains.Flat() // checkRecursiveTerm does not cover the fields of records
	q.Base, q.inRecursiveTerm = base.Logical, true
	return q.setColumns(base)
}

// recursiveColumnTypes returns the column types of a recursive query, which are those of its non-recursive term. It
// fails if the recursive term would change them.
func recursiveColumnTypes(c *ast.CTE, base BoundQuery, step *SelectBuilder) ([]datum.Type, error) {
	if len(base.Columns) != len(step.Items) {
		return nil, pgerror.New(pgerror.SyntaxError, "each UNION query must have the same number of columns")
	}
	types := make([]datum.Type, len(base.Columns))
	for i := range types {
		t, x := base.Columns[i].Type, step.Items[i].X
		overall, err := expr.CommonType([]datum.Type{t, x.Type()}, "UNION")
		if err != nil {
			return nil, resolve.At(err, step.Items[i].at)
		}
		if overall != t && !(t.IsPseudo() && overall.Is(t)) { // all record types match, whatever their fields
			return nil, pgerror.New(pgerror.DatatypeMismatch, "recursive query %q column %d has type %s in non-recursive term but type %s overall",
				c.Name, i+1, t, overall).WithHint("Cast the output of the non-recursive term to the correct type.").At(resolve.StartPosition(base.At[i]))
		}
		types[i] = t
	}
	return types, nil
}

// fromWith binds a name in FROM that refers to a WITH query. It returns nil if no WITH query has that name.
func (b *CTEBinder) fromWith(f *FromClause, e *ast.Table) (logical.Relation, error) {
	if e.Name.Schema != "" || e.Name.Catalog != "" {
		return nil, nil
	}
	q := b.Scope.find(e.Name.Name)
	if q == nil {
		return nil, nil
	}
	if err := b.bindCTE(q); err != nil {
		return nil, err
	}
	if (q.columns == nil || q.inRecursiveTerm) && q.scope.binding != q {
		return nil, pgerror.New(pgerror.FeatureNotSupported, "mutual recursion between WITH items is not implemented").At(q.clause.Position())
	}
	if q.columns == nil {
		if err := q.markRecursive(); err != nil {
			return nil, err
		}
	}
	inSubquery := f.Scope.level.paramOwner() != q.level.paramOwner()
	switch {
	case q.Change != nil && len(q.columns.Columns) == 0:
		return nil, pgerror.New(pgerror.FeatureNotSupported, "WITH query \"%s\" does not have a RETURNING clause", q.Name).At(e.Position())
	case q.inRecursiveTerm && inSubquery:
		return nil, pgerror.New(pgerror.InvalidRecursion, "recursive reference to query %q must not appear within a subquery", q.Name).At(e.Position())
	case q.inRecursiveTerm && b.recursionBarredBy != "":
		return nil, pgerror.New(pgerror.InvalidRecursion, "recursive reference to query %q must not appear within %s", q.Name, b.recursionBarredBy).At(e.Position())
	case q.inRecursiveTerm && q.selfReferenced:
		return nil, pgerror.New(pgerror.InvalidRecursion, "recursive reference to query %q must not appear more than once", q.Name).At(e.Position())
	case q.needsScope(inSubquery):
		b.referenceScoped(q, f)
	case q.Correlated && inSubquery:
		var err error
		if q, err = b.rebindCTE(q, f); err != nil {
			return nil, err
		}
	}
	if err := b.budget.CheckNesting(q.nestingDepth); err != nil {
		return nil, err
	}
	name := q.Name
	if e.Alias != "" {
		name = e.Alias
	}
	r, first := b.queries.queryRelation(name, q.columns)
	if e.Alias != "" {
		r.OriginalName = q.Name
	}
	if err := r.rename(e.Columns, "table"); err != nil {
		return nil, err
	}
	for i := range searchCycleRewriter.names(searchCycleRewriter{q.clause}) { // * in the recursive term omits SEARCH and CYCLE columns
		r.Columns[len(r.Columns)-1-i].hidden = r.Columns[len(r.Columns)-1-i].hidden || q.inRecursiveTerm
	}
	for i := range r.Columns {
		r.Columns[i].hidden = r.Columns[i].hidden || b.IsMerge && isMergeColumn(r.Columns[i].Name)
	}
	if b.MergeJoin != nil && isMergeSource(q.Name) {
		b.MergeJoin.split(f, r)
	}
	if q.selfReferenced = q.inRecursiveTerm; !q.inRecursiveTerm {
		b.countReference(q)
		q.Nested = q.Nested || f.Scope.outer() != (&Scope{level: q.level}).outer()
	}
	f.hasRecursiveRef = f.hasRecursiveRef || q.inRecursiveTerm
	if q.inRecursiveTerm || q.Correlated {
		b.varying = append(b.varying, q)
	}
	return f.add(r, &logical.CTEReference{Base: first, With: q.CTE, Working: q.inRecursiveTerm}), nil
}
