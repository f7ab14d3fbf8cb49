package ast

// Grant is GRANT <privilege>, ... ON <object>, ... TO <role>, ... [WITH GRANT OPTION], or REVOKE
// [GRANT OPTION FOR] <privilege>, ... ON <object>, ... FROM <role>, ... [CASCADE].
type Grant struct {
	Pos
	Revoke bool
	// Option is true for WITH GRANT OPTION and for REVOKE GRANT OPTION FOR.
	Option     bool
	Privileges []Privilege // empty means ALL PRIVILEGES
	On         GrantTarget
	Tables     []TableName // the objects, if On is OnTable or OnSequence
	Types      []TableName // the objects, if On is OnType or OnDomain
	Names      []Ident     // the schemas or databases, for other values of On
	// Routines holds the objects if On is OnRoutine. RoutineKind is set for OnRoutine and OnRoutinesOfSchema.
	Routines    []RoutineName
	RoutineKind RoutineKind
	// Roles lists the grantees. The name "public" means every role.
	Roles   []RoleName
	By      *RoleName // GRANTED BY
	Cascade bool
}

// GrantTarget is the kind of object that a GRANT or REVOKE applies to.
type GrantTarget uint8

// The kinds of objects that privileges can be granted on.
const (
	OnTable GrantTarget = iota
	OnTablesOfSchema
	OnSchema
	OnDatabase
	OnSequence
	OnSequencesOfSchema
	OnRoutinesOfSchema
	OnRoutine
	OnType
	OnDomain
)

// Privilege is one privilege of a GRANT.
type Privilege struct {
	Pos
	Name    string // lower case; empty means ALL
	Columns []Ident
}

// AlterDefaults is ALTER DEFAULT PRIVILEGES [FOR ROLE <role>, ...] [IN SCHEMA <schema>, ...] followed by a GRANT or
// REVOKE. It applies to the tables, sequences, routines or schemas that those roles create in the future.
type AlterDefaults struct {
	Pos
	For     []RoleName // empty means the current role
	Schemas []Ident
	Grant   Grant // On is OnTable, OnSequence, OnRoutinesOfSchema or OnSchema; it names no objects
}

func (*Grant) class() Class         { return Class{Subject: PrivilegeSubject} }
func (*AlterDefaults) class() Class { return Class{Subject: PrivilegeSubject} }
