package bind

import (
	"cmp"
	"slices"

	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/planner/plans/plan"
	"github.com/ssmr/ssmr/planner/semantics/resolve"
	"github.com/ssmr/ssmr/planner/syntax/ast"
)

func (b *ExprBinder) unary(e *ast.Unary, p *ClauseContext) (expr.Expr, error) {
	if err := b.operatorSchema(e.Op); err != nil {
		return nil, err
	}
	return b.bindWithArgs(e, p, []ast.Expr{e.X}, func(x []expr.Expr) (expr.Expr, error) { return b.operator(e.Op, x) })
}

func (b *ExprBinder) operatorSchema(o ast.Operator) error {
	if o.Schema != "" && o.Schema != "pg_catalog" && !b.Names.HasOperators(o.Schema) && len(b.Names.userOperators(o)) == 0 {
		return pgerror.New(pgerror.UndefinedFunction, "operator does not exist: %s.%s", o.Schema, o.Name).At(o.Position())
	}
	return nil
}

func (b *ExprBinder) binary(e *ast.Binary, p *ClauseContext) (expr.Expr, error) {
	if err := b.operatorSchema(e.Op); err != nil {
		return nil, err
	}
	l, lok := e.L.(*ast.Row)
	r, rok := e.R.(*ast.Row)
	if lok && rok {
		return b.compareRows(e, e.Op.Name, l, r, p)
	}
	if q, ok := e.R.(*ast.Subquery); ok && lok {
		return b.Subqueries.compareQuery(e, l, q, p)
	}
	return b.bindWithArgs(e, p, []ast.Expr{e.L, e.R}, func(x []expr.Expr) (expr.Expr, error) {
		return b.operator(e.Op, x)
	})
}

// compareRows binds a comparison of two row constructors.
func (b *ExprBinder) compareRows(n ast.Expr, op string, l, r *ast.Row, p *ClauseContext) (expr.Expr, error) {
	left, ofLeft, err := b.separateList(l.Args, p)
	if err != nil {
		return nil, err
	}
	right, ofRight, err := b.separateList(r.Args, p)
	if err != nil {
		return nil, err
	}
	if err := cmp.Or(b.checkRowOperator(op, left, right), b.collations.pairwiseKeys(op, left, right, ofLeft, ofRight)); err != nil {
		return nil, resolve.At(err, n)
	}
	x, err := expr.NewRowCompare(op, left, right)
	return x, resolve.WithErrorPosition(err, n, append(append([]ast.Expr(nil), l.Args...), r.Args...))
}

func (b *ExprBinder) logic(args []ast.Expr, what string, n ast.Expr, p *ClauseContext, join func(expr.Interrupter, []expr.Expr) (expr.Expr, error)) (expr.Expr, error) {
	list := make([]expr.Expr, 0, len(args))
	for _, a := range args {
		x, err := b.Condition(a, what, p)
		if err != nil {
			return nil, err
		}
		list = append(list, x)
	}
	x, err := join(b.Ctx, list)
	return x, resolve.At(err, n)
}

func (b *ExprBinder) isNull(e *ast.IsNull, p *ClauseContext) (expr.Expr, error) {
	if r, ok := e.X.(*ast.Row); ok {
		// A row IS NULL if all its fields are null, and IS NOT NULL if none is.
		args, _, err := b.FieldList(r.Args, p)
		if err != nil {
			return nil, err
		}
		for i := range args {
			if args[i].Type().Kind() == datum.KindRecord { // wrap a nested row so that its own fields are not tested
				if args[i], err = b.newRow([]string{"f1"}, []expr.Expr{args[i]}, e); err != nil {
					return nil, err
				}
			}
			if args[i], err = expr.NewIsNull(args[i], e.Not); err != nil {
				return nil, resolve.At(err, e)
			}
		}
		return expr.NewAnd(args...)
	}
	return b.bindWithArgs(e, p, []ast.Expr{e.X}, func(x []expr.Expr) (expr.Expr, error) { return expr.NewIsNull(x[0], e.Not) })
}

func (b *ExprBinder) isBool(e *ast.IsBool, p *ClauseContext) (expr.Expr, error) {
	truth := expr.IsTrue
	switch e.What {
	case ast.False:
		truth = expr.IsFalse
	case ast.Unknown:
		truth = expr.IsUnknown
	}
	x, err := b.Expr(e.X, p)
	if err != nil {
		return nil, err
	}
	x, err = expr.NewBoolTest(x, truth, e.Not)
	return x, resolve.At(err, e.X)
}

