package pgcatalog

import (
	"strings"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/internal/sql/privilege"
	"github.com/ssmr/ssmr/internal/sql/sqlquote"
	"github.com/ssmr/ssmr/planner/semantics/subtable"
	"github.com/ssmr/ssmr/planner/syntax/dialect/lexer"
)

// TriggerOID returns the OID of a trigger of t. The constraint of a constraint trigger has the same OID.
func TriggerOID(t *catalog.Table, g *catalog.Trigger) object.OID {
	return object.OID(partOID(t, firstTrigger+subobjectNumber(g.Number)))
}

// triggerFunctionOID returns the OID that the function of a trigger has in pg_proc.
func triggerFunctionOID(g *catalog.Trigger) uint32 {
	switch g.Builtin {
	case catalog.SuppressRedundantUpdates:
		return 1291
	case catalog.UpdateVector:
		return 3752
	case catalog.UpdateVectorByColumn:
		return 3753
	case catalog.ModDateTime:
		return modDateTimeOID
	}
	return uint32(g.Function)
}

// trigger returns the trigger with the given OID and its table. g is nil if there is none.
func (s *Source) trigger(oid uint32) (t *catalog.Table, g *catalog.Trigger) {
	t = s.tableOfPart(oid)
	for i := 0; t != nil && i < len(t.Triggers); i++ {
		if uint32(TriggerOID(t, &t.Triggers[i])) == oid {
			return t, &t.Triggers[i]
		}
	}
	return t, nil
}

// eachTrigger calls emit for the triggers of the relations until it returns false.
func eachTrigger(relations []*classRow, emit func(*classRow, *catalog.Trigger) bool) {
	for _, c := range relations {
		if c.table == nil || c.kind != tableKind && c.kind != viewKind {
			continue
		}
		for i := range c.table.Triggers {
			if !emit(c, &c.table.Triggers[i]) {
				return
			}
		}
	}
}

// pgTrigger computes pg_trigger. Foreign keys are not implemented as triggers, so it has no internal triggers.
func pgTrigger(r *rowEmitter) {
	eachTrigger(r.candidates(), func(c *classRow, g *catalog.Trigger) bool {
		kind := int(g.Events) | map[catalog.TriggerTiming]int{catalog.BeforeTrigger: 1 << 1, catalog.InsteadOfTrigger: 1 << 6}[g.Timing]
		if g.Row {
			kind |= 1
		}
		r.set("oid", integer(TriggerOID(c.table, g)))
		r.set("tgrelid", integer(c.oid))
		r.set("tgname", text(g.Name))
		if parent := r.ParentOf(c.table); subtable.InheritedTrigger(parent, g.Name) != nil {
			r.set("tgparentid", integer(TriggerOID(parent, subtable.InheritedTrigger(parent, g.Name))))
		}
		r.set("tgfoid", integer(triggerFunctionOID(g)))
		r.set("tgtype", integer(kind))
		r.set("tgenabled", text(string(g.Mode)))
		r.set("tgconstrrelid", integer(g.From))
		if g.Constraint {
			r.set("tgconstraint", integer(TriggerOID(c.table, g)))
		}
		r.set("tgdeferrable", datum.NewBool(g.Deferrable))
		r.set("tginitdeferred", datum.NewBool(g.Deferred))
		r.set("tgnargs", integer(len(g.Args)))
		var args []byte
		for _, arg := range g.Args {
			args = append(append(args, arg...), 0)
		}
		r.set("tgargs", datum.NewBytes(args))
		r.set("tgattr", datum.NewCatalogVector(datum.Int2Vector, attributeNumbers(c.table, g.Columns)))
		if g.When != nil {
			r.set("tgqual", text(r.triggerCondition(c.table, g, false)))
		}
		r.set("tgoldtable", textOrNull(g.OldTable))
		r.set("tgnewtable", textOrNull(g.NewTable))
		return r.emit()
	})
}

// emitTriggerConstraints emits the rows of pg_constraint for the constraint triggers of t.
func (r *rowEmitter) emitTriggerConstraints(t *catalog.Table) (more bool) {
	for i := range t.Triggers {
		g := &t.Triggers[i]
		if !g.Constraint {
			continue
		}
		r.setConstraint(uint32(TriggerOID(t, g)), t.Schema, g.Name, "t")
		r.set("conrelid", integer(t.OID))
		r.set("condeferrable", datum.NewBool(g.Deferrable))
		r.set("condeferred", datum.NewBool(g.Deferred))
		r.set("connoinherit", yes)
		if !r.emit() {
			return false
		}
	}
	return true
}

