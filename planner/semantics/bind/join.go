package bind

import (
	"slices"

	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/planner/plans/logical"
	"github.com/ssmr/ssmr/planner/plans/plan"
	"github.com/ssmr/ssmr/planner/syntax/ast"
)

// join binds a join of two FROM items.
func (b *queryBinder) join(f *fromClause, e *ast.Join) (logical.Relation, error) {
	first := len(f.scope.relations)
	around := b.ctes.recursionBarredBy
	defer func() { b.ctes.recursionBarredBy = around }()
	if e.Kind == ast.RightJoin || e.Kind == ast.FullJoin {
		b.ctes.recursionBarredBy = "an outer join"
	}
	left, err := b.fromItem(f, e.Left)
	if err != nil {
		return nil, err
	}
	if b.ctes.recursionBarredBy = around; e.Kind == ast.LeftJoin || e.Kind == ast.FullJoin {
		b.ctes.recursionBarredBy = "an outer join"
	}
	middle := len(f.scope.relations)
	barred := f.barred
	if e.Kind == ast.RightJoin || e.Kind == ast.FullJoin {
		f.barred = append(f.barred[:len(f.barred):len(f.barred)], f.scope.relations[first:]...)
	}
	right, err := b.fromItem(f, e.Right)
	f.barred = barred
	if err != nil {
		return nil, err
	}
	if err := b.checkDuplicateAliases(f.scope.relations[first:middle], f.scope.relations[middle:]); err != nil {
		return nil, err
	}
	out := &logical.Join{Kind: plan.InnerJoin, Left: left, Right: right}
	switch e.Kind {
	case ast.LeftJoin:
		out.Kind = plan.LeftJoin
	case ast.RightJoin:
		out.Kind, out.Left, out.Right = plan.LeftJoin, right, left
	case ast.FullJoin:
		out.Kind = plan.FullJoin
	}
	u := usingBinder{binder: b, source: f, join: e, left: f.scope.relations[first:middle], right: f.scope.relations[middle:]}
	switch {
	case e.On != nil:
		on := &Scope{relations: f.scope.relations[first:], level: f.scope.level}
		out.On, err = b.exprs.Condition(e.On, "JOIN/ON", &ClauseContext{Name: "JOIN conditions", Scope: on, selectsRows: true})
	case e.Natural || len(e.Using) > 0:
		out.On, err = u.bind()
	}
	if err != nil {
		return nil, err
	}
	for i, r := range f.scope.relations[first:] {
		r.nullable = r.nullable || e.Kind == ast.FullJoin || e.Kind == ast.LeftJoin && first+i >= middle || e.Kind == ast.RightJoin && first+i < middle
		r.noteJoin(out)
	}
	if u.merged != nil {
		if err := b.checkDuplicateAliases(f.scope.relations[first:], []*scopeRelation{u.merged}); err != nil {
			return nil, err
		}
		f.scope.relations = slices.Insert(f.scope.relations, first, u.merged)
		b.names.bindings().noteMerged(e, u.merged)
	}
	if e.Alias == "" {
		return out, nil
	}
	r := &scopeRelation{name: e.Alias, isJoin: true}
	for _, inner := range f.scope.relations[first:] {
		for _, c := range inner.columns {
			if !c.hidden && !c.merged {
				c.label = ""
				r.columns = append(r.columns, c)
			}
		}
	}
	if err := r.rename(e.Columns, "join"); err != nil {
		return nil, err
	}
	f.scope.relations = append(f.scope.relations[:first:first], r)
	return out, nil
}

// noteJoin sets r.inJoin if r is an input of j.
func (r *scopeRelation) noteJoin(j *logical.Join) {
	switch r.rows {
	case j.Left:
		r.inJoin = &j.Left
	case j.Right:
		r.inJoin = &j.Right
	}
}

// usingBinder binds JOIN ... USING and NATURAL JOIN. Each pair of same-named columns is compared for equality and
// merged into one output column.
type usingBinder struct {
	binder      *queryBinder
	source      *fromClause
	join        *ast.Join
	left, right []*scopeRelation
	merged      *scopeRelation // the merged columns, or nil if there are none
}

