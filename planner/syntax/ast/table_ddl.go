package ast

// Persistence specifies whether a relation is permanent, temporary or unlogged.
type Persistence uint8

// The kinds of persistence.
const (
	Permanent Persistence = iota
	Temporary
	Unlogged
)

// OnCommit specifies what happens to a temporary table or its rows at the end of a transaction.
type OnCommit uint8

// The ON COMMIT actions.
const (
	PreserveRows OnCommit = iota
	DeleteRows
	DropAtCommit
)

// CreateTable is a CREATE TABLE statement.
type CreateTable struct {
	Pos
	Persistence Persistence
	OnCommit    OnCommit
	IfNotExists bool
	Name        TableName
	Columns     []ColumnDef
	Likes       []LikeTable
	Constraints []Constraint // table constraints; column constraints are in ColumnDef
	Options     []Option     // WITH (...)
	PartitionBy *PartitionBy
	// Parent is the table of PARTITION OF if Bound is set, and otherwise that of INHERITS. With a Bound, Columns have no types.
	Parent *TableName
	Bound  *PartitionBound
}

// PartitionBy is the PARTITION BY clause of CREATE TABLE.
type PartitionBy struct {
	Pos
	Strategy string
	Keys     []IndexKey
}

// PartitionBound is FOR VALUES or DEFAULT. MINVALUE and MAXVALUE are column references.
type PartitionBound struct {
	Pos
	Strategy           string // "list", "range" or "hash"; empty for DEFAULT
	In, From, To       []Expr
	Modulus, Remainder int
}

// AttachPartition is the ATTACH PARTITION action of ALTER TABLE, or DETACH PARTITION if Bound is nil.
type AttachPartition struct {
	Pos
	Name  TableName
	Bound *PartitionBound
	// Concurrently and Finalize are the options of DETACH PARTITION.
	Concurrently, Finalize bool
}

// SetInherit is the [NO] INHERIT action of ALTER TABLE.
type SetInherit struct {
	Pos
	Parent TableName
	No     bool
}

func (*AttachPartition) alterAction() {}
func (*SetInherit) alterAction()      {}

// LikeTable is LIKE table INCLUDING ... in a CREATE TABLE.
type LikeTable struct {
	Pos
	Name   TableName
	Before int // the number of column definitions that precede this clause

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
	NullConstraint                      // NULL, which declares the column nullable
	DefaultConstraint                   // DEFAULT Expr
	CheckConstraint                     // CHECK (Expr)
	PrimaryKeyConstraint                // PRIMARY KEY; Columns is set for a table constraint
	UniqueConstraint                    // UNIQUE; Columns is set for a table constraint
	ForeignKeyConstraint                // REFERENCES or FOREIGN KEY
	IdentityConstraint                  // GENERATED ALWAYS | BY DEFAULT AS IDENTITY
	GeneratedConstraint                 // GENERATED ALWAYS AS (Expr) STORED
	ExcludeConstraint                   // EXCLUDE (...)
)

// Constraint is a table or column constraint. As in PostgreSQL's grammar, DEFAULT and GENERATED count as column
// constraints.
type Constraint struct {
	Pos
	Kind ConstraintKind
	Name string // the name after CONSTRAINT; empty if omitted
	Expr Expr
	// Text is the source text of Expr, without the parentheses of CHECK.
	Text       string
	Columns    []Ident // the columns of a table-level PRIMARY KEY, UNIQUE, FOREIGN KEY or NOT NULL
	Include    []Ident // the INCLUDE columns of a table-level PRIMARY KEY or UNIQUE
	Index      string  // the index in PRIMARY KEY or UNIQUE USING INDEX
	Always     bool    // GENERATED ALWAYS AS IDENTITY
	Sequence   SequenceOptions
	References *TableName
	RefColumns []Ident
	OnDelete   string // "cascade", "set null", "restrict" and so on; empty if omitted
	OnUpdate   string
	Sets       []Ident // the column list of ON DELETE SET NULL or SET DEFAULT
	MatchFull  bool
	Options    []Option     // the storage parameters of a PRIMARY KEY or UNIQUE
	Exclusion  *CreateIndex // the method, keys and predicate of EXCLUDE
	// NullsNotDistinct is true for UNIQUE NULLS NOT DISTINCT.
	NullsNotDistinct bool
	// Deferrable, Deferred, NotValid and NoInherit are the attributes that follow the constraint.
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

// Truncate is a TRUNCATE statement.
type Truncate struct {
	Pos
	Tables          []Table
	RestartIdentity bool
	Cascade         bool
	Refresh         bool // true if REFRESH is emptying a materialized view
}

// AlterTable is ALTER TABLE, or ALTER [MATERIALIZED] VIEW.
type AlterTable struct {
	Pos
	Kind     RelationKind
	IfExists bool
	Table    Table
	Actions  []AlterAction // one or more
}

// AlterAction is one action of an ALTER TABLE, such as *AddColumn, *AlterColumn, *DropConstraint or *SetOptions.
// Actions that ssmr does not support are *UnsupportedAction.
type AlterAction interface {
	Node
	alterAction()
}

// AddColumn is the ADD [COLUMN] action of ALTER TABLE.
type AddColumn struct {
	Pos
	IfNotExists bool
	Column      ColumnDef
}

// DropColumn is the DROP [COLUMN] action of ALTER TABLE.
type DropColumn struct {
	Pos
	IfExists bool
	Name     Ident
	Cascade  bool
}

// RenameColumn is the RENAME [COLUMN] action of ALTER TABLE.
type RenameColumn struct {
	Pos
	From, To Ident
}

// RenameTable is the RENAME TO action of ALTER TABLE.
type RenameTable struct {
	Pos
	To Ident
}

// ColumnChange is the kind of change that an AlterColumn makes.
type ColumnChange uint8

// The kinds of column changes.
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
	SetColumnStorage // SET STATISTICS, STORAGE or COMPRESSION
)

// AlterColumn is the ALTER [COLUMN] action of ALTER TABLE.
type AlterColumn struct {
	Pos
	Name   Ident
	Change ColumnChange
	Expr   Expr   // the expression in SET DEFAULT or TYPE ... USING
	Text   string // the source text of Expr
	Type   TypeName
	// Collation is the collation in TYPE ... COLLATE, or nil if omitted.
	Collation *TableName
	// Identity holds the options of AddIdentity and SetIdentity. For SetIdentity, its Kind is set only if SET
	// GENERATED was specified.
	Identity Constraint
	IfExists bool // for DROP IDENTITY and DROP EXPRESSION
}

// AddConstraint is the ALTER TABLE action that adds a table constraint.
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

// SetStorage is an ALTER TABLE action that configures PostgreSQL's storage, such as CLUSTER ON, SET WITHOUT CLUSTER,
// SET LOGGED or SET TABLESPACE.
type SetStorage struct {
	Pos
	Index            Ident // the index that the action names, if any
	Logged, Unlogged bool  // for SET LOGGED and SET UNLOGGED
}

// UnsupportedAction is an ALTER TABLE action of PostgreSQL that ssmr does not support.
type UnsupportedAction struct {
	Pos
	What string // for the error message, such as "ALTER TABLE ... ENABLE RULE"
}

func (c *CreateTable) class() Class { return creates(c.Name, c.Persistence) }
func (*DropTable) class() Class     { return ddl() }
func (*AlterTable) class() Class    { return ddl() }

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
func (*SetStorage) alterAction()         {}
func (*UnsupportedAction) alterAction()  {}

func (t *Truncate) class() Class {
	if t.Refresh { // only a step of a RefreshView
		return Class{Subject: DataSubject}
	}
	return ddl()
}