// triggerConstraintDefinition returns the result of pg_get_constraintdef for a constraint trigger.
func triggerConstraintDefinition(g *catalog.Trigger) string {
	switch {
	case g.Deferred:
		return "TRIGGER DEFERRABLE INITIALLY DEFERRED"
	case g.Deferrable:
		return "TRIGGER DEFERRABLE"
	}
	return "TRIGGER"
}

// triggerDefinition implements pg_get_triggerdef.
func triggerDefinition(s *Source, a []datum.Datum) (datum.Datum, error) {
	t, g := s.trigger(oidOf(a[0]))
	if g == nil {
		return datum.Null, nil
	}
	var events []string
	for _, event := range g.Events.Each() {
		if events = append(events, event.String()); event == catalog.UpdateEvent && len(g.Columns) > 0 {
			events[len(events)-1] += " OF " + columnNames(t, g.Columns)
		}
	}
	words := []string{"CREATE"}
	add := func(present bool, more ...string) {
		if present {
			words = append(words, more...)
		}
	}
	add(g.Constraint, "CONSTRAINT")
	add(true, "TRIGGER", expr.QuoteIdent(g.Name), string(g.Timing), strings.Join(events, " OR "))
	add(true, "ON", s.qualified(t.Schema, t.Name, pretty(a, 1) && s.visible(s.class(uint32(t.OID)))))
	add(g.From != 0, "FROM", s.className(uint32(g.From)))
	add(g.Constraint && !g.Deferrable, "NOT")
	add(g.Constraint, "DEFERRABLE INITIALLY", map[bool]string{false: "IMMEDIATE", true: "DEFERRED"}[g.Deferred])
	add(g.OldTable != "" || g.NewTable != "", "REFERENCING")
	add(g.OldTable != "", "OLD TABLE AS", expr.QuoteIdent(g.OldTable))
	add(g.NewTable != "", "NEW TABLE AS", expr.QuoteIdent(g.NewTable))
	add(true, "FOR EACH", g.Level())
	add(g.When != nil, "WHEN ("+s.triggerCondition(t, g, pretty(a, 1))+")")
	return text(strings.Join(append(words, s.triggerAction(g)), " ")), nil
}

// triggerAction returns the EXECUTE FUNCTION clause of a trigger.
func (s *Source) triggerAction(g *catalog.Trigger) string {
	args := make([]string, len(g.Args))
	for i, arg := range g.Args {
		args[i] = sqlquote.Literal(arg)
	}
	name := s.FunctionName(string(g.Builtin))
	if d := s.Definitions.Get(g.Function); d != nil {
		var found *catalog.Definition
		for _, schema := range s.Path {
			if found == nil && !s.TemporarySchema(schema) {
				found = s.Definition(catalog.QualifiedName{Schema: schema, Name: d.Name, Space: catalog.RoutineNames})
			}
		}
		name = s.qualified(d.Schema, d.Routine.Name, found == d)
	}
	return "EXECUTE FUNCTION " + name + "(" + strings.Join(args, ", ") + ")"
}

// triggerCondition returns the WHEN condition of a trigger with the current names of the columns, or "" if it has none.
func (s *Source) triggerCondition(t *catalog.Table, g *catalog.Trigger, pretty bool) string {
	if g.When == nil {
		return ""
	}
	x, err := expr.Decode(g.When.Expr)
	if err == nil {
		x, err = expr.Rewrite(x, func(x expr.Expr) (expr.Expr, error) {
			c, ok := x.(*expr.Column)
			if !ok {
				return x, nil
			}
			column, isNew := catalog.TriggerColumn(c.Index)
			name := "*"
			if column != catalog.WholeRow {
				name = expr.QuoteIdent(t.Columns[column].Name)
			}
			return expr.NewVerbatim(c.Index, c.Typ, map[bool]string{false: "old.", true: "new."}[isNew]+name, expr.VerbatimColumn), nil
		})
	}
	if err != nil {
		return lexer.Reprint(g.When.Text)
	}
	return lexer.Reprint(expr.Definition(x, pretty, s))
}

// identifyTrigger describes a trigger.
func (s *Source) identifyTrigger(oid uint32) objectIdentity {
	x := objectIdentity{kind: "trigger"}
	if t, g := s.trigger(oid); g != nil {
		on := s.identifyClass(s.class(uint32(t.OID)), 0)
		x.identity, x.description = expr.QuoteIdent(g.Name)+" on "+on.identity, "trigger "+g.Name+" on "+on.description
	}
	return x
}

