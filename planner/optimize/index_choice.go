package optimize

import (
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/internal/sql/index"
	"github.com/ssmr/ssmr/planner/plan"
)

// indexCovers is like predicateImplied, but decides the conditions on parameters if their values are known.
func (p *Planner) indexCovers(x *catalog.Index, terms []expr.Expr) (given []expr.Expr, ok bool) {
	if given, ok = p.predicateImplied(x, terms); !ok {
		return nil, false
	}
	given = slices.DeleteFunc(given, func(cond expr.Expr) bool {
		outcome := p.decide(cond)
		ok = ok && (outcome == plan.IsTrue || outcome == plan.Undecided)
		return outcome == plan.IsTrue
	})
	return given, ok
}

// valueImplies handles the cases of implies in which term compares a column with a value, and c is any condition on
// that column alone. It returns the condition that the value must satisfy, or nil.
func valueImplies(term, c expr.Expr) expr.Expr {
	call, ok := term.(*expr.Call)
	if !ok || len(call.Args) != 2 {
		return nil
	}
	op, column, value := call.Op, underlyingColumn(call.Args[0]), call.Args[1]
	if column == nil {
		op, column, value = commuteOperator(op), underlyingColumn(call.Args[1]), call.Args[0]
	}
	if column == nil || !isRuntimeConstant(value) || expr.HasSubquery(value) || !plan.Comparable(column.Typ, value.Type()) || !comparesOnly(c, column, op) {
		return nil
	}
	value, err := expr.Coerce(value, column.Typ.WithMod(-1), expr.Assignment)
	if err != nil {
		return nil
	}
	given, err := expr.Rewrite(c, func(x expr.Expr) (expr.Expr, error) {
		if _, ok := x.(*expr.Column); ok {
			return value, nil
		}
		return x, nil
	})
	if err != nil {
		return nil
	}
	return given
}

// comparesOnly reports whether c reads only the given column, and holds for all values that satisfy "column op v" if it
// holds for v.
func comparesOnly(c expr.Expr, column *expr.Column, op string) bool {
	read := map[int]bool{}
	if expr.Columns(c, read); len(read) != 1 || !read[column.Index] {
		return false
	}
	if op == "=" {
		return index.Exact(column.Typ) || respectsEquality(c)
	}
	bounded, side := boundedColumn(c)
	if side == 0 || bounded != column.Index || underlyingColumn(c.(*expr.Call).Args[0]) == nil {
		return false
	}
	return side == lowerSide && (op == ">" || op == ">=") || side == upperSide && (op == "<" || op == "<=")
}
