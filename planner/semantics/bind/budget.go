package bind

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
	reserveValue, reservePlan func(bytes int64) error // Config.Reserve and Config.ReservePlanMemory

	exprCount                 int   // number of expressions bound so far
	viewCount                 int   // number of views expanded so far
	groupingSetMembers        int   // total size of all grouping sets
	depth, maxDepth           int   // current and deepest expression nesting
	constantBytes             int64 // memory reserved by reserveConstant
	extraBytes, reservedBytes int64 // planning memory counted and reserved
	// rebindingCTE is true while a WITH query is being bound again. reboundExprs counts the expressions bound
	// during that time.
	rebindingCTE bool
	reboundExprs int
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

// countNode counts one bound expression and checks for cancellation and memory limits. A statement with more than
// expr.MaxNodes expressions is rejected, because it could not be sent to a partition.
func (b *Budget) countNode() error {
	if b.exprCount++; b.exprCount > expr.MaxNodes {
		return pgerror.New("54001", "statement is too complex").WithHint("A statement can have at most %d expressions.", expr.MaxNodes)
	}
	if err := b.reserveCounted(); err != nil {
		return err
	}
	if b.rebindingCTE {
		b.countMemory(2 * nodeBytes) // once for binding, once for planning
		if b.reboundExprs++; b.reboundExprs > maxReboundExprs {
			return pgerror.New("54001", "statement is too complex").
				WithHint("A WITH query that refers to an outer query is planned again for each subquery that references it.")
		}
	}
	return b.Interrupted()
}

// countCopies counts the nodes of x, which the plan will contain the given number of times.
func (b *Budget) countCopies(x expr.Expr, copies int) error {
	before := b.exprCount
	expr.Walk(x, func(expr.Expr) bool {
		b.exprCount += copies
		return b.exprCount <= expr.MaxNodes
	})
	if err := b.countNode(); err != nil {
		return err
	}
	return b.ReserveNodes(2 * (b.exprCount - before)) // once for binding, once for planning
}

// maxReboundExprs limits the expressions that cteBinder.rebindCTE binds. Their number can double with each WITH
// query, even in a short statement.
const maxReboundExprs = 1 << 15

// startRebinding makes all expressions that are bound from now on count against maxReboundExprs, until the caller
// calls the returned function.
func (b *Budget) startRebinding() (stop func()) {
	was := b.rebindingCTE
	b.rebindingCTE = true
	return func() { b.rebindingCTE = was }
}

// maxViews limits the view expansions in one statement. Their number grows exponentially if each view reads the
// next one twice.
const maxViews = 1000

// countView counts one view expansion and enforces maxViews.
func (b *Budget) countView() error {
	if b.viewCount++; b.viewCount > maxViews {
		return pgerror.New("54001", "statement is too complex").
			WithDetail("The statement reads more than %d views, including views read by other views.", maxViews)
	}
	return nil
}

// countGroupingSet adds a grouping set to the statement's total and enforces maxGroupingMembers.
func (b *Budget) countGroupingSet(set []int) error {
	if b.groupingSetMembers += len(set); b.groupingSetMembers <= maxGroupingMembers {
		return b.Interrupted()
	}
	return pgerror.New("54001", "the grouping sets are too large").WithHint("The grouping sets of a statement can have at most %d expressions in total.", maxGroupingMembers)
}

// maxNesting limits the nesting depth of expressions, including the expressions of the views and WITH queries that
// they read. Evaluation is recursive, and a stack overflow would crash the process.
const maxNesting = 10_000

// enterExpr counts an expression and its nesting level. If it succeeds, the caller must call leaveExpr.
func (b *Budget) enterExpr() error {
	if err := b.countNode(); err != nil {
		return err
	}
	if err := b.checkNesting(1); err != nil {
		return err
	}
	b.depth++
	return nil
}

func (b *Budget) leaveExpr() { b.depth-- }

// checkNesting records that the construct being bound adds the given number of nesting levels. It fails if the
// total exceeds maxNesting.
func (b *Budget) checkNesting(levels int) error {
	if b.maxDepth = max(b.maxDepth, b.depth+levels); b.depth+levels > maxNesting {
		return pgerror.New("54001", "stack depth limit exceeded").
			WithHint("Expressions can be nested at most %d levels deep, including those in views and WITH queries.", maxNesting)
	}
	return nil
}

// measureNesting calls the given function and returns the maximum nesting depth of the expressions that were bound
// during the call, relative to the current depth.
func (b *Budget) measureNesting(bind func() error) (int, error) {
	around := b.maxDepth
	b.maxDepth = b.depth
	err := bind()
	levels := b.maxDepth - b.depth
	b.maxDepth = max(b.maxDepth, around)
	return levels, err
}

// reserveConstant reserves memory for a literal whose value may be much larger than its text.
func (b *Budget) reserveConstant(bytes int64) error {
	b.constantBytes += bytes
	if b.reserveValue == nil {
		return nil
	}
	return b.reserveValue(bytes)
}

// Estimated memory use during planning, in bytes.
const (
	nodeBytes    = 64  // per expression node, each time it is planned
	columnBytes  = 256 // per column of a relation or of an expanded *
	valueBytes   = 16  // per column of an inserted row
	textBytes    = 64  // per byte of SQL text stored in the catalog
	encodedBytes = 12  // per byte of an encoded expression in the catalog
	// minReservationBytes is the smallest amount that is reserved at once. Most statements never reach it.
	minReservationBytes = 256 << 10
)

// countMemory records memory use that the length of the statement text does not account for. The next call of
// countNode reserves it.
func (b *Budget) countMemory(bytes int) { b.extraBytes += int64(bytes) }

// reserveCounted reserves the memory counted so far, if at least minReservationBytes are outstanding.
func (b *Budget) reserveCounted() error {
	more := b.extraBytes - b.reservedBytes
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
	b.reservedBytes = b.extraBytes
	return nil
}

// reserveMemory calls countMemory and then reserveCounted.
func (b *Budget) reserveMemory(bytes int) error {
	b.countMemory(bytes)
	return b.reserveCounted()
}

func (b *Budget) ReserveNodes(nodes int) error { return b.reserveMemory(nodes * nodeBytes) }

func checksBytes(checks []catalog.CheckConstraint) (n int) {
	for i := range checks {
		n += len(checks[i].Expr) * encodedBytes
	}
	return n
}
