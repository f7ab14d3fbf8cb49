package ast

// Persistence is how long a table lives.
type Persistence uint8

// The persistences.
const (
	Permanent Persistence = iota
	Temporary
	Unlogged
)

// OnCommit says what becomes of a temporary table, or of its rows, at the end of a transaction.
type OnCommit uint8

// What ON COMMIT can say.
const (
	PreserveRows OnCommit = iota
	DeleteRows
	DropAtCommit
)

// CreateTable is CREATE TABLE.
type CreateTable struct {
	Pos
	Persistence Persistence
	OnCommit    OnCommit
	IfNotExists bool
	Name        TableName
	Columns     []ColumnDef
	Likes       []LikeTable
	Constraints []Constraint // those of the table; a column's own are in its definition
	Options     []Option     // WITH (...)
}

// LikeTable is LIKE table INCLUDING ... in a CREATE TABLE.
type LikeTable struct {
	Pos
	Name   TableName
	Before int // the number of the table's own columns that were written before it

	Defaults, Identity, Generated, Constraints, Indexes, Comments bool
}

// ColumnDef is the definition of a column.
type ColumnDef struct {
	Pos
	Name        string
	Type        TypeName
	Collation   *TableName
	Constraints []Constraint // in the order in which they were written
}

// ConstraintKind is the kind of a Constraint.
type ConstraintKind uint8

// The kinds of constraints.
const (
	NotNullConstraint    ConstraintKind = iota
	NullConstraint                      // NULL, which says that the column is nullable
	DefaultConstraint                   // DEFAULT Expr
	CheckConstraint                     // CHECK (Expr)
	PrimaryKeyConstraint                // Columns, where it is the table's
	UniqueConstraint                    // Columns, where it is the table's
	ForeignKeyConstraint                // REFERENCES or FOREIGN KEY
	IdentityConstraint                  // GENERATED ALWAYS | BY DEFAULT AS IDENTITY
	GeneratedConstraint                 // GENERATED ALWAYS AS (Expr) STORED
	ExcludeConstraint                   // EXCLUDE (...)
)

// Constraint is a constraint of a table or of a column. PostgreSQL counts
// DEFAULT, GENERATED and the like among a column's constraints.
type Constraint struct {
	Pos
	Kind ConstraintKind
	Name string // of CONSTRAINT name; "" where none was written
	Expr Expr
	// Text is the source of Expr, without the parentheses of CHECK.
	Text       string
	Columns    []Ident // of a table's PRIMARY KEY, UNIQUE, FOREIGN KEY
	Include    []Ident // of a table's PRIMARY KEY and UNIQUE
	Index      string  // of PRIMARY KEY and UNIQUE USING INDEX
	Always     bool    // GENERATED ALWAYS AS IDENTITY
	Sequence   SequenceOptions
	References *TableName
	RefColumns []Ident
	OnDelete   string // "cascade", "set null", "restrict", ...; "" where none was written
	OnUpdate   string
	Sets       []Ident // columns of SET NULL or SET DEFAULT behind ON DELETE
	MatchFull  bool
	// NullsNotDistinct is of UNIQUE.
	NullsNotDistinct bool
	// Deferrable, NotValid and NoInherit are what was written behind it.
	Deferrable bool
	Deferred   bool // INITIALLY DEFERRED
	NotValid   bool
	NoInherit  bool
}

// DropTable is DROP TABLE, or DROP [MATERIALIZED] VIEW.
type DropTable struct {
	Pos
	Kind     RelationKind
	IfExists bool
	Names    []TableName
	Cascade  bool
}

// Truncate is TRUNCATE.
type Truncate struct {
	Pos
	Tables          []Table
	RestartIdentity bool
	Cascade         bool
	Refresh         bool // of a materialized view, before it is filled anew
}

// AlterTable is ALTER TABLE, or ALTER [MATERIALIZED] VIEW.
type AlterTable struct {
	Pos
	Kind     RelationKind
	IfExists bool
	Table    Table
	Actions  []AlterAction // one or more
}

