package bind

import (
	"context"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/datum"
	"github.com/ssmr/ssmr/internal/expr"
	"github.com/ssmr/ssmr/planner/logical"
	"github.com/ssmr/ssmr/planner/plan"
)

// NewValue is what a column of each row gets when a schema change needs it: the value of an expression over
// the row as it was, or the next of the column's sequence.
type NewValue struct {
	Column int
	Value  expr.Expr // nil: of the sequence
}

// Refill plans the UPDATE of those rows of a table that was altered for which a condition holds; nil: of all.
func Refill(ctx context.Context, c Config, t *catalog.Table, set []NewValue, where expr.Expr) (*plan.Plan, error) {
	b := New(ctx, c)
	b.Use(t)
	m := &modification{binder: b, target: &written{}, kind: command.Update, table: &logical.Table{Table: t}}
	m.table.Base = b.optimizer.Columns(len(t.Columns) + len(catalog.SystemColumns))
	own := func(i int) int { return m.table.Base + i }
	var err error
	if m.where, err = expr.MapColumns(where, own); err != nil {
		return nil, err
	}
	row := &assigner{binder: b, table: t}
	for _, n := range set {
		s := assigned{Assignment: command.Assignment{Column: n.Column}, serial: n.Value == nil}
		if s.serial {
			s.Value = expr.NewConst(expr.NewNull().Value, t.Columns[n.Column].Type)
		} else if s.Value, err = expr.MapColumns(n.Value, own); err != nil {
			return nil, err
		}
		row.set = append(row.set, s)
	}
	root, err := m.root(row, &plan.Modify{Kind: command.Update, Table: t}, nil)
	if err != nil {
		return nil, err
	}
	p := &plan.Plan{Tag: "UPDATE", Root: root}
	return p, b.finish(p)
}

// Reinsert plans the INSERT of all rows of an old table into the one that takes its place: a row is known by
// its primary key, and that has changed.
func Reinsert(ctx context.Context, c Config, t, old *catalog.Table, set []NewValue) (*plan.Plan, error) {
	b := New(ctx, c)
	b.Use(t)
	b.Use(old)
	from := &logical.Table{Table: old}
	from.Base = b.optimizer.Columns(len(old.Columns) + len(catalog.SystemColumns))
	q := &logical.Select{From: from}
	row := make([]expr.Expr, len(t.Columns))
	for i := range old.Columns {
		c := &old.Columns[i]
		q.Output = append(q.Output, logical.Column{Expr: expr.NewColumn(from.Base+i, c.Type, c.Name), Name: c.Name})
		if !t.Columns[i].Dropped {
			row[i] = expr.NewColumn(i, c.Type, c.Name)
		}
	}
	for i := len(old.Columns); i < len(row); i++ {
		var err error
		if row[i], err = b.firstValue(&t.Columns[i]); err != nil {
			return nil, err
		}
	}
	for _, s := range set {
		row[s.Column] = s.Value
	}
	n := &plan.Insert{Table: t, Rows: [][]expr.Expr{row}}
	b.plan(&n.Source, q)
	if err := n.UseRules(); err != nil {
		return nil, err
	}
	b.program(&n.Program)
	p := &plan.Plan{Tag: "INSERT", Root: n}
	return p, b.finish(p)
}

// firstValue is what rows that were there before it have in a new column; nil: NULL. Its default may be another one by now.
func (b *Binder) firstValue(c *catalog.Column) (expr.Expr, error) {
	switch {
	case c.Hidden && !c.Dropped:
		return b.defaultOf(c)
	case c.Missing == nil:
		return nil, nil
	}
	v, _, err := datum.DecodeDatum(c.Missing)
	return expr.NewConst(v, c.Type), err
}
