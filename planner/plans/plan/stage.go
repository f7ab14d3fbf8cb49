package plan

import (
	"math"
	"sync/atomic"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
)

// Stage is a node in a query's operator tree. *Scan, *VirtualScan, *PlacementHistory, *CopyInput, *Values, *Series,
// *SharedScan and *WorkingTable are leaves. *ModifyingCTE, *Filter, *Aggregate, *Project, *Distinct, *Sort, *Limit,
// *TrimColumns, *Window, *Materialize, *ReadAhead, *LockRows, *WithScope and *Colocated have one input. *Join, *Apply,
// *SetOperation and *Recursive have two.
type Stage interface {
	// Width returns the number of output columns.
	Width() int
	stage()
}

// Scan reads a table's objects from the partitions, which evaluate Program. It returns the rows of PushdownExpr.Project
// or, if Program aggregates, the GROUP BY values followed by partial aggregate states.
type Scan struct {
	Table   *catalog.Table
	Access  *Access
	Program PushdownExpr
	Columns int // number of output columns
	// Reverse scans key ranges in descending order.
	Reverse bool
	// Order is set if each partition returns its rows sorted by these columns and the coordinator must merge the
	// streams. It is never set for a point lookup, whose few rows are sorted by a later stage.
	Order []command.SortKey
	// TableOrder, if not nil, is the order of the first rows of a scan that has no Order.
	TableOrder *TableOrder
	// Limit, if not nil, means that each partition needs to return at most offset + count rows. If Order is nil,
	// that many rows from all partitions together are enough.
	Limit *Limit
	// Goal, if not nil, makes the scan fetch its rows in growing batches, the first of which has the size of the goal. No
	// two rows may tie under Order, and Limit is nil.
	Goal *RowGoal
	// Offset, if not nil, is the Limit stage directly above this one. The scan may return rows of NULLs in place of the rows
	// that it discards.
	Offset *Limit
	// KeyLimit, if not nil, means that only offset + count rows are needed for each key, in the order of Program. Each range
	// of Access.Lookup, or of Access if there is no lookup, must belong to one key.
	KeyLimit *Limit
	// Batch, if not nil, lets one read serve several executions of a scan that depends on an outer row.
	Batch *ScanBatch
	// Lock, if not nil, locks the returned objects, as for FOR UPDATE or FOR SHARE. Program then has neither
	// aggregates nor DISTINCT.
	Lock *Lock
	// Demand, if not nil, means that only some of the rows may be needed, and that the others must stay unlocked.
	Demand *Demand
	// LockedBy, if not nil, is the stage that rereads and locks the objects on behalf of this scan.
	LockedBy *LockRows
	// Provisional means that of the objects that the scan reads, only those that the LockedBy stage returns are
	// added to the transaction's read set. It is set for queries with SKIP LOCKED. Such a query may skip any row, so
	// its result reveals nothing about the objects that it does not return.
	Provisional bool
	// Joined lists the tables of PushdownExpr.Joins. Their columns and system columns follow those of Table in the row.
	Joined []*catalog.Table
	// Aliases are the aliases of the Joined tables, as in Access.Alias.
	Aliases []string
	// Filters are the parameters of Program that joins above this scan set to Bloom filters (see JoinBloomFilter).
	// They may remain NULL.
	Filters []*expr.Param
	// RecentlyShort is set if the last range scan examined few objects. It is a hint for the next execution.
	RecentlyShort atomic.Bool
	// RecentlySkipped is a similar hint. It is set if the last search for rows to lock found some that it did not return.
	RecentlySkipped atomic.Bool
	// Direct holds the data that the executor derives from the scan for its first direct execution.
	Direct atomic.Value
}

// Presorted reports whether the primary key or an index provides at least a prefix of Order.
func (s *Scan) Presorted() bool {
	return s.Program.KeyOrder || s.Access.Lookup != nil && s.Access.Lookup.Presorted > 0
}

// Lock describes how a Scan locks the rows that it reads.
type Lock struct {
	Mode command.RowLockMode
	Wait command.LockWaitPolicy
	// RequiresUnchanged means that another part of the statement made a decision from an unlocked read of the same
	// rows, as MERGE does to choose a WHEN clause. The statement restarts if one of the rows has changed since.
	RequiresUnchanged bool
	// SkipsChanged makes READ COMMITTED skip such a row instead. It is set if the rows are selected by ctid, because in
	// PostgreSQL an update gives a row a new ctid.
	SkipsChanged bool
	// Implied means that the client did not request the lock. The rows are locked because the statement changes
	// them.
	Implied bool
}

// SkipsLocked reports whether the lock is SKIP LOCKED. l may be nil.
func (l *Lock) SkipsLocked() bool { return l != nil && l.Wait == command.LockSkips }