// distinct binds IS [NOT] DISTINCT FROM. Two rows are distinct if any pair of their fields is.
func (b *ExprBinder) distinct(e *ast.IsDistinct, p *ClauseContext) (expr.Expr, error) {
	l, lok := e.L.(*ast.Row)
	r, rok := e.R.(*ast.Row)
	if !lok || !rok {
		build := func(x []expr.Expr) (expr.Expr, error) { return expr.NewIsDistinct(x[0], x[1], e.Not) }
		return b.bindWithArgs(e, p, []ast.Expr{e.L, e.R}, b.implyingEquality("IS DISTINCT FROM", build))
	}
	if len(l.Args) != len(r.Args) {
		return nil, pgerror.New(pgerror.SyntaxError, "unequal number of entries in row expressions").At(e.Position())
	}
	fields := make([]expr.Expr, len(l.Args))
	for i := range fields {
		var err error
		if fields[i], err = b.distinct(&ast.IsDistinct{Pos: e.Pos, L: l.Args[i], R: r.Args[i], Not: e.Not}, p); err != nil {
			return nil, err
		}
	}
	if e.Not {
		return expr.NewAnd(fields...)
	}
	return expr.NewOr(fields...)
}

// rowsBetween binds BETWEEN on row constructors by expanding it into row comparisons.
func (b *ExprBinder) rowsBetween(e *ast.Between, x, low, high *ast.Row, p *ClauseContext) (expr.Expr, error) {
	within := func(low, high *ast.Row) (expr.Expr, error) {
		above, err := b.compareRows(e, ">=", x, low, p)
		if err != nil {
			return nil, err
		}
		below, err := b.compareRows(e, "<=", x, high, p)
		if err != nil {
			return nil, err
		}
		return expr.NewAnd(above, below)
	}
	cond, err := within(low, high)
	if err == nil && e.Symmetric {
		var swapped expr.Expr
		if swapped, err = within(high, low); err == nil {
			cond, err = expr.NewOr(cond, swapped)
		}
	}
	if err == nil && e.Not {
		cond, err = expr.NewNot(cond)
	}
	return cond, err
}

func (b *ExprBinder) between(e *ast.Between, p *ClauseContext) (expr.Expr, error) {
	if row, ok := e.X.(*ast.Row); ok {
		lo, lok := e.Lo.(*ast.Row)
		hi, hok := e.Hi.(*ast.Row)
		if lok && hok {
			return b.rowsBetween(e, row, lo, hi, p)
		}
	}
	var x, low expr.Expr
	_, err := b.bindWithArgs(e, p, []ast.Expr{e.X, e.Lo}, func(args []expr.Expr) (expr.Expr, error) {
		x, low = args[0], args[1]
		return expr.NewOperator(">=", x, low) // as in PostgreSQL, infer parameter types before binding Hi
	})
	if err != nil {
		return nil, err
	}
	return b.bindWithArgs(e, p, []ast.Expr{e.Hi}, func(high []expr.Expr) (expr.Expr, error) {
		args := []expr.Expr{x, low, high[0]}
		if err := cmp.Or(b.checkImpliedOperator("BETWEEN", ">=", x, low), b.checkImpliedOperator("BETWEEN", "<=", x, high[0])); err != nil {
			return nil, err
		}
		if _, err := b.collations.sortKeys(b.collations.inputs, args); err != nil {
			return nil, err
		}
		return expr.NewBetween(args[0], args[1], args[2], e.Not, e.Symmetric)
	})
}

func (b *ExprBinder) like(e *ast.Like, p *ClauseContext) (expr.Expr, error) {
	args := []ast.Expr{e.X, e.Pattern}
	if e.Escape != nil {
		args = append(args, e.Escape)
	}
	return b.bindWithArgs(e, p, args, func(x []expr.Expr) (expr.Expr, error) {
		var escape expr.Expr
		if len(x) == 3 {
			escape = x[2]
		}
		if e.Kind == ast.SimilarMatch {
			return expr.NewSimilar(x[0], x[1], escape, e.Not)
		}
		return expr.NewLike(x[0], x[1], escape, e.Kind == ast.ILikeMatch, e.Not)
	})
}

func (b *ExprBinder) in(e *ast.In, p *ClauseContext) (expr.Expr, error) {
	if e.Query != nil {
		x, err := b.Subqueries.anyQuery(plan.AnySubquery, "=", e.X, e.Query, e, p)
		if err == nil && e.Not {
			x, err = expr.NewNot(x)
		}
		return x, err
	}
	if row, ok := e.X.(*ast.Row); ok && slices.ContainsFunc(e.List, func(x ast.Expr) bool { _, ok := x.(*ast.Row); return ok }) {
		return b.inRows(e, row, p)
	}
	args := append([]ast.Expr{e.X}, e.List...)
	build := func(x []expr.Expr) (expr.Expr, error) { return expr.NewIn(b.Ctx, x[0], x[1:], e.Not) }
	return b.bindWithArgs(e, p, args, b.implyingEquality("IN", build))
}

