package bind

import (
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/planner/plans/logical"
	"github.com/ssmr/ssmr/planner/plans/plan"
	"github.com/ssmr/ssmr/planner/semantics/checked"
	"github.com/ssmr/ssmr/planner/syntax/ast"
)

// Bound expressions have base types, so the binder keeps their domains separately (see package checked). An
// expression that no rule covers has no domain, and is checked.

// knownDomains holds the domains of a statement's expressions. The maps are nil until an expression has one.
type knownDomains struct {
	// byExpr serves the conversions. A bound node can stand for several expressions, as in n and n::text, and has the
	// domain of the one that was bound last.
	byExpr map[expr.Expr]checked.Domain
	// bySyntax serves deriveDomain, which must not depend on the form that an operand was bound to.
	bySyntax map[ast.Expr]checked.Domain
	// userCalls has the results of the calls that were resolved to a user-defined routine.
	userCalls map[*ast.Call]checked.Domain
}

// NoteDomain records the domain of x. No expression over x inherits it.
func (b *ColumnBinder) NoteDomain(x expr.Expr, d checked.Domain) {
	if b.Domains.byExpr == nil {
		if d.IsZero() {
			return
		}
		b.Domains.byExpr = make(map[expr.Expr]checked.Domain)
		b.Domains.bySyntax = make(map[ast.Expr]checked.Domain)
	}
	b.Domains.byExpr[x] = d
}

func (k *knownDomains) noteUserCall(e *ast.Call, result checked.Domain) {
	if k.userCalls == nil {
		k.userCalls = make(map[*ast.Call]checked.Domain)
	}
	k.userCalls[e] = result
}

// Of returns the domain of a bound expression.
func (k *knownDomains) Of(x expr.Expr) checked.Domain { return k.byExpr[x] }

// OfConverted is like of, after x has been converted to the base type of a domain. Restoring the type modifier does not
// change a value that has this domain.
func (k *knownDomains) OfConverted(x expr.Expr) checked.Domain {
	d, noted := k.byExpr[x]
	if c, ok := x.(*expr.Cast); ok && !noted && c.Typ.Is(c.Arg.Type()) {
		return k.byExpr[c.Arg]
	}
	return d
}

// checkedDomain returns the domain whose checks x need not pass again. A query that is bound for display keeps its casts, although
// its domains select the same overloads.
func (b *ExprBinder) checkedDomain(x expr.Expr) checked.Domain {
	if b.Names.Describing {
		return checked.Domain{}
	}
	return b.Columns.Domains.OfConverted(x)
}

// IsChecked reports whether x, which has been converted to the base type of d, has that domain already. d may be nil.
func (b *ExprBinder) IsChecked(x expr.Expr, d *catalog.ColumnDomain) bool {
	return d != nil && b.checkedDomain(x).Equal(checked.OfColumn(d))
}

// RowScopeWithDomains is like RowScope, for an expression that computes a column from the values of the others. It
// follows their domains.
func RowScopeWithDomains(t *catalog.Table) *Scope {
	s := RowScope(t)
	for i := range s.Relations[0].Columns {
		if c := &s.Relations[0].Columns[i]; c.Attr > 0 && !c.hidden {
			c.Known = checked.OfColumn(t.Columns[c.Attr-1].Domain)
		}
	}
	return s
}

// common returns the domain that all the expressions have.
func (k *knownDomains) common(list ...ast.Expr) checked.Domain {
	return CommonDomain(list, func(e ast.Expr) checked.Domain { return k.bySyntax[e] })
}

// CommonDomain returns the domain that all elements of list have, if there is one.
func CommonDomain[T any](list []T, domainOf func(T) checked.Domain) (d checked.Domain) {
	if len(list) > 0 {
		d = domainOf(list[0])
	}
	for i := 1; i < len(list) && !d.IsZero(); i++ {
		d = d.Or(domainOf(list[i]))
	}
	return d
}

