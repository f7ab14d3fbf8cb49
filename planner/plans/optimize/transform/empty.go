package transform

import (
	"slices"

	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/planner/plans/logical"
	"github.com/ssmr/ssmr/planner/plans/optimize/core"
	"github.com/ssmr/ssmr/planner/plans/optimize/normalize"
	"github.com/ssmr/ssmr/planner/plans/plan"
	"github.com/ssmr/ssmr/planner/plans/rule"
)

// MarkEmptyLeaves adds the condition false to each relation of n whose conditions no row can satisfy. required lists the join
// conditions that the rows of n must satisfy to have any effect.
func (j *Joins) MarkEmptyLeaves(n Node, required []expr.Expr) error {
	if !j.Planner.Rules.Enabled(rule.DetectContradiction) {
		return nil
	}
	p := j.Planner
	switch n := n.(type) {
	case *Leaf:
		if terms := exprsOf(n.Conds); normalize.Contradictory(p, terms) || contradictsOutput(p, n.Rel, terms) || normalize.RejectsNullTest(required, terms) {
			rule.DetectContradiction.Record()
			n.Conds = append(n.Conds, j.Condition(expr.NewBool(false)))
		}
	case *InnerJoin:
		required = slices.Concat(required, exprsOf(n.Conds))
		for _, item := range n.Items {
			if err := j.MarkEmptyLeaves(item, required); err != nil {
				return err
			}
		}
	case *OuterJoin:
		var left, right []expr.Expr
		if n.Kind != plan.FullJoin {
			left, right = required, exprsOf(n.On)
		}
		if err := j.MarkEmptyLeaves(n.Left, left); err != nil {
			return err
		}
		return j.MarkEmptyLeaves(n.Right, right)
	}
	return p.CheckCancelled()
}

func exprsOf(conds []normalize.Condition) []expr.Expr {
	terms := make([]expr.Expr, len(conds))
	for i, c := range conds {
		terms[i] = c.Expr
	}
	return terms
}

// contradictsOutput reports whether r is a subquery with a LIMIT whose constant output columns fail one of the terms.
// Other subqueries receive the terms and fold them.
func contradictsOutput(p *core.Planner, r logical.Relation, terms []expr.Expr) bool {
	sub, ok := r.(*logical.Subquery)
	if !ok || sub.Query.Limit == nil {
		return false
	}
	constant := func(id int) expr.Expr {
		if at := id - sub.Base; at >= 0 && at < len(sub.Query.Output) && normalize.IsDecidable(sub.Query.Output[at].Expr) {
			return sub.Query.Output[at].Expr
		}
		return nil
	}
	return slices.ContainsFunc(terms, func(term expr.Expr) bool {
		if !normalize.IsSmallExpr(term) {
			return false
		}
		x, err := Substitute(p, term, constant)
		return err == nil && normalize.IsRuledOut(p, x)
	})
}
