package ast

// Class tells a session how to treat a statement. A type is a Statement only if it declares its class, so a new
// statement cannot be left out of a rule by omission.
type Class struct {
	Subject Subject
	// BindsEarly means that the statement is bound when it is prepared, because it has parameters or result columns to
	// describe. Other statements are bound each time they are executed.
	BindsEarly bool
	// Creates is the name of the object that the statement creates, if that object can be in the temporary schema.
	// Temporary means that the statement asks for a temporary object with a keyword.
	Creates   TableName
	Temporary bool

	// The remaining fields apply to the statements that the session executes itself.

	// EndsAbort means that the statement may run in an aborted transaction.
	EndsAbort bool
	// CountsAsQuery means that transaction modes cannot be set after the statement, because it takes a snapshot in
	// PostgreSQL.
	CountsAsQuery bool
	Replay        Replay
}

// Subject tells what a statement acts on. It determines how the audit log records the statement.
type Subject uint8

// The subjects of statements.
const (
	DataSubject            Subject = iota + 1 // reads, writes or locks rows, or runs statements that have their own classes
	SessionSubject                            // controls or reports the state of the session
	TransactionSubject                        // begins or ends a transaction or a subtransaction
	MaintenanceSubject                        // inspects or reorganizes stored objects without changing their meaning
	SchemaSubject                             // DDL that has no more specific subject, and TRUNCATE
	PlacementPolicySubject                    // DDL for placement policies
	RoleSubject                               // changes roles, memberships or default settings
	PrivilegeSubject                          // grants or revokes privileges on objects
	ClusterSubject                            // changes the cluster or a node
	MoveSubject
	LimitSubject
	BackupSubject
	RestoreSubject
)

// NeedsLatestCatalog reports whether a node must refresh its catalog before it executes a statement. Queries and DML
// need not, because a partition rejects a stale descriptor. Nothing rejects the other statements if they are based on a
// stale catalog: they could overwrite a recent change, or report that a new object does not exist.
func (s Subject) NeedsLatestCatalog() bool {
	return s != DataSubject && s != SessionSubject && s != TransactionSubject
}

// Replay tells whether a transaction can still be replayed after a statement that the session executes itself.
type Replay uint8

const (
	// ReplayIfFirst is for statements such as SET. A replay does not repeat them, but their effect persists and applies
	// to all of its steps. That matches the original execution only if the transaction had not accessed a table yet.
	ReplayIfFirst Replay = iota
	// ReplayAlways is for statements that are recorded as steps, or that cannot affect other steps.
	ReplayAlways
	// ReplayNever is for statements whose results or effects a replay cannot reproduce.
	ReplayNever
)

// ClassOf returns the class of s, which is nil for the empty statement.
func ClassOf(s Statement) Class {
	if s == nil {
		return Class{Subject: SessionSubject}
	}
	return s.class()
}

// dml returns the class of queries and DML.
func dml() Class { return Class{Subject: DataSubject, BindsEarly: true} }

// ddl returns the class of DDL that creates no object in the temporary schema.
func ddl() Class { return Class{Subject: SchemaSubject} }

// creates returns the class of DDL that creates an object in a schema.
func creates(name TableName, p Persistence) Class {
	return Class{Subject: SchemaSubject, Creates: name, Temporary: p == Temporary}
}

// controlsTransaction returns the class of transaction control statements.
func controlsTransaction(endsAbort bool) Class {
	return Class{Subject: TransactionSubject, EndsAbort: endsAbort, Replay: ReplayAlways}
}
