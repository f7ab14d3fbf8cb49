package search

import (
	"slices"

	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/planner/plans/optimize/core"
	"github.com/ssmr/ssmr/planner/plans/optimize/normalize"
	"github.com/ssmr/ssmr/planner/plans/optimize/transform"
	"github.com/ssmr/ssmr/planner/plans/plan"
	"github.com/ssmr/ssmr/planner/plans/rule"
)

// A UNION ALL of scans, such as the subtables of a divided table, can push work to the partitions like a single scan.

// unionBranch is a scan below a UNION ALL, with expressions over the columns of its table.
type unionBranch struct {
	scan  *plan.Scan
	exprs []expr.Expr
}

// unionBranches returns the scans whose rows s concatenates, and translates expressions over the rows of s for each of them. It
// returns nil if s does anything else, or if the partitions cannot evaluate an expression.
func unionBranches(p *core.Planner, s plan.Stage, exprs []expr.Expr) []unionBranch {
	over := func(columns []expr.Expr) (list []expr.Expr, ok bool) {
		for _, x := range exprs {
			x, _ = transform.Substitute(p, x, func(i int) expr.Expr { return columns[i] }) // later steps report a cancellation
			if x == nil || !normalize.CanPushDown(x) || expr.HasSubquery(x) {
				return nil, false
			}
			list = append(list, x)
		}
		return list, true
	}
	switch s := s.(type) {
	case *plan.SetOperation:
		if s.Op == plan.Union && s.All && s.Order == nil {
			if left, right := unionBranches(p, s.Left, exprs), unionBranches(p, s.Right, exprs); left != nil && right != nil {
				return append(left, right...)
			}
		}
	case *plan.Project:
		if below, ok := over(s.Exprs); ok && !slices.ContainsFunc(s.Exprs, isVolatile) {
			return unionBranches(p, s.Input, below)
		}
	case *plan.Scan:
		if !returnsEachRow(s) || slices.ContainsFunc(s.Program.Project, isVolatile) {
			return nil
		}
		if own, ok := over(s.Program.Project); ok {
			return []unionBranch{{s, own}}
		}
	}
	return nil
}

func isVolatile(x expr.Expr) bool { return expr.VolatilityOf(x) == expr.Volatile }

// returnsEachRow reports whether a scan only filters and projects the rows of one table.
func returnsEachRow(s *plan.Scan) bool {
	isLimited := s.Limit != nil || s.Goal != nil || s.KeyLimit != nil || s.Order != nil
	isGrouped := s.Program.Distinct || len(s.Program.Aggregates)+len(s.Program.GroupBy) > 0
	return !isLimited && !isGrouped && s.Lock == nil && s.LockedBy == nil && s.Joined == nil && s.Batch == nil
}

// partialUnion makes the scans of a UNION ALL compute partial aggregates, and returns the stage that concatenates their results.
// It returns nil if p.stage is anything else.
func (p *pipelineBuilder) partialUnion() plan.Stage {
	q := p.q
	if p.scan != nil || !mergeable(q.Aggregates) || len(q.Groups)+len(q.Aggregates) == 0 {
		return nil
	}
	inputs := slices.Clone(q.Groups)
	for _, a := range q.Aggregates {
		inputs = append(inputs, a.Exprs()...)
	}
	branches := unionBranches(p.planner, p.stage, inputs)
	if len(branches) < 2 || !p.planner.Rules.Apply(rule.PushDownUnionAggregate) {
		return nil
	}
	for _, b := range branches {
		groups, rest := slices.Clip(b.exprs[:len(q.Groups)]), b.exprs[len(q.Groups):]
		var calls []*expr.Aggregate
		for _, a := range q.Aggregates {
			n := len(a.Exprs())
			calls, rest = append(calls, a.WithExprs(slices.Clip(rest[:n]))), rest[n:]
		}
		aggregateInScan(b.scan, groups, calls)
	}
	return concatenation(branches)
}

// concatenation returns the UNION ALL of the scans, as a balanced tree.
func concatenation(branches []unionBranch) plan.Stage {
	if len(branches) == 1 {
		return branches[0].scan
	}
	half := len(branches) / 2
	return &plan.SetOperation{Op: plan.Union, All: true, Left: concatenation(branches[:half]), Right: concatenation(branches[half:])}
}
