package deparse

import (
	"cmp"
	"slices"
	"strconv"

	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/planner/ast"
	"github.com/ssmr/ssmr/planner/bind"
)

// assignAliases assigns aliases that are unique in the current scope to a FROM item and the items nested in it.
func (w *queryWriter) assignAliases(e ast.TableExpr) {
	var wanted string
	switch e := e.(type) {
	case *ast.Table:
		wanted = cmp.Or(e.Alias, w.tableName(e))
	case *ast.DerivedTable:
		wanted = e.Alias
	case *ast.TableFunc:
		wanted = cmp.Or(e.Alias, ast.SelectItem{Expr: e.Call}.Name())
	case *ast.Join:
		w.assignAliases(e.Left)
		w.assignAliases(e.Right)
		wanted = e.Alias
	}
	name := wanted
	for n := 1; name != "" && slices.Contains(w.aliasesInScope, name); n++ {
		name = wanted + "_" + strconv.Itoa(n)
	}
	w.aliases[e], w.aliasesInScope = name, append(w.aliasesInScope, name)
}

// tableName returns the current name of a table, without its schema.
func (w *queryWriter) tableName(e *ast.Table) string {
	if t := w.m.Tables[e]; t != nil {
		return t.Name
	}
	return e.Name.Name
}

func (w *queryWriter) column(r bind.ColumnOrigin) string {
	name := "*"
	if r.Name != "" {
		name = expr.QuoteIdent(r.Name)
	}
	if alias := w.aliases[r.From]; alias != "" {
		return expr.QuoteIdent(alias) + "." + name
	}
	return name
}

// alias formats the alias of a FROM item. If columns is true, it includes the column aliases.
func (w *queryWriter) alias(e ast.TableExpr, columns bool) string {
	if w.aliases[e] == "" {
		return w.fail(errUnsupported)
	}
	return " " + expr.QuoteIdent(w.aliases[e]) + when(columns, "("+joinFormatted(w.m.Names[e], expr.QuoteIdent)+")")
}

func (w *queryWriter) from(e ast.TableExpr) string {
	switch e := e.(type) {
	case *ast.Table:
		name := when(e.Name.Schema != "" && e.Name.Schema != "pg_catalog", expr.QuoteIdent(e.Name.Schema)+".") + expr.QuoteIdent(e.Name.Name)
		if t := w.m.Tables[e]; t != nil {
			name = when(e.Only, "ONLY ") + w.names.TableName(t)
		} else if sequence := w.m.Sequences[e]; sequence != 0 {
			name = w.names.ClassName(sequence)
		}
		if e.Alias == "" && w.aliases[e] == w.tableName(e) {
			return name
		}
		return name + w.alias(e, e.Columns != nil)
	case *ast.DerivedTable:
		return when(e.Lateral, "LATERAL ") + "(" + w.query(e.Query, nil) + ")" + w.alias(e, e.Columns != nil)
	case *ast.TableFunc:
		if call, ok := e.Call.(*ast.Call); ok && e.ColumnDefs == nil {
			before := w.columns
			text := w.call(call)
			return when(e.Lateral || w.columns > before, "LATERAL ") + text + when(e.Ordinality, " WITH ORDINALITY") + w.alias(e, true)
		}
	case *ast.Join:
		return w.limitSize(w.join(e))
	}
	return w.fail(errUnsupported)
}

func (w *queryWriter) join(e *ast.Join) string {
	if e.UsingAlias != "" {
		return w.fail(errUnsupported)
	}
	left, right, on := w.from(e.Left), w.from(e.Right), ""
	if inner, ok := e.Right.(*ast.Join); ok && inner.Alias == "" {
		right = "(" + right + ")"
	}
	words := [...]string{" JOIN ", " LEFT JOIN ", " RIGHT JOIN ", " FULL JOIN ", " JOIN "}[e.Kind]
	switch merged := w.m.Merged[e]; {
	case merged != nil:
		on = " USING (" + joinFormatted(merged, expr.QuoteIdent) + ")"
	case e.On != nil:
		on = " ON " + w.condition(e.On)
	case words == " JOIN ":
		words = " CROSS JOIN "
	default:
		on = " ON TRUE"
	}
	text := left + w.clause(itemIndent, words) + right + on
	if e.Alias == "" {
		return text
	}
	return "(" + text + ")" + w.alias(e, e.Columns != nil)
}
