package ast

// Explain is an EXPLAIN statement.
type Explain struct {
	Pos
	Analyze bool
	Verbose bool
	// Options holds the options in EXPLAIN (...) other than ANALYZE and VERBOSE.
	Options   []Option
	Statement Statement
}

// SetScope distinguishes SET [SESSION] from SET LOCAL.
type SetScope uint8

// The scopes of SET.
const (
	SessionScope SetScope = iota
	LocalScope
)

// Set is SET name TO values. For special forms such as SET TIME ZONE, SET NAMES, SET SCHEMA and SET ROLE, Name is
// the parameter that they change. SET TIME ZONE LOCAL and SET ... TO DEFAULT have no Values.
type Set struct {
	Pos
	Scope SetScope
	Name  string // lower case, including any prefix: "ssmr.read_consistency"
	// Values holds Literals (bare words become strings), or a Cast of a literal to interval. It is nil for TO
	// DEFAULT.
	Values []Expr
}

// Show is SHOW name.
type Show struct {
	Pos
	Name string // lower case; "all" is SHOW ALL
}

// Reset is RESET name.
type Reset struct {
	Pos
	Name string // lower case; "all" is RESET ALL
}

// Isolation is a transaction's isolation level.
type Isolation uint8

// The isolation levels.
const (
	IsolationDefault Isolation = iota // no isolation level was specified
	ReadUncommitted
	ReadCommitted
	RepeatableRead
	Serializable
)

// TransactionModes holds the modes of BEGIN and SET TRANSACTION. A pointer is nil if its mode was not specified.
type TransactionModes struct {
	Isolation  Isolation
	ReadOnly   *bool
	Deferrable *bool
}

// SetTransaction is SET TRANSACTION, or SET SESSION CHARACTERISTICS AS
// TRANSACTION.
type SetTransaction struct {
	Pos
	Session  bool
	Modes    TransactionModes
	Snapshot string // SET TRANSACTION SNAPSHOT 'id'; "" otherwise
}

// SetConstraints is SET CONSTRAINTS.
type SetConstraints struct {
	Pos
	Names    []TableName // nil means ALL
	Deferred bool
}

// Begin is BEGIN or START TRANSACTION.
type Begin struct {
	Pos
	Start bool // written as START TRANSACTION, which has its own command tag
	Modes TransactionModes
}

// Commit is COMMIT or END.
type Commit struct {
	Pos
	Chain bool
}

// Rollback is ROLLBACK or ABORT.
type Rollback struct {
	Pos
	Chain bool
}

// Savepoint is SAVEPOINT.
type Savepoint struct {
	Pos
	Name Ident
}

// Release is RELEASE [SAVEPOINT].
type Release struct {
	Pos
	Name Ident
}

// RollbackTo is ROLLBACK TO [SAVEPOINT].
type RollbackTo struct {
	Pos
	Name Ident
}

// Prepare is PREPARE name [(types)] AS statement.
type Prepare struct {
	Pos
	Name      string
	Types     []TypeName
	Statement Statement // *Select, *Insert, *Update, *Delete or *Move
	// Text is the source text of Statement, and Offset is the number of characters before it. Positions in
	// Statement are relative to the whole input, not to Text.
	Text   string
	Offset int
}

// Execute is EXECUTE name [(args)].
type Execute struct {
	Pos
	Name string
	Args []Expr
}

// Deallocate is DEALLOCATE.
type Deallocate struct {
	Pos
	Name string
	All  bool
}

// DeclareCursor is DECLARE name CURSOR FOR query.
type DeclareCursor struct {
	Pos
	Name        string
	Binary      bool
	Insensitive bool
	Scroll      bool
	NoScroll    bool
	Hold        bool
	Query       *Select
	// Text and Offset are as in Prepare.
	Text   string
	Offset int
}

// FetchDirection is the direction in which a Fetch moves the cursor.
type FetchDirection uint8

// The fetch directions. NEXT is represented as Forward 1, PRIOR as Backward 1, FIRST as Absolute 1, and LAST as
// Absolute -1.
const (
	Forward FetchDirection = iota
	Backward
	Absolute
	Relative
)

// Fetch is FETCH, or MOVE on a cursor.
type Fetch struct {
	Pos
	Move      bool
	Cursor    string
	Direction FetchDirection
	Count     int64
	All       bool // FORWARD ALL, BACKWARD ALL
}

// CloseCursor is CLOSE.
type CloseCursor struct {
	Pos
	Name string
	All  bool
}

// DiscardTarget is the session state that DISCARD releases.
type DiscardTarget uint8

// The targets of DISCARD.
const (
	DiscardAll DiscardTarget = iota
	DiscardPlans
	DiscardSequences
	DiscardTemp
)

