package dml

import (
	"slices"

	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/planner/plans/plan"
	"github.com/ssmr/ssmr/planner/semantics/bind"
	"github.com/ssmr/ssmr/planner/syntax/ast"
)

// plainValues reports whether a VALUES list has no ORDER BY, LIMIT, OFFSET, WITH or locking clause, any of which
// would require planning it as a query.
func plainValues(s *ast.Select) bool {
	return len(s.OrderBy) == 0 && s.Limit == nil && s.Offset == nil && s.With == nil && len(s.Locking) == 0
}

// expandValues replaces variable.* and (x).* in the VALUES list of an INSERT with their fields. It does not modify s.
func (b *dmlBinder) expandValues(s *ast.Insert) (*ast.Insert, error) {
	if s.Source == nil || !slices.ContainsFunc(s.Source.Values, func(row []ast.Expr) bool { return slices.ContainsFunc(row, bind.IsStar) }) {
		return s, nil
	}
	statement, source := *s, *s.Source
	statement.Source, source.Values = &source, make([][]ast.Expr, len(source.Values))
	for i, row := range s.Source.Values {
		for _, e := range row {
			fields, expanded, err := b.exprs.ExpandStar(e, &bind.ClauseContext{Name: "VALUES", Scope: &bind.Scope{}})
			if err != nil {
				return nil, err
			}
			if !expanded {
				source.Values[i] = append(source.Values[i], e)
			}
			for _, field := range fields {
				source.Values[i] = append(source.Values[i], bind.SelectField(e, field.Name))
			}
		}
	}
	return &statement, nil
}

// values binds VALUES (..), (..).
func (n *insertBinder) values(p *plan.Insert) error {
	list := n.stmt.Source.Values
	for _, row := range list {
		if len(row) != len(list[0]) {
			e := pgerror.New(pgerror.SyntaxError, "VALUES lists must all be the same length")
			if len(row) > 0 {
				e.At(row[0].Position())
			}
			return e
		}
	}
	if err := n.checkValueCount(len(list[0]), func(i int) int { return list[0][i].Position() }); err != nil {
		return err
	}
	for _, row := range list {
		if err := n.row(p, row); err != nil {
			return err
		}
	}
	if len(list) > 1 {
		p.Order = n.evaluationOrder()
	}
	return nil
}

// row binds one VALUES row and adds it to p, with an expression for every column of the table.
func (n *insertBinder) row(p *plan.Insert, values []ast.Expr) error {
	out := make([]expr.Expr, len(n.table.Columns))
	given := make([]bool, len(out))
	pl := &bind.ClauseContext{Name: "VALUES", HintTable: n.table}
	for i, v := range values {
		col := n.targets[i]
		if _, ok := v.(*ast.Default); ok {
			if n.subscripts(i) != nil {
				return pgerror.New(pgerror.FeatureNotSupported, "cannot set an array element to DEFAULT").At(v.Position())
			}
			continue
		}
		want := datum.Unknown
		if col >= 0 && n.subscripts(i) == nil {
			want = n.table.Columns[col].Type
		}
		x, err := n.binder.exprs.ExprAs(v, want, expr.Assignment, pl)
		if err != nil {
			return err
		}
		use, err := n.useExplicitValue(col)
		if err != nil {
			return err
		}
		if x, err = n.assign(i, x, out, v, pl); err != nil {
			return err
		}
		if use {
			out[col], given[col] = x, true
		}
	}
	return n.add(p, out, given)
}

// isSetReturningRow reports whether VALUES consists of a single row that calls a set-returning function and so
// produces many rows.
func isSetReturningRow(r *bind.Resolver, rows [][]ast.Expr) bool {
	return len(rows) == 1 && slices.ContainsFunc(rows[0], func(e ast.Expr) bool { return containsSetReturning(r, e) })
}

// containsSetReturning reports whether e is a set-returning function call or is computed from one.
func containsSetReturning(r *bind.Resolver, e ast.Expr) bool {
	switch e := e.(type) {
	case *ast.Call:
		return bind.SetReturning(e) || r.MayReturnSet(e) || slices.ContainsFunc(e.Args, func(e ast.Expr) bool { return containsSetReturning(r, e) })
	case *ast.Binary:
		return containsSetReturning(r, e.L) || containsSetReturning(r, e.R)
	case *ast.Unary:
		return containsSetReturning(r, e.X)
	case *ast.Cast:
		return containsSetReturning(r, e.X)
	}
	return false
}

// rewriteValuesAsSelect converts a VALUES row with set-returning functions into the equivalent SELECT. It omits the
// columns whose value is DEFAULT.
func (n *insertBinder) rewriteValuesAsSelect() error {
	row := n.stmt.Source.Values[0]
	if err := n.checkValueCount(len(row), func(i int) int { return row[i].Position() }); err != nil {
		return err
	}
	in, targets := *n.stmt, n.targets
	in.Columns, in.Parts, n.targets = nil, nil, nil
	list := &ast.Select{Pos: in.Source.Pos}
	for i, x := range row {
		if _, ok := x.(*ast.Default); ok && n.subscripts(i) == nil {
			continue
		}
		list.Items = append(list.Items, ast.SelectItem{Expr: x})
		n.targets = append(n.targets, targets[i])
		if n.stmt.Columns != nil {
			in.Columns = append(in.Columns, n.stmt.Columns[i])
		}
		if n.stmt.Parts != nil {
			in.Parts = append(in.Parts, n.stmt.Parts[i])
		}
	}
	in.Source, n.stmt = list, &in
	return nil
}
