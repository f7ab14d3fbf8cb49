package plan

import (
	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/sql/expr"
)

// JoinKind is the type of a join: inner, left, full, semi or anti.
type JoinKind = command.JoinKind

// The kinds of joins.
const (
	InnerJoin = command.InnerJoin
	LeftJoin  = command.LeftJoin
	FullJoin  = command.FullJoin
	SemiJoin  = command.SemiJoin
	AntiJoin  = command.AntiJoin
)

// joinedWidth returns the number of columns that a join produces.
func joinedWidth(kind JoinKind, left, right Stage) int {
	if kind.LeftOnly() {
		return left.Width()
	}
	return left.Width() + right.Width()
}

// Join joins two inputs that are read independently. Each output row has the left columns followed by the right
// columns. By default it is a hash join that builds its table from the right side.
//
// Two rows match if LeftKeys[i] = RightKeys[i] for all i and Cond is true. NULL keys match nothing. Without keys,
// each left row is compared with each right row.
type Join struct {
	Kind        JoinKind
	Left, Right Stage
	// LeftKeys refer to the left row and RightKeys to the right row. Both keys of a pair have the same type.
	LeftKeys, RightKeys []expr.Expr
	// Cond refers to the left row followed by the right row. A nil Cond is always true.
	Cond expr.Expr
	// LookupParams, if not nil, makes this a lookup join. Right runs once for each batch of a few hundred left rows
	// and receives their keys. Parameter LookupParams[i], an element of Plan.OuterParams, is set
	// to an array of the values of LeftKeys[i]. Rows with a NULL key are omitted. KeyCondition.Paired uses such
	// arrays to find objects. A lookup join is never a full join.
	LookupParams []*expr.Param
	// LookupValues, if not nil, supplies the parameters in place of LeftKeys. Each parameter is an array of the non-NULL
	// values of its expression in the batch or, if the expression is itself an array, of their elements. Right must
	// return at least the rows that match a row of the batch. The join need not have keys.
	LookupValues []expr.Expr
	// OneByOne runs Right once for each distinct key in a batch. The parameters then hold that key instead of
	// arrays.
	OneByOne bool
	// Fallback, if not nil, replaces Right once a lookup join has seen so many left rows that a full scan is
	// cheaper.
	Fallback *FullScanFallback
	// Sorted makes this a merge join. Both sides arrive in ascending key order, so neither is buffered in full. A
	// merge join is never a full join.
	Sorted bool
	// Order, if not nil, is the order of the left side, which the join must preserve even if it spills to disk.
	Order []command.SortKey
	// Filter, if not nil, is built from the right side before the left side is opened. The join must be an inner
	// join or a semi-join.
	Filter *JoinBloomFilter
	// RightFilter, if not nil, is built from the left side, and partitions use it to skip right rows. The join first
	// reads ahead on the left side, and builds the filter only if it reaches the end of that side. At most one of
	// Filter and RightFilter is set.
	RightFilter *JoinBloomFilter
	// RightFirst opens the left side only after the right side has returned rows, as Filter does. The join must be an
	// inner join or a semi-join.
	RightFirst bool
}

// MaxUnhashedLookupValues is the number of values that ends a batch of a lookup join without keys. Such a join compares
// each left row with all right rows of its batch.
const MaxUnhashedLookupValues = 64

// FullScanFallback is a plan that reads the whole right side of a lookup join or an Apply. A join without keys uses it
// only if the right side has few rows.
type FullScanFallback struct {
	Stage Stage
	// Table is the largest table that Stage reads. KeyCost is the cost of one lookup, measured in scanned rows of that
	// table.
	Table   *catalog.Table
	KeyCost int64
}

// JoinBloomFilter is a semi-join filter that is built at run time from one side of a join. Partitions use it to
// skip rows of the other side that cannot match.
type JoinBloomFilter struct {
	Key int // index of the join key that is filtered
	// MaxRows is the largest number of rows from which the filter is built. A larger filter would reject too few
	// rows.
	MaxRows int
	// Param receives the expr.Bloom. The filtered Scan lists it in its Filters.
	Param *expr.Param
}

// ParamBinding sets a parameter to a value from the current outer row. The parameter is an element of
// Plan.OuterParams.
type ParamBinding struct {
	Param *expr.Param
	Value expr.Expr // refers to the outer row
}

// Apply reruns its right side for each left row and passes the left row's values as parameters. It implements
// LATERAL, correlated subqueries and parameterized joins. Rows match if Cond is true, and the output has the same
// layout as a Join's. Kind is never FullJoin.
type Apply struct {
	Kind        JoinKind
	Left, Right Stage
	Bind        []ParamBinding
	Cond        expr.Expr
	// BatchRows, if above 1, is the number of left rows that one execution of Right can serve. Bind then has that many
	// equal parts, one for each row. The parameters of unused parts are NULL. Right returns the rows that match any of
	// the left rows, and Cond tells them apart.
	BatchRows int
	// Deterministic means that the same values of Bind always produce the same rows of Right, so they may be cached. Right then has
	// at least one column, and BatchRows is not set.
	Deterministic bool
	// Fallback, if not nil, takes over once there have been so many left rows that a full scan is cheaper, or if a value
	// of Bind cannot be computed. Its stage is a *Join, which reads the remaining left rows in place of its own Left.
	Fallback *FullScanFallback
}

// Width implements Stage.
func (s *Join) Width() int { return joinedWidth(s.Kind, s.Left, s.Right) }

// Width implements Stage.
func (s *Apply) Width() int { return joinedWidth(s.Kind, s.Left, s.Right) }

func (*Join) stage()  {}
func (*Apply) stage() {}
