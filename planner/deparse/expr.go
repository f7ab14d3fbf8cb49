package deparse

import (
	"strings"

	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/planner/ast"
)

// rebind binds an expression again. Each subexpression that this package formats itself is replaced by a node that
// holds its formatted text (see verbatimPart).
func (w *queryWriter) rebind(e ast.Expr) expr.Expr {
	x, err := w.m.Rebind(e, w.verbatimPart)
	if err != nil {
		w.fail(err)
		return expr.NewNull()
	}
	return x
}

func (w *queryWriter) text(x expr.Expr, err error) string {
	if err != nil {
		return w.fail(err)
	}
	return w.limitSize(expr.DefinitionWithCasts(x, w.names))
}

func (w *queryWriter) value(e ast.Expr) string { return w.text(w.rebind(e), nil) }

// converted formats an expression with its implicit cast to a type.
func (w *queryWriter) converted(e ast.Expr, to datum.Type) string {
	return w.text(expr.Coerce(w.rebind(e), to.WithMod(-1), expr.Implicit))
}

// item formats an output column. An untyped literal is shown with a cast to its inferred type.
func (w *queryWriter) item(e ast.Expr, of datum.Type) string {
	x := w.rebind(e)
	if x.Type() == datum.Unknown {
		return w.text(expr.Coerce(x, of, expr.Implicit))
	}
	return w.text(x, nil)
}

func (w *queryWriter) condition(e ast.Expr) string { return w.text(expr.CoerceBool(w.rebind(e), "")) }

