package optimize

import (
	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/planner/plans/logical"
	"github.com/ssmr/ssmr/planner/plans/plan"
	"github.com/ssmr/ssmr/planner/plans/rule"
	"github.com/ssmr/ssmr/planner/syntax/ast"
)

// planDerivedTable plans a subquery in FROM separately. It pushes conditions into the subquery if possible, and
// returns the remaining ones.
func (p *Planner) planDerivedTable(r *logical.Subquery, conds []condition) (plan.Stage, []condition, error) {
	q, rest, err := pushConditions(r.Query, conds, func(q *logical.Select, x expr.Expr) (*logical.Select, error) { return p.pushIntoQuery(q, r.Base, x) })
	if err != nil {
		return nil, nil, err
	}
	stage, err := p.Query(q)
	if err == nil { // in a long chain of subqueries, most of the work is done after the innermost one has returned
		err = p.checkCancelled()
	}
	return stage, rest, err
}

// setOperation plans UNION, INTERSECT or EXCEPT. The goal may be nil.
func (p *Planner) setOperation(r *logical.SetOperation, goal *logical.Goal) (plan.Stage, error) {
	if goal != nil && p.isMergeable(r) {
		return p.mergeUnion(r, goal.Order, goal)
	}
	if order := sequentialOrder(r); order != nil && p.Rules.Enabled(rule.MergeUnion) {
		return p.mergeUnion(r, order, nil)
	}
	left, err := p.Query(r.Left)
	if err != nil {
		return nil, err
	}
	right, err := p.Query(r.Right)
	if err != nil {
		return nil, err
	}
	return &plan.SetOperation{Op: r.Op, All: r.All, Left: left, Right: right}, nil
}

// shouldInlineCTE reports whether a WITH query is planned separately at each reference. It follows PostgreSQL's
// rule, and also inlines a correlated query unless it is scoped, because its result depends on the outer row.
func (p *Planner) shouldInlineCTE(w *logical.CTE) bool {
	wanted := w.Hint == ast.MaterializedNever || w.Hint == ast.MaterializedDefault && w.References <= 1
	return !w.Scoped && (w.Correlated || wanted && !w.Volatile && p.Rules.Apply(rule.InlineCTE))
}

// planCTEReference plans a reference to a WITH query.
func (p *Planner) planCTEReference(r *logical.CTEReference) (plan.Stage, error) {
	w := r.With
	if r.Working {
		return &plan.WorkingTable{Number: p.workingTable(w), Columns: w.Columns}, nil
	}
	readOnce := w.References <= 1 && !w.Nested
	runsAtReference := !w.Scoped && (w.Correlated || readOnce && !w.Volatile)
	if w.Query == nil && w.Change == nil && runsAtReference {
		return p.planRecursiveCTE(w)
	}
	number, err := p.planSharedCTE(w)
	return &plan.SharedScan{Number: number, Columns: w.Columns}, err
}

// planSharedCTE plans a WITH query whose rows are stored, unless it is planned already. It returns its index in plan.Plan.Shared.
func (p *Planner) planSharedCTE(w *logical.CTE) (number int, err error) {
	if number, known := p.sharedIndex[w]; known {
		return number, nil
	}
	var stage plan.Stage
	if w.Query == nil {
		stage, err = p.planRecursiveCTE(w)
	} else {
		stage, err = p.Query(w.Query)
	}
	if err != nil {
		return 0, err
	}
	return p.addShared(w, stage), nil
}

// planWithScope plans a query and its scoped WITH queries.
func (p *Planner) planWithScope(r *logical.WithScope) (_ plan.Stage, err error) {
	s := &plan.WithScope{Shared: make([]int, len(r.With))}
	for i, w := range r.With {
		if s.Shared[i], err = p.planSharedCTE(w); err != nil {
			return nil, err
		}
	}
	s.Input, err = p.Query(r.Query)
	return s, err
}

// AddModifyingCTE registers a data-modifying WITH statement, which runs whether or not its rows are read.
func (p *Planner) AddModifyingCTE(w *logical.CTE) {
	p.addShared(w, &plan.ModifyingCTE{Root: w.Change, Columns: w.Columns})
}

// addShared registers the stage of a WITH query and returns its index in plan.Plan.Shared.
func (p *Planner) addShared(w *logical.CTE, stage plan.Stage) int {
	if p.sharedIndex == nil {
		p.sharedIndex = map[*logical.CTE]int{}
	}
	p.sharedIndex[w] = len(p.shared)
	p.shared, p.sharedNames = append(p.shared, stage), append(p.sharedNames, w.Name)
	return p.sharedIndex[w]
}

// planRecursiveCTE plans a WITH RECURSIVE query.
func (p *Planner) planRecursiveCTE(w *logical.CTE) (plan.Stage, error) {
	base, err := p.Query(w.Base)
	if err != nil {
		return nil, err
	}
	s := &plan.Recursive{Number: p.workingTable(w), Base: base, All: w.All}
	s.Step, err = p.Query(w.Step)
	return s, err
}

// workingTable returns the number of a recursive query's working table. The number stays the same if the query is planned again,
// because a scoped query that reads the table is planned only once.
func (p *Planner) workingTable(w *logical.CTE) int {
	number, known := p.workingTables[w]
	if !known {
		if p.workingTables == nil {
			p.workingTables = map[*logical.CTE]int{}
		}
		number = len(p.workingTables)
		p.workingTables[w] = number
	}
	return number
}
