package pgcatalog

import (
	"slices"
	"strconv"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/internal/sql/privilege"
)

// information_schema shows only the objects that the current role owns or has a privilege on. Its relations share
// column naming conventions, so the helpers below can set the columns of any of them.

// setQualifiedName sets the columns <what>_catalog, <what>_schema and <what>_name.
func (r *rowEmitter) setQualifiedName(what, schema, name string) {
	r.set(what+"_catalog", text(r.Database))
	r.set(what+"_schema", text(schema))
	r.set(what+"_name", text(name))
}

func (r *rowEmitter) setRelationName(what string, c *classRow) {
	r.setQualifiedName(what, r.SchemaName(c.schema), c.name)
}

func yesOrNo(b bool) datum.Datum {
	if b {
		return text("YES")
	}
	return text("NO")
}

// rightsOn returns the privileges that the current role has on a relation.
func (s *Source) rightsOn(c *classRow) privilege.Set {
	switch {
	case s.Actor == nil || s.Actor.Superuser:
		return catalog.TableClass.AllPrivileges()
	case c.system != nil:
		return privilege.Select
	}
	return s.Actor.Rights(s.entryOf(c))
}

// hasAnyPrivilege reports whether the current role owns a relation, or has one of the given privileges on the
// relation or on the given column. catalog.NoColumn stands for any column.
func (s *Source) hasAnyPrivilege(c *classRow, rights privilege.Set, column int) bool {
	if s.rightsOn(c)&rights != 0 || s.owns(c) {
		return true
	}
	if c.table == nil {
		return false
	}
	for i, grants := range s.entryOf(c).Columns {
		if (i == column || column == catalog.NoColumn && i >= 0 && !c.table.Columns[i].Dropped) && grants.PrivilegesOf(s.Actor.HasPrivilegesOf)&rights != 0 {
			return true
		}
	}
	return false
}

// entryOf returns the catalog entry (owner and privileges) of a table or sequence.
func (s *Source) entryOf(c *classRow) *catalog.Entry {
	if c.definition != nil {
		return s.Entry(c.definition.OID, c.definition.Class)
	}
	return s.Entry(c.table.OID, catalog.TableClass)
}

// accessibleRelations returns the relations of the given kinds that the current role owns or has any privilege on.
// It omits the temporary relations of other sessions, and the views of schema ssmr, which tools would take for the user's.
func (r *rowEmitter) accessibleRelations(kinds ...byte) (list []*classRow) {
	own := r.tempSchemaOID()
	for _, c := range r.candidates() {
		for _, k := range kinds {
			if c.kind == k && c.schema != catalog.ServerSchema && r.hasAnyPrivilege(c, ^privilege.Set(0), catalog.NoColumn) && (c.schema == own || !r.TemporarySchema(c.schema)) {
				list = append(list, c)
			}
		}
	}
	return list
}

// infoTables computes information_schema.tables.
func infoTables(r *rowEmitter) {
	for _, c := range r.accessibleRelations(tableKind, viewKind) {
		r.setRelationName("table", c)
		kind := "BASE TABLE"
		if c.kind == viewKind {
			kind = "VIEW"
		}
		r.set("table_type", text(kind))
		r.set("is_insertable_into", yesOrNo(c.writable()))
		r.set("is_typed", yesOrNo(false))
		if !r.emit() {
			return
		}
	}
}