// VirtualScan produces the rows of a VirtualTable.
type VirtualScan struct {
	Table *VirtualTable
	// Lookup, if not nil, selects rows of a CatalogRelation. Each Key is a column.
	Lookup RowLookup
	// Unused, if not nil, marks the columns of a CatalogRelation that the query does not read.
	Unused []bool
}

// Values produces rows of expressions. One row without columns is SELECT
// without FROM.
type Values struct {
	Rows    [][]expr.Expr
	Columns int
}

// Series produces the rows of a set-returning function in FROM or in the
// select list: generate_series, unnest, ...
type Series struct {
	Kind SeriesKind
	Args []expr.Expr
	Type datum.Type // type of the only output column
	// Routine is the function of a RoutineSet. Only the types of its own Args are meaningful.
	Routine *expr.RoutineCall
}

// SeriesKind names a set-returning function.
type SeriesKind uint8

// The set-returning functions.
const (
	// GenerateSeries counts from Args[0] to Args[1] in steps of Args[2], which defaults to 1. It accepts integers,
	// numerics, or timestamps with an interval step. A NULL argument produces no rows, and a zero step fails with
	// SQLSTATE 22023.
	GenerateSeries SeriesKind = iota + 1
	// Unnest yields the elements of the array Args[0].
	Unnest
	// SingleValue yields one row with the value Args[0], even if it is NULL.
	SingleValue
	// RoutineSet yields the values that a user-defined set-returning function returns for Args.
	RoutineSet
	// EachRow evaluates Args[0] again for each row of a RowsFrom, before the other functions. The rows end when those do.
	EachRow
)

// RowsFrom implements ROWS FROM, with one column for each set-returning function. Functions that end early are
// padded with NULLs.
type RowsFrom struct {
	Series []*Series
	// Ordinality adds a column that counts the rows from 1.
	Ordinality bool
}

// Filter returns the input rows for which Cond is true.
type Filter struct {
	Input Stage
	Cond  expr.Expr
	// OneTime means that Cond is the same for all rows. It is evaluated first, and Input is opened only if it is true.
	OneTime bool
}

// Aggregate returns one row for each group: the GROUP BY values followed by the result of each aggregate. Without
// GROUP BY it returns exactly one row, even for empty input.
type Aggregate struct {
	Input Stage
	// Groups are the GROUP BY expressions over the input. If Partial is set, the input is a Scan whose partitions
	// have already aggregated their own rows. Each input row then has GroupCount grouping values, followed by the
	// partial state of each aggregate, which takes expr.Aggregate.PartialWidth columns.
	Groups     []expr.Expr
	GroupCount int
	Aggregates []*expr.Aggregate
	Partial    bool
	// Sets, if not nil, lists the grouping sets, each as indexes into the GROUP BY values. Each set produces its
	// own rows, with NULL for the values that are not in the set. The set's number follows the aggregates in each
	// row.
	Sets [][]int
	// Presorted, if not nil, is an order of the input on which the rows of each group tie. The groups are then returned in
	// that order, as soon as they are complete.
	Presorted []command.SortKey
}

// Project evaluates Exprs for each input row.
type Project struct {
	Input Stage
	Exprs []expr.Expr
}

// Distinct keeps only the first of all rows that are equal in their first Columns columns.
type Distinct struct {
	Input   Stage
	Columns int
	// Presorted has the same meaning as in Aggregate.
	Presorted []command.SortKey
}

// Sorted reports whether the input is sorted so that equal rows are adjacent.
func (d *Distinct) Sorted() bool {
	s, ok := d.Input.(*Sort)
	if !ok {
		return false
	}
	first := make(map[int]bool, d.Columns)
	for _, o := range s.Order {
		if len(first) < d.Columns && o.Column >= d.Columns {
			return false
		}
		first[o.Column] = true
	}
	return len(first) >= d.Columns
}

// Sort orders rows by columns of its input. The sort is stable.
type Sort struct {
	Input Stage
	Order []command.SortKey
	// Presorted is the number of leading keys of Order by which the input is already sorted. Each run of rows that tie on
	// them is sorted separately.
	Presorted int
	// BeforeLocks means that Input is the locking scan of the query that has this ORDER BY.
	BeforeLocks bool
	// Limit, if not nil, is the Limit stage above this one. Only the first limit plus offset rows are needed.
	Limit *Limit
}

// Limit skips Offset rows and then returns Count rows. If either expression is nil or evaluates to NULL, it does
// not apply.
type Limit struct {
	Input  Stage
	Count  expr.Expr // bigint, over parameters
	Offset expr.Expr // bigint, over parameters
	// WithTies also returns the rows that tie with the last row under Order.
	WithTies bool
	Order    []command.SortKey
}

