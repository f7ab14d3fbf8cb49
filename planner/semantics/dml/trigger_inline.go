package dml

import (
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/planner/plans/optimize/normalize"
	"github.com/ssmr/ssmr/planner/plans/plan"
	"github.com/ssmr/ssmr/planner/plans/rule"
	"github.com/ssmr/ssmr/planner/routines/plpgsql"
	"github.com/ssmr/ssmr/planner/semantics/bind"
)

// The most common trigger stores the current time in a column such as updated_at. If a table has no other UPDATE
// triggers, the binder adds that assignment to the SET clause. The UPDATE then remains a single command, instead of
// reading, locking and writing its rows in a transaction.

// inlineTriggers adds the assignments of the table's UPDATE triggers to a statement that is pushed down. It reports
// whether it has done so. Either all triggers are inlined or none.
func (a *setClauseBinder) inlineTriggers() bool {
	t, b := a.table, a.binder.exprs
	if b.Config.Replica || t.IsView() || !t.HasTriggers(catalog.UpdateEvent) {
		return false
	}
	var added []command.Assignment
	for i := range t.Triggers {
		if g := &t.Triggers[i]; g.Events&catalog.UpdateEvent != 0 && g.Mode != catalog.DisabledTrigger {
			list := timestampAssignments(b, t, g)
			if list == nil {
				return false
			}
			added = append(added, list...)
		}
	}
	if generated, err := plan.AffectedGeneratedColumns(t, added); err != nil || len(generated) > 0 {
		return false
	}
	set := slices.Clone(a.set)
	for _, s := range added {
		at := slices.IndexFunc(set, func(other boundAssignment) bool { return other.Column == s.Column })
		switch {
		case at < 0:
			set = append(set, boundAssignment{Assignment: s})
		case isClockExpr(set[at].Value):
			set[at].Value = s.Value
		default: // the statement's own expression must be evaluated, because it may fail
			return false
		}
	}
	if !b.Config.Rules.Apply(rule.InlineTrigger) {
		return false
	}
	a.set = set
	return true
}

// timestampAssignments returns the effect of a trigger that unconditionally sets timestamp columns from the clock. It
// returns nil for any other trigger.
func timestampAssignments(b *bind.ExprBinder, t *catalog.Table, g *catalog.Trigger) (list []command.Assignment) {
	d := b.Config.Catalog.Definitions.Get(g.Function)
	if g.Timing != catalog.BeforeTrigger || !g.Row || g.When != nil || g.Columns != nil || !g.Mode.Fires(false) || d == nil || d.Routine == nil {
		return nil
	}
	r := d.Routine
	if r.Language != "plpgsql" || r.SecurityDefiner || len(r.Settings) > 0 || len(r.Source) > bind.MaxInlinedSource {
		return nil
	}
	program, err := plpgsql.Parse(b.Ctx, r, r.Name)
	if err != nil {
		return nil
	}
	for _, s := range program.AssignmentsToNew() {
		at := slices.IndexFunc(t.Columns, func(c catalog.Column) bool { return c.HasName(s.Field) })
		if at < 0 || slices.Contains(t.PrimaryKey, at) {
			return nil
		}
		c := &t.Columns[at]
		if !isTimestamp(c.Type) || c.Domain != nil || c.Generated != nil {
			return nil
		}
		inner, x := b.BindBody(&catalog.Routine{Source: "SELECT " + s.SQL}, &expr.RoutineCall{Typ: c.Type})
		if x == nil || !isClockExpr(x) || !normalize.CanPushDown(x) || inner.Exprs.Literals.DependsOnTimeOrCatalog() {
			return nil
		}
		b.Adopt(inner)
		list = append(list, command.Assignment{Column: at, Value: x})
	}
	b.Names.DependOnDefinition(d)
	return list
}

// isClockExpr reports whether x computes a timestamp from constants, parameters and the start time of the
// transaction or statement alone.
func isClockExpr(x expr.Expr) bool {
	ok := !expr.CallsSessionFunction(x, bind.ClockFunctions...)
	expr.Walk(x, func(x expr.Expr) bool {
		switch x.(type) {
		case *expr.Const, *expr.Param:
		case *expr.Call, *expr.Cast:
			ok = ok && isTimestamp(x.Type())
		default:
			ok = false
		}
		return ok
	})
	return ok
}

func isTimestamp(t datum.Type) bool { return t.Is(datum.Timestamp) || t.Is(datum.TimestampTZ) }
