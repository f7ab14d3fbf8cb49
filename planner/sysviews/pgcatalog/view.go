package pgcatalog

import (
	"fmt"
	"slices"
	"strings"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/planner/syntax/dialect/lexer"
)

// views returns the user-defined views of the given pg_class.relkind.
func (r *rowEmitter) views(kind byte) (list []*classRow) {
	for _, c := range r.candidates() {
		if c.kind == kind && c.table != nil {
			list = append(list, c)
		}
	}
	return list
}

// storedText prints a view's query, a row security condition or a statement of a standard body.
func (s *Source) storedText(t catalog.StoredText, pretty bool) (string, error) {
	sql, err := s.Deparse(s, t, pretty)
	if err != nil {
		return "", err
	}
	return sql[:len(sql)-len(strings.TrimLeft(sql, " "))] + lexer.Reprint(sql), nil
}

// viewDefinition returns the query of a view.
func (s *Source) viewDefinition(t *catalog.Table, pretty bool) (datum.Datum, error) {
	sql, err := s.storedText(catalog.StoredText{View: t.View, Table: t}, pretty)
	return text(sql + ";"), err
}

// setComputed sets a column that is costly to compute, if the scan needs it. An error ends the scan at the next emit.
func (r *rowEmitter) setComputed(column string, compute func() (datum.Datum, error)) {
	if r.err == nil && r.needs(column) {
		var v datum.Datum
		v, r.err = compute()
		r.set(column, v)
	}
}

func (r *rowEmitter) setViewDefinition(column string, t *catalog.Table) {
	r.setComputed(column, func() (datum.Datum, error) { return r.viewDefinition(t, false) })
}

// TypeName returns the name of a user-defined type, qualified if the search path requires it.
func (s *Source) TypeName(d *catalog.Definition) string {
	return s.qualified(d.Schema, d.Name, s.typeVisible(d))
}

// getViewDefinition implements pg_get_viewdef.
func getViewDefinition(s *Source, a []datum.Datum) (datum.Datum, error) {
	c := s.class(oidOf(a[0]))
	if a[0].Kind() == datum.KindText {
		oid, err := s.OIDOf(datum.RegClass, a[0].Text())
		if err != nil {
			return datum.Null, err
		}
		c = s.class(oid)
	}
	if c == nil || c.table == nil || c.table.View == nil {
		return datum.Null, nil
	}
	return s.viewDefinition(c.table, len(a) > 1 && (a[1].Kind() != datum.KindBool || a[1].Bool()))
}

// ruleDefinition implements pg_get_ruledef. Only views have rules.
func ruleDefinition(s *Source, a []datum.Datum) (datum.Datum, error) {
	t := s.tableOfPart(oidOf(a[0]))
	if t == nil || t.View == nil || partOID(t, viewRule) != oidOf(a[0]) {
		return datum.Null, nil
	}
	pretty := len(a) > 1 && a[1].Bool()
	name := s.qualified(t.Schema, t.Name, pretty && s.visible(s.class(uint32(t.OID))))
	query, err := s.viewDefinition(t, pretty)
	return text("CREATE RULE \"_RETURN\" AS\n    ON SELECT TO " + name + " DO INSTEAD " + query.Text()), err
}

// viewOptions returns a view's options as they are written in CREATE VIEW ... WITH, or NULL if it has none.
func viewOptions(v *catalog.View) datum.Datum {
	var list []datum.Datum
	if v.Barrier {
		list = append(list, text("security_barrier=true"))
	}
	if v.Invoker {
		list = append(list, text("security_invoker=true"))
	}
	if v.Check != catalog.NoCheck {
		list = append(list, text("check_option="+v.Check.String()))
	}
	if list == nil {
		return datum.Null
	}
	return datum.NewArray(datum.Text, list)
}

// pgViews computes pg_views.
func pgViews(r *rowEmitter) {
	for _, c := range r.views(viewKind) {
		r.set("schemaname", text(r.SchemaName(c.schema)))
		r.set("viewname", text(c.name))
		r.set("viewowner", text(r.roleName(r.ownerOf(c))))
		r.setViewDefinition("definition", c.table)
		if !r.emit() {
			return
		}
	}
}

