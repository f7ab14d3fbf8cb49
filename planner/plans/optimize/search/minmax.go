package search

import (
	"slices"

	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/planner/plans/logical"
	"github.com/ssmr/ssmr/planner/plans/optimize/access"
	"github.com/ssmr/ssmr/planner/plans/optimize/core"
	"github.com/ssmr/ssmr/planner/plans/optimize/normalize"
	"github.com/ssmr/ssmr/planner/plans/optimize/transform"
	"github.com/ssmr/ssmr/planner/plans/plan"
	"github.com/ssmr/ssmr/planner/plans/rule"
)

// minMaxByIndex makes the scan find the first non-NULL value in the given order through an index. It returns false
// if no index provides that order.
func (p *pipelineBuilder) minMaxByIndex(value expr.Expr, order []command.SortKey) bool {
	s := p.scan
	exists, err := expr.NewIsNull(value, true)
	if err != nil || !access.ReadsWholeGroups(s.Access) {
		return false
	}
	order[0].NullsFirst = order[0].Descending // NULLs are filtered out
	a, was := s.Access, *s.Access
	if a.Lookup == nil && a.All {
		a.Lookup = access.FindLookup(p.planner, a, []expr.Expr{exists})
	}
	a.Conditions = append(slices.Clip(a.Conditions), exists)
	access.OrderLookup(p.planner, s, order, 1)
	if a.Lookup == nil || a.Lookup.Presorted == 0 {
		*a = was
		return false
	}
	if s.Program.Filter != nil {
		exists, err = expr.NewAnd(s.Program.Filter, exists)
	}
	s.Program.Filter = exists
	return err == nil
}

// optimizeMinMax turns a query for only the min or max of a key column into a read of one row at that end of the
// key range. It reports whether it did so.
func (p *pipelineBuilder) optimizeMinMax(stage *plan.Aggregate) bool {
	s := p.scan
	if len(stage.Groups) > 0 || stage.Sets != nil || len(stage.Aggregates) != 1 || s.Access.IsPointLookup() || s.Access.Entries != nil {
		return false
	}
	a := stage.Aggregates[0]
	if !transform.IsMinOrMax(a) || !p.planner.Rules.Enabled(rule.MinMax) {
		return false
	}
	order := []command.SortKey{{Descending: a.Fn.Name == "max"}}
	s.Program.Project = a.Args
	reverse, ok := access.MatchesKeyOrder(s, order)
	if !ok && s.Access.All && access.StartsWithKey(s, order) {
		reverse = order[0].Descending
	} else if !ok && !p.minMaxByIndex(a.Args[0], order) {
		s.Program.Project = nil
		return false
	}
	s.Program.OrderBy, s.Program.KeyOrder, s.Reverse, s.Order = order, ok, reverse, order
	s.Limit = &plan.Limit{Count: normalize.OneRow()}
	s.Columns = 1
	rule.MinMax.Record()
	stage.Aggregates = []*expr.Aggregate{a.WithExprs([]expr.Expr{expr.NewColumn(0, a.Args[0].Type(), expr.ColumnLabel(a.Args[0]))})}
	return true
}

// maxMinMaxAggregates is the maximum number of min and max aggregates in a query that are each answered by a
// single-row read.
const maxMinMaxAggregates = 8

// planMultiMinMax plans a query with several min and max aggregates over key columns. Each is read separately, and
// the results are joined into one row. It returns nil if optimizeMinMax cannot handle one of them.
func planMultiMinMax(p *core.Planner, q *logical.Select, t *logical.Table, where expr.Expr) (row plan.Stage, err error) {
	if len(q.Aggregates) < 2 || len(q.Aggregates) > maxMinMaxAggregates {
		return nil, nil
	}
	for _, a := range q.Aggregates {
		if !transform.IsMinOrMax(a) {
			return nil, nil
		}
	}
	for _, a := range q.Aggregates {
		scan, err := scan(p, t, where)
		if err != nil {
			return nil, err
		}
		one := &plan.Aggregate{Input: scan, Groups: q.Groups, Sets: q.Sets, Aggregates: []*expr.Aggregate{a}}
		if line := (&pipelineBuilder{planner: p, q: q, scan: scan}); !line.optimizeMinMax(one) {
			return nil, nil
		}
		if row == nil {
			row = one
		} else {
			row = &plan.Join{Kind: plan.InnerJoin, Left: row, Right: one}
		}
	}
	return row, nil
}
