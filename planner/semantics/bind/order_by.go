package bind

import (
	"strconv"

	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/planner/semantics/resolve"
	"github.com/ssmr/ssmr/planner/syntax/ast"
)

// orderBy binds ORDER BY. A bare name refers to the output column of that name, if there is one. An integer literal
// is the position of an output column. Anything else is an expression over the input columns.
func (b *QueryBinder) orderBy(list []ast.SortItem, sel *SelectBuilder) error {
	if len(list) > MaxResultColumns {
		return ErrTooManyColumns()
	}
	for _, o := range list {
		if err := normalizeSortDirection(&o); err != nil {
			return err
		}
		k, err := b.sortKey(o.Expr, "ORDER BY", sel)
		if err != nil {
			return err
		}
		k.descending, k.nullsFirst, k.at = o.Desc, nullsFirst(o), o.Expr
		if err := checkOrderable(k.expr(sel).Type(), o.Expr); err != nil {
			return err
		}
		sel.order = append(sel.order, k)
	}
	return nil
}

// normalizeSortDirection treats USING < as ASC and USING > as DESC, and rejects other operators.
func normalizeSortDirection(o *ast.SortItem) error {
	switch o.Using.Name {
	case "", "<":
	case ">":
		o.Desc = true
	default:
		return pgerror.NotSupported("ORDER BY USING").At(o.Position())
	}
	return nil
}

// expr returns the expression that k sorts by.
func (k *sortKey) expr(sel *SelectBuilder) expr.Expr {
	if k.item >= 0 {
		return sel.Items[k.item].X
	}
	return k.x
}

// sortKey resolves an item of ORDER BY or DISTINCT ON.
func (b *QueryBinder) sortKey(e ast.Expr, clause string, sel *SelectBuilder) (sortKey, error) {
	if err := b.budget.Interrupted(); err != nil {
		return sortKey{}, err
	}
	if ref, ok := e.(*ast.ColumnRef); ok && !ref.Star && len(ref.Parts) == 1 {
		i, err := sel.byName(ref, clause)
		if err != nil {
			return sortKey{}, err
		}
		if i >= 0 {
			b.names.Bindings().noteOutput(e, i)
			return sortItem(i, e, sel)
		}
	}
	if l, ok := e.(*ast.Literal); ok {
		i, err := sel.byNumber(l, clause)
		if err != nil {
			return sortKey{}, err
		}
		return sortItem(i, e, sel)
	}
	if sel.IsSetOperation {
		if _, err := b.exprs.Expr(e, &ClauseContext{Name: clause, Scope: sel.From.Scope}); err != nil {
			return sortKey{}, err
		}
		return sortKey{}, pgerror.New(pgerror.FeatureNotSupported, "invalid UNION/INTERSECT/EXCEPT ORDER BY clause").
			WithDetail("Only result column names can be used, not expressions or functions.").
			WithHint("Add the expression/function to every SELECT, or move the UNION into a FROM clause.").At(resolve.StartPosition(e))
	}
	p := sel.clauseContext(clause)
	p.series = sel.Series
	x, err := b.exprs.Expr(e, p)
	if err != nil {
		return sortKey{}, err
	}
	if x, err = expr.ResolveUnknown(x); err != nil {
		return sortKey{}, resolve.At(err, e)
	}
	k := sortKey{item: sel.find(x), at: e, collation: b.exprs.collations.last}
	if k.item < 0 {
		k.x = x
	}
	return k, nil
}

func sortItem(i int, e ast.Expr, sel *SelectBuilder) (sortKey, error) {
	x, err := expr.ResolveUnknown(sel.Items[i].X)
	if err != nil {
		return sortKey{}, resolve.At(err, e)
	}
	sel.Items[i].X = x
	return sortKey{item: i, at: e, collation: sel.Items[i].collation}, nil
}

// byName returns the index of the output column that ref names, or -1 if there is none.
func (sel *SelectBuilder) byName(ref *ast.ColumnRef, clause string) (int, error) {
	found := -1
	for i := range sel.Items {
		if sel.Items[i].Name != ref.Parts[0] {
			continue
		}
		if found >= 0 && !expr.Same(sel.Items[i].X, sel.Items[found].X) {
			return -1, pgerror.New(pgerror.AmbiguousColumn, "%s %q is ambiguous", clause, ref.Parts[0]).At(ref.Position())
		}
		if found < 0 {
			found = i
		}
	}
	return found, nil
}

