package ast

// CreateRole is CREATE ROLE | USER | GROUP <name> [WITH] <option> ...
type CreateRole struct {
	Pos
	Name    Ident
	Login   bool // true for CREATE USER, which implies LOGIN
	Options []RoleOption
}

// RoleName refers to an existing role. An empty Name means CURRENT_USER or CURRENT_ROLE, or SESSION_USER if Session
// is set.
type RoleName struct {
	Ident
	Session bool // SESSION_USER
}

// AlterRole is ALTER ROLE | USER <name> [WITH] <option> ..., or RENAME TO <name>.
type AlterRole struct {
	Pos
	Name    RoleName
	Rename  *Ident
	Options []RoleOption
}

// DropRole is DROP ROLE | USER | GROUP [IF EXISTS] <name>, ...
type DropRole struct {
	Pos
	IfExists bool
	Names    []RoleName
}

// AlterSettings is ALTER ROLE <name> | ALL [IN DATABASE <name>] SET ... | RESET ..., or ALTER DATABASE
// <name> SET ... | RESET ...
type AlterSettings struct {
	Pos
	OfDatabase bool      // true for ALTER DATABASE, false for ALTER ROLE
	Role       *RoleName // nil means all roles
	Database   string    // empty means all databases
	// Set is the SET clause. It is nil for RESET and RESET ALL.
	Set   *Set
	Reset *Reset
}

// GrantRole is GRANT <role>, ... TO <role>, ... [WITH ADMIN OPTION], or REVOKE [ADMIN OPTION
// FOR] <role>, ... FROM <role>, ...
type GrantRole struct {
	Pos
	Revoke  bool
	Admin   bool
	Roles   []RoleName
	Members []RoleName
	By      *RoleName // GRANTED BY
}

// RoleOptionKind identifies the role attribute that a RoleOption sets.
type RoleOptionKind uint8

// The options of roles.
const (
	RoleSuperuser RoleOptionKind = iota
	RoleCreateDB
	RoleCreateRole
	RoleInherit
	RoleLogin
	RoleReplication
	RoleBypassRLS
	RoleConnectionLimit
	RolePassword
	RoleValidUntil
	RoleIn      // IN ROLE: the role becomes a member of Roles
	RoleMembers // ROLE: Roles become members of the role
	RoleAdmins  // ADMIN: like ROLE, but with the admin option
)

// String returns the option's SQL keywords.
func (k RoleOptionKind) String() string {
	names := [...]string{"SUPERUSER", "CREATEDB", "CREATEROLE", "INHERIT", "LOGIN", "REPLICATION", "BYPASSRLS", "CONNECTION LIMIT",
		"PASSWORD", "VALID UNTIL", "IN ROLE", "ROLE", "ADMIN"}
	if int(k) < len(names) {
		return names[k]
	}
	return "unknown"
}

// RoleOption is one option of CREATE ROLE or ALTER ROLE.
type RoleOption struct {
	Pos
	Kind  RoleOptionKind
	On    bool // the value of a boolean option
	Text  string
	Null  bool // PASSWORD NULL
	Limit int32
	Roles []RoleName
}

func (*CreateRole) class() Class    { return Class{Subject: RoleSubject} }
func (*AlterRole) class() Class     { return Class{Subject: RoleSubject} }
func (*AlterSettings) class() Class { return Class{Subject: RoleSubject} }
func (*DropRole) class() Class      { return Class{Subject: RoleSubject} }
func (*GrantRole) class() Class     { return Class{Subject: RoleSubject} }
