package logical

import (
	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/planner/plans/plan"
)

// SubqueryExpr is the query of an expr.Subquery. The arguments of the expr.Subquery supply first the values of
// Params and then the values of Operands.
type SubqueryExpr struct {
	Kind  plan.SubqueryKind
	Query *Select
	// Params are the values from the outer row that Query refers to.
	Params []*expr.Param
	// Test is the condition of ANY or ALL. It refers to the output of Query by position. Operands are the values
	// from the outer row that form the left side of the test.
	Test     expr.Expr
	Operands []*expr.Param
	// HasEffect means that running Query may write, lock rows or change the state of the session.
	HasEffect bool
	// Repeated means that the subquery appears in several places, so it cannot be turned into a join.
	Repeated bool
	// KeepsLast has the same meaning as in plan.Subquery.
	KeepsLast bool
}
