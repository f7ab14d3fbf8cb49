package dml

import (
	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/planner/plans/logical"
	"github.com/ssmr/ssmr/planner/plans/plan"
	"github.com/ssmr/ssmr/planner/semantics/bind"
	"github.com/ssmr/ssmr/planner/syntax/ast"
)

// addCursorKeys appends to a cursor's output the primary key of each table that can be updated through the cursor,
// and returns the positions of those keys. WHERE CURRENT OF uses them to find the row.
func addCursorKeys(sel *bind.SelectBuilder, q *logical.Select) (list []plan.CursorPosition) {
	tables := sel.From.Scope.Relations // in a join, only tables locked by FOR UPDATE qualify
	if len(q.Output) == 0 || sel.IsSetOperation || q.Grouped || q.Distinct || sel.Series != nil || len(sel.Windows.Calls) > 0 {
		return nil
	}
	for _, r := range tables {
		t, ok := r.Rows.(*logical.Table)
		if !ok || t.Lock == nil && len(tables) > 1 {
			continue
		}
		list = append(list, plan.CursorPosition{Table: t.Table.OID, Column: len(q.Output), Unlocked: t.Lock == nil})
		add := func(position int, c *catalog.Column) {
			q.Output = append(q.Output, logical.Column{Expr: expr.NewColumn(t.Base+position, c.Type, c.Name), Name: c.Name})
		}
		key, own := t.Table.PrimaryKey, t.Table.OwnKey()
		for _, k := range own {
			add(k, &t.Table.Columns[k])
		}
		if t.Lock != nil {
			continue
		}
		for _, k := range key[:len(key)-len(own)] {
			add(k, &t.Table.Columns[k])
		}
		add(len(t.Table.Columns)+catalog.RevisionColumn, &catalog.SystemColumns[catalog.RevisionColumn])
	}
	return list
}

// currentOfCondition binds WHERE CURRENT OF as a comparison of the primary key with the key of the cursor's current
// row.
func (w *writeTarget) currentOfCondition(c *ast.CurrentOf) (x expr.Expr, err error) {
	if len(w.views) > 0 {
		return nil, pgerror.New(pgerror.FeatureNotSupported, "WHERE CURRENT OF on a view is not implemented")
	}
	if w.expansion != nil {
		return nil, errOnSubtables("WHERE CURRENT OF", w.table)
	}
	text := func(s string) expr.Expr { return expr.NewConst(datum.NewText(s), datum.Text) }
	number := func(n int64) expr.Expr { return expr.NewConst(datum.NewInt(n), datum.Int8) }
	cursor := text(c.Cursor)
	if m := w.binder.exprs.FindVariable([]string{c.Cursor}); m != nil && m.Type.Is(datum.RefCursor) {
		if cursor, err = expr.Coerce(w.binder.exprs.VariableParam(&m.Variable), datum.Text, expr.Explicit); err != nil {
			return nil, err
		}
	}
	part := func(i int, t datum.Type) expr.Expr {
		return bind.MustFunction("cursor_key", cursor, text(w.table.Name), number(int64(w.table.OID)), number(int64(i)), expr.NewConst(datum.Null, t))
	}
	w.binder.cursorRows = append(w.binder.cursorRows,
		plan.CursorRow{Table: w.table, ID: part(plan.CursorRowID, datum.Bytea), Revision: part(plan.CursorRevision, datum.Int8)})
	for i, k := range w.table.OwnKey() {
		col := &w.table.Columns[k]
		same, err := expr.NewOperator("=", expr.NewColumn(w.base+k, col.Type, col.Name), part(i, col.Type))
		if err == nil && x != nil {
			same, err = expr.NewAnd(x, same)
		}
		if err != nil {
			return nil, err
		}
		x = same
	}
	return x, nil
}