// pgMatviews computes pg_matviews.
func pgMatviews(r *rowEmitter) {
	for _, c := range r.views(matviewKind) {
		r.set("schemaname", text(r.SchemaName(c.schema)))
		r.set("matviewname", text(c.name))
		r.set("matviewowner", text(r.roleName(r.ownerOf(c))))
		r.set("hasindexes", datum.NewBool(len(c.table.Indexes) > 0))
		r.set("ispopulated", datum.NewBool(c.table.View.Populated))
		r.setViewDefinition("definition", c.table)
		if !r.emit() {
			return
		}
	}
}

// pgRewrite computes pg_rewrite, which has one _RETURN rule for the query of each view.
func pgRewrite(r *rowEmitter) {
	for _, c := range r.candidates() {
		if c.kind != viewKind && c.kind != matviewKind {
			continue
		}
		r.set("oid", integer(viewRule.of(c.oid)))
		r.set("rulename", text("_RETURN"))
		r.set("ev_class", integer(c.oid))
		r.set("ev_type", text("1"))
		r.set("ev_enabled", text("O"))
		r.set("is_instead", yes)
		r.set("ev_qual", text("<>"))
		r.setComputed("ev_action", func() (datum.Datum, error) {
			action, err := r.ruleAction(c.table)
			return text(action), err
		})
		if !r.emit() {
			return
		}
	}
}

// ruleAction returns pg_rewrite.ev_action for a view, which is nil for a system view. PostgreSQL stores the whole query
// tree there. ssmr gives only the origins of the target list, from which tools derive the keys and relationships of views.
func (s *Source) ruleAction(view *catalog.Table) (string, error) {
	var targets []string
	if view != nil && s.ViewColumns != nil {
		columns, err := s.ViewColumns(s.Snapshot, view)
		if err != nil {
			return "", err
		}
		for i, c := range columns {
			targets = append(targets, fmt.Sprintf("{TARGETENTRY :resno %d :ressortgroupref 0 :resorigtbl %d :resorigcol %d :resjunk false}",
				i+1, c.Table, s.AttributeNumber(object.OID(c.Table), int(c.Position))))
		}
	}
	list := "<>"
	if targets != nil {
		list = "(" + strings.Join(targets, " ") + ")"
	}
	return "({QUERY :commandType 1 :targetList " + list + " :stmt_len 0})", nil
}

// viewDependencies returns the dependencies of a view's query.
func (s *Source) viewDependencies(t *catalog.Table) []dependency {
	rule := partOID(t, viewRule)
	list := []dependency{{rewriteRelation, rule, 0, classRelation, uint32(t.OID), 0, "i"}}
	return append(list, s.queryDependencies(rewriteRelation, rule, t.View)...)
}

// queryDependencies returns the dependencies of an object on what a view's query or a statement of a standard body uses.
func (s *Source) queryDependencies(class, oid uint32, v *catalog.View) []dependency {
	list := slices.DeleteFunc(s.referenceDependencies(class, oid, v.References()), func(d dependency) bool {
		return d.onClass == classRelation && d.on == uint32(v.Names[0].Table)
	})
	for _, n := range v.Names[1:] {
		if len(n.Used) == 0 || n.Written {
			list = append(list, dependency{class, oid, 0, classRelation, uint32(n.Table), 0, "n"})
		}
		if of := s.TableByOID(n.Table); n.GroupedByKey && of != nil && of.DeclaredKey() != nil { // so that a dump creates the object after the key
			key := partOID(of, keyConstraint)
			if x := of.PrimaryKeyIndex(); x != nil {
				key = constraintOID(x)
			}
			list = append(list, dependency{class, oid, 0, constraintRelation, key, 0, "n"})
		}
		for i, of := 0, s.TableByOID(n.Table); n.Written && of != nil && i < len(of.Indexes); i++ {
			if slices.ContainsFunc(v.Uses, func(u catalog.NameReference) bool { return u.Arbiter == of.Indexes[i].OID }) {
				list = append(list, dependency{class, oid, 0, constraintRelation, constraintOID(&of.Indexes[i]), 0, "n"})
			}
		}
		list = append(list, columnDependencies(class, oid, uint32(n.Table), n.Used, "n")...)
	}
	return list
}

