package plan

import (
	"math"
	"sync/atomic"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/datum"
	"github.com/ssmr/ssmr/internal/expr"
	"github.com/ssmr/ssmr/internal/pgerror"
)

// Stage is one step of a query. *Scan, *Virtual, *PlacementHistory, *CopyInput, *Values, *Series, *Shared
// and *WorkingTable are leaves; *Changed, *Filter, *Aggregate, *Project, *Distinct, *Sort, *Limit, *Cut, *Window,
// *LockRows, *Colocated and *Attempt have one input; *Join, *Apply, *SetOperation and *Recursive have two.
type Stage interface {
	// Width is the number of columns of the rows that come out.
	Width() int
	stage()
}

// Scan reads objects of one table in the partitions. It is the leaf at which the
// distributed part begins: Program runs there, what comes out here are the rows
// of Program.Project, or for an aggregated program the groups with their partial
// states.
type Scan struct {
	Table   *catalog.Table
	Access  *Access
	Program Program
	Columns int // width of the rows
	// Reverse reads key ranges from their ends.
	Reverse bool
	// Order is set where every partition's rows come sorted by these columns and
	// the coordinator has to merge the streams by them. It is never set for an
	// Access by keys alone (those are few and sorted behind).
	Order []command.Order
	// Limit, if not nil, says that no more than its limit plus offset rows are
	// needed from any partition, and in all where rows are not merged by Order.
	Limit *Limit
	// Lock, if not nil, is FOR UPDATE or FOR SHARE: the objects whose rows come out are
	// locked. The program is not aggregated then, and not distinct.
	Lock *Lock
	// Above, if not nil, is the stage that reads its objects again, and does the locking in its place.
	Above *LockRows
	// Draft says that a transaction has read only those of its objects that Above gives: SKIP LOCKED tells nothing of the others.
	Draft bool
	// Joined are the tables of Program.Joins. Their columns, and system columns, follow in the row.
	Joined []*catalog.Table
	// Aliases are what the statement calls them, as in Access.
	Aliases []string
	// Filters are the parameters of Program that joins above give a value: see KeyFilter. They may stay NULL.
	Filters []*expr.Param
	// Short says that few objects were looked at when key ranges were read last: a hint for who reads them next.
	Short atomic.Bool
}

// Lock is how a Scan locks what it reads.
type Lock struct {
	Mode command.RowLock
	Wait command.LockWait
	// Judged says that another part of the statement has decided by the same rows, without locks: MERGE chooses
	// its clauses so. The statement is started over where one has changed since.
	Judged bool
	// Implied says that the client has not asked for it: the rows are locked to be changed.
	Implied bool
}

// Skips reports whether it is SKIP LOCKED. l may be nil.
func (l *Lock) Skips() bool { return l != nil && l.Wait == command.LockSkips }

// Virtual produces the rows of a table in schema ssmr.
type Virtual struct {
	Table *VirtualTable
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
	Type datum.Type // of the one column
}

// SeriesKind names a set-returning function.
type SeriesKind uint8

// The set-returning functions.
const (
	// GenerateSeries counts from Args[0] to Args[1] by Args[2] (1 where there are
	// two); integers, numerics, or timestamps with an interval. A NULL argument is
	// no rows, a step of zero is 22023.
	GenerateSeries SeriesKind = iota + 1
	// Unnest yields the elements of the array Args[0].
	Unnest
	// Once yields the value Args[0], also where it is NULL.
	Once
)

// RowsFrom puts the rows of several set-returning functions side by side: NULL stands where one has ended
// before the others.
type RowsFrom struct {
	Series []*Series
	// Ordinality adds a column that counts the rows from 1.
	Ordinality bool
}

// Filter lets rows pass for which Cond is true.
type Filter struct {
	Input Stage
	Cond  expr.Expr
}

// Aggregate makes one row for each group: the values of the group, then the
// result of each aggregate. Without groups there is exactly one row, also over
// no input.
type Aggregate struct {
	Input Stage
	// Groups are expressions over the input. With Partial the input is a Scan
	// whose rows begin with the values of the groups (GroupCount of them), followed
	// by the partial states, PartialWidth columns for each aggregate in order.
	Groups     []expr.Expr
	GroupCount int
	Aggregates []*expr.Aggregate
	Partial    bool
	// Sets, if not nil, are the grouping sets, each as places of groups: there are rows for each of
	// them, with NULL for the groups that are not in it. The number of the set stands behind the
	// aggregates.
	Sets [][]int
}

// Project computes new rows.
type Project struct {
	Input Stage
	Exprs []expr.Expr
}

// Distinct drops rows that are equal in their first Columns columns to one that
// passed before; the first one passes.
type Distinct struct {
	Input   Stage
	Columns int
}

// Sorted reports whether the input is sorted in such a way that equal rows follow each other.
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
	Order []command.Order
	// Limit, if not nil, is the Limit stage above: only its limit plus offset
	// first rows are needed.
	Limit *Limit
}

// Limit skips Offset rows and passes Count rows. Either may be nil; a NULL value
// means none.
type Limit struct {
	Input  Stage
	Count  expr.Expr // bigint, over parameters
	Offset expr.Expr // bigint, over parameters
	// WithTies also passes the rows that Order does not tell from the last one.
	WithTies bool
	Order    []command.Order
}

// Cut passes the first Columns columns of each row.
type Cut struct {
	Input   Stage
	Columns int
}

// Width implements Stage.
func (s *Scan) Width() int { return s.Columns }

// Width implements Stage.
func (s *Virtual) Width() int { return len(s.Table.Columns) }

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
func (s *Cut) Width() int { return s.Columns }

func (*Scan) stage()      {}
func (*Virtual) stage()   {}
func (*Values) stage()    {}
func (*Series) stage()    {}
func (*RowsFrom) stage()  {}
func (*Filter) stage()    {}
func (*Aggregate) stage() {}
func (*Project) stage()   {}
func (*Distinct) stage()  {}
func (*Sort) stage()      {}
func (*Limit) stage()     {}
func (*Cut) stage()       {}

// Rows evaluates the stage: how many rows to skip, and how many to pass then
// (-1: all). Negative values are 2201X and 2201W.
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

// Needed is the number of rows that the input has to produce at most: offset and
// count together; -1 where there is no bound.
func (s *Limit) Needed(env *expr.Env) (int64, error) {
	if s == nil {
		return -1, nil
	}
	offset, count, err := s.Rows(env)
	if err != nil || count < 0 || count > math.MaxInt64-offset {
		return -1, err
	}
	return offset + count, nil
}

// inputs are the stages that a stage reads from; nil where there is none.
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
	case *Cut:
		return s.Input, nil
	case *Window:
		return s.Input, nil
	case *LockRows:
		return s.Input, nil
	case *Colocated: // as a rule
		return s.Joined, nil
	case *Attempt: // the same
		return s.Few, nil
	case *Join:
		return s.Left, s.Right
	case *Apply:
		return s.Left, s.Right
	case *SetOperation:
		return s.Left, s.Right
	case *Recursive:
		return s.Base, s.Step
	case *Changed:
		switch r := s.Root.(type) {
		case *Insert:
			return r.Source, nil
		case *ModifyRows:
			return r.Source, nil
		}
	}
	return nil, nil
}

// Inputs are the stages that a stage reads from; none where it is a leaf. What its expressions
// name (Plan.Subqueries) is not among them, nor is what a *Shared reads.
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
