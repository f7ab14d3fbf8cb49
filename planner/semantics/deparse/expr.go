package deparse

import (
	"strconv"
	"strings"

	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/internal/sql/sqlquote"
	"github.com/ssmr/ssmr/planner/syntax/ast"
)

// level says how tightly an expression binds. It is PostgreSQL's precedence, except that unusual operators have a lower level
// and so get parentheses.
type level int

const (
	levelOr level = iota
	levelAnd
	levelNot
	levelTest // comparisons, IS, IN, BETWEEN, LIKE, ANY, COLLATE and prefix operators
	levelOperator
	levelAdd
	levelMultiply
	levelPower
	levelSign
	levelPrimary
)

// value formats an expression in the writer's style.
func (w *writer) value(e ast.Expr) string {
	if w.pretty {
		return w.boundText(w.rebind(e), nil)
	}
	return w.exact(e)
}

// converted is like value. The pretty form also shows the implicit cast to a type.
func (w *writer) converted(e ast.Expr, to datum.Type) string {
	if w.pretty {
		return w.boundText(expr.Coerce(w.rebind(e), to.WithMod(-1), expr.Implicit))
	}
	return w.exact(e)
}

func (w *writer) condition(e ast.Expr) string {
	if w.pretty {
		return w.boundText(expr.CoerceBool(w.rebind(e), ""))
	}
	return w.exact(e)
}

// exact formats an expression with the structure of its syntax tree.
func (w *writer) exact(e ast.Expr) string { return w.operand(e, levelOr) }

// operand is like exact, but adds parentheses unless the expression has at least the given level.
func (w *writer) operand(e ast.Expr, least level) string {
	if w.err != nil {
		return ""
	}
	text, own := w.operation(w.usual(e))
	if own < least {
		text = "(" + text + ")"
	}
	return w.limitSize(text)
}

// usual returns the usual notation for e.
func (w *writer) usual(e ast.Expr) ast.Expr {
	for w.m.Equivalents[e] != nil { // as from (t).f to t.f, and from there to f(t)
		e = w.m.Equivalents[e]
	}
	return e
}

// primary formats an expression that needs no parentheses.
func (w *writer) primary(e ast.Expr) string {
	switch e := e.(type) {
	case *ast.Param:
		return "$" + strconv.Itoa(e.Number)
	case *ast.ColumnRef:
		return w.name(e)
	case *ast.Exists:
		return "(EXISTS " + w.subquery(e.Query) + ")"
	case *ast.Subquery:
		return w.subquery(e.Query)
	case *ast.ArraySubquery:
		return "ARRAY" + w.subquery(e.Query)
	case *ast.Case:
		return w.caseExpr(e)
	case *ast.Coalesce:
		return "COALESCE(" + commaList(w, e.Args, w.exact) + ")"
	case *ast.NullIf:
		return "NULLIF(" + w.exact(e.L) + ", " + w.exact(e.R) + ")"
	case *ast.MinMax:
		return when(e.Least, "LEAST") + when(!e.Least, "GREATEST") + "(" + commaList(w, e.Args, w.exact) + ")"
	case *ast.Cast:
		return w.castOperand(e, levelPrimary) + "::" + w.typeName(e.Type)
	case *ast.Call:
		return w.call(e)
	case *ast.Value:
		return strings.ToUpper(e.Name) + when(e.Precision >= 0, "("+strconv.Itoa(e.Precision)+")")
	case *ast.Row:
		return when(e.Explicit || len(w.fields(e.Args)) < 2, "ROW") + "(" + w.fieldList(e.Args) + ")"
	case *ast.Array:
		return "ARRAY[" + commaList(w, e.Elems, w.exact) + "]"
	case *ast.Subscript:
		if _, isName := w.usual(e.X).(*ast.ColumnRef); isName {
			return w.exact(e.X) + w.indexes(e.Indexes)
		}
		return "(" + w.exact(e.X) + ")" + w.indexes(e.Indexes)
	case *ast.Field:
		name, renamed := w.m.Fields[e]
		if !renamed {
			name = e.Name
		}
		return "(" + w.exact(e.X) + ")." + expr.QuoteIdent(name)
	case *ast.Default:
		return "DEFAULT"
	case *ast.Grouping:
		return "GROUPING(" + commaList(w, e.Args, w.value) + ")"
	case *ast.CurrentOf:
		return "CURRENT OF " + expr.QuoteIdent(e.Cursor)
	}
	return w.unknown(e)
}