// TrimColumns returns only the first Columns columns of each row.
type TrimColumns struct {
	Input   Stage
	Columns int
}

// Width implements Stage.
func (s *Scan) Width() int { return s.Columns }

// Width implements Stage.
func (s *VirtualScan) Width() int { return len(s.Table.Columns) }

// Width implements Stage.
func (s *Values) Width() int { return s.Columns }

// Width implements Stage.
func (s *Series) Width() int { return 1 }

// Width implements Stage.
func (s *RowsFrom) Width() int {
	if s.Ordinality {
		return len(s.Series) + 1
	}
	return len(s.Series)
}

// Width implements Stage.
func (s *Filter) Width() int { return s.Input.Width() }

// Width implements Stage.
func (s *Aggregate) Width() int {
	if s.Sets != nil {
		return s.GroupCount + len(s.Aggregates) + 1
	}
	return s.GroupCount + len(s.Aggregates)
}

// Width implements Stage.
func (s *Project) Width() int { return len(s.Exprs) }

// Width implements Stage.
func (s *Distinct) Width() int { return s.Input.Width() }

// Width implements Stage.
func (s *Sort) Width() int { return s.Input.Width() }

// Width implements Stage.
func (s *Limit) Width() int { return s.Input.Width() }

// Width implements Stage.
func (s *TrimColumns) Width() int { return s.Columns }

func (*Scan) stage()        {}
func (*VirtualScan) stage() {}
func (*Values) stage()      {}
func (*Series) stage()      {}
func (*RowsFrom) stage()    {}
func (*Filter) stage()      {}
func (*Aggregate) stage()   {}
func (*Project) stage()     {}
func (*Distinct) stage()    {}
func (*Sort) stage()        {}
func (*Limit) stage()       {}
func (*TrimColumns) stage() {}

// Rows evaluates Offset and Count. count is -1 if there is no limit. A negative OFFSET or LIMIT fails with SQLSTATE
// 2201X or 2201W.
func (s *Limit) Rows(env *expr.Env) (offset, count int64, err error) {
	count = -1
	if s.Offset != nil {
		d, err := s.Offset.Eval(env)
		if err != nil {
			return 0, 0, err
		}
		if offset = d.Int(); offset < 0 {
			return 0, 0, pgerror.New(pgerror.InvalidRowCountInOffset, "OFFSET must not be negative")
		}
	}
	if s.Count != nil {
		d, err := s.Count.Eval(env)
		if err != nil {
			return 0, 0, err
		}
		if d.IsNull() {
			return offset, -1, nil
		}
		if count = d.Int(); count < 0 {
			return 0, 0, pgerror.New(pgerror.InvalidRowCountInLimit, "LIMIT must not be negative")
		}
	}
	return offset, count, nil
}

// RowsNeeded returns the maximum number of rows that the input must produce, which is offset plus count. It returns
// -1 if there is no limit.
func (s *Limit) RowsNeeded(env *expr.Env) (int64, error) {
	if s == nil {
		return -1, nil
	}
	offset, count, err := s.Rows(env)
	if err != nil || count < 0 || count > math.MaxInt64-offset {
		return -1, err
	}
	return offset + count, nil
}

// inputs returns a stage's inputs, with nil for each one that it lacks.
func inputs(s Stage) (first, second Stage) {
	switch s := s.(type) {
	case *Filter:
		return s.Input, nil
	case *Aggregate:
		return s.Input, nil
	case *Project:
		return s.Input, nil
	case *Distinct:
		return s.Input, nil
	case *Sort:
		return s.Input, nil
	case *Limit:
		return s.Input, nil
	case *TrimColumns:
		return s.Input, nil
	case *Window:
		return s.Input, nil
	case *Materialize:
		return s.Input, nil
	case *ReadAhead:
		return s.Input, nil
	case *LockRows:
		return s.Input, nil
	case *WithScope:
		return s.Input, nil
	case *Colocated: // report the plan that usually runs
		return s.Joined, nil
	case *Join:
		return s.Left, s.Right
	case *Apply:
		return s.Left, s.Right
	case *SetOperation:
		return s.Left, s.Right
	case *Recursive:
		return s.Base, s.Step
	case *ModifyingCTE:
		switch r := s.Root.(type) {
		case *Insert:
			return r.Source, nil
		case *ModifyRows:
			return r.Source, nil
		}
	}
	return nil, nil
}

// Inputs returns a stage's inputs, or nil for a leaf. It does not include the subqueries in the stage's expressions
// or the query that a *SharedScan reads.
func Inputs(s Stage) []Stage {
	switch first, second := inputs(s); {
	case first == nil:
		return nil
	case second == nil:
		return []Stage{first}
	default:
		return []Stage{first, second}
	}
}
