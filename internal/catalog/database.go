package catalog

import (
	"cmp"
	"slices"

	"github.com/ssmr/ssmr/internal/object"
)

// A cluster starts with one database, called the initial database. Every other database is a Definition and has its
// own schemas. Tables and other objects belong to a database through their schema. A session sees only the schemas
// of its own database.

// The names of the databases that a new PostgreSQL cluster has. Client tools rely on them.
const (
	MaintenanceDatabase = "postgres"
	TemplateDatabase    = "template1"
	EmptyDatabase       = "template0"
)

// IsTemplate reports whether every role with CREATEDB may copy the database d, which is nil for the initial database.
func (d *Definition) IsTemplate() bool {
	if d != nil && d.Template != nil {
		return *d.Template
	}
	return d != nil && d.Name == TemplateDatabase
}

// DatabaseNamed returns the user-created database with the given name, or nil if there is none.
func (s *Snapshot) DatabaseNamed(name string) *Definition {
	return s.Definition(QualifiedName{Name: name, Space: DatabaseNames})
}

// Databases returns the user-created databases, sorted by name.
func (s *Snapshot) Databases() (list []*Definition) {
	for _, d := range s.DefinitionsIn(0) {
		if d.Class == DatabaseClass {
			list = append(list, d)
		}
	}
	slices.SortFunc(list, func(a, b *Definition) int { return cmp.Compare(a.Name, b.Name) })
	return list
}

// DatabaseOrInitial returns the OID of a database, given a reference to it in which 0 means the initial database.
func DatabaseOrInitial(database object.OID) object.OID { return cmp.Or(database, Database) }

// DatabaseOID returns the OID of the database that the snapshot is restricted to.
func (s *Snapshot) DatabaseOID() object.OID { return DatabaseOrInitial(s.Database) }

// DatabaseOf returns the OID of the database that a schema belongs to, or 0 for the initial database. For a system
// schema or a schema that does not exist, it returns s.Database.
func (s *Snapshot) DatabaseOf(schema object.OID) object.OID {
	if found := cmp.Or(s.unrestricted, s).SchemaByID(schema); found != nil && s.SchemaByID(schema) == nil {
		return found.Database
	}
	return s.Database
}

// DatabaseOfEntry is like DatabaseOf, for any object.
func (s *Snapshot) DatabaseOfEntry(e *Entry) object.OID {
	switch d := s.Definitions.Get(e.OID); {
	case d == nil || d.Publication == nil:
		return s.DatabaseOf(s.SchemaOf(e))
	case d.Publication.Database != Database:
		return d.Publication.Database
	}
	return 0
}

// ForDatabase returns the catalog as one database sees it: with only that database's schemas and the system
// schemas. Database 0 is the initial database.
func (s *Snapshot) ForDatabase(database object.OID) *Snapshot {
	if s.unrestricted != nil {
		s = s.unrestricted
	}
	if database == 0 && s.Schemas.byDatabase.Get(0).Len() == s.Schemas.Len() {
		return s
	}
	in := *s
	in.Database, in.unrestricted = database, s
	in.Schemas.database, in.Schemas.restricted = database, true
	return &in
}
