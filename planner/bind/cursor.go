package bind

import (
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/planner/ast"
	"github.com/ssmr/ssmr/planner/logical"
	"github.com/ssmr/ssmr/planner/plan"
)

// addCursorKeys appends to a cursor's output the primary key of each table that can be updated through the cursor,
// and returns the positions of those keys. WHERE CURRENT OF uses them to find the row.
func (sel *selectBuilder) addCursorKeys(q *logical.Select) (list []plan.CursorPosition) {
	tables := sel.from.scope.relations // in a join, only tables locked by FOR UPDATE qualify
	if len(q.Output) == 0 || sel.isSetOperation || q.Grouped || q.Distinct || sel.series != nil || len(sel.windows.calls) > 0 {
		return nil
	}
	for _, r := range tables {
		t, ok := r.rows.(*logical.Table)
		if !ok || t.Lock == nil && len(tables) > 1 {
			continue
		}
		list = append(list, plan.CursorPosition{Table: t.Table.OID, Column: len(q.Output)})
		for _, k := range t.Table.OwnKey() {
			c := &t.Table.Columns[k]
			q.Output = append(q.Output, logical.Column{Expr: expr.NewColumn(t.Base+k, c.Type, c.Name), Name: c.Name})
		}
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
	if m := w.binder.exprs.findVariable([]string{c.Cursor}); m != nil && m.Type.Is(datum.RefCursor) {
		if cursor, err = expr.Coerce(w.binder.exprs.variableParam(&m.Variable), datum.Text, expr.Explicit); err != nil {
			return nil, err
		}
	}
	for i, k := range w.table.OwnKey() {
		col := &w.table.Columns[k]
		value := mustFunction("cursor_key", cursor, text(w.table.Name), number(int64(w.table.OID)), number(int64(i)),
			expr.NewConst(datum.Null, col.Type))
		same, err := expr.NewOperator("=", expr.NewColumn(w.base+k, col.Type, col.Name), value)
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