// followed returns d, or none if that domain was dropped. The plan depends on the domain's constraints, because a routine may pass
// its result on.
func (r *Resolver) followed(d checked.Domain) checked.Domain {
	if d.OID == 0 {
		return d
	}
	if def := r.Config.Catalog.Definitions.Get(d.OID); def != nil {
		return checked.OfColumn(r.UseDomain(def, d.Array))
	}
	return checked.Domain{}
}

// FieldDomain returns the domain of field i of a row that has the type t and the domain row.
func (r *Resolver) FieldDomain(t datum.Type, row checked.Domain, i int, name string) checked.Domain {
	if t.IsComposite() {
		return r.followed(checked.OfColumn(checked.OfField(r.Config.Catalog, t, name)))
	}
	return r.followed(row.Fields.At(i))
}

// ArrayDomain returns the domain of an array that is built from elements, or from arrays, with the domain d.
func (r *Resolver) ArrayDomain(d checked.Domain) checked.Domain {
	if d.OID == 0 {
		return d
	}
	if def := r.Config.Catalog.Definitions.Get(d.OID); def == nil || def.Domain.Base.IsArray() { // the array has another dimension instead
		return checked.Domain{}
	}
	return checked.Domain{OID: d.OID, Array: true}
}

// finishDomain records the domain of e, which has been bound to x.
func (b *ExprBinder) finishDomain(e ast.Expr, x expr.Expr) {
	d := b.deriveDomain(e, x)
	b.Columns.NoteDomain(x, d)
	if k := &b.Columns.Domains; k.bySyntax != nil {
		k.bySyntax[e] = d
	}
}

// deriveDomain applies PostgreSQL's type rules. If an expression chooses among values, they must all have the domain. Even
// an untyped NULL reduces the result to the base type.
func (b *ExprBinder) deriveDomain(e ast.Expr, x expr.Expr) checked.Domain {
	k := &b.Columns.Domains
	if call, ok := x.(*expr.RoutineCall); ok {
		switch e.(type) {
		case *ast.Unary, *ast.Binary:
			if d, err := b.routineByOID(object.OID(call.OID)); err == nil {
				return b.resultDomain(d.Routine, call)
			}
		}
	}
	if k.byExpr == nil && k.userCalls == nil {
		return checked.Domain{}
	}
	switch e := e.(type) {
	case *ast.ColumnRef, *ast.Param, *ast.Field, *ast.Cast, *ast.Row, *ast.Subquery, *ast.ArraySubquery:
		return k.Of(x) // noted by the function that binds it
	case *ast.Collate:
		return k.common(e.X)
	case *ast.Coalesce:
		return k.common(e.Args...)
	case *ast.MinMax:
		return k.common(e.Args...)
	case *ast.Case:
		d := k.common(e.Else)
		for _, w := range e.Whens {
			d = d.Or(k.common(w.Result))
		}
		return d
	case *ast.Array:
		return b.Names.ArrayDomain(k.common(e.Elems...))
	case *ast.Subscript:
		d := k.common(e.X).Element()
		if IsSlice(e.Indexes) {
			return b.Names.ArrayDomain(d)
		}
		return d
	case *ast.Binary:
		if call, ok := x.(*expr.Call); ok && e.Op.Name == "||" && x.Type().IsArray() && call.Op == "||" {
			return b.combinedArrayDomain(call)
		}
	case *ast.Call:
		return b.callDomain(e)
	}
	return checked.Domain{}
}

