package pgcatalog

import (
	"cmp"
	"iter"
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr/collatefn"
)

const (
	// collationRelation is the OID of pg_collation.
	collationRelation = 3456
	// defaultCollation is the OID of the collation "default".
	defaultCollation = 100
	// firstLocaleCollation is the OID of the first element of catalog.LocaleCollations. These OIDs are never stored.
	firstLocaleCollation = 12400
)

// collations returns the collations that CREATE COLLATION has made, in OID order.
func (s *Source) collations() []*catalog.Definition { return s.definitionsOf(catalog.CollationClass) }

// pgCollation computes pg_collation.
func pgCollation(r *rowEmitter) {
	if !r.emitBuiltin() {
		return
	}
	wanted, filtered := r.filterValue("oid")
	if filtered && wanted < firstLocaleCollation {
		return
	}
	for d, owner := range r.definedCollations() {
		if (!filtered || wanted == uint32(d.OID)) && !r.emitCollation(&d, owner) {
			return
		}
	}
}

// definedCollations returns the collations of locales and those that CREATE COLLATION has made, with their owners.
func (s *Source) definedCollations() iter.Seq2[catalog.Definition, object.RoleID] {
	return func(yield func(catalog.Definition, object.RoleID) bool) {
		list := catalog.LocaleCollations()
		for i := range list {
			d := catalog.Definition{OID: object.OID(firstLocaleCollation + i), Schema: catalog.CatalogSchema, Name: list[i].Name, Collation: &list[i].Collation}
			if !yield(d, catalog.BootstrapRole) {
				return
			}
		}
		for _, d := range s.collations() {
			if !yield(*d, s.Entry(d.OID, d.Class).Owner) {
				return
			}
		}
	}
}

// eachCollation calls emit for every row of pg_collation, until it returns false.
func (s *Source) eachCollation(emit func(schema object.OID, name string, owner object.RoleID) bool) {
	for _, row := range builtins("pg_collation").rows {
		if !emit(catalog.CatalogSchema, row[1].Text(), catalog.BootstrapRole) {
			return
		}
	}
	for d, owner := range s.definedCollations() {
		if !emit(d.Schema, d.Name, owner) {
			return
		}
	}
}

func (r *rowEmitter) emitCollation(d *catalog.Definition, owner object.RoleID) bool {
	r.set("oid", integer(d.OID))
	r.set("collname", text(d.Name))
	r.set("collnamespace", integer(d.Schema))
	r.set("collowner", integer(owner))
	r.set("collisdeterministic", yes)
	c := d.Collation.Effective()
	if locale := text(c.Locale); c.ICU {
		r.set("collprovider", text("i"))
		r.set("collencoding", integer(-1))
		r.set("colliculocale", locale)
	} else {
		r.set("collprovider", text("c"))
		r.set("collencoding", integer(utf8))
		r.set("collcollate", locale)
		r.set("collctype", text(cmp.Or(c.CType, c.Locale)))
	}
	return r.emit()
}

// collationNamed returns the OID of the predefined collation with the given name, or 0 if it does not exist.
func collationNamed(name string) uint32 {
	for _, row := range builtins("pg_collation").rows {
		if row[1].Text() == name {
			return uint32(row[0].Int())
		}
	}
	if i := slices.IndexFunc(catalog.LocaleCollations(), func(c catalog.NamedCollation) bool { return c.Name == name }); i >= 0 {
		return uint32(firstLocaleCollation + i)
	}
	return 0
}

// declaredCollation returns the OID of a column's collation, or 0 if it has the default of its type.
func declaredCollation(c *catalog.Column) uint32 {
	if c.Collation == "" {
		return uint32(c.UserCollation)
	}
	return collationNamed(collatefn.NameOf(c.Collation))
}

// keyCollation returns the OID of the collation in the COLLATE clause of an index key, or 0 if it has no clause.
func keyCollation(k *catalog.IndexKey) uint32 {
	return declaredCollation(&catalog.Column{Collation: k.Collation, UserCollation: k.UserCollation})
}

// columnCollation returns the result of declaredCollation for the column of an index key, or 0 for an expression.
func columnCollation(t *catalog.Table, k *catalog.IndexKey) uint32 {
	if k.Column < 0 {
		return 0
	}
	return declaredCollation(&t.Columns[k.Column])
}

// collationName returns the schema and name of a collation. The name is empty if it does not exist.
func (s *Source) collationName(oid uint32) (schema object.OID, name string) {
	if d := s.Definitions.Get(object.OID(oid)); d != nil && d.Class == catalog.CollationClass {
		return d.Schema, d.Name
	}
	if list := catalog.LocaleCollations(); oid >= firstLocaleCollation && int(oid-firstLocaleCollation) < len(list) {
		return catalog.CatalogSchema, list[oid-firstLocaleCollation].Name
	}
	return catalog.CatalogSchema, builtins("pg_collation").nameOf(oid)
}

// collationText returns the quoted name of a collation, with its schema if the search path would not find it. It
// returns "" if the collation does not exist.
func (s *Source) collationText(oid uint32) string {
	schema, name := s.collationName(oid)
	if name == "" {
		return ""
	}
	return s.qualified(schema, name, s.findCollation(name, s.Path...) == oid)
}

// findCollation returns the OID of the first collation with the given name in the schemas of path, or 0.
func (s *Source) findCollation(name string, path ...object.OID) uint32 {
	if oid := collationNamed(name); oid != 0 && slices.Contains(path, catalog.CatalogSchema) {
		return oid
	}
	for _, schema := range path {
		if d := s.Definition(catalog.QualifiedName{Schema: schema, Name: name, Space: catalog.CollationNames}); d != nil {
			return uint32(d.OID)
		}
	}
	return 0
}

// collationIsVisible implements pg_collation_is_visible.
func collationIsVisible(s *Source, a []datum.Datum) (datum.Datum, error) {
	_, name := s.collationName(oidOf(a[0]))
	if name == "" {
		return datum.Null, nil
	}
	return datum.NewBool(s.findCollation(name, s.Path...) == oidOf(a[0])), nil
}

// setCollationName sets the columns of information_schema that name a collation, unless oid is 0.
func (r *rowEmitter) setCollationName(oid uint32) {
	if schema, name := r.collationName(oid); name != "" {
		r.setQualifiedName("collation", r.SchemaName(schema), name)
	}
}
