package logical

import (
	"github.com/ssmr/ssmr/internal/expr"
	"github.com/ssmr/ssmr/planner/plan"
)

// Expression is the query behind an expr.Subquery. The first arguments of that are the
// values of Query's parameters, those behind them of the Operands.
type Expression struct {
	Kind  plan.SubqueryKind
	Query *Select
	// Params are what Query knows of the row that the expression is over.
	Params []*expr.Param
	// Test is the condition of ANY and ALL, over the output of Query by position. Operands are
	// what it knows of the row outside: the left side.
	Test     expr.Expr
	Operands []*expr.Param
	// Repeated says that it stands in several places, so that no join can take its place.
	Repeated bool
	// KeepsLast is as in plan.Subquery.
	KeepsLast bool
	// Joined says that the optimizer has made a join of it: there is no such expression any more.
	Joined bool
}
