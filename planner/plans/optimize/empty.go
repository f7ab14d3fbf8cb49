package optimize

import (
	"slices"

	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/planner/plans/logical"
	"github.com/ssmr/ssmr/planner/plans/plan"
	"github.com/ssmr/ssmr/planner/plans/rule"
)

// A relation is known to be empty if its conditions contradict each other. A join that needs its rows then reads none of
// its inputs. If a relation only turns out to be empty, the join should find that out before it does expensive work.

// maxComparedTerms is the maximum number of conditions that are compared with each other.
const maxComparedTerms = 16

// contradictory reports whether one of the terms restricts a column to a value, or to NULL, that fails another term.
func (p *Planner) contradictory(terms []expr.Expr) bool {
	return rejectsNullTest(terms, terms) || p.rejectsFixedValue(terms)
}

// rejectsFixedValue reports whether one of the terms restricts a column to a value that fails another term.
func (p *Planner) rejectsFixedValue(terms []expr.Expr) bool {
	if len(terms) < 2 || len(terms) > maxComparedTerms {
		return false
	}
	for _, term := range terms {
		column, c := constantComparison(term)
		if column == nil || c.op == isNull {
			continue
		}
		for _, other := range terms {
			if !isSmallExpr(other) || !readsOnly(other, column) || expr.Same(term, other) {
				continue
			}
			if test := c.testOfValue(other); test != nil && p.isRuledOut(test(c.value())) {
				return true
			}
		}
	}
	return false
}

// rejectsNullTest reports whether one of the terms is "column IS NULL", and one of conds cannot then be true.
func rejectsNullTest(conds, terms []expr.Expr) bool {
	if len(conds) > maxComparedTerms {
		return false
	}
	for _, term := range terms {
		column, c := constantComparison(term)
		if column == nil || c.op != isNull {
			continue
		}
		for _, cond := range conds {
			if isSmallExpr(cond) && rejectsNulls(cond, func(c int) bool { return c == column.Index }) {
				return true
			}
		}
	}
	return false
}

// readsOnly reports whether x reads no column but the given one.
func readsOnly(x expr.Expr, column *expr.Column) bool {
	only := true
	expr.Walk(x, func(x expr.Expr) bool {
		c, ok := x.(*expr.Column)
		only = only && (!ok || c.Index == column.Index)
		return only
	})
	return only
}

// isRuledOut reports whether cond, which may be nil, is false or NULL for this plan's parameter values.
func (p *Planner) isRuledOut(cond expr.Expr) bool {
	if cond == nil {
		return false
	}
	outcome := p.decide(cond)
	return outcome == plan.IsFalse || outcome == plan.IsNull
}

// markEmptyLeaves adds the condition false to each relation of n whose conditions no row can satisfy. required lists the join
// conditions that the rows of n must satisfy to have any effect.
func (j *joinPlanner) markEmptyLeaves(n joinNode, required []expr.Expr) error {
	if !j.planner.Rules.Enabled(rule.DetectContradiction) {
		return nil
	}
	p := j.planner
	switch n := n.(type) {
	case *relationLeaf:
		if terms := exprsOf(n.conds); p.contradictory(terms) || p.contradictsOutput(n.rel, terms) || rejectsNullTest(required, terms) {
			rule.DetectContradiction.Record()
			n.conds = append(n.conds, j.condition(expr.NewBool(false)))
		}
	case *innerJoin:
		required = slices.Concat(required, exprsOf(n.conds))
		for _, item := range n.items {
			if err := j.markEmptyLeaves(item, required); err != nil {
				return err
			}
		}
	case *outerJoin:
		var left, right []expr.Expr
		if n.kind != plan.FullJoin {
			left, right = required, exprsOf(n.on)
		}
		if err := j.markEmptyLeaves(n.left, left); err != nil {
			return err
		}
		return j.markEmptyLeaves(n.right, right)
	}
	return p.checkCancelled()
}

func exprsOf(conds []condition) []expr.Expr {
	terms := make([]expr.Expr, len(conds))
	for i, c := range conds {
		terms[i] = c.Expr
	}
	return terms
}

// contradictsOutput reports whether r is a subquery with a LIMIT whose constant output columns fail one of the terms.
// Other subqueries receive the terms and fold them.
func (p *Planner) contradictsOutput(r logical.Relation, terms []expr.Expr) bool {
	sub, ok := r.(*logical.Subquery)
	if !ok || sub.Query.Limit == nil {
		return false
	}
	constant := func(id int) expr.Expr {
		if at := id - sub.Base; at >= 0 && at < len(sub.Query.Output) && isDecidable(sub.Query.Output[at].Expr) {
			return sub.Query.Output[at].Expr
		}
		return nil
	}
	return slices.ContainsFunc(terms, func(term expr.Expr) bool {
		if !isSmallExpr(term) {
			return false
		}
		x, err := p.substitute(term, constant)
		return err == nil && p.isRuledOut(x)
	})
}

// isEmpty reports whether a stage is known to return no rows.
func isEmpty(stage plan.Stage) bool {
	switch s := stage.(type) {
	case *plan.Scan:
		a := s.Access
		return !a.All && len(a.Alternatives) == 0 && a.Entries == nil && len(s.Program.Aggregates) == 0
	case *plan.Filter:
		return neverTrue(s.Cond) || isEmpty(s.Input)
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
	for f, ok := below.(*plan.Filter); ok && !neverTrue(f.Cond); f, ok = below.(*plan.Filter) {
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
	costs := costModel{planner: j.planner, firstParam: outerParamBase}
	return margin*costs.of(s.Right).total() < costs.of(scan).total()
}