// infoColumns computes information_schema.columns.
func infoColumns(r *rowEmitter) {
	for _, c := range r.accessibleRelations(tableKind, viewKind) {
		for _, a := range r.columnsOf(c) {
			if a.dropped || r.rejects("column_name", text(a.name)) || !r.hasAnyPrivilege(c, catalog.ColumnPrivileges, a.column) {
				continue
			}
			r.setRelationName("table", c)
			r.set("column_name", text(a.name))
			r.set("ordinal_position", integer(a.number))
			d := r.Definitions.Get(a.domain)
			r.set("is_nullable", yesOrNo(!a.notNull && !(d != nil && d.Domain.NotNull())))
			if c.table != nil {
				value := "column_default"
				if a.generated {
					value = "generation_expression"
				}
				r.set(value, textOrNull(r.exprText(nil, r.defaultOf(c.table, a.column), false)))
			}
			r.setTypeColumns(a.typ)
			r.setCollationName(a.collation)
			if d != nil {
				r.setQualifiedName("domain", r.SchemaName(d.Schema), d.Name)
			}
			r.set("dtd_identifier", text(strconv.Itoa(a.number)))
			r.set("is_self_referencing", yesOrNo(false))
			r.set("is_identity", yesOrNo(a.identity != ""))
			r.set("identity_cycle", yesOrNo(false))
			if a.identity != "" {
				r.identity(c.table, a)
			}
			r.set("is_generated", text(map[bool]string{true: "ALWAYS", false: "NEVER"}[a.generated]))
			r.set("is_updatable", yesOrNo(c.writable() && (c.kind == tableKind || slices.Contains(c.table.View.Writable, a.column))))
			if !r.emit() {
				return
			}
		}
	}
}

// infoColumnUdtUsage computes information_schema.column_udt_usage, which lists the column types of the tables that
// the current role owns.
func infoColumnUdtUsage(r *rowEmitter) {
	for _, c := range r.accessibleRelations(tableKind, viewKind) {
		for _, a := range r.columnsOf(c) {
			if a.dropped || !r.owns(c) {
				continue
			}
			r.setRelationName("table", c)
			r.set("column_name", text(a.name))
			schema, name := r.udtName(a.typ)
			r.setQualifiedName("udt", schema, name)
			if !r.emit() {
				return
			}
		}
	}
}

// udtName returns the schema of a type and its name in pg_type.
func (s *Source) udtName(t datum.Type) (schema, name string) {
	d := s.Type(t)
	switch {
	case d == nil:
		return "pg_catalog", t.Name()
	case t.IsArray():
		return s.SchemaName(d.Schema), "_" + d.Name
	}
	return s.SchemaName(d.Schema), d.Name
}

// integerText returns an integer as text, which is how information_schema represents sequence parameters.
func integerText(n int64) datum.Datum { return text(strconv.FormatInt(n, 10)) }

func (r *rowEmitter) identity(t *catalog.Table, a attribute) {
	r.set("identity_generation", text(map[string]string{"a": "ALWAYS", "d": "BY DEFAULT"}[a.identity]))
	d := r.SequenceOf(&t.Columns[a.column])
	if d == nil {
		return
	}
	r.set("identity_start", integerText(d.Sequence.Start))
	r.set("identity_increment", integerText(d.Sequence.Increment))
	r.set("identity_minimum", integerText(d.Sequence.Min))
	r.set("identity_maximum", integerText(d.Sequence.Max))
	r.set("identity_cycle", yesOrNo(d.Sequence.Cycle))
}

// setTypeNames sets the columns for a type's SQL standard name (data_type) and its PostgreSQL name (udt_*).
func (r *rowEmitter) setTypeNames(t datum.Type) {
	name := standardName(t)
	schema, udt := r.udtName(t)
	if t.IsUserDefined() && !t.IsArray() {
		name = "USER-DEFINED"
	}
	r.set("data_type", text(name))
	r.setQualifiedName("udt", schema, udt)
}

// setTypeColumns sets the columns that describe a type: its names, length and precision.
func (r *rowEmitter) setTypeColumns(t datum.Type) {
	r.setTypeNames(t)
	typeMeasures(t, r.set)
}

// infoConstraint is a constraint as information_schema presents it.
type infoConstraint struct {
	table   *classRow
	name    string
	kind    string // "PRIMARY KEY", "UNIQUE", "FOREIGN KEY" or "CHECK"
	columns []int
	clause  func() string // returns the condition of a CHECK constraint
	key     *catalog.ForeignKey
	index   *catalog.Index
}

