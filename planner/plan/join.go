package plan

import (
	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/expr"
)

// JoinKind says which rows a join gives.
type JoinKind = command.JoinKind

// The kinds of joins.
const (
	InnerJoin = command.InnerJoin
	LeftJoin  = command.LeftJoin
	FullJoin  = command.FullJoin
	SemiJoin  = command.SemiJoin
	AntiJoin  = command.AntiJoin
)

// joinedWidth is the width of a join's rows.
func joinedWidth(kind JoinKind, left, right Stage) int {
	if kind.LeftOnly() {
		return left.Width()
	}
	return left.Width() + right.Width()
}

// Join pairs the rows of two inputs, which are read independently. Its rows are the left
// columns, then the right ones. As a rule the right side is kept in a hash table.
//
// Rows match where LeftKeys[i] = RightKeys[i] for all i, and Cond is true. NULL equals
// nothing. Without keys each left row is compared with each right one.
type Join struct {
	Kind        JoinKind
	Left, Right Stage
	// LeftKeys are over the left row, RightKeys over the right one. Each pair is of one type.
	LeftKeys, RightKeys []expr.Expr
	// Cond is over the left row, then the right one; nil: true.
	Cond expr.Expr
	// Arrays, if not nil, makes the join a look-up: Right is run for some hundred left rows at a
	// time, and knows their keys. Parameter Arrays[i] (of Plan.Hidden, without an expression) is an
	// array of the values of LeftKeys[i]; rows that have a NULL among their keys are left out.
	// Alternative.Paired finds objects by such arrays. It is never a full join.
	Arrays []int
	// OneByOne has Right run once for each different key of these left rows. The parameters hold that key, and no arrays.
	OneByOne bool
	// Whole, if not nil, is what a look-up reads in place of Right when there are more left rows than that pays for.
	Whole *WholeSide
	// Sorted says that both sides come in the ascending order of their keys, so that they are merged, and neither is
	// kept. It is never a full join.
	Sorted bool
	// Filter, if not nil, has the right side read before the left one is opened. It is an inner join or a semi-join.
	Filter *KeyFilter
	// RightFilter, if not nil, is the same the other way round: first rows of the left side are read ahead, and where that is
	// all of them partitions leave out right rows. There is no Filter then.
	RightFilter *KeyFilter
}

// WholeSide is the right side of a look-up join with all its rows.
type WholeSide struct {
	Stage Stage
	// Table is what it reads, and KeyCost how many rows of that cost as much as one look-up.
	Table   *catalog.Table
	KeyCost int64
}

// KeyFilter is a semi-join filter: partitions leave out rows of one side whose key no row of the other has.
type KeyFilter struct {
	Key int // which of the join's keys
	// Most is how many rows the other side may have for it to be made: it would leave out too few otherwise.
	Most int
	// Param is the expr.Bloom of the other side's values. A Scan has it among its Filters.
	Param *expr.Param
}

// Binding has a parameter hold a value of the current outer row. The parameter is one of
// Plan.Hidden that has no expression.
type Binding struct {
	Param int       // its index
	Value expr.Expr // over the outer row
}

// Apply runs the right side anew for each left row, whose columns it knows as parameters: a
// LATERAL item of FROM, or a correlated subquery. Rows match where Cond is true; they are as
// those of a Join. There is no full Apply.
type Apply struct {
	Kind        JoinKind
	Left, Right Stage
	Bind        []Binding
	Cond        expr.Expr
}

// Width implements Stage.
func (s *Join) Width() int { return joinedWidth(s.Kind, s.Left, s.Right) }

// Width implements Stage.
func (s *Apply) Width() int { return joinedWidth(s.Kind, s.Left, s.Right) }

func (*Join) stage()  {}
func (*Apply) stage() {}