// verbatimPart formats a subexpression and returns a verbatim node with its text. It returns nil for subexpressions
// that package expr formats.
func (w *queryWriter) verbatimPart(e ast.Expr) (expr.Expr, error) {
	was := w.m.Bound[e]
	if was == nil || w.err != nil {
		return nil, w.err
	}
	var text string
	kind, not := expr.VerbatimCall, false
	switch e := e.(type) {
	case *ast.ColumnRef:
		if len(w.m.Columns[e]) != 1 {
			return nil, errUnsupported
		}
		w.columns++
		text, kind = w.column(w.m.Columns[e][0]), expr.VerbatimColumn
	case *ast.Case:
		text = w.caseExpr(e, was.Type())
	case *ast.Grouping:
		text = "GROUPING(" + joinFormatted(e.Args, w.value) + ")"
	case *ast.Call:
		if _, computed := was.(*expr.Column); !computed { // only calls that a separate plan stage computes are formatted here
			return nil, nil
		}
		text = w.call(e)
	case *ast.Subquery:
		text, kind = w.subquery(e.Query), expr.VerbatimQuery
	case *ast.ArraySubquery:
		text, kind = "ARRAY"+w.subquery(e.Query), expr.VerbatimQuery
	case *ast.Exists:
		text, kind = "(EXISTS "+w.subquery(e.Query)+")", expr.VerbatimQuery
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

// subquery formats a subquery within an expression.
func (w *queryWriter) subquery(s *ast.Select) string {
	around := w.unnamed
	defer func() { w.unnamed = around }()
	w.unnamed = s
	return "(" + w.query(s, nil) + ")"
}

// subqueryComparison formats an IN, ANY or ALL comparison of a value or row with a subquery.
func (w *queryWriter) subqueryComparison(e ast.Expr, op string, all bool, s *ast.Select) string {
	var left string
	_, types := w.m.Output(s)
	if row, ok := e.(*ast.Row); ok {
		left = "(" + joinFormatted(row.Args, w.value) + ")"
	} else if len(types) == 1 {
		x, err := expr.NewOperator(op, w.rebind(e), expr.NewColumn(0, types[0], ""))
		if call, ok := x.(*expr.Call); ok && len(call.Args) == 2 {
			left = w.text(call.Args[0], err)
			if _, converted := call.Args[0].(*expr.Cast); !converted && needsParentheses(e) {
				left = "(" + left + ")"
			}
		}
	}
	switch {
	case left == "":
		return w.fail(errUnsupported)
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

// caseExpr formats a CASE expression.
func (w *queryWriter) caseExpr(e *ast.Case, of datum.Type) string {
	text := w.line(0) + "CASE"
	w.indent += itemIndent
	var operand expr.Expr
	if e.Operand != nil {
		x, err := expr.ResolveUnknown(w.rebind(e.Operand))
		if operand, text = x, text+" "+w.text(x, err); err != nil {
			return ""
		}
	}
	for _, b := range e.Whens {
		text += w.line(0) + "WHEN " + w.whenClause(operand, b.Cond) + " THEN " + w.converted(b.Result, of)
	}
	if text += w.line(0) + "ELSE "; e.Else != nil {
		text += w.converted(e.Else, of)
	} else {
		text += w.text(expr.Coerce(expr.NewNull(), of.WithMod(-1), expr.Implicit))
	}
	w.indent -= itemIndent
	return text + w.line(0) + "END"
}

// whenClause formats the condition of a WHEN clause or, if the CASE has an operand, the value that the operand is
// compared with.
func (w *queryWriter) whenClause(operand expr.Expr, e ast.Expr) string {
	if operand == nil {
		return w.condition(e)
	}
	value := w.rebind(e)
	x, _ := expr.NewOperator("=", operand, value)
	if call, ok := x.(*expr.Call); ok && len(call.Args) == 2 && value.Type() == datum.Unknown {
		value = call.Args[1]
	}
	return w.text(value, nil)
}

// call formats a call of an aggregate, a window function or a set-returning function.
func (w *queryWriter) call(e *ast.Call) string {
	if e.ArgNames != nil || e.Variadic || e.Special {
		return w.fail(errUnsupported)
	}
	args := make([]expr.Expr, len(e.Args))
	for i := range args {
		args[i] = w.rebind(e.Args[i])
	}
	out := &selectList{casts: map[string]string{}}
	name := w.names.FunctionName(e.Name)
	if id := w.m.Routines[e]; id != 0 {
		name = w.names.RoutineName(uint32(id))
	} else if a, err := expr.NewAggregate(e.Name, e.Star, args, nil, false, nil); err == nil && len(a.Args) == len(args) {
		for i, x := range a.Args {
			out.casts[w.text(args[i], nil)], args[i] = w.text(x, nil), x
		}
	}
	text := name + "(" + when(e.Distinct, "DISTINCT ") + when(e.Star, "*") + joinFormatted(args, func(x expr.Expr) string { return w.text(x, nil) })
	if e.OrderBy != nil {
		text += when(e.WithinGroup, ") WITHIN GROUP (") + when(!e.WithinGroup, " ") + "ORDER BY " + w.order(e.OrderBy, out)
	}
	if text += ")"; e.Filter != nil {
		text += " FILTER (WHERE " + w.condition(e.Filter) + ")"
	}
	switch {
	case e.Over == nil:
		return text
	case e.Over.Name != "":
		return text + " OVER " + expr.QuoteIdent(e.Over.Name)
	}
	return text + " OVER " + w.window(e.Over)
}

func (w *queryWriter) window(x *ast.Window) string {
	var parts []string
	if x.Base != "" {
		parts = append(parts, expr.QuoteIdent(x.Base))
	}
	if x.PartitionBy != nil {
		parts = append(parts, "PARTITION BY "+joinFormatted(x.PartitionBy, func(e ast.Expr) string { return w.key(e, nil) }))
	}
	if x.OrderBy != nil {
		parts = append(parts, "ORDER BY "+w.order(x.OrderBy, nil))
	}
	if x.Frame != ast.NoFrame {
		parts = append(parts, [...]string{"", "RANGE", "ROWS", "GROUPS"}[x.Frame]+" BETWEEN "+w.frameBound(x.Start)+" AND "+w.frameBound(x.End)+
			[...]string{"", " EXCLUDE CURRENT ROW", " EXCLUDE GROUP", " EXCLUDE TIES"}[x.Exclude])
	}
	return "(" + strings.Join(parts, " ") + ")"
}

// frameBound formats the start or end of a window frame.
func (w *queryWriter) frameBound(b ast.Bound) string {
	words := [...]string{"UNBOUNDED PRECEDING", " PRECEDING", "CURRENT ROW", " FOLLOWING", "UNBOUNDED FOLLOWING"}[b.Kind]
	if b.Offset == nil {
		return words
	}
	return w.value(b.Offset) + words
}
