package pgcatalog

import (
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/datum"
	"github.com/ssmr/ssmr/internal/expr"
)

// The relations that number what depends on each other.
const (
	typeRelation       = 1247
	procRelation       = 1255
	rewriteRelation    = 2618
	classRelation      = 1259
	authRelation       = 1260
	databaseRelation   = 1262
	attrdefRelation    = 2604
	constraintRelation = 2606
	namespaceRelation  = 2615
	extensionRelation  = 3079
	policyRelation     = 3256
)

// dependency is a row of pg_depend: what depends on what, and how.
type dependency struct {
	class, object uint32
	onClass, on   uint32
	onColumn      int
	kind          string
}

// pgDepend is pg_depend: what belongs to a table, the schemas that tables are in, and the types of users below domains.
func pgDepend(r *rows) {
	if !r.depend(r.serverDependencies()) {
		return
	}
	for _, t := range r.tablesWanted("objid", "refobjid") {
		list := r.dependencies(t)
		if t.View != nil {
			list = append(list, r.viewDependencies(t)...)
		}
		if !r.depend(list) {
			return
		}
	}
	for _, c := range r.classes {
		if c.kind == sequenceKind && !r.depend(dependenciesOf(c.definition)) {
			return
		}
	}
	for _, d := range r.domains() { // dumps have types in the order of their names otherwise
		list := r.defaultDependencies(typeRelation, uint32(d.OID), d.Domain.Default)
		if base := r.Type(d.Domain.Below()); base != nil {
			list = append(list, dependency{typeRelation, uint32(d.OID), typeRelation, uint32(base.OID), 0, "n"})
		}
		if !r.depend(list) {
			return
		}
	}
}

// defaultDependencies has something depend on the relations that its default names, which may be nil.
func (s *Source) defaultDependencies(class, object uint32, d *catalog.Default) (list []dependency) {
	if d == nil {
		return nil
	}
	x, err := expr.Decode(d.Expr)
	if err != nil {
		return nil
	}
	expr.Walk(x, func(e expr.Expr) bool {
		if c, ok := e.(*expr.Const); ok && c.Typ.Is(datum.RegClass) && !c.Value.IsNull() && s.class(oidOf(c.Value)) != nil {
			list = append(list, dependency{class, object, classRelation, oidOf(c.Value), 0, "n"})
		}
		return true
	})
	return list
}

// serverDependencies has schema ssmr belong to the extension that every database has: pg_dump leaves out
// what belongs to an extension, as the type citext does, and another server could not take these views.
func (s *Source) serverDependencies() []dependency {
	extension := s.Extension("plpgsql")
	member := func(class, oid uint32) dependency {
		return dependency{class, oid, extensionRelation, uint32(extension.OID), 0, "e"}
	}
	list := []dependency{member(namespaceRelation, uint32(catalog.ServerSchema))}
	if t := s.Type(datum.CIText); t != nil {
		list = append(list, dependency{typeRelation, uint32(t.OID), extensionRelation, uint32(s.Extension(t.Name).OID), 0, "e"})
	}
	for _, f := range extensionFunctions() {
		if d := s.Extension(expr.ExtensionOf(f.Name)); d != nil {
			list = append(list, dependency{procRelation, f.ID, extensionRelation, uint32(d.OID), 0, "e"})
		}
	}
	s.build()
	for _, c := range s.classes {
		if c.schema == catalog.ServerSchema {
			list = append(list, member(classRelation, c.oid))
		}
	}
	return list
}

func (r *rows) depend(list []dependency) bool {
	for _, d := range list {
		r.set("classid", integer(d.class))
		r.set("objid", integer(d.object))
		r.set("refclassid", integer(d.onClass))
		r.set("refobjid", integer(d.on))
		r.set("refobjsubid", integer(d.onColumn))
		r.set("deptype", text(d.kind))
		if !r.pass() {
			return false
		}
	}
	return true
}

// dependenciesOf is what a sequence depends on: its schema, and the column that it belongs to.
func dependenciesOf(d *catalog.Definition) []dependency {
	list := []dependency{{classRelation, uint32(d.OID), namespaceRelation, uint32(d.Schema), 0, "n"}}
	if of := d.Sequence.Owner; of.Table != 0 {
		kind := "a"
		if d.Sequence.Identity {
			kind = "i"
		}
		list = append(list, dependency{classRelation, uint32(d.OID), classRelation, uint32(of.Table), of.Column, kind})
	}
	return list
}

// tablesWanted are the tables that numbers in some columns may be about, ascending by number.
func (r *rows) tablesWanted(columns ...string) (list []*catalog.Table) {
	for _, column := range columns {
		if c := r.class(r.wantedOID(column)); c != nil && c.table != nil {
			return []*catalog.Table{c.table}
		}
	}
	for _, c := range r.classes {
		if c.table != nil && uint32(c.table.OID) == c.oid {
			list = append(list, c.table)
		}
	}
	return list
}

func (s *Source) dependencies(t *catalog.Table) []dependency {
	table := uint32(t.OID)
	list := []dependency{{classRelation, table, namespaceRelation, uint32(t.Schema), 0, "n"}}
	for i := range t.Columns {
		if s.defaultOf(t, i) == "" {
			continue
		}
		def := partOID(t, firstDefault+part(i))
		list = append(list, dependency{attrdefRelation, def, classRelation, table, i + 1, "a"})
		if t.Columns[i].Serial {
			list = append(list, dependency{attrdefRelation, def, classRelation, uint32(t.Columns[i].Sequence), 0, "n"})
		}
		list = append(list, s.defaultDependencies(attrdefRelation, def, t.Columns[i].Default)...)
	}
	if !t.HiddenKey() {
		for _, k := range t.PrimaryKey {
			list = append(list, dependency{constraintRelation, partOID(t, keyConstraint), classRelation, table, k + 1, "a"})
		}
		list = append(list, dependency{classRelation, partOID(t, keyIndex), constraintRelation, partOID(t, keyConstraint), 0, "i"})
	}
	for i := range t.Indexes {
		x := &t.Indexes[i]
		object, class := uint32(x.OID), uint32(classRelation)
		if x.Constraint {
			object, class = constraintOID(x), constraintRelation
			list = append(list, dependency{classRelation, uint32(x.OID), constraintRelation, object, 0, "i"})
		}
		for _, c := range x.Reads {
			list = append(list, dependency{class, object, classRelation, table, c + 1, "a"})
		}
	}
	for i := range t.ForeignKeys {
		k := &t.ForeignKeys[i]
		for n, c := range k.Columns {
			list = append(list, dependency{constraintRelation, uint32(k.OID), classRelation, table, c + 1, "a"},
				dependency{constraintRelation, uint32(k.OID), classRelation, uint32(k.Parent), k.To[n] + 1, "n"})
		}
		if parent := s.TableByOID(k.Parent); parent != nil {
			list = append(list, dependency{constraintRelation, uint32(k.OID), classRelation, referredIndex(parent, k), 0, "n"})
		}
	}
	for i := range t.Checks {
		for _, c := range columnsIn(t.Checks[i].Expr) {
			list = append(list, dependency{constraintRelation, partOID(t, firstCheck+part(i)), classRelation, table, c + 1, "a"})
		}
	}
	return slices.Clip(list)
}
