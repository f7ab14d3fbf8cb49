package pgcatalog

import (
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/extension/bundled"
)

// comment is a row of pg_description or pg_shdescription.
type comment struct {
	object, class uint32
	column        int
	text          string
}

// comments returns the comments on the objects in the current database.
func (s *Source) comments() []comment {
	var commented []object.OID
	for oid, e := range s.Entries.All() {
		if len(e.Comments) > 0 {
			commented = append(commented, oid)
		}
	}
	return append(s.extensionComments(), s.commentsIn(commented)...)
}

// commentsOn returns a superset of the comments on the objects with the given OID, and on their columns.
func (s *Source) commentsOn(oid uint32) []comment {
	owners := []object.OID{object.OID(oid), object.OID(datum.CompositeOID(oid))}
	if s.table(object.OID(oid)) != nil {
		return s.commentsIn(owners)
	}
	if t := s.tableOfObject(oid); t != nil {
		owners = append(owners, t.OID)
	}
	if t := s.TableOfRow(datum.Type{OID: oid}); t != nil {
		owners = append(owners, t.OID)
	}
	if d := s.Definitions.Get(object.OID(oid)); d != nil && d.Class == catalog.ExtensionClass || object.OID(oid) == s.Extension("plpgsql").OID {
		return append(s.extensionComments(), s.commentsIn(owners)...)
	}
	return s.commentsIn(owners)
}

// commentsIn returns the comments that are stored in the entries with the given OIDs.
func (s *Source) commentsIn(owners []object.OID) (list []comment) {
	slices.Sort(owners)
	for _, oid := range slices.Compact(owners) {
		e := s.Entries.Get(oid)
		for i := 0; e != nil && i < len(e.Comments); i++ {
			if x, ok := s.commentOf(e, &e.Comments[i]); ok {
				list = append(list, x)
			}
		}
	}
	return list
}

// extensionComments returns the built-in descriptions of the installed extensions that have no comment.
func (s *Source) extensionComments() (list []comment) {
	for _, x := range bundled.All() {
		d := s.Extension(x.Name)
		if d == nil {
			continue
		}
		if e := s.Entries.Get(d.OID); e == nil || len(e.Comments) == 0 {
			list = append(list, comment{object: uint32(d.OID), class: extensionRelation, text: x.About})
		}
	}
	return list
}

// catalogOIDOf returns the OID of the system catalog that lists objects of class c.
func catalogOIDOf(c catalog.ObjectClass) uint32 {
	switch c {
	case catalog.SchemaClass:
		return namespaceRelation
	case catalog.DatabaseClass:
		return databaseRelation
	case catalog.TypeClass:
		return typeRelation
	case catalog.CollationClass:
		return collationRelation
	case catalog.StatisticsClass:
		return statisticsRelation
	case catalog.PublicationClass:
		return publicationRelation
	case catalog.ExtensionClass:
		return extensionRelation
	case catalog.RoutineClass:
		return procRelation
	case catalog.OperatorClass:
		return operatorRelation
	}
	return classRelation
}

// commentOf converts a stored comment to a pg_description row. ok is false if the commented object no longer
// exists.
func (s *Source) commentOf(e *catalog.Entry, c *catalog.Comment) (x comment, ok bool) {
	x = comment{object: uint32(e.OID), class: catalogOIDOf(e.Class), column: c.Column, text: c.Text}
	if c.Target == catalog.ObjectComment {
		return x, s.existsInDatabase(e)
	}
	if d := s.Definitions.Get(e.OID); d != nil && d.Composite != nil {
		x.object, x.class = datum.CatalogNumber(x.object), classRelation
		return x, s.existsInDatabase(e) && c.Column <= len(d.Composite.Attributes) && !d.Composite.Attributes[c.Column-1].Dropped
	}
	table := s.class(x.object)
	if table == nil || table.table == nil {
		return x, false
	}
	t := table.table
	switch c.Target {
	case catalog.ColumnComment:
		x.column = t.AttributeNumber(c.Column - 1)
		return x, x.column != 0 && !t.Columns[c.Column-1].Dropped
	case catalog.RowTypeComment:
		x.class, x.object = typeRelation, t.RowType().OID
	case catalog.ConstraintComment:
		x.class, x.object = constraintRelation, s.constraintNamed(t, c.Name)
	case catalog.IndexComment:
		if index := s.classNamed(catalog.QualifiedName{Schema: t.Schema, Name: c.Name}); index != nil && index.kind == indexKind {
			return comment{object: index.oid, class: classRelation, text: c.Text}, true
		}
		return x, false
	case catalog.RowSecurityPolicyComment:
		i, found := t.Security.Policy(c.Name)
		x.class, x.object = policyRelation, partOID(t, firstPolicy+subobjectNumber(i))
		return x, found
	case catalog.TriggerComment:
		i, found := t.Trigger(c.Name)
		if found {
			x.class, x.object = triggerRelation, uint32(TriggerOID(t, &t.Triggers[i]))
		}
		return x, found
	}
	return x, x.object != 0
}

