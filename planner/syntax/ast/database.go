package ast

// CreateDatabase is CREATE DATABASE <name> [[WITH] <option> ...]. The parser rejects options that ssmr cannot
// honor.
type CreateDatabase struct {
	Pos
	Name     Ident
	Owner    *RoleName // nil means the current role
	Template string    // empty for the default
	Locale   Locale
	Options  DatabaseOptions
}

// DatabaseOptions holds the options that ALTER DATABASE can change. An option that was omitted is nil.
type DatabaseOptions struct {
	IsTemplate, AllowConnections *bool
}

// AlterDatabase is ALTER DATABASE <name> OWNER TO <role>, RENAME TO <name>, or [WITH] <option> ...
type AlterDatabase struct {
	Pos
	Name    Ident
	Owner   RoleName
	Rename  *Ident
	Options *DatabaseOptions
}

// DropDatabase is DROP DATABASE [IF EXISTS] <name> [[WITH] (FORCE)].
type DropDatabase struct {
	Pos
	IfExists bool
	Name     Ident
	Force    bool
}

func (*CreateDatabase) class() Class { return ddl() }
func (*DropDatabase) class() Class   { return ddl() }
func (*AlterDatabase) class() Class  { return ddl() }
