package dml

import (
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/planner/plans/logical"
	"github.com/ssmr/ssmr/planner/plans/plan"
)

// planWithQuery plans an UPDATE or DELETE in which a query finds the target rows and computes their new values.
// This is needed for FROM, USING and correlated subqueries, among other cases.
func (m *modifyBinder) planWithQuery(a *setClauseBinder, checks []command.RowCheck, rekeys bool) (*plan.ModifyRows, error) {
	t := m.table.Table
	out := &plan.ModifyRows{Kind: m.kind, Table: t, Once: m.isMergeAction, Checks: checks}
	set := a.nonKeyAssignments()
	if rekeys || m.target.expansion != nil {
		set = a.allAssignments()
	}
	m.table.Lock = &plan.Lock{Mode: command.ForUpdate, RequiresUnchanged: m.isMergeAction, Implied: true}
	if m.byCTID && !m.isMergeAction {
		m.table.Lock.RequiresUnchanged, m.table.Lock.SkipsChanged = true, true
	}
	// An ORM assigns the placement group columns even if they are unchanged, and that must not block foreign key checks.
	// A row that does change its group is locked FOR UPDATE when it is deleted from the old one.
	assignsKey := func(s command.Assignment) bool { return slices.Contains(t.DeclaredKey(), s.Column) }
	if m.kind == command.Update && (!rekeys || t.Grouped() && t.HiddenKey() && !slices.ContainsFunc(set, assignsKey)) {
		m.table.Lock.Mode = command.ForNoKeyUpdate
	}
	rows, err := m.targetRows()
	if err != nil {
		return nil, err
	}
	q := &logical.Select{From: rows, Where: m.where, Output: m.newRow(set)}
	if m.from != nil {
		q.From = &logical.Join{Kind: plan.InnerJoin, Left: rows, Right: m.from.Rows}
	}
	m.binder.queries.Restrict(q.From, q.Where)
	if err := m.mapReturning(q, out); err != nil {
		return nil, err
	}
	for _, c := range m.targetChecks {
		passes, err := expr.MapColumns(c.Cond, func(i int) int { return m.table.Base + i })
		if err != nil {
			return nil, err
		}
		out.TargetChecks = append(out.TargetChecks, plan.TargetCheck{Policy: c.Policy, Column: len(q.Output)})
		q.Output = append(q.Output, logical.Column{Expr: passes, Name: "policy"})
	}
	if (rekeys || m.beforeTriggers) && m.target.expansion == nil {
		out.OldRow = len(q.Output)
		for i := range t.Columns {
			c := &t.Columns[i]
			q.Output = append(q.Output, logical.Column{Expr: expr.NewColumn(m.table.Base+i, c.Type, c.Name), Name: c.Name})
		}
	}
	if err := a.decodeRules(out); err != nil {
		return nil, err
	}
	if err := a.assignFromNewRow(out, set); err != nil {
		return nil, err
	}
	if m.target.expansion != nil {
		m.reachSubtables(q, out, set)
	}
	m.binder.builder.AddPushdown(&out.Program)
	m.binder.builder.AddQuery(&out.Source, q)
	return out, nil
}

// newRow returns the table's row with the assignments applied. For a DELETE without RETURNING, all columns but the
// primary key are NULL.
func (m *modifyBinder) newRow(set []command.Assignment) []logical.Column {
	t := m.table.Table
	row := make([]logical.Column, len(t.Columns))
	for i := range t.Columns {
		c := &t.Columns[i]
		row[i] = logical.Column{Expr: expr.NewColumn(m.table.Base+i, c.Type, c.Name), Name: c.Name}
		if c.Dropped || m.kind == command.Delete && m.columns == nil && !slices.Contains(t.PrimaryKey, i) {
			row[i].Expr = expr.NewConst(expr.NewNull().Value, c.Type)
		}
	}
	for _, s := range set {
		row[s.Column].Expr = s.Value
	}
	return row
}

// mapReturning rewrites the RETURNING expressions to read q's output. Columns that they need from outside the
// table's new row are appended to that output.
func (m *modifyBinder) mapReturning(q *logical.Select, out *plan.ModifyRows) error {
	places := map[logical.ColumnID]int{}
	for _, x := range m.project {
		x, err := expr.RewriteInterruptible(m.binder.ctx, x, func(e expr.Expr) (expr.Expr, error) {
			c, ok := e.(*expr.Column)
			if !ok {
				return e, nil
			}
			place, known := places[c.Index]
			if own := c.Index - m.table.Base; own >= 0 && own < len(m.table.Table.Columns) {
				place, known = own, true
			}
			if !known {
				place = len(q.Output)
				places[c.Index] = place
				q.Output = append(q.Output, logical.Column{Expr: c, Name: c.Name})
			}
			return expr.NewColumn(place, c.Typ, c.Name), nil
		})
		if err != nil {
			return err
		}
		out.Returning = append(out.Returning, x)
	}
	if m.kind == command.Update {
		out.NewRevision = places[m.table.Base+len(m.table.Table.Columns)+catalog.RevisionColumn]
	}
	return nil
}