// infoViews computes information_schema.views. Only the owner of a view sees its definition.
func infoViews(r *rowEmitter) {
	for _, c := range r.accessibleRelations(viewKind) {
		if c.table == nil {
			continue
		}
		r.setRelationName("table", c)
		if r.owns(c) {
			r.setViewDefinition("view_definition", c.table)
		}
		r.set("check_option", text(strings.ToUpper(c.table.View.Check.String())))
		r.set("is_updatable", yesOrNo(c.table.View.Writable != nil))
		r.set("is_insertable_into", yesOrNo(c.table.View.Writable != nil))
		r.set("is_trigger_updatable", yesOrNo(c.table.HasRowTriggers(catalog.InsteadOfTrigger, catalog.UpdateEvent)))
		r.set("is_trigger_deletable", yesOrNo(c.table.HasRowTriggers(catalog.InsteadOfTrigger, catalog.DeleteEvent)))
		r.set("is_trigger_insertable_into", yesOrNo(c.table.HasRowTriggers(catalog.InsteadOfTrigger, catalog.InsertEvent)))
		if !r.emit() {
			return
		}
	}
}

// infoViewTableUsage computes information_schema.view_table_usage for the tables that the current role owns.
func infoViewTableUsage(r *rowEmitter) {
	for _, c := range r.accessibleRelations(viewKind) {
		if c.table == nil {
			continue
		}
		for _, n := range c.table.View.Names[1:] {
			table := r.class(uint32(n.Table))
			if table == nil || !r.owns(table) {
				continue
			}
			r.setQualifiedName("view", r.SchemaName(c.schema), c.name)
			r.setRelationName("table", table)
			if !r.emit() {
				return
			}
		}
	}
}

// writable reports whether a table or view accepts INSERT, UPDATE and DELETE.
func (c *classRow) writable() bool {
	return c.kind == tableKind && c.table != nil || c.kind == viewKind && c.table != nil && c.table.View.Writable != nil
}

// The bits in the result of pg_relation_is_updatable.
const (
	acceptsUpdate = 4 << iota
	acceptsInsert
	acceptsDelete
)

// relationIsUpdatable implements pg_relation_is_updatable(relation, include_triggers).
func relationIsUpdatable(s *Source, a []datum.Datum) (datum.Datum, error) {
	switch c := s.class(oidOf(a[0])); {
	case c != nil && c.writable():
		return integer(acceptsUpdate | acceptsInsert | acceptsDelete), nil
	case c != nil && a[1].Bool():
		return integer(c.acceptedByTriggers()), nil
	}
	return integer(0), nil
}

// columnIsUpdatable implements pg_column_is_updatable(relation, column, include_triggers).
func columnIsUpdatable(s *Source, a []datum.Datum) (datum.Datum, error) {
	const needed = acceptsUpdate | acceptsDelete
	c, column := s.class(oidOf(a[0])), int(a[1].Int())-1
	if c == nil || column < 0 {
		return datum.NewBool(false), nil
	}
	automatic := c.writable() && (c.kind == tableKind || slices.Contains(c.table.View.Writable, column))
	return datum.NewBool(automatic || a[2].Bool() && c.acceptedByTriggers()&needed == needed), nil
}

// acceptedByTriggers returns the bits of the operations for which a relation has an INSTEAD OF trigger.
func (c *classRow) acceptedByTriggers() (bits int) {
	for event, bit := range map[catalog.TriggerEvents]int{catalog.UpdateEvent: acceptsUpdate, catalog.InsertEvent: acceptsInsert, catalog.DeleteEvent: acceptsDelete} {
		if c.table != nil && c.table.HasRowTriggers(catalog.InsteadOfTrigger, event) {
			bits |= bit
		}
	}
	return bits
}