// callDomain returns the domain of the result of a call whose arguments have been bound.
func (b *ExprBinder) callDomain(e *ast.Call) checked.Domain {
	k := &b.Columns.Domains
	if d, ok := k.userCalls[e]; ok {
		return d
	}
	if k.bySyntax == nil || b.Config.withoutVoidParams(e) != e { // userCalls has the copy
		return checked.Domain{}
	}
	if combinesArrays(e.Name) {
		return CommonDomain(e.Args, func(arg ast.Expr) checked.Domain { return b.Names.ArrayDomain(k.common(arg)) })
	}
	first := k.common(e.Args[:min(1, len(e.Args))]...)
	switch e.Name { // the polymorphic functions that return their arguments, or parts of them
	case "first_value", "last_value", "nth_value", "lag", "lead":
		if len(e.Args) == 3 {
			return first.Or(k.common(e.Args[2]))
		}
		return first
	case "unnest":
		return first.Element()
	case "array_agg", "array_fill":
		return b.Names.ArrayDomain(first)
	case "min", "max", "trim_array":
		return b.Names.ArrayDomain(first.Element())
	case "mode", "percentile_disc":
		if len(e.OrderBy) == 1 && (len(e.Args) == 0 || isNumber(e.Args[0])) { // an array of fractions yields an array
			return k.common(e.OrderBy[0].Expr)
		}
	}
	return checked.Domain{}
}

// combinesArrays reports whether a built-in function returns an array of its arguments and their elements.
func combinesArrays(name string) bool {
	return slices.Contains([]string{"array_append", "array_prepend", "array_cat", "array_remove", "array_replace"}, name)
}

func (b *ExprBinder) combinedArrayDomain(call *expr.Call) checked.Domain {
	return CommonDomain(call.Args, func(arg expr.Expr) checked.Domain { return b.Names.ArrayDomain(b.Columns.Domains.Of(arg)) })
}

func isNumber(e ast.Expr) bool {
	l, ok := e.(*ast.Literal)
	return ok && (l.Kind == ast.Integer || l.Kind == ast.Numeric)
}

// castOperandDomain returns the domain of an expression that castOperand has bound.
func (b *ExprBinder) castOperandDomain(e ast.Expr) checked.Domain {
	if a, ok := e.(*ast.Array); ok {
		return b.Names.ArrayDomain(CommonDomain(a.Elems, b.castOperandDomain))
	}
	return b.Columns.Domains.common(e)
}

// seriesDomain returns the domain of the values that a function in FROM produces through s.
func (b *ExprBinder) seriesDomain(fn *ast.TableFunc, s *plan.Series) checked.Domain {
	k := &b.Columns.Domains
	call, _ := fn.Call.(*ast.Call)
	switch d, isUserCall := k.userCalls[call]; {
	case isUserCall:
		return d
	case s.Kind == plan.Unnest:
		return k.Of(s.Args[0]).Element()
	case s.Kind == plan.SingleValue:
		return k.common(fn.Call)
	}
	return checked.Domain{}
}

// noteResultDomains sets the domains of the columns that a function in FROM produces through s.
func (b *ExprBinder) noteResultDomains(columns []ScopeColumn, fn *ast.TableFunc, s *plan.Series) {
	d := b.seriesDomain(fn, s)
	for i := range columns {
		columns[i].Known = d
		if s.Type.Kind() == datum.KindRecord {
			columns[i].Known = b.Names.FieldDomain(s.Type, d, i, columns[i].Name)
		}
	}
}

func resultDomains(items []OutputColumn) (row checked.Row) {
	for i := range items {
		row.Set(i, items[i].Known)
	}
	return row
}

// checkRecursiveTerm converts the output of a recursive term to the domains of the non-recursive term, on which the
// recursive reference has relied. PostgreSQL rejects a query that needs this.
func (b *ExprBinder) checkRecursiveTerm(q *logical.Select, has, want checked.Row) (err error) {
	for i, d := range want {
		if d.OID == 0 || d.Equal(has.At(i)) {
			continue
		}
		domain := b.Names.UseDomain(b.Config.Catalog.Definitions.Get(d.OID), d.Array)
		if q.Output[i].Expr, err = b.applyDomainChecks(q.Output[i].Expr, domain); err != nil {
			return err
		}
	}
	return nil
}

// IsSlice reports whether a list of subscripts selects a slice of an array.
func IsSlice(part []ast.Index) bool {
	return slices.ContainsFunc(part, func(p ast.Index) bool { return p.Slice })
}
