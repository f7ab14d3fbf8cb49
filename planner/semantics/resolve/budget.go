package resolve

import (
	"context"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
)

// Budget limits the work and memory that binding and planning one statement may use, and detects cancellation.
//
// Memory proportional to a statement's text is reserved before the statement is parsed. But one word can expand to
// much more: a view, all columns of a table, a default, a domain's constraints, or a WITH query that is planned
// again. The Budget accounts for that additional memory.
type Budget struct {
	ctx                       context.Context
	reserveValue, reservePlan func(bytes int64) error // bind.Config.Reserve and bind.Config.ReservePlanMemory

	ExprCount                 int   // number of expressions bound so far
	ViewCount                 int   // number of views expanded so far
	groupingSetMembers        int   // total size of all grouping sets
	depth, maxDepth           int   // current and deepest expression nesting
	ConstantBytes             int64 // memory reserved by ReserveConstant
	ExtraBytes, reservedBytes int64 // planning memory counted and reserved
	// rebindingCTE is true while a WITH query is being bound again. reboundExprs counts the expressions bound
	// during that time.
	rebindingCTE bool
	reboundExprs int
}

// NewBudget returns the budget of one statement. reserveValue and reservePlan, which may be nil, reserve memory for computed
// values and for planning.
func NewBudget(ctx context.Context, reserveValue, reservePlan func(bytes int64) error) Budget {
	return Budget{ctx: ctx, reserveValue: reserveValue, reservePlan: reservePlan}
}

// Interrupted returns an error if the statement has been canceled or has timed out. It costs a few nanoseconds.
func (b *Budget) Interrupted() error {
	if b.ctx.Err() != nil {
		return context.Cause(b.ctx)
	}
	return nil
}

// Spend implements datum.WorkMeter. It interrupts the parsing of a long literal when the statement is canceled.
func (b *Budget) Spend(int64) error { return b.Interrupted() }

// CountNode counts one bound expression and checks for cancellation and memory limits. A statement with more than
// expr.MaxNodes expressions is rejected, because it could not be sent to a partition.
func (b *Budget) CountNode() error {
	if b.ExprCount++; b.ExprCount > expr.MaxNodes {
		return pgerror.New("54001", "statement is too complex").WithHint("A statement can have at most %d expressions.", expr.MaxNodes)
	}
	if err := b.ReserveCounted(); err != nil {
		return err
	}
	if b.rebindingCTE {
		b.CountMemory(2 * NodeBytes) // once for binding, once for planning
		if b.reboundExprs++; b.reboundExprs > maxReboundExprs {
			return pgerror.New("54001", "statement is too complex").
				WithHint("A WITH query that refers to an outer query is planned again for each subquery that references it.")
		}
	}
	return b.Interrupted()
}

// CountCopies counts the nodes of x, which the plan will contain the given number of times.
func (b *Budget) CountCopies(x expr.Expr, copies int) error {
	before := b.ExprCount
	expr.Walk(x, func(expr.Expr) bool {
		b.ExprCount += copies
		return b.ExprCount <= expr.MaxNodes
	})
	if err := b.CountNode(); err != nil {
		return err
	}
	return b.ReserveNodes(2 * (b.ExprCount - before)) // once for binding, once for planning
}

// maxReboundExprs limits the expressions that bind.CTEBinder.rebindCTE binds. Their number can double with each WITH
// query, even in a short statement.
const maxReboundExprs = 1 << 15

// StartRebinding makes all expressions that are bound from now on count against maxReboundExprs, until the caller
// calls the returned function.
func (b *Budget) StartRebinding() (stop func()) {
	was := b.rebindingCTE
	b.rebindingCTE = true
	return func() { b.rebindingCTE = was }
}

// MaxViews limits the view expansions in one statement. Their number grows exponentially if each view reads the
// next one twice.
const MaxViews = 1000

// CountView counts one view expansion and enforces MaxViews.
func (b *Budget) CountView() error {
	if b.ViewCount++; b.ViewCount > MaxViews {
		return pgerror.New("54001", "statement is too complex").
			WithDetail("The statement reads more than %d views, including views read by other views.", MaxViews)
	}
	return nil
}

