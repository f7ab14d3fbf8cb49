package deparse

import (
	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/planner/semantics/bind"
	"github.com/ssmr/ssmr/planner/syntax/ast"
)

// call formats a call of a function, an aggregate or a window function.
func (w *writer) call(e *ast.Call) string {
	args, out := w.callArguments(e)
	for i, name := range e.ArgNames {
		args[i] = when(name != "", expr.QuoteIdent(name)+" => ") + args[i]
	}
	if e.Variadic {
		args[len(args)-1] = "VARIADIC " + args[len(args)-1]
	}
	if field, ok := extractedField(e); ok {
		return "EXTRACT(" + expr.QuoteIdent(field) + " FROM " + args[1] + ")"
	}
	text := w.functionName(e) + "(" + when(e.Distinct, "DISTINCT ") + when(e.Star, "*") + commaList(w, args, func(arg string) string { return arg })
	if e.OrderBy != nil {
		text += when(e.WithinGroup, ") WITHIN GROUP (") + when(!e.WithinGroup, " ") + "ORDER BY " + w.order(e.OrderBy, out)
	}
	text += ")"
	if e.Filter != nil {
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

// extractedField returns the field if e is EXTRACT(field FROM x).
func extractedField(e *ast.Call) (field string, ok bool) {
	if e.Name != "extract" || !e.Special {
		return "", false
	}
	return e.Args[0].(*ast.Literal).Text, true
}

// callArguments formats the arguments of a call. The second result is for its ORDER BY.
func (w *writer) callArguments(e *ast.Call) ([]string, *selectList) {
	if w.pretty {
		return w.prettyArguments(e)
	}
	at := -1
	return formatAll(w, e.Args, func(arg ast.Expr) string {
		at++
		if e.Distinct && e.OrderBy != nil { // the sort keys must remain equal to the arguments
			return w.exact(arg)
		}
		return w.argument(arg, w.m.Routines[e], at, levelOr)
	}), nil
}

// argument formats argument i of a function or operator. chosen is the zero value for a built-in one. Otherwise the argument is
// cast to the declared type if another overload could take the call, now or after a dump is restored.
func (w *writer) argument(e ast.Expr, chosen bind.Overload, i int, least level) string {
	if w.stored != nil || chosen.Definition == nil {
		return w.operand(e, least)
	}
	declared := chosen.Args[i]
	isOverloaded := len(w.m.Catalog.OverloadsNamed(chosen.SQLName())) > 1
	isExact := w.typeOf(e).Is(declared.Type) && (!isOverloaded || w.isTypedLiteral(e) && declared.Domain == 0)
	if isExact || declared.Type.IsPseudo() || catalog.IsPolymorphic(declared.Type) {
		return w.operand(e, least)
	}
	return w.operand(e, levelPrimary) + "::" + w.typeText(declared.Declared().WithMod(-1))
}

func (w *writer) isTypedLiteral(e ast.Expr) bool {
	l, ok := e.(*ast.Literal)
	return ok && w.m.Literals[l] != nil
}

// typeOf returns the type that the printed form of e has.
func (w *writer) typeOf(e ast.Expr) datum.Type {
	if l, ok := e.(*ast.Literal); ok && w.m.Literals[l] != nil {
		return w.m.Literals[l].Typ
	}
	if x := w.m.Bound[e]; x != nil {
		return x.Type()
	}
	return datum.Record // the binder compares row constructors field by field
}
