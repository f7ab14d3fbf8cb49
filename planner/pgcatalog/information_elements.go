package pgcatalog

import (
	"strconv"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/datum"
)

// infoElementTypes computes information_schema.element_types, which lists the element types of array-typed columns,
// domains, parameters and function results. Clients join it on the dtd_identifier that each object has in its own
// relation.
func infoElementTypes(r *rows) {
	for _, c := range r.known(tableKind, viewKind) {
		for _, a := range r.columnsOf(c) {
			if !a.dropped && a.domain == 0 && !r.element(r.SchemaName(c.schema), c.name, "TABLE", a.number, a.typ, a.collation) {
				return
			}
		}
	}
	for _, d := range r.domains() {
		if !r.element(r.SchemaName(d.Schema), d.Name, "DOMAIN", 1, d.Domain.Base, "") {
			return
		}
	}
	for _, f := range functions() {
		schema, name := r.SchemaName(catalog.CatalogSchema), specificName(&f)
		if !r.element(schema, name, "ROUTINE", 0, f.Result, "") {
			return
		}
		for i, t := range f.Args {
			if !r.element(schema, name, "ROUTINE", i+1, t, "") {
				return
			}
		}
	}
}

// emitElementType emits a row for the element type of t if t is an array type. It returns false if the consumer
// wants no more rows.
func (r *rows) element(schema, name, kind string, number int, t datum.Type, collation string) bool {
	e, ok := t.Elem()
	if !ok {
		return true
	}
	r.inSchema("object", schema, name)
	r.set("object_type", text(kind))
	r.set("collection_type_identifier", text(strconv.Itoa(number)))
	r.typeNames(e)
	if collation != "" {
		r.inSchema("collation", "pg_catalog", collation)
	}
	r.set("dtd_identifier", text("a"+strconv.Itoa(number)))
	return r.pass()
}