// name formats a reference to a column, to a whole row, or to an argument of the routine.
func (w *writer) name(e *ast.ColumnRef) string {
	v, isArgument := w.m.Arguments[e]
	if !isArgument {
		if w.m.Columns[e] == nil {
			return w.unknown(e)
		}
		text, _ := w.column(w.m.Columns[e])
		return text
	}
	if len(v.Path) == 0 && !w.m.HasItems() {
		return expr.QuoteIdent(v.Name)
	}
	text := qualified(w.routine, v.Name)
	if len(v.Path) > 0 && w.stored == nil { // PostgreSQL accepts only one field without parentheses
		text = "(" + text + ")"
	}
	for _, field := range v.Path {
		text += "." + expr.QuoteIdent(field)
	}
	return text
}

// fields returns a list of values with its stars expanded.
func (w *writer) fields(list []ast.Expr) (fields []ast.Expr) {
	for _, e := range list {
		for _, it := range w.expanded([]ast.SelectItem{{Expr: e}}) {
			fields = append(fields, it.Expr)
		}
	}
	return fields
}

// fieldList formats the values of a row.
func (w *writer) fieldList(list []ast.Expr) string {
	return commaList(w, w.fields(list), w.listElement)
}

// listElement formats an expression for a list in which t.* would be expanded.
func (w *writer) listElement(e ast.Expr) string {
	if ref, ok := e.(*ast.ColumnRef); ok && w.m.Columns[ref] != nil && w.m.Columns[ref].IsRow() {
		return w.wholeRow(w.m.Columns[ref].Item)
	}
	return w.exact(e)
}

func (w *writer) indexes(list []ast.Index) string {
	optional := func(e ast.Expr) string {
		if e == nil {
			return ""
		}
		return w.exact(e)
	}
	return strings.Join(formatAll(w, list, func(i ast.Index) string {
		switch {
		case i.Field != nil:
			return "." + quoted(*i.Field)
		case i.Slice:
			return "[" + optional(i.Lower) + ":" + optional(i.Upper) + "]"
		}
		return "[" + w.exact(i.At) + "]"
	}), "")
}

// literal formats a constant. A string gets a cast unless it is stored, because the session that reads the text may see more
// overloads than the definition did.
func (w *writer) literal(l *ast.Literal) string {
	if c := w.m.Literals[l]; c != nil && w.stored == nil && !c.Typ.IsPseudo() {
		return w.bareLiteral(l) + "::" + w.typeText(c.Typ.WithMod(-1))
	}
	return w.bareLiteral(l)
}

func (w *writer) bareLiteral(l *ast.Literal) string {
	switch c := w.m.Literals[l]; {
	case l.Kind == ast.Null:
		return "NULL"
	case l.Kind == ast.Bits:
		return "B" + sqlquote.Literal(l.Text)
	case l.Kind == ast.HexBits:
		return "X" + sqlquote.Literal(l.Text)
	case l.Kind != ast.String:
		return l.Text
	case c == nil || c.Typ.IsString():
		return sqlquote.Literal(l.Text)
	default:
		return w.constant(c)
	}
}

// castOperand formats the operand of a cast, which gives a string literal its type.
func (w *writer) castOperand(e *ast.Cast, least level) string {
	if l, ok := e.X.(*ast.Literal); ok && l.Kind == ast.String {
		return w.bareLiteral(l)
	}
	return w.operand(e.X, least)
}

// caseExpr formats a CASE expression.
func (w *writer) caseExpr(e *ast.Case) string {
	of := w.m.Bound[e].Type()
	text := w.line(0) + "CASE"
	w.indent += itemIndent
	if e.Operand != nil {
		text += " " + w.caseOperand(e.Operand)
	}
	text += strings.Join(formatAll(w, e.Whens, func(b ast.When) string {
		return w.line(0) + "WHEN " + w.whenClause(e.Operand, b.Cond) + " THEN " + w.converted(b.Result, of)
	}), "")
	if e.Else != nil {
		text += w.line(0) + "ELSE " + w.converted(e.Else, of)
	} else if w.pretty {
		text += w.line(0) + "ELSE " + w.boundText(expr.Coerce(expr.NewNull(), of.WithMod(-1), expr.Implicit))
	}
	w.indent -= itemIndent
	return text + w.line(0) + "END"
}
