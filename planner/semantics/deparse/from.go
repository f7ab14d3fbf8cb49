package deparse

import (
	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/planner/semantics/bind"
	"github.com/ssmr/ssmr/planner/syntax/ast"
)

// fromList formats the items of FROM or USING, which nameFromList has named.
func (w *writer) fromList(list []ast.TableExpr) string { return w.list(formatAll(w, list, w.from)) }

func (w *writer) from(e ast.TableExpr) string {
	switch e := e.(type) {
	case *ast.Table:
		return w.table(e, "")
	case *ast.DerivedTable:
		return when(e.Lateral, "LATERAL ") + "(" + w.query(e.Query, nil) + ")" + w.aliasClause(w.m.Item(e), false)
	case *ast.TableFunc:
		return w.tableFunction(e)
	case *ast.Join:
		return w.limitSize(w.join(e))
	}
	return w.unknown(e)
}

// table formats a named relation. as is the text before its alias.
func (w *writer) table(e *ast.Table, as string) string {
	item := w.m.Item(e)
	aliased := w.tableAlias(e) != "" || w.aliases[item] != w.ownName(e) || w.needed[item] > 0
	return when(e.Only, "ONLY ") + w.relationName(e, aliased) + when(aliased, as+w.aliasClause(item, false))
}

func (w *writer) tableFunction(e *ast.TableFunc) string {
	before := w.references
	var text string
	if e.RowsFrom == nil {
		text = w.functionInFrom(e.Call)
	} else {
		text = "ROWS FROM(" + commaList(w, e.RowsFrom, func(f ast.TableFunc) string {
			return w.functionInFrom(f.Call) + when(f.ColumnDefs != nil, " AS "+w.columnDefinitions(f.ColumnDefs))
		}) + ")"
	}
	text = when(e.Lateral || w.references > before, "LATERAL ") + text + when(e.Ordinality, " WITH ORDINALITY")
	if e.ColumnDefs != nil {
		return text + " " + expr.QuoteIdent(w.aliases[w.m.Item(e)]) + w.columnDefinitions(e.ColumnDefs)
	}
	return text + w.aliasClause(w.m.Item(e), w.pretty)
}

func (w *writer) functionInFrom(e ast.Expr) string {
	switch e := w.usual(e).(type) {
	case *ast.Call:
		return w.call(e)
	case *ast.Cast: // the grammar has no :: here
		return "CAST(" + w.castOperand(e, levelOr) + " AS " + w.typeName(e.Type) + ")"
	}
	return w.value(e)
}

func (w *writer) columnDefinitions(list []ast.ColumnDef) string {
	return "(" + commaList(w, list, func(c ast.ColumnDef) string {
		text := expr.QuoteIdent(c.Name) + " " + w.typeName(c.Type)
		if c.Collation != nil {
			text += " COLLATE " + w.collationName(*c.Collation)
		}
		return text
	}) + ")"
}

func (w *writer) join(e *ast.Join) string {
	left, right, on := w.from(e.Left), w.from(e.Right), ""
	if inner, ok := e.Right.(*ast.Join); ok && inner.Alias == "" {
		right = "(" + right + ")"
	}
	words := [...]string{" JOIN ", " LEFT JOIN ", " RIGHT JOIN ", " FULL JOIN ", " JOIN "}[e.Kind]
	switch merged := w.m.Merged(e); {
	case merged != nil:
		on = " USING (" + commaList(w, merged.Columns, func(c *bind.FromColumn) string { return expr.QuoteIdent(c.Name) }) + ")"
		if alias := w.aliases[merged]; alias != "" {
			on += " AS " + expr.QuoteIdent(alias)
		}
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
	return "(" + text + ")" + w.aliasClause(w.m.Item(e), false)
}
