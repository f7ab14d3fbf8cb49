package pgcatalog

import (
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/internal/sql/extension/bundled"
)

// The OIDs of the system catalogs, as used in pg_depend.classid and pg_depend.refclassid.
const (
	typeRelation         = 1247
	procRelation         = 1255
	accessMethodRelation = 2601
	opclassRelation      = 2616
	operatorRelation     = 2617
	rewriteRelation      = 2618
	classRelation        = 1259
	authRelation         = 1260
	databaseRelation     = 1262
	attrdefRelation      = 2604
	constraintRelation   = 2606
	namespaceRelation    = 2615
	triggerRelation      = 2620
	extensionRelation    = 3079
	policyRelation       = 3256
)

// dependency is a row of pg_depend. It identifies the dependent object, the referenced object and the dependency
// type. A column is given by its index plus one, which is converted to an attribute number when the row is emitted.
type dependency struct {
	class, object uint32
	column        int
	onClass, on   uint32
	onColumn      int
	kind          string
}

// pgDepend computes pg_depend.
func pgDepend(r *rowEmitter) {
	owners, err := r.dependencyOwners()
	if r.err = err; err != nil {
		return
	}
	r.serverOnce.Do(func() { r.server = r.serverDependencies() })
	if !r.emitDependencies(r.server) {
		return
	}
	slices.Sort(owners)
	for _, oid := range slices.Compact(owners) {
		if r.scan.Examined++; !r.emitDependencies(r.dependenciesOf(oid)) {
			return
		}
	}
}

// dependencyOwners returns the OIDs of the tables and definitions whose dependencies the scan may need. It may include
// other OIDs and duplicates.
func (r *rowEmitter) dependencyOwners() (list []object.OID, err error) {
	if oid, ok := r.filterValue("objid"); ok {
		list = []object.OID{object.OID(oid), catalog.UserTypeOID(datum.Type{OID: oid, Mod: -1}), object.OID(datum.CompositeOID(oid))}
		if t := r.tableOfObject(oid); t != nil {
			list = append(list, t.OID)
		}
		if d, _ := r.domainCheck(oid); d != nil {
			list = append(list, d.OID)
		}
		for _, d := range r.publicationsWithMember(oid) {
			list = append(list, d.OID)
		}
		return list, nil
	}
	if on, ok := r.filterValue("refobjid"); ok {
		return r.dependentsOf(r.ctx, on)
	}
	for _, schema := range r.schemas() {
		for _, t := range r.TablesIn(schema.ID) {
			list = append(list, t.OID)
		}
		for _, d := range r.DefinitionsIn(schema.ID) {
			list = append(list, d.OID)
		}
	}
	for _, d := range r.Publications() {
		list = append(list, d.OID)
	}
	return list, nil
}

// dependenciesOf returns the dependencies of the table or definition with the given OID, and those of its parts.
func (s *Source) dependenciesOf(oid object.OID) []dependency {
	if t := s.table(oid); t != nil {
		return s.dependencies(t)
	}
	if d := s.Definitions.Get(oid); s.HasPublication(d) {
		return s.publicationDependencies(d)
	}
	switch d := s.definition(oid); {
	case d == nil:
	case d.Sequence != nil:
		return sequenceDependencies(d)
	case d.Statistics != nil:
		return statisticsDependencies(d)
	case d.Class == catalog.CollationClass:
		return []dependency{{collationRelation, uint32(d.OID), 0, namespaceRelation, uint32(d.Schema), 0, "n"}}
	case d.Class == catalog.RoutineClass, d.Class == catalog.OperatorClass:
		return s.overloadDependencies(d)
	case d.Class == catalog.TypeClass:
		return s.typeDependencies(d)
	}
	return nil
}

// typeDependencies returns the dependencies of a user-defined type, of its array type and, for a domain, of its
// constraints and default.
func (s *Source) typeDependencies(d *catalog.Definition) []dependency {
	oid := uint32(d.OID)
	array, _ := datum.Type{OID: oid, Mod: -1}.Array()
	list := []dependency{{typeRelation, oid, 0, namespaceRelation, uint32(d.Schema), 0, "n"}, {typeRelation, array.OID, 0, typeRelation, oid, 0, "i"}}
	if d.Composite != nil {
		class := datum.CatalogNumber(oid)
		list = append(list, dependency{classRelation, class, 0, typeRelation, oid, 0, "i"})
		for i, a := range d.Composite.Attributes {
			if t := a.DeclaredType(); !a.Dropped && s.Type(t) != nil {
				list = append(list, dependency{classRelation, class, i + 1, typeRelation, t.OID, 0, "n"})
			}
		}
	}
	if d.Domain == nil {
		return list
	}
	if base := s.Type(d.Domain.UnderlyingType()); base != nil { // otherwise pg_dump orders the types by name
		list = append(list, dependency{typeRelation, oid, 0, typeRelation, uint32(base.OID), 0, "n"})
	}
	for i, c := range d.Domain.Checks {
		if c.Name != "" {
			list = append(list, dependency{constraintRelation, enumValueOID(d, i), 0, typeRelation, oid, 0, "a"})
			list = append(list, s.exprDependencies(constraintRelation, enumValueOID(d, i), c.Expr)...)
		}
	}
	return append(list, s.defaultDependencies(typeRelation, oid, d.Domain.Default)...)
}

