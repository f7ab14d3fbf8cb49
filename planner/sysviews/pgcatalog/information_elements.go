package pgcatalog

import (
	"strconv"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/sql/datum"
)

// infoElementTypes computes information_schema.element_types, which lists the element types of array-typed columns,
// domains, attributes, parameters and function results. Clients join it on the dtd_identifier that each object has in
// its own relation.
func infoElementTypes(r *rowEmitter) {
	for _, c := range r.accessibleRelations(tableKind, viewKind) {
		for _, a := range r.columnsOf(c) {
			if !a.dropped && a.domain == 0 && !r.emitElementType(r.SchemaName(c.schema), c.name, "TABLE", a.number, a.typ, a.collation) {
				return
			}
		}
	}
	for _, d := range r.domains() {
		if !r.emitElementType(r.SchemaName(d.Schema), d.Name, "DOMAIN", 1, d.Domain.Base, 0) {
			return
		}
	}
	for _, c := range r.composites() {
		for _, a := range r.columnsOf(c) {
			if !a.dropped && a.domain == 0 && !r.emitElementType(r.SchemaName(c.schema), c.name, "USER-DEFINED TYPE", a.number, a.typ, a.collation) {
				return
			}
		}
	}
	for _, d := range r.accessibleRoutines() {
		types := []catalog.TypeRef{d.Routine.Returns}
		for _, a := range d.Routine.Args {
			types = append(types, a.Type)
		}
		for i, t := range types {
			if !r.emitElementType(r.SchemaName(d.Schema), specificNameOf(d), "ROUTINE", i, t.Declared(), 0) {
				return
			}
		}
	}
	for _, f := range functions() {
		schema, name := r.SchemaName(catalog.CatalogSchema), specificName(&f)
		if !r.emitElementType(schema, name, "ROUTINE", 0, f.Result, 0) {
			return
		}
		for i, t := range f.Args {
			if !r.emitElementType(schema, name, "ROUTINE", i+1, t, 0) {
				return
			}
		}
	}
}

// emitElementType emits a row for the element type of t if t is an array type. It returns false if the consumer
// wants no more rows.
func (r *rowEmitter) emitElementType(schema, name, kind string, number int, t datum.Type, collation uint32) bool {
	e, ok := t.Elem()
	if !ok {
		return true
	}
	r.setQualifiedName("object", schema, name)
	r.set("object_type", text(kind))
	r.set("collection_type_identifier", text(strconv.Itoa(number)))
	r.setTypeNames(e)
	r.setCollationName(collation)
	r.set("dtd_identifier", text("a"+strconv.Itoa(number)))
	return r.emit()
}