func (r *rowEmitter) constraints() (list []infoConstraint) {
	for _, c := range r.accessibleRelations(tableKind) {
		if c.table == nil {
			continue
		}
		if !c.table.HiddenKey() {
			list = append(list, infoConstraint{c, c.table.KeyName, "PRIMARY KEY", c.table.PrimaryKey, nil, nil, nil})
		}
		for i := range c.table.Indexes {
			if x := &c.table.Indexes[i]; x.Constraint && !x.IsExclusion() {
				list = append(list, infoConstraint{c, x.Name, constraintKind(x), x.Columns(), nil, nil, x})
			}
		}
		for _, k := range c.table.DeclaredForeignKeys() {
			list = append(list, infoConstraint{c, k.Name, "FOREIGN KEY", k.Columns, nil, &k, nil})
		}
		for i := range c.table.DeclaredChecks() {
			check := &c.table.Checks[i]
			clause := func() string { return "(" + r.encodedExprText(c.table, check.Expr, false) + ")" }
			list = append(list, infoConstraint{c, check.Name, "CHECK", expr.StoredColumns(check.Expr), clause, nil, nil})
		}
		for i := range c.table.Columns {
			if col := &c.table.Columns[i]; col.NotNull && !col.Dropped && !col.Hidden {
				clause := func() string { return expr.QuoteIdent(col.Name) + " IS NOT NULL" }
				list = append(list, infoConstraint{c, notNullConstraintName(c.table, i), "CHECK", nil, clause, nil, nil})
			}
		}
	}
	return slices.DeleteFunc(list, func(c infoConstraint) bool { return r.rejects("constraint_name", text(c.name)) })
}

// infoTableConstraints computes information_schema.table_constraints.
func infoTableConstraints(r *rowEmitter) {
	for _, con := range r.constraints() {
		if !r.hasAnyPrivilege(con.table, ^privilege.Select, catalog.NoColumn) {
			continue
		}
		r.setQualifiedName("constraint", r.SchemaName(con.table.schema), con.name)
		r.setRelationName("table", con.table)
		r.set("constraint_type", text(con.kind))
		r.set("is_deferrable", yesOrNo(con.key != nil && con.key.Deferrable || con.index != nil && con.index.Deferrable))
		r.set("initially_deferred", yesOrNo(con.key != nil && con.key.Deferred || con.index != nil && con.index.Deferred))
		r.set("enforced", yesOrNo(true))
		if con.kind == "UNIQUE" {
			r.set("nulls_distinct", yesOrNo(!con.index.NullsNotDistinct))
		}
		if !r.emit() {
			return
		}
	}
}

// infoKeyColumnUsage computes information_schema.key_column_usage.
func infoKeyColumnUsage(r *rowEmitter) {
	for _, con := range r.constraints() {
		if con.kind == "CHECK" {
			continue
		}
		for i, k := range con.columns {
			if !r.hasAnyPrivilege(con.table, catalog.ColumnPrivileges, k) {
				continue
			}
			r.setQualifiedName("constraint", r.SchemaName(con.table.schema), con.name)
			r.setRelationName("table", con.table)
			r.set("column_name", text(con.table.table.Columns[k].Name))
			r.set("ordinal_position", integer(i+1))
			if con.key != nil {
				_, columns := r.referencedConstraint(con.key)
				r.set("position_in_unique_constraint", integer(slices.Index(columns, con.key.ParentColumns[i])+1))
			}
			if !r.emit() {
				return
			}
		}
	}
}

// infoConstraintColumnUsage computes information_schema.constraint_column_usage for the tables that the current
// role owns.
func infoConstraintColumnUsage(r *rowEmitter) {
	for _, con := range r.constraints() {
		if !r.owns(con.table) {
			continue
		}
		table, columns := con.table, con.columns
		if con.key != nil {
			table, columns = r.class(uint32(con.key.Parent)), con.key.ParentColumns
		}
		for _, k := range columns {
			r.setRelationName("table", table)
			r.set("column_name", text(table.table.Columns[k].Name))
			r.setQualifiedName("constraint", r.SchemaName(con.table.schema), con.name)
			if !r.emit() {
				return
			}
		}
	}
}

func (s *Source) owns(c *classRow) bool {
	return s.Actor == nil || s.Actor.Superuser || c.table != nil && s.Actor.Owns(s.entryOf(c))
}

// infoConstraintTableUsage computes information_schema.constraint_table_usage.
func infoConstraintTableUsage(r *rowEmitter) {
	for _, con := range r.constraints() {
		if con.kind == "CHECK" || !r.owns(con.table) {
			continue
		}
		table := con.table
		if con.key != nil {
			table = r.class(uint32(con.key.Parent))
		}
		r.setRelationName("table", table)
		r.setQualifiedName("constraint", r.SchemaName(con.table.schema), con.name)
		if !r.emit() {
			return
		}
	}
}

