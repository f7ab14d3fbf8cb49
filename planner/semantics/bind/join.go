package bind

import (
	"cmp"
	"slices"

	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/planner/plans/logical"
	"github.com/ssmr/ssmr/planner/plans/plan"
	"github.com/ssmr/ssmr/planner/semantics/resolve"
	"github.com/ssmr/ssmr/planner/syntax/ast"
)

// join binds a join of two FROM items.
func (b *QueryBinder) join(f *FromClause, e *ast.Join) (logical.Relation, error) {
	first := len(f.Scope.Relations)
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
	middle := len(f.Scope.Relations)
	barred := f.barred
	if e.Kind == ast.RightJoin || e.Kind == ast.FullJoin {
		f.barred = append(f.barred[:len(f.barred):len(f.barred)], f.Scope.Relations[first:]...)
	}
	right, err := b.fromItem(f, e.Right)
	f.barred = barred
	if err != nil {
		return nil, err
	}
	if err := b.CheckDuplicateAliases(f.Scope.Relations[first:middle], f.Scope.Relations[middle:]); err != nil {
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
	u := usingBinder{binder: b, source: f, join: e, left: f.Scope.Relations[first:middle], right: f.Scope.Relations[middle:]}
	switch {
	case e.On != nil:
		on := &Scope{Relations: f.Scope.Relations[first:], level: f.Scope.level}
		out.On, err = b.exprs.Condition(e.On, "JOIN/ON", &ClauseContext{Name: "JOIN conditions", Scope: on, SelectsRows: true})
	case e.Natural || len(e.Using) > 0:
		out.On, err = u.bind()
	}
	if err != nil {
		return nil, err
	}
	for i, r := range f.Scope.Relations[first:] {
		r.nullable = r.nullable || e.Kind == ast.FullJoin || e.Kind == ast.LeftJoin && first+i >= middle || e.Kind == ast.RightJoin && first+i < middle
		r.noteJoin(out)
	}
	if u.merged != nil {
		if err := b.CheckDuplicateAliases(f.Scope.Relations[first:], []*ScopeRelation{u.merged}); err != nil {
			return nil, err
		}
		f.Scope.Relations = slices.Insert(f.Scope.Relations, first, u.merged)
		b.names.Bindings().noteMerged(e, u.merged)
	}
	if e.Alias == "" {
		return out, nil
	}
	r := &ScopeRelation{Name: e.Alias, isJoin: true}
	for _, inner := range f.Scope.Relations[first:] {
		for _, c := range inner.Columns {
			if !c.hidden && !c.merged {
				c.Label = ""
				r.Columns = append(r.Columns, c)
			}
		}
	}
	if err := r.rename(e.Columns, "join"); err != nil {
		return nil, err
	}
	f.Scope.Relations = append(f.Scope.Relations[:first:first], r)
	return out, nil
}

// noteJoin sets r.inJoin if r is an input of j.
func (r *ScopeRelation) noteJoin(j *logical.Join) {
	switch r.Rows {
	case j.Left:
		r.inJoin = &j.Left
	case j.Right:
		r.inJoin = &j.Right
	}
}

// usingBinder binds JOIN ... USING and NATURAL JOIN. Each pair of same-named columns is compared for equality and
// merged into one output column.
type usingBinder struct {
	binder      *QueryBinder
	source      *FromClause
	join        *ast.Join
	left, right []*ScopeRelation
	merged      *ScopeRelation // the merged columns, or nil if there are none
}

func (u *usingBinder) bind() (expr.Expr, error) {
	names := u.join.Using
	if u.join.Natural {
		names = u.common()
	}
	if len(names) == 0 {
		return nil, nil
	}
	u.merged = &ScopeRelation{Name: u.join.UsingAlias, isJoin: true}
	equal := make([]expr.Expr, 0, len(names))
	for i, name := range names {
		u.binder.budget.CountMemory(2 * resolve.ColumnBytes)
		if err := u.binder.budget.CountNode(); err != nil {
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
		if err := cmp.Or(u.binder.exprs.checkImpliedOperator("USING", "=", lx, rx), err); err != nil {
			return nil, resolve.At(err, u.join)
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
		for _, c := range r.Columns {
			existing[c.Name] = existing[c.Name] || !c.hidden && !c.merged
		}
	}
	var names []ast.Ident
	for _, r := range u.left {
		for _, c := range r.Columns {
			if !c.hidden && !c.merged && existing[c.Name] {
				names = append(names, ast.Ident{Pos: u.join.Pos, Name: c.Name})
			}
		}
	}
	return names
}

// column resolves a column name on one side of the join.
func (u *usingBinder) column(side []*ScopeRelation, name, which string) (*ScopeColumn, error) {
	var found *ScopeColumn
	for _, r := range side {
		for i := range r.Columns {
			c := &r.Columns[i]
			if c.Name != name || c.hidden || c.merged {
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
func (u *usingBinder) merge(l, r *ScopeColumn, lx, rx expr.Expr) error {
	t, err := expr.CommonType([]datum.Type{lx.Type(), rx.Type()}, "JOIN/USING")
	if err != nil {
		return resolve.At(err, u.join)
	}
	if lx, err = expr.Coerce(lx, t, expr.Implicit); err != nil {
		return resolve.At(err, u.join)
	}
	if rx, err = expr.Coerce(rx, t, expr.Implicit); err != nil {
		return resolve.At(err, u.join)
	}
	c, x := *l, lx
	switch u.join.Kind {
	case ast.RightJoin:
		c, x = *r, rx
	case ast.FullJoin:
		if x, err = expr.NewCoalesce(nil, lx, rx); err != nil {
			return resolve.At(err, u.join)
		}
		c.table, c.Attr = 0, 0
	}
	if u.join.Kind == ast.FullJoin || x.Type() != c.Typ { // the column equals that of neither side
		c.origin = nil
	}
	c.Known = l.Known.Or(r.Known)
	c.X, c.Typ, c.Label, c.ownName = x, x.Type(), "", ""
	l.merged, r.merged = true, true
	u.merged.Columns = append(u.merged.Columns, c)
	return nil
}