// triggerDependencies returns the dependencies of a trigger on its tables, columns and functions, and on the trigger that it
// inherits.
func (s *Source) triggerDependencies(t *catalog.Table, g *catalog.Trigger) []dependency {
	oid, table := uint32(TriggerOID(t, g)), uint32(t.OID)
	list := []dependency{{triggerRelation, oid, 0, procRelation, triggerFunctionOID(g), 0, "n"}, {triggerRelation, oid, 0, classRelation, table, 0, "a"}}
	if g.Builtin != "" && g.Builtin != catalog.ModDateTime { // nothing is recorded as depending on pg_catalog
		list = list[1:]
	}
	parent := s.ParentOf(t)
	if from := subtable.InheritedTrigger(parent, g.Name); from != nil { // so that a dump disables it only after creating it
		list = append(list, dependency{triggerRelation, oid, 0, triggerRelation, uint32(TriggerOID(parent, from)), 0, "P"},
			dependency{triggerRelation, oid, 0, classRelation, table, 0, "S"})
	}
	if g.From != 0 {
		list = append(list, dependency{triggerRelation, oid, 0, classRelation, uint32(g.From), 0, "a"})
	}
	if g.Constraint {
		list = append(list, dependency{constraintRelation, oid, 0, triggerRelation, oid, 0, "i"})
	}
	list = append(list, columnDependencies(triggerRelation, oid, table, g.Columns, "n")...)
	if g.When == nil {
		return list
	}
	list = append(list, s.exprDependencies(triggerRelation, oid, g.When.Expr)...)
	listed := map[int]bool{catalog.WholeRow: true}
	for _, slot := range expr.StoredColumns(g.When.Expr) {
		if column, _ := catalog.TriggerColumn(slot); !listed[column] {
			listed[column], list = true, append(list, dependency{triggerRelation, oid, 0, classRelation, table, column + 1, "n"})
		}
	}
	return list
}

// infoTriggers computes information_schema.triggers, which has a row for each event other than TRUNCATE.
func infoTriggers(r *rowEmitter) {
	type orderKey struct {
		table  uint32
		event  catalog.TriggerEvents
		timing catalog.TriggerTiming
		row    bool
	}
	order := make(map[orderKey]int)
	eachTrigger(r.accessibleRelations(tableKind, viewKind), func(c *classRow, g *catalog.Trigger) bool {
		if !r.hasAnyPrivilege(c, ^privilege.Select, catalog.NoColumn) {
			return true
		}
		for _, event := range (g.Events &^ catalog.TruncateEvent).Each() {
			key := orderKey{c.oid, event, g.Timing, g.Row}
			order[key]++
			r.setTriggerNames(c, g)
			r.set("event_manipulation", text(event.String()))
			r.set("action_order", integer(order[key]))
			if r.owns(c) {
				r.set("action_condition", textOrNull(r.triggerCondition(c.table, g, false)))
			}
			r.set("action_statement", text(r.triggerAction(g)))
			r.set("action_orientation", text(g.Level()))
			r.set("action_timing", text(string(g.Timing)))
			r.set("action_reference_old_table", textOrNull(g.OldTable))
			r.set("action_reference_new_table", textOrNull(g.NewTable))
			if !r.emit() {
				return false
			}
		}
		return true
	})
}

// infoTriggeredUpdateColumns computes information_schema.triggered_update_columns.
func infoTriggeredUpdateColumns(r *rowEmitter) {
	eachTrigger(r.accessibleRelations(tableKind, viewKind), func(c *classRow, g *catalog.Trigger) bool {
		for _, column := range g.Columns {
			if !r.hasAnyPrivilege(c, privilege.Insert|privilege.Update|privilege.References, column) {
				continue
			}
			r.setTriggerNames(c, g)
			r.set("event_object_column", text(c.table.Columns[column].Name))
			if !r.emit() {
				return false
			}
		}
		return true
	})
}

func (r *rowEmitter) setTriggerNames(c *classRow, g *catalog.Trigger) {
	r.setQualifiedName("trigger", r.SchemaName(c.schema), g.Name)
	r.set("event_object_catalog", text(r.Session.Database))
	r.set("event_object_schema", text(r.SchemaName(c.schema)))
	r.set("event_object_table", text(c.name))
}
