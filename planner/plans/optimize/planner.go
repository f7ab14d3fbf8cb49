package optimize

import (
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/planner/plans/logical"
	"github.com/ssmr/ssmr/planner/plans/plan"
	"github.com/ssmr/ssmr/planner/plans/rule"
	"github.com/ssmr/ssmr/planner/plans/statistics"
)

// Planner plans the queries of one statement. The binder obtains column ids, outer parameters and subquery numbers
// from it. Once all types are known, the binder calls Query for each query and then Finish.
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

	draft

	nextColumn      logical.ColumnID
	subqueries      []*logical.SubqueryExpr
	outerParamCount int
	workingTables   map[*logical.CTE]int // number of each recursive query

	rowEstimates map[*logical.Select]float64       // see memoizedRows
	decorrelated map[*logical.Select]bool          // queries created by decorrelateAggregate
	predicates   map[*catalog.StoredExpr]expr.Expr // see predicateOf
	memo         memo

	steps int // see countStep
}

// outerParamBase is the first temporary index of outer parameters. NumberOuterParams assigns the final indexes once
// the client's parameters are known.
const outerParamBase = 1 << 24

// NewColumnIDs allocates count consecutive column ids and returns the first.
func (p *Planner) NewColumnIDs(count int) logical.ColumnID {
	first := p.nextColumn
	p.nextColumn += count
	return first
}

// NewOuterParam creates a parameter that holds a value from an outer row.
func (p *Planner) NewOuterParam(t datum.Type) *expr.Param {
	x := expr.NewParam(outerParamBase+p.outerParamCount, t)
	x.Outer = true
	p.outerParamCount++
	return x
}

// AddSubquery registers the query of an expr.Subquery and returns its number.
func (p *Planner) AddSubquery(e *logical.SubqueryExpr) int {
	if e.Kind == plan.ExistsSubquery {
		e.Query = withoutSelectList(p.simplifyExists(e.Query))
	}
	e.HasEffect = p.HasEffect(e.Query)
	p.subqueries = append(p.subqueries, e)
	return len(p.subqueries) - 1
}

// MarkSubqueryRepeated records that a subquery may appear in several places.
func (p *Planner) MarkSubqueryRepeated(number int) { p.subqueries[number].Repeated = true }

// SubqueryCount returns the number of registered subqueries.
func (p *Planner) SubqueryCount() int { return len(p.subqueries) }

// TruncateSubqueries keeps the given number of registered subqueries and discards all later ones. Nothing may refer
// to the discarded subqueries.
func (p *Planner) TruncateSubqueries(but int) { p.subqueries = p.subqueries[:but] }

// DiscardSubqueries keeps the subqueries with numbers in [from, to) out of the plan. Nothing may refer to them.
func (p *Planner) DiscardSubqueries(from, to int) {
	for _, e := range p.subqueries[from:to] {
		p.markJoined(e)
	}
}

// Finish plans the subqueries in expressions and stores them in out. queries are the results of Query. All parameters of the plan
// except the outer ones must already exist.
func (p *Planner) Finish(out *plan.Plan, queries []plan.Stage) error {
	out.Subqueries = make([]plan.Subquery, len(p.subqueries))
	for i := len(p.subqueries) - 1; i >= 0; i-- { // backwards: a query may decorrelate nested ones, which have lower numbers
		e := p.subqueries[i]
		if p.joined[e] {
			continue
		}
		q := e.Query
		if e.Kind == plan.ExistsSubquery && p.Rules.Apply(rule.SimplifyExists) {
			q = limitExists(q)
		}
		stage, err := p.Query(q)
		if err != nil {
			return err
		}
		out.Subqueries[i] = plan.Subquery{Kind: e.Kind, Stage: stage, Test: e.Test, KeepsLast: e.KeepsLast, HasEffect: e.HasEffect, Deterministic: len(e.Params) > 0 && p.Repeatable(e.Query)}
	}
	out.Shared, out.SharedNames = p.shared, p.sharedNames
	eachStage(out, queries, func(s plan.Stage) {
		_, locks := s.(*plan.LockRows)
		out.LocksRows = out.LocksRows || locks
	})
	return nil
}

// eachStage is plan.EachStage for the queries of a statement, followed by its WITH queries and its subqueries.
func eachStage(p *plan.Plan, queries []plan.Stage, visit func(plan.Stage)) {
	roots := slices.Concat(queries, p.Shared)
	for _, s := range slices.Backward(p.Subqueries) {
		roots = append(roots, s.Stage)
	}
	plan.EachStage(roots, visit)
}

// Programs returns the pushed-down expressions of all scans in a finished plan.
func Programs(p *plan.Plan, queries []plan.Stage) (list []*plan.PushdownExpr) {
	eachStage(p, queries, func(s plan.Stage) {
		if scan, ok := s.(*plan.Scan); ok {
			list = append(list, &scan.Program)
		}
	})
	return list
}

// NumberOuterParams assigns final indexes to the outer parameters that are still in use, and returns their
// types. The indexes follow those of the client's parameters.
func (p *Planner) NumberOuterParams(out *plan.Plan, queries []plan.Stage, clientParams int) []datum.Type {
	var types []datum.Type
	number := func(x *expr.Param) int {
		if x.Index >= outerParamBase {
			x.Index = clientParams + len(types)
			types = append(types, x.Typ)
		}
		return x.Index
	}
	for i, e := range p.subqueries {
		if p.joined[e] {
			continue
		}
		s := &out.Subqueries[i]
		s.Outer = len(e.Params)
		for _, x := range append(e.Params[:len(e.Params):len(e.Params)], e.Operands...) {
			s.Params = append(s.Params, number(x))
		}
	}
	if p.outerParamCount == 0 {
		return types
	}
	var bound, arrays, others []*expr.Param
	eachStage(out, queries, func(s plan.Stage) {
		switch s := s.(type) {
		case *plan.Apply:
			for _, b := range s.Bind {
				bound = append(bound, b.Param)
			}
		case *plan.Join:
			arrays = append(arrays, s.LookupParams...)
		case *plan.Scan:
			others = append(others, s.Filters...)
			if s.Batch != nil {
				others = append(others, s.Batch.Keys)
			}
		}
	})
	slices.SortFunc(others, func(a, b *expr.Param) int { return a.Index - b.Index })
	for _, x := range slices.Concat(bound, arrays, others) {
		number(x)
	}
	return types
}

// maxSteps limits the planning work for one statement. The work for inlined WITH queries can double with each query
// that references the previous one twice.
const maxSteps = 1 << 16

// countStep counts one planning step. It fails if there are too many steps or planning was cancelled.
func (p *Planner) countStep() error {
	if p.steps++; p.steps > maxSteps {
		return pgerror.New("54001", "statement is too complex").
			WithHint("Mark WITH queries that are referenced more than once as MATERIALIZED, so that they are planned only once.")
	}
	return p.checkCancelled()
}

// countNodes reports expression nodes to Grow.
func (p *Planner) countNodes(nodes int) error {
	if p.Grow == nil {
		return nil
	}
	return p.Grow(nodes)
}

// checkCancelled returns an error if planning was cancelled.
func (p *Planner) checkCancelled() error {
	if p.Folder.Interrupt == nil {
		return nil
	}
	return p.Folder.Interrupt.Err()
}

func errRelation(r logical.Relation) error {
	return pgerror.New(pgerror.InternalError, "cannot plan a relation of type %T", r)
}
