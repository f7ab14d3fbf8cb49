package ast

// CreateDatabase is CREATE DATABASE <name> [[WITH] <option> ...]. The parser rejects options that ssmr cannot
// honor.
type CreateDatabase struct {
	Pos
	Name   Ident
	Owner  *RoleName // nil means the current role
	Empty  bool      // TEMPLATE template0 was specified
	Locale Locale
}

// AlterDatabase is ALTER DATABASE <name> OWNER TO <role>, or RENAME TO <name>.
type AlterDatabase struct {
	Pos
	Name   Ident
	Owner  RoleName
	Rename *Ident
	// Unchanged is true if the statement has no effect, because it only sets options to values that are fixed in
	// ssmr, such as CONNECTION LIMIT -1.
	Unchanged bool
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
