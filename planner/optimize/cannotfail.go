package optimize

import (
	"slices"

	"github.com/ssmr/ssmr/internal/datum"
	"github.com/ssmr/ssmr/internal/expr"
	"github.com/ssmr/ssmr/planner/logical"
	"github.com/ssmr/ssmr/planner/plan"
)

// A join evaluates expressions for rows that the statement does not ask for, as those of no other row, or those that CASE
// keeps them from. These must not fail.

// selects reports whether the conditions of a query that knows rows outside by some parameters cannot fail.
func (p *Planner) selects(q *logical.Select, outer []*expr.Param) bool {
	return (q.Where == nil || p.cannotFail(q.Where, outer)) && p.relates(q.From, outer)
}

func (p *Planner) relates(r logical.Relation, outer []*expr.Param) bool {
	join, ok := r.(*logical.Join)
	return !ok || (join.On == nil || p.cannotFail(join.On, outer)) && p.relates(join.Left, outer) && p.relates(join.Right, outer)
}

// cannotFail reports whether an expression has a value for every row. What is the same for all rows may fail.
func (p *Planner) cannotFail(x expr.Expr, outer []*expr.Param) bool {
	ok := true
	expr.Walk(x, func(x expr.Expr) bool {
		total := false
		switch x := x.(type) {
		case *expr.Column, *expr.Const, *expr.Param, *expr.Coalesce, *expr.Case, *expr.CaseTest, *expr.NullIf, *expr.MinMax,
			*expr.And, *expr.Or, *expr.Not, *expr.IsNull, *expr.BoolTest, *expr.IsDistinct, *expr.In, *expr.Between:
			total = true
		case *expr.AnyAll:
			total = compares(x.Op, x.Left)
		case *expr.Call:
			total = isTotal(x, func(x expr.Expr) bool { return !expr.HasColumns(x) && !mentions(x, outer) })
		case *expr.Cast: // what is done without being asked for only makes a value wider
			total = x.Typ.Mod < 0 && (x.Context == expr.Implicit || x.Typ.IsString() || x.Typ.IsDateTime() && x.Arg.Type().IsDateTime())
		case *expr.Subquery:
			e := p.expressions[x.Number]
			total = len(x.Args) == 0 || e.Kind != plan.ScalarSubquery && innerOnly(e.Query.From) && p.selects(e.Query, outer)
		}
		if !total && (expr.HasColumns(x) || mentions(x, outer)) {
			ok = false
		}
		return ok && total
	})
	return ok
}

// guardsFirst orders the terms of a condition: those that cannot fail, then the others by what they cost. SQL promises no order, but
// PostgreSQL takes the cheap ones first, and applications rely on it: value::numeric = 5 AND field = 2.
func (p *Planner) guardsFirst(terms []expr.Expr) []expr.Expr {
	if len(terms) < 2 {
		return terms
	}
	byCost := make([][]expr.Expr, mostCalls+1)
	for _, x := range terms {
		cost := mostCalls
		switch {
		case p.alive() != nil || expr.HasSubquery(x):
		case p.cannotFail(x, nil):
			cost = 0
		default:
			cost = calls(x)
		}
		byCost[cost] = append(byCost[cost], x)
	}
	return slices.Concat(byCost...)
}

// mostCalls is the cost from which on terms stay in their order.
const mostCalls = 16

// calls counts the functions that PostgreSQL calls for an expression, up to mostCalls. A cast by way of text takes two.
func calls(x expr.Expr) (n int) {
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
		return n < mostCalls && expr.HasColumns(x)
	})
	return min(n, mostCalls)
}

// isTotal reports whether a call has a value for all arguments. same tells which of them are the same for all rows.
func isTotal(x *expr.Call, same func(expr.Expr) bool) bool {
	switch x.Op {
	case "":
	case "+", "-", "*":
		return x.Type().Is(datum.Numeric)
	case "~~", "!~~", "~~*", "!~~*", "~", "!~", "~*", "!~*", "/", "%": // a pattern, or what it is divided by
		return len(x.Args) == 2 && same(x.Args[1])
	case "||":
		return x.Type().IsString() || x.Type().Is(datum.JSONB)
	case "->", "->>", "@>", "<@", "&&", "?":
		return true
	default:
		return compares(x.Op, x.Args[0])
	}
	switch x.Fn.Name {
	case "lower", "upper", "length", "json_build_array", "jsonb_build_array", "row_to_json", "to_json", "to_jsonb":
		return true
	case "json_build_object", "jsonb_build_object": // no key may be NULL
		for i := 0; i < len(x.Args); i += 2 {
			if c, ok := x.Args[i].(*expr.Const); !ok || c.Value.IsNull() {
				return false
			}
		}
		return len(x.Args)%2 == 0
	}
	return false
}

// compares reports whether an operator compares values of which any two can be compared. Those of records may have other types.
func compares(op string, left expr.Expr) bool {
	return slices.Contains([]string{"=", "<>", "<", "<=", ">", ">="}, op) && !left.Type().Is(datum.Record)
}
