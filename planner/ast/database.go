package ast

// CreateDatabase is CREATE DATABASE <name> [[WITH] <option> ...]. Options that ssmr cannot heed are refused
// where they are read.
type CreateDatabase struct {
	Pos
	Name  Ident
	Owner *RoleName // nil: who executes it
	Empty bool      // TEMPLATE template0
}

// AlterDatabase is ALTER DATABASE <name> OWNER TO <role>, or RENAME TO <name>.
type AlterDatabase struct {
	Pos
	Name   Ident
	Owner  RoleName
	Rename *Ident
	// Unchanged says that it gives options the values that all databases have (CONNECTION LIMIT -1).
	Unchanged bool
}

// DropDatabase is DROP DATABASE [IF EXISTS] <name> [[WITH] (FORCE)].
type DropDatabase struct {
	Pos
	IfExists bool
	Name     Ident
	Force    bool
}

func (*CreateDatabase) statement() {}
func (*DropDatabase) statement()   {}
func (*AlterDatabase) statement()  {}
