package dml

import (
	"cmp"
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/planner/plans/logical"
	"github.com/ssmr/ssmr/planner/plans/plan"
	"github.com/ssmr/ssmr/planner/plans/rule"
	"github.com/ssmr/ssmr/planner/semantics/bind"
	"github.com/ssmr/ssmr/planner/syntax/ast"
)

// conflict binds ON CONFLICT.
func (n *insertBinder) conflict(p *plan.Insert) error {
	c := n.stmt.OnConflict
	if c == nil {
		return nil
	}
	if err := n.arbiter(p, c); err != nil {
		return err
	}
	if !c.Update {
		p.Conflict = command.ConflictSkips
		return nil
	}
	p.Conflict = command.ConflictUpdates
	n.binder.noteDependentRoutines(n.table)
	base := len(n.table.Columns) + len(catalog.SystemColumns)
	new, err := n.binder.resolveWriteTarget(&ast.Table{Pos: c.Pos, Name: n.stmt.Table.Name, Alias: "excluded"}, "insert into", func(*catalog.Table) logical.ColumnID { return base })
	if err != nil {
		return err
	}
	excluded := new.relation
	excluded.OriginalName = ""
	for i := range excluded.Columns {
		excluded.Columns[i].Label = "excluded." + excluded.Columns[i].Name
	}
	sc := &bind.Scope{Relations: []*bind.ScopeRelation{n.target.relation, excluded}}
	a := setClauseBinder{binder: n.binder, target: n.target, table: n.table, clause: &bind.ClauseContext{Name: "UPDATE", Scope: sc}}
	if err := a.assignments(c.Set); err != nil {
		return err
	}
	var where expr.Expr
	if c.UpdateWhere != nil {
		if where, err = n.binder.exprs.Condition(c.UpdateWhere, "WHERE", &bind.ClauseContext{Name: "WHERE", Scope: sc}); err != nil {
			return err
		}
	}
	exprs := n.binder.exprs
	if err := markWrite(exprs, a.set, &where, nil); err != nil {
		return err
	}
	p.RowByRow = exprs.InterleavesWithUpsert(where) || slices.ContainsFunc(a.set, func(s boundAssignment) bool { return exprs.InterleavesWithUpsert(s.Value) })
	arbiter := n.table.PrimaryKey
	if p.Arbiters != nil {
		arbiter = p.Arbiters[0].Columns()
	}
	inPlace, err := a.canUpdateInPlace(arbiter, base)
	if err != nil {
		return err
	}
	err = n.target.asOwner(func() (err error) {
		n.updateChecks, err = n.binder.security.UpsertChecks(n.table)
		return err
	})
	if err != nil {
		return err
	}
	for _, check := range n.target.conditions {
		check.Existing = true
		n.updateChecks = append(n.updateChecks, check)
		n.binder.subqueries.MarkRepeated(check.Cond) // CHECK OPTION may evaluate the same subqueries
	}
	n.binder.noteWrite(n.table, catalog.UpdateEvent, a.allAssignments())
	inPlace = inPlace && n.table.Division == nil && !n.table.HasTriggers(catalog.InsertEvent|catalog.UpdateEvent)
	inPlace = inPlace && n.binder.config.Rules.Apply(rule.PushDownUpsert)
	if inPlace && !a.needsCoordinator(where) && bind.CanPushDownChecks(n.updateChecks) && !n.rowsNeedNode {
		p.Program.ConflictFilter = where
		p.Program.Set, err = plan.WithGenerated(n.table, a.nonKeyAssignments())
		return err
	}
	p.Updates = &plan.Upsert{Assign: a.allAssignments(), Where: where,
		ModifyRows: plan.ModifyRows{Kind: command.Update, Table: n.table, OldRow: base}}
	return cmp.Or(a.decodeRules(&p.Updates.ModifyRows), a.assignFromNewRow(&p.Updates.ModifyRows, p.Updates.Assign))
}