// existsInDatabase reports whether the object that e describes exists in the current database.
func (s *Source) existsInDatabase(e *catalog.Entry) bool {
	switch e.Class {
	case catalog.DatabaseClass:
		return true
	case catalog.PublicationClass:
		return s.HasPublication(s.Definitions.Get(e.OID))
	case catalog.SchemaClass:
		return s.SchemaByID(e.OID) != nil
	case catalog.TypeClass, catalog.ExtensionClass, catalog.RoutineClass, catalog.OperatorClass, catalog.CollationClass, catalog.StatisticsClass:
		d := s.Definitions.Get(e.OID)
		return d != nil && s.SchemaByID(d.Schema) != nil
	}
	return s.class(uint32(e.OID)) != nil
}

// constraintNamed returns the OID of the named constraint of t, or 0 if it does not exist.
func (s *Source) constraintNamed(t *catalog.Table, name string) uint32 {
	for oid, has := range constraintsOf(s.Snapshot, t) {
		if has == name {
			return oid
		}
	}
	return 0
}

// pgDescription computes pg_description.
func pgDescription(r *rowEmitter) {
	var comments []comment
	builtin := builtins("pg_description").rows
	if oid, ok := r.filterValue("objoid"); !ok {
		comments = r.comments()
	} else if comments = r.commentsOn(oid); builtins("pg_description").byOID[oid] == nil {
		builtin = nil
	}
	given := make(map[uint32]bool)
	for _, c := range comments {
		if c.class == databaseRelation {
			continue
		}
		given[c.object] = true
		r.set("objoid", integer(c.object))
		r.set("classoid", integer(c.class))
		r.set("objsubid", integer(c.column))
		r.set("description", text(c.text))
		if !r.emit() {
			return
		}
	}
	for _, row := range builtin {
		if !given[uint32(row[0].Int())] && !r.emitRow(row) {
			return
		}
	}
}

// pgShdescription computes pg_shdescription, which holds the comments on roles and databases.
func pgShdescription(r *rowEmitter) {
	pass := func(id, class uint32, description string) bool {
		r.set("objoid", integer(id))
		r.set("classoid", integer(class))
		r.set("description", text(description))
		return description == "" || r.emit()
	}
	for i := range r.Roles {
		if !pass(uint32(r.Roles[i].ID), authRelation, r.Roles[i].Comment) {
			return
		}
	}
	for _, c := range r.comments() {
		if c.class == databaseRelation && !pass(c.object, c.class, c.text) {
			return
		}
	}
}

// descriptionOf returns the comment on an object, or NULL if it has none.
func (s *Source) descriptionOf(id uint32, class uint32, column int) datum.Datum {
	for _, c := range s.commentsOn(id) {
		if c.object == id && c.column == column && (class == 0 || class == c.class) {
			return text(c.text)
		}
	}
	return datum.Null
}

// objDescription implements obj_description.
func objDescription(s *Source, a []datum.Datum) (datum.Datum, error) {
	class := uint32(0)
	if len(a) > 1 {
		found := s.classNamed(catalog.QualifiedName{Schema: catalog.CatalogSchema, Name: a[1].Text()})
		if found == nil {
			return datum.Null, nil
		}
		class = found.oid
	}
	if d := s.descriptionOf(oidOf(a[0]), class, 0); !d.IsNull() {
		return d, nil
	}
	row := builtins("pg_description").byOID[oidOf(a[0])]
	at := relations().byName["pg_catalog.pg_description"].index
	if row == nil || class != 0 && class != oidOf(row[at["classoid"]]) {
		return datum.Null, nil
	}
	return row[at["description"]], nil
}

// columnDescription implements col_description.
func columnDescription(s *Source, a []datum.Datum) (datum.Datum, error) {
	if a[1].Int() == 0 {
		return datum.Null, nil
	}
	return s.descriptionOf(oidOf(a[0]), classRelation, int(a[1].Int())), nil
}

// sharedDescription implements shobj_description.
func sharedDescription(s *Source, a []datum.Datum) (datum.Datum, error) {
	switch id := oidOf(a[0]); {
	case a[1].Text() == "pg_authid":
		if r := s.RoleByID(object.RoleID(id)); r != nil {
			return textOrNull(r.Comment), nil
		}
	case a[1].Text() == "pg_database":
		return s.descriptionOf(id, databaseRelation, 0), nil
	}
	return datum.Null, nil
}
