package catalog

import (
	"cmp"
	"maps"
	"slices"

	"github.com/ssmr/ssmr/internal/object"
)

// There is one database from the beginning. Others are definitions, and have schemas of their own; tables
// and all else belong to their schemas. Sessions see the catalog as their database has it.

// The databases that PostgreSQL begins with, and tools rely on.
const (
	MaintenanceDatabase = "postgres"
	TemplateDatabase    = "template1"
	EmptyDatabase       = "template0"
)

// DatabaseNamed finds a database that somebody has made; nil if there is none.
func (s *Snapshot) DatabaseNamed(name string) *Definition {
	return s.Definition(Name{Name: name, Space: DatabaseNames})
}

// Databases are those that somebody has made, by name.
func (s *Snapshot) Databases() (list []*Definition) {
	for d := range maps.Values(s.Definitions) {
		if d.Class == DatabaseClass {
			list = append(list, d)
		}
	}
	slices.SortFunc(list, func(a, b *Definition) int { return cmp.Compare(a.Name, b.Name) })
	return list
}

// DatabaseOID is the number of the database whose schemas these are.
func (s *Snapshot) DatabaseOID() object.OID { return cmp.Or(s.Database, Database) }

// DatabaseOf is the database that a schema is of, as Schema.Database has it. What is in no schema, or in one of the
// system, is of this one.
func (s *Snapshot) DatabaseOf(schema object.OID) object.OID {
	if found := cmp.Or(s.whole, s).SchemaByID(schema); found != nil && s.SchemaByID(schema) == nil {
		return found.Database
	}
	return s.Database
}

// In is the catalog as a database has it: with its schemas, and the system's. 0 is the first one.
func (s *Snapshot) In(database object.OID) *Snapshot {
	if s.whole != nil {
		s = s.whole
	}
	others := func(c Schema) bool {
		return c.Database != database && (c.Database != 0 || c.ID == PublicSchema || c.ID >= FirstOID)
	}
	if database == 0 && !slices.ContainsFunc(s.Schemas, others) {
		return s
	}
	in := *s
	in.Database, in.whole = database, s
	in.Schemas = slices.DeleteFunc(slices.Clone(s.Schemas), others)
	return &in
}
