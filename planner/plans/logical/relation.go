package logical

import (
	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/planner/plans/plan"
)

// ColumnID identifies a column of a relation within a statement. The columns of one relation have consecutive ids.
type ColumnID = int

// Relation is a source of rows for a query: *Table, *ComputedRows, *Subquery, *SetOperation, *Windows,
// *CTEReference, *WithScope or *Join. All except *Join define their own columns, whose ids start at Base.
type Relation interface{ relation() }

// Table is a table that is stored in the partitions. Its columns are those of the descriptor, followed by
// catalog.SystemColumns.
type Table struct {
	Base  ColumnID
	Table *catalog.Table
	Alias string     // empty if the table has no alias
	Lock  *plan.Lock // FOR UPDATE or FOR SHARE; nil if rows are not locked
	// RowSecurityFilter is the condition that row security imposes, or nil. It refers to the table's columns by
	// position. It runs before all other conditions, because no other expression may be evaluated on a hidden
	// row.
	RowSecurityFilter expr.Expr
}

// ComputedRows is a relation that the coordinator produces, such as VALUES, a function or a table in schema ssmr.
type ComputedRows struct {
	Base  ColumnID
	Stage plan.Stage
	Outer
}

// Subquery is a query in FROM. Its columns are those of the query's output.
type Subquery struct {
	Base  ColumnID
	Query *Select
	// Locks is set for a security barrier around a table whose rows must be locked. The subquery takes no locks, so that only
	// the rows that pass the conditions on both sides of the barrier are locked.
	Locks *RowLocks
	Outer
}

// SetOperation combines the rows of two queries with the same column types. Its columns are those of the left
// query.
type SetOperation struct {
	Base        ColumnID
	Op          plan.SetOperator
	All         bool
	Left, Right *Select
	// Locks is set for a union of subtables whose rows must be locked. The branches take no locks, because only the query knows
	// which rows it keeps.
	Locks *RowLocks
	// Ascending, if not nil, is the position of a column that is never NULL, and that is smaller in each row of Left than in any row of
	// Right.
	Ascending *int
}

// RowLocks identifies the stored row behind each row of a relation that is not a table.
type RowLocks struct {
	Lock   *plan.Lock
	Tables []plan.StoredIn
	// TableOID and Revision are positions in the rows of the relation.
	TableOID, Revision int
}

// Windows computes window functions over the rows of a query. Its columns are the query's output, followed by the
// function values of each window in turn.
type Windows struct {
	Base    ColumnID
	Query   *Select
	Windows []*plan.Window // Input is unset; they refer to Query's output by position
}

// Join joins two relations and has the columns of both. A right join is represented as a left join with its sides
// swapped.
type Join struct {
	Kind        plan.JoinKind
	Left, Right Relation
	On          expr.Expr // nil means always true
}

// Outer holds a relation's outer references. Within the relation, Params[i] stands for the expression Args[i]. For a
// LATERAL item in FROM, Args refer to the columns of the preceding items.
type Outer struct {
	Params []*expr.Param
	Args   []expr.Expr
}

func (*Table) relation()        {}
func (*ComputedRows) relation() {}
func (*Subquery) relation()     {}
func (*SetOperation) relation() {}
func (*Windows) relation()      {}
func (*Join) relation()         {}
