package dml

import (
	"slices"
	"strings"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/planner/plans/logical"
	"github.com/ssmr/ssmr/planner/plans/plan"
	"github.com/ssmr/ssmr/planner/semantics/bind"
	"github.com/ssmr/ssmr/planner/syntax/ast"
)

// TriggerCondition binds the WHEN condition of a trigger on t, and returns the form to store in the catalog.
func (b *Binder) TriggerCondition(t *catalog.Table, g *catalog.Trigger, c *ast.Condition) (*catalog.StoredExpr, error) {
	scope := &bind.Scope{Relations: []*bind.ScopeRelation{triggerRow(t, "old", false), triggerRow(t, "new", true)}}
	x, err := b.Exprs.Condition(c.Expr, "WHEN", &bind.ClauseContext{
		Name: "trigger WHEN conditions", Scope: scope, KeepsDomains: true,
		NoSubqueries: pgerror.New(pgerror.FeatureNotSupported, "cannot use subquery in trigger WHEN condition"),
		NoParams:     pgerror.New(pgerror.UndefinedParameter, "there is no parameter $1"),
	})
	if err != nil {
		return nil, err
	}
	expr.Walk(x, func(x expr.Expr) bool {
		if column, ok := x.(*expr.Column); ok && err == nil {
			if invalid := checkTriggerColumn(t, g, column.Index); invalid != nil {
				err = invalid.At(b.Columns.Positions[column])
			}
		}
		return err == nil
	})
	if err != nil {
		return nil, err
	}
	encoded, err := bind.EncodeStoredExpr(x)
	return &catalog.StoredExpr{Text: strings.TrimSpace(c.Text), Expr: encoded}, err
}

// triggerRow returns the relation OLD or NEW. Its whole row is a column of its own, so a condition such as
// OLD.* IS DISTINCT FROM NEW.* also covers the columns that are added later.
func triggerRow(t *catalog.Table, name string, isNew bool) *bind.ScopeRelation {
	r := &bind.ScopeRelation{Name: name, WholeRow: &bind.ScopeColumn{Name: name, Typ: datum.Record, Index: catalog.TriggerSlot(catalog.WholeRow, isNew)}}
	for i := range t.Columns {
		if c := &t.Columns[i]; !c.Dropped && !c.Hidden {
			r.Columns = append(r.Columns, bind.ScopeColumn{Name: c.Name, Typ: c.Type, Index: catalog.TriggerSlot(i, isNew), Collation: bind.ColumnCollation(c)})
		}
	}
	return r
}

// checkTriggerColumn rejects a reference to a value that the trigger does not have when its condition is evaluated.
func checkTriggerColumn(t *catalog.Table, g *catalog.Trigger, slot int) *pgerror.Error {
	invalid := func(message string) *pgerror.Error {
		return pgerror.New(pgerror.InvalidObjectDefinition, "%s", message)
	}
	const generated = "BEFORE trigger's WHEN condition cannot reference NEW generated columns"
	switch column, isNew := catalog.TriggerColumn(slot); {
	case !g.Row:
		return invalid("statement trigger's WHEN condition cannot reference column values")
	case !isNew && g.Events&catalog.InsertEvent != 0:
		return invalid("INSERT trigger's WHEN condition cannot reference OLD values")
	case isNew && g.Events&catalog.DeleteEvent != 0:
		return invalid("DELETE trigger's WHEN condition cannot reference NEW values")
	case !isNew || g.Timing != catalog.BeforeTrigger:
	case column == catalog.WholeRow:
		if slices.ContainsFunc(t.Columns, func(c catalog.Column) bool { return c.Generated != nil && !c.IndexValue }) {
			return invalid(generated).WithDetail("A whole-row reference is used and the table contains generated columns.")
		}
	case t.Columns[column].Generated != nil:
		return invalid(generated).WithDetail("Column %q is a generated column.", t.Columns[column].Name)
	}
	return nil
}

// noteWrite records that the statement writes t, and may therefore fire its triggers or those that its referential
// actions reach. set holds the assignments of an update.
func (b *dmlBinder) noteWrite(t *catalog.Table, event catalog.TriggerEvents, set []command.Assignment) {
	if t.HasTriggers(event) {
		b.exprs.Routines.AddTriggers()
	} else {
		b.noteCascade(t, event, set)
	}
}

// noteCascade is like noteWrite, for a write that fires no triggers of t itself.
func (b *dmlBinder) noteCascade(t *catalog.Table, event catalog.TriggerEvents, set []command.Assignment) {
	if (len(t.Referrers) > 0 || t.HasBound()) && (event == catalog.DeleteEvent || mayChangeUniqueKey(t, set)) {
		b.cascades = append(b.cascades, plan.Cascade{Table: t.OID, Event: event})
	}
}

