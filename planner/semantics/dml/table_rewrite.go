package dml

import (
	"context"
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/planner/plans/logical"
	"github.com/ssmr/ssmr/planner/plans/plan"
	"github.com/ssmr/ssmr/planner/semantics/bind"
	"github.com/ssmr/ssmr/planner/semantics/checked"
)

// ColumnRewrite describes the new value of a column during a table rewrite: either an expression over the old row
// or the next value of the column's sequence.
type ColumnRewrite struct {
	Column    int
	Value     expr.Expr // nil to use the column's sequence
	HasDomain bool      // Value has the column's domain already
}

// PlanTableRewrite plans the UPDATE that rewrites the rows of an altered table. It covers the rows that satisfy the
// condition, or all rows if the condition is nil.
func PlanTableRewrite(ctx context.Context, c bind.Config, t *catalog.Table, set []ColumnRewrite, where expr.Expr) (*plan.Plan, error) {
	c.Tenant = plan.TenantScope{}
	b := New(ctx, c)
	b.Names.DependOnTable(t)
	m := &modifyBinder{binder: &b.dml, target: &writeTarget{}, kind: command.Update, table: &logical.Table{Table: t}, isRewrite: true}
	m.table.Base = b.Builder.Planner.NewColumnIDs(len(t.Columns) + len(catalog.SystemColumns))
	own := func(i int) int { return m.table.Base + i }
	var err error
	if m.where, err = expr.MapColumns(where, own); err != nil {
		return nil, err
	}
	row := &setClauseBinder{binder: &b.dml, table: t}
	for _, n := range set {
		s := boundAssignment{Assignment: command.Assignment{Column: n.Column}, serial: n.Value == nil}
		if s.serial {
			s.Value = expr.NewConst(expr.NewNull().Value, t.Columns[n.Column].Type)
		} else if s.Value, err = expr.MapColumns(n.Value, own); err != nil {
			return nil, err
		}
		if n.HasDomain {
			b.dml.columns.NoteDomain(s.Value, checked.OfColumn(t.Columns[n.Column].Domain))
		}
		row.set = append(row.set, s)
	}
	root, err := m.root(row, &plan.Modify{Kind: command.Update, Table: t}, nil)
	if err != nil {
		return nil, err
	}
	plan.SkipUnaffectedRoutines(root, row.allAssignments())
	p := &plan.Plan{Tag: "UPDATE", Root: root}
	return p, b.Complete(p)
}

// PlanReinsert plans an INSERT that copies all rows of old into its replacement t. It is needed after a primary key
// change, because rows are identified by their primary key.
func PlanReinsert(ctx context.Context, c bind.Config, t, old *catalog.Table, set []ColumnRewrite) (*plan.Plan, error) {
	c.Tenant = plan.TenantScope{}
	b := New(ctx, c)
	b.Names.DependOnTable(t)
	b.Names.DependOnTable(old)
	from := &logical.Table{Table: old}
	from.Base = b.Builder.Planner.NewColumnIDs(len(old.Columns) + len(catalog.SystemColumns))
	q := &logical.Select{From: from}
	row := make([]expr.Expr, len(t.Columns))
	for i := range old.Columns {
		c := &old.Columns[i]
		q.Output = append(q.Output, logical.Column{Expr: expr.NewColumn(from.Base+i, c.Type, c.Name), Name: c.Name})
		if !t.Columns[i].Dropped && !t.Columns[i].GroupCopy {
			row[i] = expr.NewColumn(i, c.Type, c.Name)
		}
	}
	var changed []command.Assignment
	for i := len(old.Columns); i < len(row); i++ {
		changed = append(changed, command.Assignment{Column: i})
		var err error
		if row[i], err = b.dml.missingValue(&t.Columns[i]); err != nil {
			return nil, err
		}
	}
	for _, s := range set {
		row[s.Column] = s.Value
		changed = append(changed, command.Assignment{Column: s.Column})
	}
	if numbersRows(row, set) {
		for _, c := range old.OrderColumns() {
			q.Order = append(q.Order, logical.SortKey{Column: c})
		}
	}
	n := &plan.Insert{Table: t, Rows: [][]expr.Expr{row}}
	for i := range t.Columns {
		if slices.ContainsFunc(set, func(s ColumnRewrite) bool { return s.Column == i && s.HasDomain }) {
			n.Domains.Set(i, checked.OfColumn(t.Columns[i].Domain))
		}
	}
	b.Builder.AddQuery(&n.Source, q)
	if err := n.DecodeRules(c.Catalog); err != nil {
		return nil, err
	}
	plan.SkipUnaffectedRoutines(n, changed)
	if _, err := b.dml.useRowRoutines(t); err != nil {
		return nil, err
	}
	b.Builder.AddPushdown(&n.Program)
	p := &plan.Plan{Tag: "INSERT", Root: n}
	return p, b.Complete(p)
}

// numbersRows reports whether a reinserted row gets values that may depend on its position: from a sequence, or as a new
// hidden key.
func numbersRows(row []expr.Expr, set []ColumnRewrite) bool {
	return slices.ContainsFunc(set, func(s ColumnRewrite) bool { return s.Value == nil }) ||
		slices.ContainsFunc(row, func(x expr.Expr) bool { return x != nil && expr.VolatilityOf(x) == expr.Volatile })
}

// missingValue returns the value of a newly added column in rows that predate it, or nil for NULL. This can differ
// from the column's current default.
func (b *dmlBinder) missingValue(c *catalog.Column) (expr.Expr, error) {
	switch {
	case c.Hidden && !c.Dropped:
		return b.defaultOf(c)
	case c.Missing == nil:
		return nil, nil
	}
	v, _, err := datum.DecodeDatum(c.Missing)
	return expr.NewConst(v, c.Type), err
}