func (u *usingBinder) bind() (expr.Expr, error) {
	names := u.join.Using
	if u.join.Natural {
		names = u.common()
	}
	if len(names) == 0 {
		return nil, nil
	}
	u.merged = &scopeRelation{name: u.join.UsingAlias, isJoin: true}
	equal := make([]expr.Expr, 0, len(names))
	for i, name := range names {
		u.binder.budget.countMemory(2 * columnBytes)
		if err := u.binder.budget.countNode(); err != nil {
			return nil, err
		}
		if slices.ContainsFunc(names[:i], func(n ast.Ident) bool { return n.Name == name.Name }) {
			return nil, pgerror.New(pgerror.DuplicateColumn, "column name %q appears more than once in USING clause", name.Name)
		}
		l, err := u.column(u.left, name.Name, "left")
		if err != nil {
			return nil, err
		}
		r, err := u.column(u.right, name.Name, "right")
		if err != nil {
			return nil, err
		}
		lx, rx := u.binder.columns.reference(*l, u.join), u.binder.columns.reference(*r, u.join)
		x, err := expr.NewOperator("=", lx, rx)
		if err := firstError(u.binder.exprs.checkImpliedOperator("USING", "=", lx, rx), err); err != nil {
			return nil, At(err, u.join)
		}
		equal = append(equal, x)
		if err := u.merge(l, r, lx, rx); err != nil {
			return nil, err
		}
	}
	return expr.NewAnd(equal...)
}

// common returns the column names that occur on both sides of the join.
func (u *usingBinder) common() []ast.Ident {
	existing := map[string]bool{}
	for _, r := range u.right {
		for _, c := range r.columns {
			existing[c.name] = existing[c.name] || !c.hidden && !c.merged
		}
	}
	var names []ast.Ident
	for _, r := range u.left {
		for _, c := range r.columns {
			if !c.hidden && !c.merged && existing[c.name] {
				names = append(names, ast.Ident{Pos: u.join.Pos, Name: c.name})
			}
		}
	}
	return names
}

// column resolves a column name on one side of the join.
func (u *usingBinder) column(side []*scopeRelation, name, which string) (*scopeColumn, error) {
	var found *scopeColumn
	for _, r := range side {
		for i := range r.columns {
			c := &r.columns[i]
			if c.name != name || c.hidden || c.merged {
				continue
			}
			if found != nil {
				return nil, pgerror.New(pgerror.AmbiguousColumn, "common column name %q appears more than once in %s table", name, which)
			}
			found = c
		}
	}
	if found == nil {
		return nil, pgerror.New(pgerror.UndefinedColumn, "column %q specified in USING clause does not exist in %s table", name, which)
	}
	return found, nil
}

// merge adds the merged output column for l and r. It takes its value from the side that is never null-extended, or
// is COALESCE(l, r) in a full join.
func (u *usingBinder) merge(l, r *scopeColumn, lx, rx expr.Expr) error {
	t, err := expr.CommonType([]datum.Type{lx.Type(), rx.Type()}, "JOIN/USING")
	if err != nil {
		return At(err, u.join)
	}
	if lx, err = expr.Coerce(lx, t, expr.Implicit); err != nil {
		return At(err, u.join)
	}
	if rx, err = expr.Coerce(rx, t, expr.Implicit); err != nil {
		return At(err, u.join)
	}
	c, x := *l, lx
	switch u.join.Kind {
	case ast.RightJoin:
		c, x = *r, rx
	case ast.FullJoin:
		if x, err = expr.NewCoalesce(nil, lx, rx); err != nil {
			return At(err, u.join)
		}
		c.table, c.attr = 0, 0
	}
	if u.join.Kind == ast.FullJoin || x.Type() != c.typ { // the column equals that of neither side
		c.origin = nil
	}
	c.known = l.known.Or(r.known)
	c.x, c.typ, c.label, c.ownName = x, x.Type(), "", ""
	l.merged, r.merged = true, true
	u.merged.columns = append(u.merged.columns, c)
	return nil
}