// defaultDependencies returns the dependencies of an object on the relations and functions that its default
// expression d names. d may be nil.
func (s *Source) defaultDependencies(class, object uint32, d *catalog.DefaultExpr) []dependency {
	if d == nil {
		return nil
	}
	return s.exprDependencies(class, object, d.Expr)
}

// exprDependencies returns the dependencies of an object on what an encoded expression uses.
func (s *Source) exprDependencies(class, oid uint32, encoded []byte) []dependency {
	return s.referenceDependencies(class, oid, catalog.ReferencesOf(encoded))
}

// referenceDependencies returns the dependencies of an object on the existing objects that it names.
func (s *Source) referenceDependencies(class, oid uint32, references []catalog.Reference) (list []dependency) {
	for _, r := range references {
		on := dependency{class: class, object: oid, on: uint32(r.OID), kind: "n"}
		switch d := s.definition(r.OID); {
		case r.Implied:
		case r.OID == 0 && s.Type(r.Type) != nil:
			on.onClass, on.on = typeRelation, r.Type.OID
		case s.class(on.on) != nil:
			on.onClass = classRelation
		case d != nil:
			on.onClass = catalogOIDOf(d.Class)
		}
		if on.onClass != 0 {
			list = append(list, on)
		}
	}
	return list
}

// serverDependencies returns the dependencies that involve extensions.
//
// It also lists schema ssmr and its views as members of plpgsql, the extension that every database has. This keeps
// them out of dumps, because pg_dump omits the members of an extension. Another server could not restore these
// views.
func (s *Source) serverDependencies() []dependency {
	extension := s.Extension("plpgsql")
	member := func(class, oid uint32) dependency {
		return dependency{class, oid, 0, extensionRelation, uint32(extension.OID), 0, "e"}
	}
	list := []dependency{member(namespaceRelation, uint32(catalog.ServerSchema))}
	for _, t := range s.ExtensionTypes() {
		list = append(list, dependency{typeRelation, uint32(t.OID), 0, extensionRelation, uint32(s.Extension(t.Extension()).OID), 0, "e"})
		list = append(list, s.typeDependencies(t)...)
	}
	for _, x := range bundled.All() {
		if d := s.Extension(x.Name); d != nil && d.Schema != catalog.CatalogSchema {
			list = append(list, dependency{extensionRelation, uint32(d.OID), 0, namespaceRelation, uint32(d.Schema), 0, "n"})
		}
	}
	for _, f := range extensionFunctions() {
		if d := s.Extension(bundled.OfFunction(f.Name)); d != nil {
			list = append(list, dependency{procRelation, f.ID, 0, extensionRelation, uint32(d.OID), 0, "e"})
		}
	}
	for i, c := range bundled.Classes() {
		if d := s.Extension(c.Extension); d != nil {
			list = append(list, dependency{opclassRelation, extensionClassOID(i), 0, extensionRelation, uint32(d.OID), 0, "e"})
		}
	}
	for _, m := range bundled.Methods() {
		if d := s.Extension(m.Extension); d != nil {
			list = append(list, dependency{accessMethodRelation, m.OID, 0, extensionRelation, uint32(d.OID), 0, "e"})
		}
	}
	for _, r := range relations().all {
		if r.class.schema == catalog.ServerSchema {
			list = append(list, member(classRelation, r.oid))
		}
	}
	return list
}

func (r *rowEmitter) emitDependencies(list []dependency) bool {
	dependent, byDependent := r.filterValue("objid")
	on, byReferenced := r.filterValue("refobjid")
	for _, d := range list {
		if byDependent && d.object != dependent || byReferenced && d.on != on {
			continue
		}
		r.set("classid", integer(d.class))
		r.set("objid", integer(d.object))
		r.set("objsubid", integer(r.AttributeNumber(object.OID(d.object), d.column)))
		r.set("refclassid", integer(d.onClass))
		r.set("refobjid", integer(d.on))
		r.set("refobjsubid", integer(r.AttributeNumber(object.OID(d.on), d.onColumn)))
		r.set("deptype", text(d.kind))
		if !r.emit() {
			return false
		}
	}
	return true
}

// sequenceDependencies returns the dependencies of a sequence on its schema and on the column that owns it.
func sequenceDependencies(d *catalog.Definition) []dependency {
	list := []dependency{{classRelation, uint32(d.OID), 0, namespaceRelation, uint32(d.Schema), 0, "n"}}
	if of := d.Sequence.Owner; of.Table != 0 {
		kind := "a"
		if d.Sequence.Identity {
			kind = "i"
		}
		list = append(list, dependency{classRelation, uint32(d.OID), 0, classRelation, uint32(of.Table), of.Column, kind})
	}
	return list
}