// Discard is a DISCARD statement.
type Discard struct {
	Pos
	What DiscardTarget
}

// Vacuum is VACUUM or ANALYZE.
type Vacuum struct {
	Pos
	Analyze bool // written as ANALYZE, which has its own command tag
	Sample  bool // true if the statement collects new statistics
	Tables  []TableName
}

// Reindex is a REINDEX statement.
type Reindex struct {
	Pos
	Kind         string // INDEX, TABLE, SCHEMA, DATABASE or SYSTEM
	Concurrently bool
	Name         TableName // unqualified if it names a schema or database
}

// RebuildIndexes is the substatement of REINDEX that computes the keys of some indexes of a table again. It has no syntax.
type RebuildIndexes struct {
	Pos
	Table   TableName
	Indexes []string
}

// Checkpoint is CHECKPOINT.
type Checkpoint struct{ Pos }

// Cluster is PostgreSQL's CLUSTER statement.
type Cluster struct {
	Pos
	Table *TableName // nil means all previously clustered tables
	Index Ident      // empty means the previously used index
}

// Channel is a LISTEN, UNLISTEN or NOTIFY statement.
type Channel struct {
	Pos
	Verb    string // "LISTEN", "UNLISTEN" or "NOTIFY"
	Name    string // the channel name; empty for UNLISTEN *
	Payload string
}

// DropAbsent is DROP ... IF EXISTS for a kind of object that ssmr does not support. Such an object cannot exist, so
// there is nothing to drop.
type DropAbsent struct {
	Pos
	Kind string // the kind of object, such as "FUNCTION"
}

// Unsupported is a PostgreSQL statement that ssmr does not support. Binding it fails with SQLSTATE 0A000.
type Unsupported struct {
	Pos
	What string // the statement's name, for the error message
}

func (*DropAbsent) class() Class     { return ddl() }
func (*Set) class() Class            { return Class{Subject: SessionSubject} }
func (*Show) class() Class           { return Class{Subject: SessionSubject, Replay: ReplayAlways} }
func (*Reset) class() Class          { return Class{Subject: SessionSubject} }
func (*SetTransaction) class() Class { return Class{Subject: SessionSubject} }
func (*SetConstraints) class() Class { return Class{Subject: DataSubject, Replay: ReplayNever} }
func (*Begin) class() Class          { return controlsTransaction(false) }
func (*Commit) class() Class         { return controlsTransaction(true) }
func (*Rollback) class() Class       { return controlsTransaction(true) }
func (*Savepoint) class() Class      { return controlsTransaction(false) }
func (*Release) class() Class        { return controlsTransaction(false) }
func (*RollbackTo) class() Class     { return controlsTransaction(true) }
func (*Prepare) class() Class        { return Class{Subject: SessionSubject, CountsAsQuery: true} }
func (*Execute) class() Class {
	return Class{Subject: DataSubject, CountsAsQuery: true, Replay: ReplayNever}
}
func (*Deallocate) class() Class { return Class{Subject: SessionSubject, CountsAsQuery: true} }
func (*DeclareCursor) class() Class {
	return Class{Subject: DataSubject, CountsAsQuery: true, Replay: ReplayNever}
}
func (*Fetch) class() Class          { return Class{Subject: DataSubject, Replay: ReplayNever} }
func (*CloseCursor) class() Class    { return Class{Subject: SessionSubject, CountsAsQuery: true} }
func (*Discard) class() Class        { return Class{Subject: SessionSubject, CountsAsQuery: true} }
func (*Vacuum) class() Class         { return Class{Subject: MaintenanceSubject, CountsAsQuery: true} }
func (*Cluster) class() Class        { return Class{Subject: MaintenanceSubject, CountsAsQuery: true} }
func (*Checkpoint) class() Class     { return Class{Subject: MaintenanceSubject, Replay: ReplayAlways} }
func (*RebuildIndexes) class() Class { return Class{Subject: MaintenanceSubject} }
func (*Reindex) class() Class        { return Class{Subject: MaintenanceSubject, CountsAsQuery: true} }
func (*Channel) class() Class        { return Class{Subject: SessionSubject, Replay: ReplayAlways} }

// PrepareTransaction is the Unsupported.What of PREPARE TRANSACTION, which rolls back an aborted transaction.
const PrepareTransaction = "PREPARE TRANSACTION"

func (u *Unsupported) class() Class {
	return Class{Subject: SessionSubject, EndsAbort: u.What == PrepareTransaction}
}

func (e *Explain) class() Class {
	inner := ClassOf(e.Statement)
	c := Class{Subject: DataSubject, BindsEarly: inner.BindsEarly}
	if inner.Subject.NeedsLatestCatalog() {
		if c.Subject = MaintenanceSubject; e.Analyze {
			c.Subject = inner.Subject
		}
	}
	return c
}
