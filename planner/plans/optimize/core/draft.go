package core

import (
	"maps"
	"slices"

	"github.com/ssmr/ssmr/planner/plans/logical"
	"github.com/ssmr/ssmr/planner/plans/plan"
)

// Draft holds all decisions of the optimizer that are not part of a stage. A trial works on a copy and discards it, together with its
// stages. The rest of the planner's state only grows, and stays valid whether or not a plan is kept.
type Draft struct {
	// Estimates, if not nil, receives the estimated row count of each stage.
	Estimates map[plan.Stage]float64
	// UsesStatistics is set if a join order, a driver or one of several indexes was chosen. The plan then depends on the
	// estimates that Rows, Statistics and Peek supplied.
	UsesStatistics bool
	// SuitsOnlyPeekedValues is set if the plan would be a poor choice for typical parameter values.
	SuitsOnlyPeekedValues bool

	// Joined has the subqueries whose expressions no longer exist, usually because they have become joins.
	Joined      map[*logical.SubqueryExpr]bool
	Shared      []plan.Stage
	SharedNames []string
	SharedIndex map[*logical.CTE]int // index in Shared of each WITH query

	TrialEnd         int  // the step at which the current trial stops nested trials; 0 outside a trial
	PlanningFallback bool // the stages are a fallback, which gets no alternative plans of its own
}

// ForTrial returns a copy of d that collects estimates, and whose changes do not affect d.
func (d Draft) ForTrial() Draft {
	d.Estimates = map[plan.Stage]float64{}
	d.Joined = maps.Clone(d.Joined)
	d.Shared = slices.Clip(d.Shared)
	d.SharedNames = slices.Clip(d.SharedNames)
	d.SharedIndex = maps.Clone(d.SharedIndex)
	return d
}

// MarkJoined keeps a subquery out of the plan. No expression may refer to it any more.
func (d *Draft) MarkJoined(e *logical.SubqueryExpr) {
	if d.Joined == nil {
		d.Joined = map[*logical.SubqueryExpr]bool{}
	}
	d.Joined[e] = true
}