// byNumber returns the index of the output column at the 1-based position l.
func (sel *SelectBuilder) byNumber(l *ast.Literal, clause string) (int, error) {
	if l.Kind != ast.Integer {
		return 0, pgerror.New(pgerror.SyntaxError, "non-integer constant in %s", clause).At(l.Position())
	}
	n, err := strconv.Atoi(l.Text)
	if err != nil || n < 1 || n > len(sel.Items) {
		return 0, pgerror.New(pgerror.InvalidColumnReference, "%s position %s is not in select list", clause, l.Text).At(l.Position())
	}
	return n - 1, nil
}

// find returns the index of the output column that is equal to x, or -1 if there is none.
func (sel *SelectBuilder) find(x expr.Expr) int {
	for i := range sel.Items {
		if expr.Same(sel.Items[i].X, x) {
			return i
		}
	}
	return -1
}

// checkOrderable fails if t has no ordering operator.
func checkOrderable(t datum.Type, n ast.Node) error {
	if _, err := expr.ResolveOperator("<", t, t); err != nil && t != datum.Unknown {
		return pgerror.New(pgerror.UndefinedFunction, "could not identify an ordering operator for type %s", t.WithMod(-1)).
			WithHint("Use an explicit ordering operator or modify the query.").At(n.Position())
	}
	return nil
}

// checkComparable fails if t has no equality operator.
func checkComparable(t datum.Type, n ast.Node) error {
	if _, err := expr.ResolveOperator("=", t, t); err != nil && t != datum.Unknown {
		return pgerror.New(pgerror.UndefinedFunction, "could not identify an equality operator for type %s", t.WithMod(-1)).At(n.Position())
	}
	return nil
}

// distinctClause binds DISTINCT and DISTINCT ON.
func (b *QueryBinder) distinctClause(s *ast.Select, sel *SelectBuilder) error {
	if !s.Distinct {
		return nil
	}
	sel.distinct = true
	if len(s.DistinctOn) > 0 {
		return b.distinctOn(s, sel)
	}
	for i := range sel.Items {
		if _, err := sortItem(i, nil, sel); err != nil {
			return err
		}
		if err := checkComparable(sel.Items[i].X.Type(), sel.Items[i].at); err != nil {
			return err
		}
	}
	for _, k := range sel.order {
		if k.item < 0 {
			return pgerror.New(pgerror.InvalidColumnReference, "for SELECT DISTINCT, ORDER BY expressions must appear in select list").At(resolve.StartPosition(k.at))
		}
	}
	return nil
}

// distinctOn binds DISTINCT ON. Its expressions must match the leading ORDER BY expressions.
func (b *QueryBinder) distinctOn(s *ast.Select, sel *SelectBuilder) error {
	if len(s.DistinctOn) > MaxResultColumns {
		return ErrTooManyColumns()
	}
	var collations []*derivation
	for _, e := range s.DistinctOn {
		k, err := b.sortKey(e, "DISTINCT ON", sel)
		if err != nil {
			return err
		}
		x := k.expr(sel)
		if err := checkComparable(x.Type(), e); err != nil {
			return err
		}
		sel.distinctOn, collations = append(sel.distinctOn, x), append(collations, k.collation)
	}
	matched := make([]bool, len(sel.distinctOn))
	left := len(sel.distinctOn)
	for _, k := range sel.order {
		if left == 0 {
			break
		}
		if err := b.budget.Interrupted(); err != nil {
			return err
		}
		hit := false
		for i, x := range sel.distinctOn {
			if expr.Same(x, k.expr(sel)) {
				hit = true
				if !matched[i] {
					matched[i] = true
					left--
				}
			}
		}
		if !hit {
			return pgerror.New(pgerror.InvalidColumnReference, "SELECT DISTINCT ON expressions must match initial ORDER BY expressions").
				At(s.DistinctOn[0].Position())
		}
	}
	// Also sort by the DISTINCT ON expressions that ORDER BY omits, so that duplicates are adjacent.
	for i, x := range sel.distinctOn {
		if err := b.budget.Interrupted(); err != nil {
			return err
		}
		if !matched[i] {
			sel.order = append(sel.order, sortKey{item: sel.find(x), x: x, at: s.DistinctOn[i], collation: collations[i]})
		}
	}
	return nil
}
