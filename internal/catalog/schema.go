package catalog

import (
	"cmp"
	"slices"
	"strings"

	"github.com/ssmr/ssmr/internal/object"
)

// Schema is a space of names. The oid of a table's is in Table.Schema.
type Schema struct {
	ID   object.OID `json:"id"`
	Name string     `json:"name"`
	// Database is the definition of the database that it is of; 0: the first one.
	Database object.OID `json:"database,omitempty"`
	// Version is the oracle's clock when the schema was made, or changed last.
	Version uint64 `json:"version"`
	// Dropped says that there is none of this id any more. It is kept of those alone that there
	// are from the beginning.
	Dropped bool `json:"dropped,omitempty"`
}

// SchemaChange asks the oracle to make a schema, or to replace its description. What it was made
// from must be so still, or it is 40001: the name is free, and the schema, where it is not new,
// has the Version that is given.
type SchemaChange struct {
	Schema Schema        `json:"schema"` // ID 0: a new one
	Owner  object.RoleID `json:"owner"`  // of a new one
}

// SchemaRef names a schema as of one version.
type SchemaRef struct {
	ID      object.OID `json:"id"`
	Version uint64     `json:"version"`
}

// FirstOID is PostgreSQL's first number of what users make; what is below is the system's.
const FirstOID object.OID = 16384

// The schemas that there are from the beginning, with PostgreSQL's numbers where these are
// fixed.
const (
	CatalogSchema     object.OID = 11 // pg_catalog
	PublicSchema      object.OID = 2200
	InformationSchema object.OID = 13207
	ServerSchema      object.OID = 13208 // ssmr: what the server tells of itself
)

// SystemSchemas are the schemas that there are from the beginning, ascending by name.
func SystemSchemas() []Schema {
	return []Schema{
		{ID: InformationSchema, Name: "information_schema"}, {ID: CatalogSchema, Name: "pg_catalog"},
		{ID: PublicSchema, Name: "public"}, {ID: ServerSchema, Name: "ssmr"},
	}
}

// Name is what a table or a definition is called: no two have the same.
type Name struct {
	Schema object.OID `json:"schema"`
	Name   string     `json:"name"`
	Space  Space      `json:"space,omitempty"`
}

// FullName is the table's name and its schema.
func (t *Table) FullName() Name { return Name{Schema: t.Schema, Name: t.Name} }

// Relation finds a table by its schema's name and its own; nil if there is none.
func (s *Snapshot) Relation(schema, name string) *Table {
	found := s.Schema(schema)
	if found == nil {
		return nil
	}
	return s.Names[Name{Schema: found.ID, Name: name}]
}

// FullName is what the schema is called: no two have the same.
func (s *Schema) FullName() Name { return Name{Schema: s.Database, Name: s.Name} }

// compareSchema orders schemas by name, and those of the same name by their databases.
func compareSchema(s Schema, n Name) int {
	return cmp.Or(strings.Compare(s.Name, n.Name), cmp.Compare(s.Database, n.Schema))
}

// HasSchema reports whether there is a schema of a name, in whichever database.
func (s *Snapshot) HasSchema(n Name) bool {
	_, found := slices.BinarySearchFunc(s.Schemas, n, compareSchema)
	return found
}

// Schema finds a schema by its name; nil if there is none.
func (s *Snapshot) Schema(name string) *Schema {
	at, _ := slices.BinarySearchFunc(s.Schemas, Name{Name: name}, compareSchema)
	if at == len(s.Schemas) || s.Schemas[at].Name != name || s.Schemas[at].Database != 0 && s.Schemas[at].Database != s.Database {
		return nil
	}
	return &s.Schemas[at]
}

// WithSchema returns schemas with one more, which replaces that of the same id.
func WithSchema(schemas []Schema, s Schema) []Schema {
	schemas = WithoutSchema(schemas, s.ID)
	at, _ := slices.BinarySearchFunc(schemas, s.FullName(), compareSchema)
	return slices.Insert(schemas, at, s)
}

// WithoutSchema returns schemas without one.
func WithoutSchema(schemas []Schema, id object.OID) []Schema {
	return slices.DeleteFunc(slices.Clone(schemas), func(s Schema) bool { return s.ID == id })
}

// SchemaName is the name of a schema; empty if there is none.
func (s *Snapshot) SchemaName(id object.OID) string {
	if schema := s.SchemaByID(id); schema != nil {
		return schema.Name
	}
	return ""
}

// SchemaByID finds a schema; nil if there is none.
func (s *Snapshot) SchemaByID(id object.OID) *Schema {
	if i := slices.IndexFunc(s.Schemas, func(c Schema) bool { return c.ID == id }); i >= 0 {
		return &s.Schemas[i]
	}
	return nil
}

// TemporaryPrefix begins the names of the schemas that sessions have for their temporary tables.
const TemporaryPrefix = "pg_temp_"

// OthersTemporary reports whether a name is that of a temporary schema, and not of the session's own.
func OthersTemporary(name, own string) bool {
	return name != own && strings.HasPrefix(name, TemporaryPrefix)
}

// Temporary reports whether a table is a session's own.
func (s *Snapshot) Temporary(t *Table) bool { return s.TemporarySchema(t.Schema) }

// TemporarySchema reports whether a schema is a session's own.
func (s *Snapshot) TemporarySchema(id object.OID) bool {
	schema := s.SchemaByID(id)
	return schema != nil && strings.HasPrefix(schema.Name, TemporaryPrefix)
}
