package catalog

import (
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/datum"
)

// Extension describes a PostgreSQL extension whose functions are built into ssmr.
type Extension struct{ Name, Version, About string }

// Extensions returns the extensions that CREATE EXTENSION accepts. Their functions are always available. CREATE
// EXTENSION only records that the extension is installed.
func Extensions() []Extension {
	return []Extension{
		{"plpgsql", "1.0", "PL/pgSQL procedural language"}, // older dumps set exactly this comment
		{"btree_gin", "1.3", "scalar columns in gin indexes"},
		{"btree_gist", "1.7", "accepted so that existing schemas load"},
		{citext, "1.6", "a text type whose comparisons ignore case"},
		{"fuzzystrmatch", "1.1", "edit distances and phonetic codes"},
		{string(ModDateTime), "1.0", "a trigger function that stores the time of each update"},
		{StatementsExtension, "1.10", "call counts and timings for each kind of statement"},
		{"pg_trgm", "1.6", "fuzzy matching of text by its sequences of three characters"},
		{"pgcrypto", "1.3", "digests, password hashes and random bytes"},
		{"unaccent", "1.1", "conversion of accented letters to plain ones"},
		{"uuid-ossp", "1.1", "the uuid_generate functions"},
	}
}

// StatementsExtension is the name of the only extension that provides views. The view names start with the
// extension's name.
const StatementsExtension = "pg_stat_statements"

// citext is the name of both the citext extension and the type that it provides.
const citext = "citext"

// citext returns the definition of the citext type, or nil if the extension is not installed.
func (s *Snapshot) citext() *Definition {
	x := s.Extension(citext)
	if x == nil {
		return nil
	}
	return &Definition{OID: object.OID(datum.CIText.OID), Class: TypeClass, Schema: x.Schema, Name: citext, Version: x.Version}
}

// plpgsqlExtension is preinstalled in every database, as in PostgreSQL.
var plpgsqlExtension = Definition{OID: 13559, Class: ExtensionClass, Schema: CatalogSchema, Name: "plpgsql"}

// Extension returns the named extension, or nil if it is not installed in the database.
func (s *Snapshot) Extension(name string) *Definition {
	if name == plpgsqlExtension.Name {
		return &plpgsqlExtension
	}
	for i := range s.Schemas {
		if d := s.Definition(QualifiedName{Schema: s.Schemas[i].ID, Name: name, Space: ExtensionNames}); d != nil {
			return d
		}
	}
	return nil
}
