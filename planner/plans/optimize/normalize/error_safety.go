package normalize

import (
	"slices"

	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/planner/plans/logical"
	"github.com/ssmr/ssmr/planner/plans/optimize/core"
	"github.com/ssmr/ssmr/planner/plans/plan"
)

// A subquery that is turned into a join may evaluate expressions on rows that the original statement would never
// reach, such as rows that match no outer row or rows that a CASE guards. The transformation is valid only if those
// expressions cannot fail.

// ConditionsCannotFail reports whether the WHERE and join conditions of q cannot fail. outer holds the parameters
// through which q refers to the outer row.
func ConditionsCannotFail(p *core.Planner, q *logical.Select, outer []*expr.Param) bool {
	return (q.Where == nil || CannotFail(p, q.Where, outer)) && joinsCannotFail(p, q.From, outer)
}

func joinsCannotFail(p *core.Planner, r logical.Relation, outer []*expr.Param) bool {
	join, ok := r.(*logical.Join)
	return !ok || (join.On == nil || CannotFail(p, join.On, outer)) && joinsCannotFail(p, join.Left, outer) && joinsCannotFail(p, join.Right, outer)
}

// CannotFail reports whether no row can cause an error in x. It ignores subexpressions that are the same for all
// rows, because their errors do not depend on which rows are evaluated.
func CannotFail(p *core.Planner, x expr.Expr, outer []*expr.Param) bool {
	ok := true
	expr.Walk(x, func(x expr.Expr) bool {
		total := false
		switch x := x.(type) {
		case *expr.Column, *expr.Const, *expr.Param, *expr.Coalesce, *expr.Case, *expr.CaseTest, *expr.NullIf, *expr.MinMax,
			*expr.And, *expr.Or, *expr.Not, *expr.IsNull, *expr.BoolTest, *expr.IsDistinct, *expr.In, *expr.Between:
			total = true
		case *expr.AnyAll:
			total = IsSafeComparison(x.Op, x.Left)
		case *expr.Call:
			total = callCannotFail(x, func(x expr.Expr) bool { return !expr.HasColumns(x) && !UsesParams(x, outer) })
		case *expr.Cast: // an implicit cast only widens a value
			total = x.Typ.Mod < 0 && (x.Context == expr.Implicit || x.Typ.IsString() || x.Typ.IsDateTime() && x.Arg.Type().IsDateTime())
		case *expr.Subquery:
			e := p.Subqueries[x.Number]
			total = len(x.Args) == 0 || e.Kind != plan.ScalarSubquery && InnerOnly(e.Query.From) && ConditionsCannotFail(p, e.Query, outer)
		}
		if !total && (callsRoutineByRow(x) || expr.HasColumns(x) || UsesParams(x, outer)) {
			ok = false
		}
		return ok && total
	})
	return ok
}

// callsRoutineByRow reports whether x has a call of a user-defined function that keeps it from being pushed down.
func callsRoutineByRow(x expr.Expr) bool { return expr.HasRoutine(x) && expr.NeedsSessionByRow(x) }

// MayFailOrChange reports whether it could matter for which rows x is evaluated. x may be nil.
func MayFailOrChange(p *core.Planner, x expr.Expr) bool {
	return x != nil && (ExprMayChange(p, x) || !CannotFail(p, x, nil))
}

// OrderTermsByCost sorts the terms of a conjunction: first the terms that cannot fail, then the rest by cost. SQL
// guarantees no order, but PostgreSQL evaluates cheap terms first, and applications rely on that, as in
// value::numeric = 5 AND field = 2.
func OrderTermsByCost(p *core.Planner, terms []expr.Expr) []expr.Expr {
	if len(terms) < 2 {
		return terms
	}
	byCost := make([][]expr.Expr, maxTermCost+1)
	for _, x := range terms {
		cost := maxTermCost
		switch {
		case p.CheckCancelled() != nil || runsSubqueryByRow(x) || expr.HasOnDemandSubquery(x) || callsRoutineByRow(x):
		case CannotFail(p, x, nil):
			cost = 0
		default:
			cost = countCalls(x)
		}
		byCost[cost] = append(byCost[cost], x)
	}
	return slices.Concat(byCost...)
}

// runsSubqueryByRow reports whether x has a subquery that takes values from the row. Any other subquery is computed once, and then
// costs as little as a constant.
func runsSubqueryByRow(x expr.Expr) bool {
	return expr.AnySubquery(x, func(s *expr.Subquery) bool { return len(s.Args) > 0 })
}

// maxTermCost caps the cost of a term. Terms that reach it keep their original order.
const maxTermCost = 16

// countCalls counts the function calls that PostgreSQL would make for an expression, up to maxTermCost. A cast
// through text counts as two.
func countCalls(x expr.Expr) (n int) {
	expr.Walk(x, func(x expr.Expr) bool {
		switch x := x.(type) {
		case *expr.Call, *expr.In, *expr.AnyAll, *expr.IsDistinct, *expr.NullIf:
			n++
		case *expr.Between:
			n += 2
		case *expr.Cast:
			if from, to := x.Arg.Type().IsString(), x.Typ.IsString(); from != to {
				n += 2
			} else if !from && x.Context != expr.Implicit {
				n++
			}
		}
		return n < maxTermCost && expr.HasColumns(x)
	})
	return min(n, maxTermCost)
}

// callCannotFail reports whether a call succeeds for all argument values. The callback reports whether an argument
// has the same value for all rows.
func callCannotFail(x *expr.Call, same func(expr.Expr) bool) bool {
	if x.Fn.Extension != "" && slices.ContainsFunc(x.Args, func(a expr.Expr) bool { return a.Type().IsArray() }) {
		return false // ltree rejects NULL elements
	}
	switch x.Op {
	case "":
	case "+", "-", "*":
		return x.Type().Is(datum.Numeric)
	case "~~", "!~~", "~~*", "!~~*", "~", "!~", "~*", "!~*", "/", "%": // safe if the pattern or divisor is constant
		return len(x.Args) == 2 && same(x.Args[1])
	case "||":
		return x.Type().IsString() || x.Type().Is(datum.JSONB)
	case "->", "->>", "@>", "<@", "&&", "?":
		return true
	default:
		return IsSafeComparison(x.Op, x.Args[0])
	}
	switch x.Fn.Name {
	case "lower", "upper", "length", "json_build_array", "jsonb_build_array", "row_to_json", "to_json", "to_jsonb":
		return true
	case "json_build_object", "jsonb_build_object": // fails on a NULL key
		for i := 0; i < len(x.Args); i += 2 {
			if c, ok := x.Args[i].(*expr.Const); !ok || c.Value.IsNull() {
				return false
			}
		}
		return len(x.Args)%2 == 0
	}
	return false
}

// IsSafeComparison reports whether op is a comparison that succeeds for any two values. Comparing records can fail,
// because their field types may differ.
func IsSafeComparison(op string, left expr.Expr) bool {
	return slices.Contains([]string{"=", "<>", "<", "<=", ">", ">="}, op) && left.Type().Kind() != datum.KindRecord
}
