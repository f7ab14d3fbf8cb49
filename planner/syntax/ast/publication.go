package ast

// CreatePublication is CREATE PUBLICATION.
type CreatePublication struct {
	Pos
	Name      Ident
	AllTables bool
	Objects   []PublicationObject
	Options   []Option
}

// PublicationObject is a table of FOR TABLE or a schema of FOR TABLES IN SCHEMA.
type PublicationObject struct {
	Pos
	Table   *TableName // nil for a schema
	Only    bool
	Columns []Ident
	Schema  string // empty for CURRENT_SCHEMA
}

// AlterPublication is ALTER PUBLICATION. It has one of Objects, Options, Rename and Owner.
type AlterPublication struct {
	Pos
	Name    Ident
	Verb    string // what to do with Objects: "add", "set" or "drop"
	Objects []PublicationObject
	Options []Option
	Rename  *Ident
	Owner   *RoleName
}

// DropPublication is DROP PUBLICATION.
type DropPublication struct {
	Pos
	IfExists bool
	Names    []Ident
}

// SetReplicaIdentity is the REPLICA IDENTITY action of ALTER TABLE.
type SetReplicaIdentity struct {
	Pos
	Kind  string // "default", "full", "nothing" or "index"
	Index Ident
}

func (*CreatePublication) class() Class { return ddl() }
func (*AlterPublication) class() Class  { return ddl() }
func (*DropPublication) class() Class   { return ddl() }

func (*SetReplicaIdentity) alterAction() {}