func (b *ExprBinder) inRows(e *ast.In, row *ast.Row, p *ClauseContext) (expr.Expr, error) {
	left, err := b.list(row.Args, p)
	if err != nil {
		return nil, err
	}
	args := row.Args[:len(row.Args):len(row.Args)]
	rows := make([][]expr.Expr, len(e.List))
	for i, item := range e.List {
		r, ok := item.(*ast.Row)
		if !ok {
			return nil, pgerror.New(pgerror.DatatypeMismatch, "IN list of a row must consist of rows").At(item.Position())
		}
		if rows[i], err = b.list(r.Args, p); err != nil {
			return nil, err
		}
		if err := b.checkRowOperator("=", left, rows[i]); err != nil {
			return nil, resolve.At(err, e)
		}
		args = append(args, r.Args...)
	}
	x, err := expr.NewRowIn(b.Ctx, left, rows, e.Not)
	return x, resolve.WithErrorPosition(err, e, args)
}

func (b *ExprBinder) anyAll(e *ast.AnyAll, p *ClauseContext) (expr.Expr, error) {
	if err := b.operatorSchema(e.Op); err != nil {
		return nil, err
	}
	if e.Query != nil {
		kind := plan.AnySubquery
		if e.All {
			kind = plan.AllSubquery
		}
		return b.Subqueries.anyQuery(kind, e.Op.Name, e.X, e.Query, e, p)
	}
	return b.bindWithArgs(e, p, []ast.Expr{e.X, e.Array}, func(x []expr.Expr) (expr.Expr, error) {
		if result, err := b.Subqueries.userAnyArray(e, x[0], x[1], p); result != nil || err != nil {
			return result, err
		}
		if isInequality(e.Op.Name) {
			if err := b.collations.arrayKeys(x); err != nil {
				return nil, err
			}
		}
		return expr.NewAnyAll(x[0], e.Op.Name, x[1], e.All)
	})
}

func (b *ExprBinder) caseExpr(e *ast.Case, p *ClauseContext) (expr.Expr, error) {
	var operand, otherwise expr.Expr
	var err error
	if e.Operand != nil {
		if operand, _, err = b.separateExpr(e.Operand, p); err != nil {
			return nil, err
		}
	}
	whens := make([]expr.When, len(e.Whens))
	parts, results := make([]ast.Expr, 0, 2*len(whens)+1), make([]ast.Expr, 0, len(whens)+1)
	types := make([]datum.Type, 0, len(whens)+1)
	for i, w := range e.Whens {
		if operand != nil {
			if whens[i].Cond, _, err = b.separateExpr(w.Cond, p); err == nil {
				err = resolve.At(b.checkImpliedOperator("CASE", "=", operand, whens[i].Cond), e)
			}
		} else {
			whens[i].Cond, err = b.Condition(w.Cond, "CASE/WHEN", p)
		}
		if err != nil {
			return nil, err
		}
		if whens[i].Then, err = b.Expr(w.Result, p); err != nil {
			return nil, err
		}
		parts = append(parts, w.Cond, w.Result)
		results, types = append(results, w.Result), append(types, whens[i].Then.Type())
	}
	if e.Else != nil {
		if otherwise, err = b.Expr(e.Else, p); err != nil {
			return nil, err
		}
		parts = append(parts, e.Else)
		results, types = append(results, e.Else), append(types, otherwise.Type())
	}
	x, err := expr.NewCaseInterruptible(b.Ctx, operand, whens, otherwise)
	return x, resolve.WithErrorPosition(resolve.WithMismatchPosition(err, types, results), e, parts)
}

// subscript binds x[i][j], or a slice.
func (b *ExprBinder) subscript(e *ast.Subscript, p *ClauseContext) (expr.Expr, error) {
	x, err := b.Expr(e.X, p)
	if err != nil {
		return nil, err
	}
	slice := slices.ContainsFunc(e.Indexes, func(i ast.Index) bool { return i.Slice })
	list, err := b.Indexes(e.Indexes, slice, p)
	if err != nil {
		return nil, err
	}
	parts := []ast.Expr{e.X}
	for _, i := range e.Indexes {
		parts = append(parts, i.Lower, i.Upper, i.At)
	}
	if slice {
		x, err = expr.NewSlice(x, list...)
	} else {
		x, err = expr.NewSubscript(x, list...)
	}
	return x, resolve.WithErrorPosition(err, e, parts)
}

// Indexes binds array subscripts. It returns one index per dimension or, for a slice, two bounds per dimension,
// with nil for an omitted bound. In a slice, [i] means [1:i].
func (b *ExprBinder) Indexes(list []ast.Index, slice bool, p *ClauseContext) ([]expr.Expr, error) {
	var parts []ast.Expr
	for _, i := range list {
		switch {
		case i.Slice:
			parts = append(parts, i.Lower, i.Upper)
		case slice:
			parts = append(parts, &ast.Literal{Pos: ast.Pos(i.At.Position()), Kind: ast.Integer, Text: "1"}, i.At)
		default:
			parts = append(parts, i.At)
		}
	}
	out := make([]expr.Expr, len(parts))
	for i, x := range parts {
		if x == nil {
			continue
		}
		var err error
		if out[i], err = b.Expr(x, p); err != nil {
			return nil, err
		}
	}
	return out, nil
}
