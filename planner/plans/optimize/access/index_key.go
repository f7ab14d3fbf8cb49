package access

import (
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/planner/plans/optimize/core"
	"github.com/ssmr/ssmr/planner/plans/optimize/normalize"
	"github.com/ssmr/ssmr/planner/plans/plan"
)

// lookupForParams is like LookupIn, for terms that have parameters in place of the constants of an index key, such as
// doc ->> $1 for doc ->> 'name'. The lookup's preconditions compare the parameters with those constants.
func lookupForParams(p *core.Planner, t *catalog.Table, x *catalog.Index, terms []expr.Expr) *plan.IndexLookup {
	var given []expr.Expr
	for i := range x.Keys {
		if x.Keys[i].Value == nil {
			continue
		}
		key, err := normalize.DecodeIndexExpr(x.Keys[i].Value)
		if err != nil {
			return nil
		}
		key, terms = normalize.Canonical(nil, key), slices.Clone(terms)
		for n, term := range terms {
			terms[n], err = expr.RewriteInterruptible(p.Folder.Interrupt, term, func(e expr.Expr) (expr.Expr, error) {
				with, equalities := withKeyConstants(p, e, key)
				given = append(given, equalities...)
				return with, nil
			})
			if err != nil {
				return nil
			}
		}
	}
	if given == nil {
		return nil
	}
	l := LookupIn(p, t, x, terms)
	if l != nil {
		l.Preconditions = append(l.Preconditions, given...)
	}
	return l
}

// withKeyConstants replaces the parameters in e with constants if that turns e into the canonical expression key. It also
// returns the conditions under which the result equals e. Otherwise it returns e and no conditions.
func withKeyConstants(p *core.Planner, e, key expr.Expr) (_ expr.Expr, given []expr.Expr) {
	if !expr.HasColumns(e) || !e.Type().Is(key.Type()) || expr.Size(e) > 4*expr.Size(key) {
		return e, nil
	}
	have, want := fixedParts(e), fixedParts(key)
	if len(have) != len(want) {
		return e, nil
	}
	constants := map[expr.Expr]expr.Expr{}
	for i, part := range have {
		if _, constant := part.(*expr.Const); constant {
			continue
		}
		same := identicalValues(p, part, want[i])
		if other := constants[part]; same == nil || other != nil && !expr.Equal(other, want[i]) {
			return e, nil
		}
		constants[part], given = want[i], append(given, same)
	}
	with, err := expr.Rewrite(e, func(x expr.Expr) (expr.Expr, error) {
		if c := constants[x]; c != nil {
			return c, nil
		}
		return x, nil
	})
	if err != nil || given == nil || !normalize.Equivalent(with, key) {
		return e, nil
	}
	return with, given
}

// fixedParts returns the largest subexpressions of e that read no column, from left to right.
func fixedParts(e expr.Expr) (list []expr.Expr) {
	expr.Walk(e, func(x expr.Expr) bool {
		if !expr.HasColumns(x) {
			list = append(list, x)
		}
		return expr.HasColumns(x)
	})
	return list
}

// identicalValues returns the condition that x, a parameter or a cast of one, has the value of a constant. It returns nil
// if x is anything else, or if its current value is known to differ.
func identicalValues(p *core.Planner, x, constant expr.Expr) expr.Expr {
	inner := x
	if cast, ok := x.(*expr.Cast); ok {
		inner = cast.Arg
	}
	param, isParam := inner.(*expr.Param)
	if _, isConst := constant.(*expr.Const); !isParam || param.Outer || !isConst || !x.Type().Is(constant.Type()) || x.Type().Is(datum.Char) {
		return nil
	}
	sides := []expr.Expr{x, constant}
	for i, side := range sides {
		as := datum.Text // equality would ignore the difference between 1.0 and 1.00
		if side.Type().IsOIDAlias() {
			as = datum.OID
		}
		var err error
		if sides[i], err = expr.NewCast(side, as); err != nil || expr.VolatilityOf(sides[i]) != expr.Immutable {
			return nil
		}
	}
	same, err := expr.NewOperator("=", sides[0], sides[1])
	if err != nil || isFalseNow(p, same, param) {
		return nil
	}
	return same
}

// isFalseNow reports whether the current value of param is known, and fails a condition that reads nothing else.
func isFalseNow(p *core.Planner, cond expr.Expr, param *expr.Param) bool {
	if p.Peek == nil {
		return false
	}
	value, known := p.Peek(param)
	if !known {
		return false
	}
	cond, err := expr.Rewrite(cond, func(e expr.Expr) (expr.Expr, error) {
		if e == expr.Expr(param) {
			return expr.NewConst(value, param.Typ), nil
		}
		return e, nil
	})
	if err == nil {
		cond, err = expr.Fold(cond)
	}
	return err != nil || !normalize.AlwaysTrue(cond)
}