// referencedConstraint returns the name and the columns of the constraint that a foreign key references.
func (s *Source) referencedConstraint(k *catalog.ForeignKey) (name string, columns []int) {
	parent := s.TableByOID(k.Parent)
	if x, _ := parent.UniqueKey(k.ParentColumns); x != nil {
		return x.Name, x.Columns()
	}
	return parent.KeyName, parent.PrimaryKey
}

// infoReferentialConstraints computes information_schema.referential_constraints.
func infoReferentialConstraints(r *rowEmitter) {
	for _, con := range r.constraints() {
		if con.key == nil || !r.hasAnyPrivilege(con.table, ^privilege.Select, catalog.NoColumn) {
			continue
		}
		name, _ := r.referencedConstraint(con.key)
		r.setQualifiedName("constraint", r.SchemaName(con.table.schema), con.name)
		r.setQualifiedName("unique_constraint", r.SchemaName(r.TableByOID(con.key.Parent).Schema), name)
		r.set("match_option", text(map[bool]string{true: "FULL", false: "NONE"}[con.key.MatchFull]))
		r.set("update_rule", text(con.key.OnUpdate.String()))
		r.set("delete_rule", text(con.key.OnDelete.String()))
		if !r.emit() {
			return
		}
	}
}

// infoCheckConstraints computes information_schema.check_constraints.
func infoCheckConstraints(r *rowEmitter) {
	for _, con := range r.constraints() {
		if con.kind != "CHECK" || !r.owns(con.table) {
			continue
		}
		r.setQualifiedName("constraint", r.SchemaName(con.table.schema), con.name)
		r.set("check_clause", text(con.clause()))
		if !r.emit() {
			return
		}
	}
	for _, d := range r.domains() {
		for _, c := range d.Domain.Checks {
			if c.Name == "" || r.Actor != nil && !r.Actor.Owns(r.Entry(d.OID, d.Class)) {
				continue
			}
			r.setQualifiedName("constraint", r.SchemaName(d.Schema), c.Name)
			r.set("check_clause", text("("+r.encodedExprText(nil, c.Expr, false)+")"))
			if !r.emit() {
				return
			}
		}
	}
}

// infoSchemata computes information_schema.schemata, which lists the schemas that the current role owns or has a
// privilege on, except for schema ssmr.
func infoSchemata(r *rowEmitter) {
	for _, schema := range r.schemas() {
		e := r.Entry(schema.ID, catalog.SchemaClass)
		if schema.ID == catalog.ServerSchema || r.Actor != nil && !r.Actor.Owns(e) && r.Actor.Rights(e)&privilege.Create == 0 && r.Actor.Rights(e)&privilege.Usage == 0 {
			continue
		}
		r.set("catalog_name", text(r.Database))
		r.set("schema_name", text(schema.Name))
		r.set("schema_owner", text(r.roleName(e.Owner)))
		if !r.emit() {
			return
		}
	}
}

// infoSequences computes information_schema.sequences, which omits the sequences of identity columns.
func infoSequences(r *rowEmitter) {
	for _, c := range r.accessibleRelations(sequenceKind) {
		seq := c.definition.Sequence
		if seq.Identity {
			continue
		}
		t := seq.Type
		r.setRelationName("sequence", c)
		r.set("data_type", text(t.String()))
		r.set("numeric_precision", integer(8*t.Len()))
		r.set("numeric_precision_radix", integer(2))
		r.set("numeric_scale", integer(0))
		r.set("start_value", integerText(seq.Start))
		r.set("minimum_value", integerText(seq.Min))
		r.set("maximum_value", integerText(seq.Max))
		r.set("increment", integerText(seq.Increment))
		r.set("cycle_option", yesOrNo(seq.Cycle))
		if !r.emit() {
			return
		}
	}
}

// infoCatalogName computes information_schema.information_schema_catalog_name.
func infoCatalogName(r *rowEmitter) {
	r.set("catalog_name", text(r.Database))
	r.emit()
}
