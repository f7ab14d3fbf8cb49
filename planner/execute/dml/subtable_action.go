package dml

import (
	"context"
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/planner/execute/constraint"
	"github.com/ssmr/ssmr/planner/plans/plan"
	"github.com/ssmr/ssmr/planner/semantics/checked"
	"github.com/ssmr/ssmr/planner/semantics/subtable"
)

// Each subtable has a copy of its parent's foreign keys, and gets referential actions of its own. Together, they must behave like
// one statement on the table that declares the key.

// needsDeclarer reports whether an action on a subtable differs from a statement on that subtable. It does if triggers fire, or if
// rows may leave the subtable.
func needsDeclarer(declarer *catalog.Table, m *plan.Modify) bool {
	if declarer.OID == m.Table.OID {
		return false
	}
	event := plan.TriggerEventOf(m.Kind)
	if declarer.HasTriggers(event) || m.Table.HasTriggers(event) {
		return true
	}
	check := m.Table.BoundCheck()
	if check == nil { // it is a default subtable without siblings, which holds all rows
		return false
	}
	bound := expr.StoredColumns(check.Expr)
	return slices.ContainsFunc(m.Program.Set, func(s command.Assignment) bool { return slices.Contains(bound, s.Column) })
}

// applyThrough executes an action on a subtable as a write to the divided table declarer.
func (cw constraintWrites) applyThrough(ctx context.Context, sub *Writer, declarer *catalog.Table, a *constraint.Action) error {
	m, err := throughDeclarer(sub.Catalog(), declarer, a)
	if err != nil {
		return err
	}
	if m.Kind == command.Update {
		if m.Subtables.Tree, err = subtable.NewTree(sub.Catalog(), declarer); err != nil {
			return err
		}
	}
	if cw.wr.Plan.Routines.MayWrite() { // otherwise a trigger makes the statement get a new plan
		if sub.triggers, err = cw.wr.statementTriggers(); err != nil {
			return err
		}
	}
	sub.Env.Params = a.Params
	return sub.Tx.Triggers.Nest(func() error {
		return sub.ActAsOwner(a.Modify, func() error { return sub.modifyRows(ctx, m) })
	})
}

// throughDeclarer returns the plan for applyThrough. Its source has the new values of the declarer's columns, the OID of the
// subtable, and the subtable's old row.
func throughDeclarer(snap *catalog.Snapshot, declarer *catalog.Table, a *constraint.Action) (*plan.ModifyRows, error) {
	t := a.Modify.Table
	own, err := asModifyRows(snap, a.Modify, a.Serial)
	if err != nil {
		return nil, err
	}
	source, stored := &plan.Project{Input: own.Source}, plan.StoredIn{Table: t}
	rows := &plan.SubtableRows{TableOID: len(declarer.Columns), ChainedCascade: a.Chained}
	m := &plan.ModifyRows{Kind: own.Kind, Table: declarer, Source: source, Subtables: rows,
		Serial: subtable.Renumber(a.Serial, subtable.Columns(t, declarer))}
	for i, at := range subtable.Columns(declarer, t) {
		c := &declarer.Columns[i]
		if c.Generated == nil && slices.ContainsFunc(own.Program.Set, func(s command.Assignment) bool { return s.Column == at }) {
			source.Exprs = append(source.Exprs, expr.NewColumn(at, c.Type, c.Name))
			rows.Set = append(rows.Set, i)
		} else {
			source.Exprs = append(source.Exprs, expr.NewConst(datum.Null, c.Type))
			m.Domains.Set(i, checked.OfColumn(c.Domain))
		}
	}
	source.Exprs = append(source.Exprs, expr.NewConst(datum.NewInt(int64(t.OID)), datum.OID))
	for i := range t.Columns {
		stored.Positions = append(stored.Positions, len(source.Exprs))
		source.Exprs = append(source.Exprs, expr.NewColumn(own.OldRow+i, t.Columns[i].Type, t.Columns[i].Name))
	}
	rows.Tables = map[object.OID]plan.StoredIn{t.OID: stored}
	m.Assigned = rows.Set
	return m, nil
}
