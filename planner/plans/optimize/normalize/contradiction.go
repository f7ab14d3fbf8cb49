package normalize

import (
	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/planner/plans/optimize/core"
	"github.com/ssmr/ssmr/planner/plans/plan"
)

// A relation is known to be empty if its conditions contradict each other. A join that needs its rows then reads none of
// its inputs. If a relation only turns out to be empty, the join should find that out before it does expensive work.

// MaxComparedTerms is the maximum number of conditions that are compared with each other.
const MaxComparedTerms = 16

// Contradictory reports whether one of the terms restricts a column to a value, or to NULL, that fails another term.
func Contradictory(p *core.Planner, terms []expr.Expr) bool {
	return RejectsNullTest(terms, terms) || RejectsFixedValue(p, terms)
}

// RejectsFixedValue reports whether one of the terms restricts a column to a value that fails another term.
func RejectsFixedValue(p *core.Planner, terms []expr.Expr) bool {
	if len(terms) < 2 || len(terms) > MaxComparedTerms {
		return false
	}
	for _, term := range terms {
		column, c := constantComparison(term)
		if column == nil || c.Op == IsNull {
			continue
		}
		for _, other := range terms {
			if !IsSmallExpr(other) || !ReadsOnly(other, column) || expr.Same(term, other) {
				continue
			}
			if test := c.testOfValue(other); test != nil && IsRuledOut(p, test(c.Value())) {
				return true
			}
		}
	}
	return false
}

// RejectsNullTest reports whether one of the terms is "column IS NULL", and one of conds cannot then be true.
func RejectsNullTest(conds, terms []expr.Expr) bool {
	if len(conds) > MaxComparedTerms {
		return false
	}
	for _, term := range terms {
		column, c := constantComparison(term)
		if column == nil || c.Op != IsNull {
			continue
		}
		for _, cond := range conds {
			if IsSmallExpr(cond) && RejectsNulls(cond, func(c int) bool { return c == column.Index }) {
				return true
			}
		}
	}
	return false
}

// IsRuledOut reports whether cond, which may be nil, is false or NULL for this plan's parameter values.
func IsRuledOut(p *core.Planner, cond expr.Expr) bool {
	if cond == nil {
		return false
	}
	outcome := Decide(p, cond)
	return outcome == plan.IsFalse || outcome == plan.IsNull
}
