package core

import (
	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/planner/plans/logical"
	"github.com/ssmr/ssmr/planner/plans/plan"
	"github.com/ssmr/ssmr/planner/plans/rule"
	"github.com/ssmr/ssmr/planner/plans/statistics"
)

// Planner is the state for planning one statement: its inputs, the counters of IDs, and the budget of work. Every layer of the
// optimizer takes it as the first argument.
type Planner struct {
	Folder *expr.ConstantFolder
	// Rows returns the row count of a table, if it is known. Rows may be nil.
	Rows func(*catalog.Table) (rows int64, ok bool)
	// Statistics returns the statistics of a table, or nil if it has none. Statistics may be nil.
	Statistics func(*catalog.Table) *statistics.Table
	// Peek returns the current value of a parameter. The value is used only for estimates and may differ in later
	// executions. Peek may be nil.
	Peek func(*expr.Param) (datum.Datum, bool)
	// Now returns the current time in microseconds since 2000-01-01 UTC. It is used only for estimates, and may be nil.
	Now func() int64
	// Values, if not nil, holds the client's parameters, and makes the plan a variant for values like them.
	Values []datum.Datum
	// Assumptions collects the conditions on parameters that the plan depends on.
	Assumptions []plan.Assumption
	// NeedsValues is set if the generic plan cannot be executed. See plan.Plan.NeedsValues.
	NeedsValues bool
	// Rules says which optimizations may be used.
	Rules rule.Set
	// UsesFollowedKeys lets access paths assume that each row of a following table is in its parent's placement group. That is
	// true between statements, but not while a statement enforces its constraints.
	UsesFollowedKeys bool
	// SearchesByKey means that the conditions select the rows with some values of a foreign or unique key. An index then beats a
	// scan of their placement groups, although there are no statistics to show it.
	SearchesByKey bool
	// ChangesSettings means that the statement calls set_config, or a volatile routine, which may do so.
	ChangesSettings bool
	// Grow, if not nil, is called with the number of expression nodes that are about to be copied. An error aborts
	// planning. This bounds the work, because a query can be planned many times and a condition can be pushed into
	// many queries.
	Grow func(nodes int) error

	Draft

	nextColumn      logical.ColumnID
	Subqueries      []*logical.SubqueryExpr
	OuterParamCount int
	WorkingTables   map[*logical.CTE]int // number of each recursive query

	RowEstimates map[*logical.Select]float64       // the estimates of nested queries
	Decorrelated map[*logical.Select]bool          // queries that stand for a decorrelated aggregate
	Predicates   map[*catalog.StoredExpr]expr.Expr // see normalize.PredicateOf
	Memo         memo

	Steps int // see CountStep
}

// OuterParamBase is the first temporary index of outer parameters. optimize.NumberOuterParams assigns the final indexes once
// the client's parameters are known.
const OuterParamBase = 1 << 24

// NewColumnIDs allocates count consecutive column ids and returns the first.
func (p *Planner) NewColumnIDs(count int) logical.ColumnID {
	first := p.nextColumn
	p.nextColumn += count
	return first
}

// NewOuterParam creates a parameter that holds a value from an outer row.
func (p *Planner) NewOuterParam(t datum.Type) *expr.Param {
	x := expr.NewParam(OuterParamBase+p.OuterParamCount, t)
	x.Outer = true
	p.OuterParamCount++
	return x
}

// MarkSubqueryRepeated records that a subquery may appear in several places.
func (p *Planner) MarkSubqueryRepeated(number int) { p.Subqueries[number].Repeated = true }

// SubqueryCount returns the number of registered subqueries.
func (p *Planner) SubqueryCount() int { return len(p.Subqueries) }

// TruncateSubqueries keeps the given number of registered subqueries and discards all later ones. Nothing may refer
// to the discarded subqueries.
func (p *Planner) TruncateSubqueries(but int) { p.Subqueries = p.Subqueries[:but] }

// DiscardSubqueries keeps the subqueries with numbers in [from, to) out of the plan. Nothing may refer to them.
func (p *Planner) DiscardSubqueries(from, to int) {
	for _, e := range p.Subqueries[from:to] {
		p.MarkJoined(e)
	}
}

// maxSteps limits the planning work for one statement. The work for inlined WITH queries can double with each query
// that references the previous one twice.
const maxSteps = 1 << 16

// CountStep counts one planning step. It fails if there are too many steps or planning was cancelled.
func (p *Planner) CountStep() error {
	if p.Steps++; p.Steps > maxSteps {
		return pgerror.New("54001", "statement is too complex").
			WithHint("Mark WITH queries that are referenced more than once as MATERIALIZED, so that they are planned only once.")
	}
	return p.CheckCancelled()
}

// CountNodes reports expression nodes to Grow.
func (p *Planner) CountNodes(nodes int) error {
	if p.Grow == nil {
		return nil
	}
	return p.Grow(nodes)
}

// CheckCancelled returns an error if planning was cancelled.
func (p *Planner) CheckCancelled() error {
	if p.Folder.Interrupt == nil {
		return nil
	}
	return p.Folder.Interrupt.Err()
}

// ErrRelation returns the internal error for an unknown kind of relation.
func ErrRelation(r logical.Relation) error {
	return pgerror.New(pgerror.InternalError, "cannot plan a relation of type %T", r)
}

// MayTryPlans reports whether the planning effort allows more trials.
func (p *Planner) MayTryPlans() bool {
	return p.Steps < maxSteps/4 && (p.TrialEnd == 0 || p.Steps < p.TrialEnd)
}
