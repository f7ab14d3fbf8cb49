package normalize

import (
	"slices"

	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/planner/plans/optimize/core"
)

// Conjuncts returns the terms of a conjunction.
func Conjuncts(e expr.Expr) []expr.Expr {
	if and, ok := e.(*expr.And); ok {
		return and.Args
	}
	return []expr.Expr{e}
}

// FoldedConjuncts folds e and splits it into its AND terms. It returns nil if e is nil or always true.
func FoldedConjuncts(p *core.Planner, e expr.Expr) ([]expr.Expr, error) {
	if e == nil {
		return nil, nil
	}
	e, err := SimplifyCondition(p, e)
	if err != nil || AlwaysTrue(e) {
		return nil, err
	}
	return Conjuncts(e), nil
}

// AlwaysTrue reports whether e is the constant true.
func AlwaysTrue(e expr.Expr) bool {
	c, ok := e.(*expr.Const)
	return ok && c.Value.Bool()
}

// NeverTrue reports whether e is the constant false or NULL.
func NeverTrue(e expr.Expr) bool {
	c, ok := e.(*expr.Const)
	return ok && (c.Value.IsNull() || !c.Value.Bool())
}

// MaxOrBranches limits both the lookups that replace one OR and the number of ORs tried per condition. Each OR is
// tried together with all the other terms.
const MaxOrBranches = 16

// AllOf returns the conjunction of conds, or nil if conds is empty.
func AllOf(p *core.Planner, conds []Condition) (expr.Expr, error) {
	if len(conds) == 0 {
		return nil, nil
	}
	list := make([]expr.Expr, len(conds))
	for i, c := range slices.SortedStableFunc(slices.Values(conds), func(a, b Condition) int { return a.Rank - b.Rank }) {
		list[i] = c.Expr
	}
	return expr.NewAndInterruptible(p.Folder.Interrupt, OrderTermsByCost(p, list))
}

// ContainsCondition reports whether one of conds is x.
func ContainsCondition(conds []Condition, x expr.Expr) bool {
	for _, c := range conds {
		if expr.Same(c.Expr, x) {
			return true
		}
	}
	return false
}

// Condition is a predicate together with the relations whose columns it uses.
type Condition struct {
	expr.Expr
	Relations RelationSet
	// Rank is the condition's position in evaluation order. Conditions of ON clauses and of subqueries in FROM come
	// before those of the enclosing query.
	Rank int
}
