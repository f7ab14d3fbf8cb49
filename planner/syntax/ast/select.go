package ast

// SetOp is the set operator that combines two queries.
type SetOp uint8

// The set operations.
const (
	NoSetOp SetOp = iota
	Union
	Intersect
	Except
)

// Select is a query in one of three forms: a plain SELECT, a VALUES list (Values is not nil), or a set operation on
// Left and Right (Op is not NoSetOp). With, OrderBy, Limit, Offset and Locking apply to all three forms.
type Select struct {
	Pos
	With *With

	Distinct   bool   // true for both DISTINCT and DISTINCT ON
	DistinctOn []Expr // the expressions in DISTINCT ON (...)
	Items      []SelectItem
	From       []TableExpr
	Where      Expr
	GroupBy    []Expr
	// GroupDistinct is true for GROUP BY DISTINCT.
	GroupDistinct bool
	Having        Expr
	Windows       []Window // the definitions in the WINDOW clause

	Values [][]Expr

	Op          SetOp
	All         bool
	Left, Right *Select

	OrderBy []SortItem
	Limit   Expr // the count in LIMIT or FETCH FIRST; nil if omitted or ALL
	Offset  Expr
	// WithTies is true for FETCH FIRST n ROWS WITH TIES.
	WithTies bool
	Locking  []Locking
}

// SelectItem is an item of a select list or of RETURNING.
type SelectItem struct {
	Pos
	Expr  Expr   // a ColumnRef with Star for * and t.*
	Alias string // empty if omitted; see Name
}

// SortItem is an item of ORDER BY.
type SortItem struct {
	Pos
	Expr Expr // a bare integer or name can refer to an output column
	Desc bool
	// Using is the operator in ORDER BY x USING op. Its name is empty if there is no USING.
	Using Operator
	Nulls NullsOrder
}

// NullsOrder specifies whether NULLs sort first or last.
type NullsOrder uint8

// The sort positions of NULLs.
const (
	NullsDefault NullsOrder = iota // last in ascending order, first in descending
	NullsFirst
	NullsLast
)

// LockStrength is the row lock mode of a locking clause.
type LockStrength uint8

// The row lock modes, from weakest to strongest.
const (
	ForKeyShare LockStrength = iota
	ForShare
	ForNoKeyUpdate
	ForUpdate
)

// LockWait specifies what a locking clause does if a row is already locked.
type LockWait uint8

// The ways to handle a row that is already locked.
const (
	LockBlock LockWait = iota
	LockNoWait
	LockSkip // SKIP LOCKED
)

// Locking is a locking clause: FOR UPDATE, FOR NO KEY UPDATE, FOR SHARE or FOR KEY SHARE.
type Locking struct {
	Pos
	Strength LockStrength
	Of       []TableName
	Wait     LockWait
}

// With is a WITH clause.
type With struct {
	Pos
	Recursive bool
	Tables    []CTE
}

// MaterializeHint is the [NOT] MATERIALIZED option of a WITH query.
type MaterializeHint uint8

// The materialization hints.
const (
	MaterializedDefault MaterializeHint = iota
	MaterializedAlways
	MaterializedNever
)

// CTE is a common table expression: one query of a WITH clause.
type CTE struct {
	Pos
	Name         string
	Columns      []Ident
	Materialized MaterializeHint
	Query        Statement // *Select, *Insert, *Update or *Delete
	Search       *Search   // nil if there is no SEARCH clause
	Cycle        *Cycle    // nil if there is no CYCLE clause
}

// Search is the SEARCH DEPTH | BREADTH FIRST BY columns SET column clause of a recursive query.
type Search struct {
	Pos
	Breadth bool
	By      []Ident
	Set     Ident
}

// Cycle is the CYCLE columns SET column [TO value DEFAULT value] USING column clause of a recursive query.
type Cycle struct {
	Pos
	Columns     []Ident
	Set         Ident
	To, Default Expr // if nil, the mark values are true and false
	Using       Ident
}

// Table is a table reference in FROM, or the target of a statement such as UPDATE, DELETE or MOVE.
type Table struct {
	Pos
	Name    TableName
	Only    bool
	Alias   string
	Columns []Ident // column aliases, as in t AS a (x, y)
}

// JoinKind is the kind of a Join.
type JoinKind uint8

// The kinds of joins.
const (
	InnerJoin JoinKind = iota
	LeftJoin
	RightJoin
	FullJoin
	CrossJoin
)

// Join is a join of two FROM items.
type Join struct {
	Pos         // the position of the join's first keyword
	Kind        JoinKind
	Natural     bool
	Left, Right TableExpr
	On          Expr
	Using       []Ident
	UsingAlias  string // JOIN .. USING (..) AS alias
	Alias       string // the alias of a parenthesized join
	Columns     []Ident
}

// DerivedTable is a subquery in FROM.
type DerivedTable struct {
	Pos
	Lateral bool
	Query   *Select
	Alias   string // required, as in PostgreSQL 15
	Columns []Ident
}

// TableFunc is a function call in FROM.
type TableFunc struct {
	Pos
	Lateral    bool
	Call       Expr // a Call, or another function-like expression such as COALESCE
	Ordinality bool
	Alias      string
	Columns    []Ident
	// ColumnDefs is the column definition list, as in AS t (a int, b text).
	ColumnDefs []ColumnDef
	// RowsFrom holds the functions of ROWS FROM (...), each with its own Call and ColumnDefs. If it is set, Call is
	// nil.
	RowsFrom []TableFunc
}

// FrameMode is the mode of a window frame: RANGE, ROWS or GROUPS.
type FrameMode uint8

// The window frame modes.
const (
	NoFrame FrameMode = iota // the window has no frame clause
	RangeFrame
	RowsFrame
	GroupsFrame
)

// FrameBoundKind is the kind of a window frame's start or end.
type FrameBoundKind uint8

// The kinds of window frame bounds.
const (
	UnboundedPreceding FrameBoundKind = iota
	Preceding
	CurrentRow
	Following
	UnboundedFollowing
)

// Bound is the start or end of a window frame.
type Bound struct {
	Kind   FrameBoundKind
	Offset Expr // set for Preceding and Following
}

// FrameExclusion is the EXCLUDE option of a window frame.
type FrameExclusion uint8

// The window frame exclusion options.
const (
	ExcludeNothing FrameExclusion = iota
	ExcludeCurrentRow
	ExcludeGroup
	ExcludeTies
)

// Window is a window definition in an OVER or WINDOW clause.
type Window struct {
	Pos
	// Name is the name being defined in a WINDOW clause, or the name being referenced in OVER name.
	Name string
	// Base is the name of the window that this definition extends, as in OVER (base ORDER BY x).
	Base        string
	PartitionBy []Expr
	OrderBy     []SortItem
	Frame       FrameMode
	Start, End  Bound
	Exclude     FrameExclusion
}

func (*Select) class() Class { return dml() }

func (*Table) tableExpression()        {}
func (*Join) tableExpression()         {}
func (*DerivedTable) tableExpression() {}
func (*TableFunc) tableExpression()    {}
