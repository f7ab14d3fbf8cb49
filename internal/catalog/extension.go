package catalog

import (
	"github.com/ssmr/ssmr/internal/datum"
	"github.com/ssmr/ssmr/internal/object"
)

// Extension is one of the extensions of PostgreSQL whose functions ssmr has.
type Extension struct{ Name, Version, About string }

// Extensions are those that CREATE EXTENSION accepts. Their functions are there in any case: it only says
// that somebody wants them.
func Extensions() []Extension {
	return []Extension{
		{"plpgsql", "1.0", "PL/pgSQL procedural language"},
		{"btree_gin", "1.3", "support for indexing common datatypes in GIN"},
		{"btree_gist", "1.7", "support for indexing common datatypes in GiST"},
		{citext, "1.6", "data type for case-insensitive character strings"},
		{StatementsExtension, "1.10", "track planning and execution statistics of all SQL statements executed"},
		{"pg_trgm", "1.6", "text similarity measurement and index searching based on trigrams"},
		{"pgcrypto", "1.3", "cryptographic functions"},
		{"uuid-ossp", "1.1", "generate universally unique identifiers (UUIDs)"},
	}
}

// StatementsExtension is the extension that has views, whose names begin with its own.
const StatementsExtension = "pg_stat_statements"

// citext is the extension that has a type, and the name of that.
const citext = "citext"

// citext is the type of the extension; nil where nobody has created that.
func (s *Snapshot) citext() *Definition {
	x := s.Extension(citext)
	if x == nil {
		return nil
	}
	return &Definition{OID: object.OID(datum.CIText.OID), Class: TypeClass, Schema: x.Schema, Name: citext, Version: x.Version}
}

// procedural is the extension that every database of PostgreSQL has from the beginning.
var procedural = Definition{OID: 13559, Class: ExtensionClass, Schema: CatalogSchema, Name: "plpgsql"}

// Extension finds an extension that somebody has created in the database; nil if nobody has.
func (s *Snapshot) Extension(name string) *Definition {
	if name == procedural.Name {
		return &procedural
	}
	for i := range s.Schemas {
		if d := s.Definition(Name{Schema: s.Schemas[i].ID, Name: name, Space: ExtensionNames}); d != nil {
			return d
		}
	}
	return nil
}
