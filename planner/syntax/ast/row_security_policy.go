package ast

// CreateRowSecurityPolicy is PostgreSQL's CREATE POLICY <name> ON <table>, which creates a row security policy.
type CreateRowSecurityPolicy struct {
	Pos
	Name        Ident
	Table       TableName
	Restrictive bool
	Command     string // "select", "insert", "update", "delete" or "all" (the default)
	// Roles lists the roles in the TO clause, and is empty if there is no such clause. The name "public" means
	// every role.
	Roles        []RoleName
	Using, Check *Condition
}

// AlterRowSecurityPolicy is ALTER POLICY <name> ON <table>. Either Rename is set, or any of Roles, Using and Check.
type AlterRowSecurityPolicy struct {
	Pos
	Name         Ident
	Table        TableName
	Rename       *Ident
	Roles        []RoleName
	Using, Check *Condition
}

// DropRowSecurityPolicy is DROP POLICY [IF EXISTS] <name> ON <table>.
type DropRowSecurityPolicy struct {
	Pos
	IfExists bool
	Name     Ident
	Table    TableName
}

// Condition is a boolean expression together with its source text, which is stored in the catalog.
type Condition struct {
	Pos
	Expr Expr
	Text string
}

// SetRowSecurity is the ENABLE, DISABLE, FORCE or NO FORCE ROW LEVEL SECURITY action of ALTER TABLE.
type SetRowSecurity struct {
	Pos
	Force bool // true for FORCE and NO FORCE, false for ENABLE and DISABLE
	On    bool
}

func (*CreateRowSecurityPolicy) class() Class { return ddl() }
func (*AlterRowSecurityPolicy) class() Class  { return ddl() }
func (*DropRowSecurityPolicy) class() Class   { return ddl() }
func (*SetRowSecurity) alterAction()          {}
