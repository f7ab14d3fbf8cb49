package deparse

import (
	"errors"

	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/planner/syntax/ast"
)

var errNotPretty = errors.New("deparse: the query has no pretty form")

// rebind binds an expression again. Each subexpression that this package formats itself is replaced by a node that
// holds its formatted text (see verbatimPart).
func (w *writer) rebind(e ast.Expr) expr.Expr {
	x, err := w.m.Rebind(e, w.verbatimPart)
	if err != nil {
		w.fail(err)
		return expr.NewNull()
	}
	return x
}

// boundText formats a result of rebind, or of a function that has converted one.
func (w *writer) boundText(x expr.Expr, err error) string {
	if err != nil {
		return w.fail(err)
	}
	return w.limitSize(expr.DefinitionWithCasts(x, w.names))
}

// prettyItem formats an output column. An untyped literal is shown with a cast to its inferred type.
func (w *writer) prettyItem(e ast.Expr, of datum.Type) string {
	x := w.rebind(e)
	if x.Type() == datum.Unknown {
		return w.boundText(expr.Coerce(x, of, expr.Implicit))
	}
	return w.boundText(x, nil)
}

// verbatimPart formats a subexpression and returns a verbatim node with its text. It returns nil for subexpressions
// that package expr formats.
func (w *writer) verbatimPart(e ast.Expr) (expr.Expr, error) {
	was := w.m.Bound[e]
	if was == nil || w.err != nil {
		return nil, w.err
	}
	var text string
	kind, not := expr.VerbatimCall, false
	switch e := w.usual(e).(type) {
	case *ast.ColumnRef:
		text, kind = w.name(e), expr.VerbatimColumn
	case *ast.Case, *ast.Grouping:
		text = w.primary(e)
	case *ast.Call:
		if _, computed := was.(*expr.Column); !computed { // only calls that a separate plan stage computes are formatted here
			return nil, nil
		}
		text = w.call(e)
	case *ast.Subquery, *ast.ArraySubquery, *ast.Exists:
		text, kind = w.primary(e), expr.VerbatimQuery
	case *ast.In:
		if e.Query == nil {
			return nil, nil
		}
		text, kind, not = w.subqueryComparison(e.X, "=", false, e.Query), expr.VerbatimQuery, e.Not
	case *ast.AnyAll:
		if e.Query == nil {
			return nil, nil
		}
		text, kind = w.subqueryComparison(e.X, e.Op.Name, e.All, e.Query), expr.VerbatimQuery
	default:
		return nil, nil
	}
	w.parts++
	x := expr.NewVerbatim(w.parts, was.Type(), text, kind)
	if not {
		return expr.NewNot(x)
	}
	return x, w.err
}

// subqueryComparison formats an IN, ANY or ALL comparison of a value or row with a subquery.
func (w *writer) subqueryComparison(e ast.Expr, op string, all bool, s *ast.Select) string {
	var left string
	types := w.m.OutputTypes(s)
	if row, ok := e.(*ast.Row); ok {
		left = "(" + commaList(w, row.Args, w.value) + ")"
	} else if len(types) == 1 {
		x, err := expr.NewOperator(op, w.rebind(e), expr.NewColumn(0, types[0], ""))
		if call, ok := x.(*expr.Call); ok && len(call.Args) == 2 {
			left = w.boundText(call.Args[0], err)
			if _, converted := call.Args[0].(*expr.Cast); !converted && needsParentheses(e) {
				left = "(" + left + ")"
			}
		}
	}
	switch {
	case left == "":
		return w.fail(errNotPretty)
	case all:
		op += " ALL"
	case op == "=":
		op = "IN"
	default:
		op += " ANY"
	}
	return "(" + left + " " + op + " " + w.subquery(s) + ")"
}

// needsParentheses reports whether PostgreSQL puts an expression in parentheses when it is compared with a subquery. It
// omits them only around names, constants and expressions that are written like function calls.
func needsParentheses(e ast.Expr) bool {
	switch e.(type) {
	case *ast.ColumnRef, *ast.Literal, *ast.Value, *ast.Call, *ast.Cast, *ast.Coalesce, *ast.NullIf, *ast.MinMax, *ast.Case, *ast.Array, *ast.Subscript:
		return false
	}
	return true
}

// caseOperand formats the operand of a simple CASE.
func (w *writer) caseOperand(e ast.Expr) string {
	if !w.pretty {
		return w.exact(e)
	}
	return w.boundText(expr.ResolveUnknown(w.rebind(e)))
}

// whenClause formats the condition of a WHEN clause or, if the CASE has an operand, the value that the operand is
// compared with.
func (w *writer) whenClause(operand, e ast.Expr) string {
	if operand == nil || !w.pretty {
		return w.condition(e)
	}
	value := w.rebind(e)
	x, _ := expr.NewOperator("=", standIn(w.typeOf(operand)), value)
	if call, ok := x.(*expr.Call); ok && len(call.Args) == 2 && value.Type() == datum.Unknown {
		value = call.Args[1]
	}
	return w.boundText(value, nil)
}

// prettyArguments is callArguments for an aggregate, a window function or a set-returning function.
func (w *writer) prettyArguments(e *ast.Call) ([]string, *selectList) {
	args := make([]expr.Expr, len(e.Args))
	for i := range args {
		args[i] = w.rebind(e.Args[i])
	}
	out := &selectList{casts: map[string]string{}}
	if _, isUserDefined := w.m.Routines[e]; !isUserDefined {
		if a, err := expr.NewAggregate(e.Name, e.Star, args, nil, false, nil); err == nil && len(a.Args) == len(args) {
			for i, x := range a.Args {
				out.casts[w.boundText(args[i], nil)], args[i] = w.boundText(x, nil), x
			}
		}
	}
	return formatAll(w, args, func(x expr.Expr) string { return w.boundText(x, nil) }), out
}
