package estimate

import (
	"slices"

	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/planner/plans/optimize/core"
	"github.com/ssmr/ssmr/planner/plans/optimize/normalize"
)

// MemoKey encodes terms. It renumbers their outer parameters, because each trial creates new ones. ok is false if the terms
// are too large.
func MemoKey(terms []expr.Expr) (key string, ok bool) {
	if len(terms) > core.MaxMemoTerms {
		return "", false
	}
	var outer []int
	renumber := func(x expr.Expr) (expr.Expr, error) {
		param, ok := x.(*expr.Param)
		if !ok || !param.Outer {
			return x, nil
		}
		if !slices.Contains(outer, param.Index) {
			outer = append(outer, param.Index)
		}
		return expr.NewParam(core.OuterParamBase+slices.Index(outer, param.Index), param.Typ), nil
	}
	encoded := make([]byte, 0, 512)
	for _, x := range terms {
		if expr.Size(x) > normalize.MaxAssumptionSize || hasLargeConstant(x) {
			return "", false
		}
		if normalize.HasOuterParam(x) {
			var err error
			if x, err = expr.Rewrite(x, renumber); err != nil {
				return "", false
			}
		}
		if encoded = expr.Append(encoded, x); len(encoded) > core.MaxMemoKeyBytes {
			return "", false
		}
	}
	return string(encoded), true
}

func hasLargeConstant(x expr.Expr) (found bool) {
	expr.Walk(x, func(x expr.Expr) bool {
		c, ok := x.(*expr.Const)
		found = found || ok && c.Value.MemoryBytes() > core.MaxMemoKeyBytes
		return !found
	})
	return found
}
