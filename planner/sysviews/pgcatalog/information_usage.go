package pgcatalog

import (
	"slices"
	"strconv"

	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/expr"
)

// infoColumnColumnUsage computes information_schema.column_column_usage, which lists the columns that generated
// columns depend on.
func infoColumnColumnUsage(r *rowEmitter) {
	for _, c := range r.accessibleRelations(tableKind) {
		if c.table == nil || !r.owns(c) {
			continue
		}
		for _, generated := range c.table.Columns {
			if generated.Dropped || generated.Hidden || generated.Generated == nil {
				continue
			}
			for _, i := range expr.StoredColumns(generated.Generated.Expr) {
				r.setRelationName("table", c)
				r.set("column_name", text(c.table.Columns[i].Name))
				r.set("dependent_column", text(generated.Name))
				if !r.emit() {
					return
				}
			}
		}
	}
}

// infoColumnDomainUsage computes information_schema.column_domain_usage.
func infoColumnDomainUsage(r *rowEmitter) {
	for _, c := range r.accessibleRelations(tableKind, viewKind) {
		for _, a := range r.columnsOf(c) {
			d := r.Definitions.Get(a.domain)
			if a.dropped || d == nil {
				continue
			}
			r.setQualifiedName("domain", r.SchemaName(d.Schema), d.Name)
			r.setRelationName("table", c)
			r.set("column_name", text(a.name))
			if !r.emit() {
				return
			}
		}
	}
}

// infoDomainUdtUsage computes information_schema.domain_udt_usage, which lists the base types of domains.
func infoDomainUdtUsage(r *rowEmitter) {
	for _, d := range r.domains() {
		schema, name := r.udtName(d.Domain.UnderlyingType())
		r.setQualifiedName("udt", schema, name)
		r.setQualifiedName("domain", r.SchemaName(d.Schema), d.Name)
		if !r.emit() {
			return
		}
	}
}

// infoViewColumnUsage computes information_schema.view_column_usage for the tables that the current role owns.
func infoViewColumnUsage(r *rowEmitter) {
	for _, c := range r.accessibleRelations(viewKind) {
		if c.table == nil {
			continue
		}
		for _, n := range c.table.View.Names[1:] {
			table := r.class(uint32(n.Table))
			if table == nil || !r.owns(table) {
				continue
			}
			for _, a := range r.columnsOf(table) {
				if !slices.Contains(n.Used, a.column) {
					continue
				}
				r.setRelationName("view", c)
				r.setRelationName("table", table)
				r.set("column_name", text(a.name))
				if !r.emit() {
					return
				}
			}
		}
	}
}

// infoDataTypePrivileges computes information_schema.data_type_privileges, which lists the columns and domains
// whose types the current role may see.
func infoDataTypePrivileges(r *rowEmitter) {
	pass := func(schema, name, kind string, number int) bool {
		r.setQualifiedName("object", schema, name)
		r.set("object_type", text(kind))
		r.set("dtd_identifier", text(strconv.Itoa(number)))
		return r.emit()
	}
	for _, c := range r.accessibleRelations(tableKind, viewKind) {
		for _, a := range r.columnsOf(c) {
			if !a.dropped && !pass(r.SchemaName(c.schema), c.name, "TABLE", a.number) {
				return
			}
		}
	}
	for _, d := range r.domains() {
		if !pass(r.SchemaName(d.Schema), d.Name, "DOMAIN", 1) {
			return
		}
	}
}

// infoCharacterSets computes information_schema.character_sets.
func infoCharacterSets(r *rowEmitter) {
	r.set("character_set_name", text("UTF8"))
	r.set("character_repertoire", text("UCS"))
	r.set("form_of_use", text("UTF8"))
	r.setQualifiedName("default_collate", "pg_catalog", "C")
	r.emit()
}

// infoCollations computes information_schema.collations and collation_character_set_applicability.
func infoCollations(r *rowEmitter) {
	r.eachCollation(func(schema object.OID, name string, _ object.RoleID) bool {
		r.setQualifiedName("collation", r.SchemaName(schema), name)
		if r.relation.Name == "collations" {
			r.set("pad_attribute", text("NO PAD"))
		} else {
			r.set("character_set_name", text("UTF8"))
		}
		return r.emit()
	})
}
