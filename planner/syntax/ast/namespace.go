package ast

// CreateSchema is CREATE SCHEMA [IF NOT EXISTS] [<name>] [AUTHORIZATION <role>] [<element> ...].
type CreateSchema struct {
	Pos
	IfNotExists bool
	Name        Ident     // if empty, the owner's name is used
	Owner       *RoleName // nil means the current role
	Elements    []Statement
}

// DropSchema is DROP SCHEMA [IF EXISTS] <name>, ... [CASCADE | RESTRICT].
type DropSchema struct {
	Pos
	IfExists bool
	Names    []Ident
	Cascade  bool
}

// AlterSchema is ALTER SCHEMA <name> RENAME TO <name> | OWNER TO <role> | SET (...) | RESET (...). Exactly one of the
// pointers is set.
type AlterSchema struct {
	Pos
	Name    Ident
	Rename  *Ident
	Owner   *RoleName
	Options *SetOptions
	// Label is the text of SECURITY LABEL FOR ssmr ON SCHEMA, which replaces all options. It is empty for NULL.
	Label *string
}

// ReassignOwned is REASSIGN OWNED BY <role>, ... TO <role>.
type ReassignOwned struct {
	Pos
	Roles []RoleName
	To    RoleName
}

// DropOwned is DROP OWNED BY <role>, ... [CASCADE | RESTRICT].
type DropOwned struct {
	Pos
	Roles   []RoleName
	Cascade bool
}

// SetSchema is the SET SCHEMA action of ALTER TABLE.
type SetSchema struct {
	Pos
	Schema Ident
}

// SetOwner is the OWNER TO action of ALTER TABLE.
type SetOwner struct {
	Pos
	Owner RoleName
}

func (*CreateSchema) class() Class  { return ddl() }
func (*DropSchema) class() Class    { return ddl() }
func (*AlterSchema) class() Class   { return ddl() }
func (*ReassignOwned) class() Class { return ddl() }
func (*DropOwned) class() Class     { return ddl() }

func (*SetSchema) alterAction() {}
func (*SetOwner) alterAction()  {}