// tablesAndViews returns the user-defined tables and views, in OID order.
func (x *SnapshotIndex) tablesAndViews() (list []*catalog.Table) {
	for _, c := range x.classes() {
		if c.table != nil && uint32(c.table.OID) == c.oid {
			list = append(list, c.table)
		}
	}
	return list
}

// dependencies returns the dependencies of a table or view and of its columns, defaults, constraints, indexes and
// row security policies.
func (s *Source) dependencies(t *catalog.Table) []dependency {
	table := uint32(t.OID)
	row := t.RowType().OID
	list := []dependency{{classRelation, table, 0, namespaceRelation, uint32(t.Schema), 0, "n"},
		{typeRelation, row, 0, classRelation, table, 0, "i"}, {typeRelation, row + 1, 0, typeRelation, row, 0, "i"}}
	if t.HasBound() {
		list = append(list, dependency{classRelation, table, 0, classRelation, uint32(t.Subtable.Parent), 0, "a"})
	} else if t.Subtable != nil {
		list = append(list, dependency{classRelation, table, 0, classRelation, uint32(t.Subtable.Parent), 0, "n"})
	}
	for i := range t.Columns {
		c := &t.Columns[i]
		if c.Hidden {
			continue
		}
		declared := c.Type
		if c.Domain != nil {
			declared = c.Domain.Type()
		}
		if !c.Dropped && s.Type(declared) != nil {
			list = append(list, dependency{classRelation, table, i + 1, typeRelation, declared.OID, 0, "n"})
		}
		if !c.Dropped && c.UserCollation != 0 {
			list = append(list, dependency{classRelation, table, i + 1, collationRelation, uint32(c.UserCollation), 0, "n"})
		}
		if !hasDefault(c) {
			continue
		}
		def := partOID(t, firstDefault+subobjectNumber(i))
		list = append(list, dependency{attrdefRelation, def, 0, classRelation, table, i + 1, "a"})
		if c.Serial {
			list = append(list, dependency{attrdefRelation, def, 0, classRelation, uint32(c.Sequence), 0, "n"})
		}
		list = append(list, s.defaultDependencies(attrdefRelation, def, c.Default)...)
		if c.Generated != nil {
			list = append(list, columnDependencies(attrdefRelation, def, table, expr.StoredColumns(c.Generated.Expr), "n")...)
			list = append(list, s.exprDependencies(attrdefRelation, def, c.Generated.Expr)...)
		}
	}
	if !t.HiddenKey() {
		list = append(list, columnDependencies(constraintRelation, partOID(t, keyConstraint), table, t.PrimaryKey, "a")...)
		list = append(list, dependency{classRelation, partOID(t, keyIndex), 0, constraintRelation, partOID(t, keyConstraint), 0, "i"})
	}
	for i := range t.Indexes {
		x := &t.Indexes[i]
		if x.IsCompanion() {
			continue
		}
		object, class := uint32(x.OID), uint32(classRelation)
		if x.Constraint {
			object, class = constraintOID(x), constraintRelation
			list = append(list, dependency{classRelation, uint32(x.OID), 0, constraintRelation, object, 0, "i"})
		}
		list = append(list, columnDependencies(class, object, table, x.Reads, "a")...)
		for _, e := range x.Expressions() {
			list = append(list, s.exprDependencies(classRelation, uint32(x.OID), e.Expr)...)
		}
	}
	for _, k := range t.DeclaredForeignKeys() {
		for n, c := range k.Columns {
			list = append(list, dependency{constraintRelation, uint32(k.OID), 0, classRelation, table, c + 1, "a"},
				dependency{constraintRelation, uint32(k.OID), 0, classRelation, uint32(k.Parent), k.ParentColumns[n] + 1, "n"})
		}
		list = append(list, dependency{constraintRelation, uint32(k.OID), 0, classRelation, referencedIndex(s.TableByOID(k.Parent), &k), 0, "n"})
	}
	for i := range t.DeclaredChecks() {
		for _, kind := range [...]string{"a", "n"} {
			list = append(list, columnDependencies(constraintRelation, partOID(t, firstCheck+subobjectNumber(i)), table, expr.StoredColumns(t.Checks[i].Expr), kind)...)
		}
		list = append(list, s.exprDependencies(constraintRelation, partOID(t, firstCheck+subobjectNumber(i)), t.Checks[i].Expr)...)
	}
	for i := range t.Security.Policies {
		list = append(list, s.policyDependencies(t, i)...)
	}
	for i := range t.Triggers {
		list = append(list, s.triggerDependencies(t, &t.Triggers[i])...)
	}
	if t.View != nil {
		list = append(list, s.viewDependencies(t)...)
	}
	return list
}

// columnDependencies returns the dependencies of an object on the given columns of a table. The columns are 0-based
// indexes.
func columnDependencies(class, object, table uint32, columns []int, kind string) (list []dependency) {
	for _, c := range columns {
		list = append(list, dependency{class, object, 0, classRelation, table, c + 1, kind})
	}
	return list
}
