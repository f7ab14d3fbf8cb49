package search

import (
	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/planner/plans/logical"
	"github.com/ssmr/ssmr/planner/plans/optimize/core"
	"github.com/ssmr/ssmr/planner/plans/optimize/normalize"
	"github.com/ssmr/ssmr/planner/plans/optimize/transform"
	"github.com/ssmr/ssmr/planner/plans/plan"
	"github.com/ssmr/ssmr/planner/plans/rule"
)

// planDerivedTable plans a subquery in FROM separately. It pushes conditions into the subquery if possible, and
// returns the remaining ones.
func planDerivedTable(p *core.Planner, r *logical.Subquery, conds []normalize.Condition) (plan.Stage, []normalize.Condition, error) {
	q, rest, err := transform.PushConditions(r.Query, conds, func(q *logical.Select, x expr.Expr) (*logical.Select, error) {
		return transform.PushIntoQuery(p, q, r.Base, x)
	})
	if err != nil {
		return nil, nil, err
	}
	stage, err := Query(p, q)
	if err == nil { // in a long chain of subqueries, most of the work is done after the innermost one has returned
		err = p.CheckCancelled()
	}
	return stage, rest, err
}

// setOperation plans UNION, INTERSECT or EXCEPT. The goal may be nil.
func setOperation(p *core.Planner, r *logical.SetOperation, goal *logical.Goal) (plan.Stage, error) {
	if goal != nil && isMergeable(p, r) {
		return mergeUnion(p, r, goal.Order, goal)
	}
	if order := sequentialOrder(r); order != nil && p.Rules.Enabled(rule.MergeUnion) {
		return mergeUnion(p, r, order, nil)
	}
	left, err := Query(p, r.Left)
	if err != nil {
		return nil, err
	}
	right, err := Query(p, r.Right)
	if err != nil {
		return nil, err
	}
	return &plan.SetOperation{Op: r.Op, All: r.All, Left: left, Right: right}, nil
}

// planCTEReference plans a reference to a WITH query.
func planCTEReference(p *core.Planner, r *logical.CTEReference) (plan.Stage, error) {
	w := r.With
	if r.Working {
		return &plan.WorkingTable{Number: workingTable(p, w), Columns: w.Columns}, nil
	}
	readOnce := w.References <= 1 && !w.Nested
	runsAtReference := !w.Scoped && (w.Correlated || readOnce && !w.Volatile)
	if w.Query == nil && w.Change == nil && runsAtReference {
		return planRecursiveCTE(p, w)
	}
	number, err := planSharedCTE(p, w)
	return &plan.SharedScan{Number: number, Columns: w.Columns}, err
}

// planSharedCTE plans a WITH query whose rows are stored, unless it is planned already. It returns its index in plan.Plan.Shared.
func planSharedCTE(p *core.Planner, w *logical.CTE) (number int, err error) {
	if number, known := p.SharedIndex[w]; known {
		return number, nil
	}
	var stage plan.Stage
	if w.Query == nil {
		stage, err = planRecursiveCTE(p, w)
	} else {
		stage, err = Query(p, w.Query)
	}
	if err != nil {
		return 0, err
	}
	return addShared(p, w, stage), nil
}

// planWithScope plans a query and its scoped WITH queries.
func planWithScope(p *core.Planner, r *logical.WithScope) (_ plan.Stage, err error) {
	s := &plan.WithScope{Shared: make([]int, len(r.With))}
	for i, w := range r.With {
		if s.Shared[i], err = planSharedCTE(p, w); err != nil {
			return nil, err
		}
	}
	s.Input, err = Query(p, r.Query)
	return s, err
}

// AddModifyingCTE registers a data-modifying WITH statement, which runs whether or not its rows are read.
func AddModifyingCTE(p *core.Planner, w *logical.CTE) {
	addShared(p, w, &plan.ModifyingCTE{Root: w.Change, Columns: w.Columns})
}

// addShared registers the stage of a WITH query and returns its index in plan.Plan.Shared.
func addShared(p *core.Planner, w *logical.CTE, stage plan.Stage) int {
	if p.SharedIndex == nil {
		p.SharedIndex = map[*logical.CTE]int{}
	}
	p.SharedIndex[w] = len(p.Shared)
	p.Shared, p.SharedNames = append(p.Shared, stage), append(p.SharedNames, w.Name)
	return p.SharedIndex[w]
}

// planRecursiveCTE plans a WITH RECURSIVE query.
func planRecursiveCTE(p *core.Planner, w *logical.CTE) (plan.Stage, error) {
	base, err := Query(p, w.Base)
	if err != nil {
		return nil, err
	}
	s := &plan.Recursive{Number: workingTable(p, w), Base: base, All: w.All}
	s.Step, err = Query(p, w.Step)
	return s, err
}

// workingTable returns the number of a recursive query's working table. The number stays the same if the query is planned again,
// because a scoped query that reads the table is planned only once.
func workingTable(p *core.Planner, w *logical.CTE) int {
	number, known := p.WorkingTables[w]
	if !known {
		if p.WorkingTables == nil {
			p.WorkingTables = map[*logical.CTE]int{}
		}
		number = len(p.WorkingTables)
		p.WorkingTables[w] = number
	}
	return number
}
