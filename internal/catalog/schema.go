package catalog

import (
	"strings"

	"github.com/ssmr/ssmr/internal/object"
)

// Schema describes a SQL schema (a namespace). Table.Schema refers to it by OID.
type Schema struct {
	ID   object.OID `json:"id"`
	Name string     `json:"name"`
	// Database is the OID of the database that the schema belongs to, or 0 for the initial database.
	Database object.OID `json:"database,omitempty"`
	// Version is the oracle's logical clock at the time the schema was created or last changed.
	Version uint64 `json:"version"`
	// Dropped marks a tombstone. Tombstones are only stored for built-in schemas.
	Dropped bool `json:"dropped,omitempty"`
	// Placement is set if the schema is one placement group.
	Placement SchemaPlacement `json:"placement,omitzero"`
}

// SchemaChange asks the oracle to create a schema or to replace its descriptor. It fails with 40001 if the name has
// been taken, or if an existing schema no longer has the given Version.
type SchemaChange struct {
	Schema Schema        `json:"schema"` // ID is 0 for a new schema
	Owner  object.RoleID `json:"owner"`  // owner of a new schema
}

// SchemaRef identifies one version of a schema.
type SchemaRef struct {
	ID      object.OID `json:"id"`
	Version uint64     `json:"version"`
}

// FirstOID is the lowest OID of a user-created object, as in PostgreSQL. Lower OIDs belong to built-in objects.
const FirstOID object.OID = 16384

// The OIDs of the built-in schemas. They match PostgreSQL's if PostgreSQL assigns a fixed OID.
const (
	CatalogSchema     object.OID = 11 // pg_catalog
	PublicSchema      object.OID = 2200
	InformationSchema object.OID = 13207
	ServerSchema      object.OID = 13208 // ssmr, which holds the server's status views
)

// SystemSchemas returns the built-in schemas, sorted by name.
func SystemSchemas() []Schema {
	return []Schema{
		{ID: InformationSchema, Name: "information_schema"}, {ID: CatalogSchema, Name: "pg_catalog"},
		{ID: PublicSchema, Name: "public"}, {ID: ServerSchema, Name: "ssmr"},
	}
}

// QualifiedName is the unique, schema-qualified name of a table or definition.
type QualifiedName struct {
	Schema object.OID `json:"schema"`
	Name   string     `json:"name"`
	Space  NameKind   `json:"space,omitempty"`
}

// FullName returns the table's qualified name.
func (t *Table) FullName() QualifiedName { return QualifiedName{Schema: t.Schema, Name: t.Name} }

// Relation returns the table with the given schema name and table name, or nil if there is none.
func (s *Snapshot) Relation(schema, name string) *Table {
	found := s.Schema(schema)
	if found == nil {
		return nil
	}
	return s.TablesByName.Get(QualifiedName{Schema: found.ID, Name: name})
}

// FullName returns the schema's unique name, which is qualified by its database.
func (s *Schema) FullName() QualifiedName { return QualifiedName{Schema: s.Database, Name: s.Name} }

// Schema returns the schema with the given name, or nil if there is none.
func (s *Snapshot) Schema(name string) *Schema {
	if found := s.Schemas.Named(QualifiedName{Name: name}); found != nil || s.Database == 0 {
		return found
	}
	return s.Schemas.Named(QualifiedName{Schema: s.Database, Name: name})
}

// SchemaName returns the name of a schema, or "" if it does not exist.
func (s *Snapshot) SchemaName(id object.OID) string {
	if schema := s.SchemaByID(id); schema != nil {
		return schema.Name
	}
	return ""
}

// SchemaByID returns the schema with the given OID, or nil if there is none.
func (s *Snapshot) SchemaByID(id object.OID) *Schema { return s.Schemas.Get(id) }

// IsStaged reports whether a schema, which may be nil, belongs to an unfinished restore or rewrite. Its database does not exist yet.
// The rows of its tables are incomplete, so jobs must not change these tables.
func (o *Objects) IsStaged(schema *Schema) bool {
	return schema != nil && schema.Database != 0 && o.Definitions.Get(schema.Database) == nil
}

// InStagedSchema reports whether IsStaged holds for the schema of t.
func (s *Snapshot) InStagedSchema(t *Table) bool { return s.IsStaged(s.SchemaByID(t.Schema)) }

// TemporaryPrefix is the name prefix of the schemas that hold sessions' temporary tables.
const TemporaryPrefix = "pg_temp_"

// IsOtherTempSchema reports whether name is the temporary schema of another session. own is the name of the current
// session's temporary schema.
func IsOtherTempSchema(name, own string) bool {
	return name != own && strings.HasPrefix(name, TemporaryPrefix)
}

// Temporary reports whether t is a temporary table.
func (s *Snapshot) Temporary(t *Table) bool { return s.TemporarySchema(t.Schema) }

// TemporarySchema reports whether id is the temporary schema of some session.
func (s *Snapshot) TemporarySchema(id object.OID) bool {
	return s.SchemaByID(id).IsTemporary()
}

// IsTemporary reports whether s, which may be nil, is the temporary schema of some session.
func (s *Schema) IsTemporary() bool { return s != nil && strings.HasPrefix(s.Name, TemporaryPrefix) }