// mayChangeUniqueKey reports whether the assignments may change a column that a foreign key can reference.
func mayChangeUniqueKey(t *catalog.Table, set []command.Assignment) bool {
	mayChange := func(column int) bool {
		return slices.ContainsFunc(set, func(s command.Assignment) bool { return s.Column == column || t.Columns[column].Generated != nil })
	}
	return slices.ContainsFunc(t.PrimaryKey, mayChange) ||
		slices.ContainsFunc(t.Indexes, func(x catalog.Index) bool { return x.Unique && slices.ContainsFunc(x.Reads, mayChange) })
}

// finishCascades notes the triggers that referential actions reach. If there are none, the plan must watch for new ones.
func (b *dmlBinder) finishCascades(p *plan.Plan) {
	if plan.ReachesTriggers(b.config.Catalog, b.cascades) {
		b.exprs.Routines.AddTriggers()
	} else {
		p.Cascades = b.cascades
	}
}

// hasBeforeTriggers reports whether an UPDATE or DELETE must find its rows on the node, because triggers run before the
// rows are written. The statement must not see the changes of a BEFORE STATEMENT trigger either.
func hasBeforeTriggers(t *catalog.Table, event catalog.TriggerEvents) bool {
	return t.IsView() || slices.ContainsFunc(t.Triggers, func(g catalog.Trigger) bool {
		return g.Timing == catalog.BeforeTrigger && g.Events&event != 0 && g.Mode != catalog.DisabledTrigger
	})
}

// assignedColumns returns the columns that UPDATE OF compares its list with.
func (a *setClauseBinder) assignedColumns() ([]int, error) {
	if len(a.table.Triggers) == 0 {
		return nil, nil
	}
	columns, err := plan.AffectedGeneratedColumns(a.table, a.allAssignments())
	for _, s := range a.set {
		columns = append(columns, s.Column)
	}
	return columns, err
}

// hasInsteadOfTrigger reports whether triggers execute a write to a view. verb is as in writeTarget.
func hasInsteadOfTrigger(v *catalog.Table, verb string) bool {
	event := map[string]catalog.TriggerEvents{"insert into": catalog.InsertEvent, "update": catalog.UpdateEvent, "delete from": catalog.DeleteEvent}[verb]
	return v.HasRowTriggers(catalog.InsteadOfTrigger, event)
}

// resolveTriggeredView resolves a write to a view with an INSTEAD OF trigger. The view takes the place of the table.
func (b *dmlBinder) resolveTriggeredView(v *catalog.Table, ref *ast.Table, verb string, begin func(*catalog.Table) logical.ColumnID) (*writeTarget, error) {
	if err := b.budget.ReserveMemory(b.writeTargetBytes(v)); err != nil {
		return nil, err
	}
	w := &writeTarget{binder: b, table: v, base: begin(v), ownerView: b.privileges.OwnerView, verb: verb}
	var err error
	if w.relation, err = b.columns.TableRelation(v, ref, w.base); err != nil {
		return nil, err
	}
	for i := range w.relation.Columns {
		c := &w.relation.Columns[i]
		c.Index = w.base + int(c.Attr) - 1 // as for a table, where hidden columns have numbers too
	}
	return w, nil
}

// targetRows returns the rows that an UPDATE or DELETE chooses from.
func (m *modifyBinder) targetRows() (logical.Relation, error) {
	if x := m.target.expansion; x != nil {
		return x.Rows, nil
	}
	v := m.table.Table
	if !v.IsView() {
		return m.table, nil
	}
	q, err := m.binder.views.Query(v)
	if err != nil {
		return nil, err
	}
	next := m.binder.optimizer.NewColumnIDs(len(q.Columns) + 1)
	all := &logical.Select{From: &logical.Subquery{Base: next, Query: q.Logical}}
	for _, c := range v.Columns {
		var x expr.Expr = expr.NewConst(datum.Null, c.Type)
		if !c.Hidden {
			x, next = expr.NewColumn(next, c.Type, c.Name), next+1
		}
		all.Output = append(all.Output, logical.Column{Expr: x, Name: c.Name})
	}
	return &logical.Subquery{Base: m.table.Base, Query: all}, nil
}

// copyTarget resolves the table of COPY FROM, or a view with an INSTEAD OF INSERT trigger.
func (b *dmlBinder) copyTarget(name ast.TableName) (*catalog.Table, error) {
	if found, err := b.names.Lookup(name); err == nil && found.Table != nil && found.Table.IsView() {
		if !hasInsteadOfTrigger(found.Table, "insert into") {
			return nil, pgerror.New(pgerror.WrongObjectType, "cannot copy to view \"%s\"", name.Name).
				WithHint("To enable copying to a view, provide an INSTEAD OF INSERT trigger.")
		}
		b.names.DependOnTable(found.Table)
		return found.Table, nil
	}
	return b.names.LookupWritable(name)
}
