package deparse

import (
	"strings"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/planner/syntax/ast"
)

// bodyStatement formats a statement of a standard body.
func (w *writer) bodyStatement(s ast.Statement) string {
	if q, ok := s.(*ast.Select); ok && w.m.Returns {
		if items := w.expanded(q.Items); len(items) == 1 {
			return "RETURN " + w.enclosed(items[0].Expr)
		}
	}
	return strings.TrimLeft(w.statement(s), " ")
}

// enclosed is like listElement, but puts an operation in parentheses.
func (w *writer) enclosed(e ast.Expr) string {
	if _, isName := e.(*ast.ColumnRef); isName {
		return w.listElement(e)
	}
	return w.operand(e, levelPrimary)
}

func (w *writer) statement(s ast.Statement) string {
	if q, ok := s.(*ast.Select); ok {
		return w.query(q, nil)
	}
	defer w.enterQuery()()
	switch s := s.(type) {
	case *ast.Insert:
		return w.limitSize(w.insert(s))
	case *ast.Update:
		text := w.beginWrite(s.With, &s.Table, s.From) + " UPDATE " + w.table(&s.Table, "") + " SET " + w.assignments(&s.Table, s.Set)
		return w.limitSize(text + when(s.From != nil, w.clause(2, " FROM ")+w.fromList(s.From)) + w.where(s.Where) + w.returning(s.Returning))
	case *ast.Delete:
		text := w.beginWrite(s.With, &s.Table, s.Using) + " DELETE FROM " + w.table(&s.Table, "")
		return w.limitSize(text + when(s.Using != nil, w.clause(2, " USING ")+w.fromList(s.Using)) + w.where(s.Where) + w.returning(s.Returning))
	case *ast.Merge:
		return w.limitSize(w.merge(s))
	}
	return w.unknown(s)
}

// beginWrite names the relations of a write, and formats its WITH clause.
func (w *writer) beginWrite(with *ast.With, target *ast.Table, from []ast.TableExpr) string {
	w.nameItems(target, nil)
	w.nameFromList(from)
	text := w.with(with)
	w.indent += queryIndent
	return text
}

func (w *writer) targetOf(e *ast.Table) *catalog.Table { return w.m.Item(e).Relation.Table }

func (w *writer) returning(list []ast.SelectItem) string {
	if list == nil {
		return ""
	}
	return w.clause(1, " RETURNING ") + w.outputColumns(list, nil, &selectList{}, nil)
}

func (w *writer) insert(s *ast.Insert) string {
	if c := s.OnConflict; c != nil && c.Update {
		w.aliases[w.m.Item(c)], w.aliasesInScope = "excluded", append(w.aliasesInScope, "excluded")
	}
	text := w.beginWrite(s.With, &s.Table, nil) + " INSERT INTO " + w.table(&s.Table, " AS") + w.insertedRows(&s.Table, s)
	if s.OnConflict != nil {
		text += w.onConflict(&s.Table, s.OnConflict)
	}
	return text + w.returning(s.Returning)
}

// insertedRows formats the columns and the source of an INSERT, or of that action in a MERGE. It always lists the columns.
func (w *writer) insertedRows(target *ast.Table, s *ast.Insert) string {
	if s.Source == nil {
		return " DEFAULT VALUES"
	}
	var columns []string
	for i, name := range s.Columns {
		if columns = append(columns, w.targetColumn(target, name.Name)); s.Parts != nil {
			columns[i] += w.indexes(s.Parts[i])
		}
	}
	if s.Columns == nil {
		all := w.m.Item(target).Columns
		for _, c := range all[:min(len(all), w.width(s.Source))] {
			columns = append(columns, expr.QuoteIdent(c.Own))
		}
	}
	return when(columns != nil, " ("+strings.Join(columns, ", ")+")") + [...]string{"", " OVERRIDING SYSTEM VALUE", " OVERRIDING USER VALUE"}[s.Overriding] +
		w.clause(1, w.query(s.Source, nil))
}

// width returns the number of output columns of a query.
func (w *writer) width(s *ast.Select) int {
	switch {
	case s.Op != ast.NoSetOp:
		return w.width(s.Left)
	case s.Values != nil:
		return len(w.fields(s.Values[0]))
	}
	return len(w.expanded(s.Items))
}

func (w *writer) targetColumn(target *ast.Table, name string) string {
	return expr.QuoteIdent(w.m.ColumnName(w.targetOf(target), name))
}

func (w *writer) onConflict(target *ast.Table, c *ast.OnConflict) string {
	text := " ON CONFLICT"
	if c.Constraint != "" {
		text += " ON CONSTRAINT " + w.arbiterName(w.targetOf(target), c.Constraint)
	}
	if c.Target != nil {
		text += " (" + commaList(w, c.Target, func(k ast.IndexKey) string { return w.conflictKey(target, k) }) + ")" + w.where(c.Where)
	}
	if !c.Update {
		return text + " DO NOTHING"
	}
	return text + " DO UPDATE SET " + w.assignments(target, c.Set) + w.where(c.UpdateWhere)
}

func (w *writer) conflictKey(target *ast.Table, k ast.IndexKey) string {
	text := w.targetColumn(target, k.Column)
	if k.Expr != nil {
		text = "(" + w.exact(k.Expr) + ")"
	}
	if k.Collation != nil {
		text += " COLLATE " + w.collationName(*k.Collation)
	}
	return text + when(k.Operators != "", " "+expr.QuoteIdent(k.Operators))
}

func (w *writer) assignments(target *ast.Table, list []ast.Assignment) string {
	return commaList(w, list, func(a ast.Assignment) string {
		columns := commaList(w, a.Columns, func(name ast.Ident) string { return w.targetColumn(target, name.Name) })
		if a.Multi {
			columns = "(" + columns + ")"
		}
		return columns + w.indexes(a.Part) + " = " + w.exact(a.Value)
	})
}

func (w *writer) merge(s *ast.Merge) string {
	text := w.beginWrite(s.With, &s.Table, []ast.TableExpr{s.Source}) + " MERGE INTO " + w.table(&s.Table, "") +
		w.clause(2, " USING ") + w.from(s.Source) + w.clause(2, " ON ") + w.condition(s.On)
	return text + strings.Join(formatAll(w, s.Clauses, func(c ast.MergeClause) string { return w.mergeClause(&s.Table, c) }), "")
}

func (w *writer) mergeClause(target *ast.Table, c ast.MergeClause) string {
	text := w.clause(2, " WHEN "+when(c.New, "NOT ")+"MATCHED")
	if c.And != nil {
		text += " AND " + w.condition(c.And)
	}
	switch {
	case c.Insert != nil:
		return text + " THEN INSERT" + w.insertedRows(target, c.Insert)
	case c.Set != nil:
		return text + " THEN UPDATE SET " + w.assignments(target, c.Set)
	case c.Delete:
		return text + " THEN DELETE"
	}
	return text + " THEN DO NOTHING"
}