// CountGroupingSet adds a grouping set to the statement's total and enforces maxGroupingMembers.
func (b *Budget) CountGroupingSet(set []int) error {
	if b.groupingSetMembers += len(set); b.groupingSetMembers <= maxGroupingMembers {
		return b.Interrupted()
	}
	return pgerror.New("54001", "the grouping sets are too large").WithHint("The grouping sets of a statement can have at most %d expressions in total.", maxGroupingMembers)
}

// maxNesting limits the nesting depth of expressions, including the expressions of the views and WITH queries that
// they read. Evaluation is recursive, and a stack overflow would crash the process.
const maxNesting = 10_000

// EnterExpr counts an expression and its nesting level. If it succeeds, the caller must call LeaveExpr.
func (b *Budget) EnterExpr() error {
	if err := b.CountNode(); err != nil {
		return err
	}
	if err := b.CheckNesting(1); err != nil {
		return err
	}
	b.depth++
	return nil
}

// LeaveExpr ends the level of nesting that was entered last.
func (b *Budget) LeaveExpr() { b.depth-- }

// CheckNesting records that the construct being bound adds the given number of nesting levels. It fails if the
// total exceeds maxNesting.
func (b *Budget) CheckNesting(levels int) error {
	if b.maxDepth = max(b.maxDepth, b.depth+levels); b.depth+levels > maxNesting {
		return pgerror.New("54001", "stack depth limit exceeded").
			WithHint("Expressions can be nested at most %d levels deep, including those in views and WITH queries.", maxNesting)
	}
	return nil
}

// MeasureNesting calls the given function and returns the maximum nesting depth of the expressions that were bound
// during the call, relative to the current depth.
func (b *Budget) MeasureNesting(bind func() error) (int, error) {
	around := b.maxDepth
	b.maxDepth = b.depth
	err := bind()
	levels := b.maxDepth - b.depth
	b.maxDepth = max(b.maxDepth, around)
	return levels, err
}

// ReserveConstant reserves memory for a literal whose value may be much larger than its text.
func (b *Budget) ReserveConstant(bytes int64) error {
	b.ConstantBytes += bytes
	if b.reserveValue == nil {
		return nil
	}
	return b.reserveValue(bytes)
}

// Estimated memory use during planning, in bytes.
const (
	NodeBytes    = 64  // per expression node, each time it is planned
	ColumnBytes  = 256 // per column of a relation or of an expanded *
	ValueBytes   = 16  // per column of an inserted row
	TextBytes    = 64  // per byte of SQL text stored in the catalog
	EncodedBytes = 12  // per byte of an encoded expression in the catalog
	// minReservationBytes is the smallest amount that is reserved at once. Most statements never reach it.
	minReservationBytes = 256 << 10
)

// CountMemory records memory use that the length of the statement text does not account for. The next call of
// CountNode reserves it.
func (b *Budget) CountMemory(bytes int) { b.ExtraBytes += int64(bytes) }

// ReserveCounted reserves the memory counted so far, if at least minReservationBytes are outstanding.
func (b *Budget) ReserveCounted() error {
	more := b.ExtraBytes - b.reservedBytes
	if more < minReservationBytes {
		return nil
	}
	if err := b.Interrupted(); err != nil {
		return err
	}
	if b.reservePlan != nil {
		if err := b.reservePlan(more); err != nil {
			return err
		}
	}
	b.reservedBytes = b.ExtraBytes
	return nil
}

// ReserveMemory calls CountMemory and then ReserveCounted.
func (b *Budget) ReserveMemory(bytes int) error {
	b.CountMemory(bytes)
	return b.ReserveCounted()
}

// ReserveNodes reserves the memory for more expression nodes.
func (b *Budget) ReserveNodes(nodes int) error { return b.ReserveMemory(nodes * NodeBytes) }

// ChecksBytes estimates the memory of the decoded expressions of checks.
func ChecksBytes(checks []catalog.CheckConstraint) (n int) {
	for i := range checks {
		n += len(checks[i].Expr) * EncodedBytes
	}
	return n
}

const (
	MaxGroupingSets = 4096
	// maxGroupingMembers limits the total number of keys in all grouping sets of a statement, including the
	// intermediate sets built during expansion.
	maxGroupingMembers = 1 << 18
	MaxCube            = 12
	MaxGroupingArgs    = 31
)
