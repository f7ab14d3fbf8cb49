package optimize

import (
	"maps"
	"slices"

	"github.com/ssmr/ssmr/planner/plans/logical"
	"github.com/ssmr/ssmr/planner/plans/plan"
)

// draft holds all decisions of the optimizer that are not part of a stage. A trial works on a copy and discards it, together with its
// stages. The rest of the planner's state only grows, and stays valid whether or not a plan is kept.
type draft struct {
	// Estimates, if not nil, receives the estimated row count of each stage.
	Estimates map[plan.Stage]float64
	// UsesStatistics is set if a join order, a driver or one of several indexes was chosen. The plan then depends on the
	// estimates that Rows, Statistics and Peek supplied.
	UsesStatistics bool
	// SuitsOnlyPeekedValues is set if the plan would be a poor choice for typical parameter values.
	SuitsOnlyPeekedValues bool

	// joined has the subqueries whose expressions no longer exist, usually because they have become joins.
	joined      map[*logical.SubqueryExpr]bool
	shared      []plan.Stage
	sharedNames []string
	sharedIndex map[*logical.CTE]int // index in shared of each WITH query

	trialEnd         int  // the step at which the current trial stops nested trials; 0 outside a trial
	planningFallback bool // the stages are a fallback, which gets no alternative plans of its own
}

// forTrial returns a copy of d that collects estimates, and whose changes do not affect d.
func (d draft) forTrial() draft {
	d.Estimates = map[plan.Stage]float64{}
	d.joined = maps.Clone(d.joined)
	d.shared = slices.Clip(d.shared)
	d.sharedNames = slices.Clip(d.sharedNames)
	d.sharedIndex = maps.Clone(d.sharedIndex)
	return d
}

// markJoined keeps a subquery out of the plan. No expression may refer to it any more.
func (d *draft) markJoined(e *logical.SubqueryExpr) {
	if d.joined == nil {
		d.joined = map[*logical.SubqueryExpr]bool{}
	}
	d.joined[e] = true
}