// AlterAction is one action of an ALTER TABLE: *AddColumn, *DropColumn,
// *RenameColumn, *RenameTable, *AlterColumn, *AddConstraint, *DropConstraint,
// *RenameConstraint, *AlterConstraint, *ValidateConstraint, *SetOptions, *SetStorage, *SetTriggers or *UnsupportedAction.
type AlterAction interface {
	Node
	alterAction()
}

// AddColumn is ADD [COLUMN].
type AddColumn struct {
	Pos
	IfNotExists bool
	Column      ColumnDef
}

// DropColumn is DROP [COLUMN].
type DropColumn struct {
	Pos
	IfExists bool
	Name     Ident
	Cascade  bool
}

// RenameColumn is RENAME [COLUMN].
type RenameColumn struct {
	Pos
	From, To Ident
}

// RenameTable is RENAME TO.
type RenameTable struct {
	Pos
	To Ident
}

// ColumnChange is what an AlterColumn does.
type ColumnChange uint8

// The changes of a column.
const (
	SetDefault ColumnChange = iota
	DropDefault
	SetNotNull
	DropNotNull
	SetType
	AddIdentity
	SetIdentity // SET GENERATED, RESTART, SET INCREMENT, ...
	DropIdentity
	DropExpression
	SetStored // SET STATISTICS, STORAGE or COMPRESSION: how PostgreSQL keeps it
)

// AlterColumn is ALTER [COLUMN] ... .
type AlterColumn struct {
	Pos
	Name   Ident
	Change ColumnChange
	Expr   Expr   // of SET DEFAULT, and of TYPE .. USING
	Text   string // the source of Expr
	Type   TypeName
	// Collation is that of TYPE .. COLLATE; nil where none was written.
	Collation *TableName
	// Identity is what ADD GENERATED says, or SET: its Kind is set then where GENERATED was written.
	Identity Constraint
	IfExists bool // of DROP IDENTITY and DROP EXPRESSION
}

// AddConstraint is ADD of a table's constraint.
type AddConstraint struct {
	Pos
	Constraint Constraint
}

// DropConstraint is DROP CONSTRAINT.
type DropConstraint struct {
	Pos
	IfExists bool
	Name     Ident
	Cascade  bool
}

// ValidateConstraint is VALIDATE CONSTRAINT.
type ValidateConstraint struct {
	Pos
	Name Ident
}

// AlterConstraint is ALTER CONSTRAINT.
type AlterConstraint struct {
	Pos
	Name       Ident
	Deferrable bool
	Deferred   bool
}

// RenameConstraint is RENAME CONSTRAINT.
type RenameConstraint struct {
	Pos
	From, To Ident
}

// SetOptions is SET (name = value, ...) or RESET (name, ...).
type SetOptions struct {
	Pos
	Reset   bool
	Options []Option
}

// SetStorage is CLUSTER ON, SET WITHOUT CLUSTER, SET LOGGED, SET TABLESPACE, REPLICA IDENTITY and their like: how PostgreSQL keeps
// the rows, and sends them to others.
type SetStorage struct {
	Pos
	Index Ident // that it names; empty: none
}

// SetTriggers is ENABLE or DISABLE TRIGGER ALL. The only triggers are those by which PostgreSQL keeps foreign keys.
type SetTriggers struct {
	Pos
	Disable bool
}

// UnsupportedAction is an action that PostgreSQL has and ssmr does not.
type UnsupportedAction struct {
	Pos
	What string // "ALTER TABLE ... ENABLE TRIGGER"
}

func (*CreateTable) statement() {}
func (*DropTable) statement()   {}
func (*Truncate) statement()    {}
func (*AlterTable) statement()  {}

func (*AddColumn) alterAction()          {}
func (*DropColumn) alterAction()         {}
func (*RenameColumn) alterAction()       {}
func (*RenameTable) alterAction()        {}
func (*AlterColumn) alterAction()        {}
func (*AddConstraint) alterAction()      {}
func (*DropConstraint) alterAction()     {}
func (*RenameConstraint) alterAction()   {}
func (*ValidateConstraint) alterAction() {}
func (*AlterConstraint) alterAction()    {}
func (*SetOptions) alterAction()         {}
func (*SetTriggers) alterAction()        {}
func (*SetStorage) alterAction()         {}
func (*UnsupportedAction) alterAction()  {}
