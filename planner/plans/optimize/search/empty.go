package search

import (
	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/planner/plans/optimize/core"
	"github.com/ssmr/ssmr/planner/plans/optimize/normalize"
	"github.com/ssmr/ssmr/planner/plans/plan"
	"github.com/ssmr/ssmr/planner/plans/rule"
)

// isEmpty reports whether a stage is known to return no rows.
func isEmpty(stage plan.Stage) bool {
	switch s := stage.(type) {
	case *plan.Scan:
		a := s.Access
		return !a.All && len(a.Alternatives) == 0 && a.Entries == nil && len(s.Program.Aggregates) == 0
	case *plan.Filter:
		return normalize.NeverTrue(s.Cond) || isEmpty(s.Input)
	case *plan.Project, *plan.TrimColumns, *plan.Sort, *plan.Limit, *plan.Distinct, *plan.Window:
		return isEmpty(plan.Inputs(s)[0])
	case *plan.Aggregate:
		return s.GroupCount > 0 && s.Sets == nil && isEmpty(s.Input)
	case *plan.Join:
		return isEmptyJoin(s.Kind, s.Left, s.Right)
	case *plan.Apply:
		return isEmptyJoin(s.Kind, s.Left, s.Right)
	case *plan.SetOperation:
		if s.Op == plan.Union {
			return isEmpty(s.Left) && isEmpty(s.Right)
		}
		return isEmpty(s.Left) || s.Op == plan.Intersect && isEmpty(s.Right)
	}
	return false
}

func isEmptyJoin(kind plan.JoinKind, left, right plan.Stage) bool {
	switch kind {
	case plan.InnerJoin, plan.SemiJoin:
		return isEmpty(right) || isEmpty(left)
	case plan.FullJoin:
		return isEmpty(right) && isEmpty(left)
	}
	return isEmpty(left)
}

// skipIfEmpty prevents a join from running if it is known to return no rows.
func (p *subplan) skipIfEmpty() {
	below := p.stage
	for f, ok := below.(*plan.Filter); ok && !normalize.NeverTrue(f.Cond); f, ok = below.(*plan.Filter) {
		below = f.Input
	}
	switch below.(type) {
	case *plan.Join, *plan.Apply:
		if isEmpty(below) && p.planner.Rules.Apply(rule.DetectContradiction) {
			p.stage = &plan.Filter{Input: p.stage, Cond: expr.NewBool(false), OneTime: true}
		}
	}
}

// mayReadRightFirst reports whether plan.Join.RightFirst applies to s.
func mayReadRightFirst(s *plan.Join) bool {
	return (s.Kind == plan.InnerJoin || s.Kind == plan.SemiJoin) && !s.Sorted && s.Filter == nil && s.RightFilter == nil
}

// shouldReadRightFirst reports whether the left side of a hash join may search a whole table for its first row, although
// a much cheaper right side may show that no row is needed.
func (j *joinPlanner) shouldReadRightFirst(s *plan.Join) bool {
	const margin = 4
	if !mayReadRightFirst(s) || j.driver != nil {
		return false
	}
	scan := scanBelow(s.Left)
	if scan == nil || scan.Lock != nil || scan.Program.Filter == nil {
		return false
	}
	costs := costModel{planner: j.Planner, firstParam: core.OuterParamBase}
	return margin*costs.of(s.Right).total() < costs.of(scan).total()
}
