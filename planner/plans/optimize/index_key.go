package optimize

import (
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/planner/plans/plan"
)

// equivalent reports whether two expressions over a table have the same canonical form.
func equivalent(a, b expr.Expr) bool {
	if x, y := expr.Size(a), expr.Size(b); x > 2*y || y > 2*x { // casts cannot account for the difference
		return false
	}
	return expr.Equal(canonical(nil, a), canonical(nil, b))
}

// canonical returns the form in which e is compared with the expressions of an index. That form has no column names, and
// does not tell how a cast was written. Frameworks write both lower(name) and lower(name::text) for a varchar.
func canonical(stop expr.Interrupter, e expr.Expr) expr.Expr {
	out, err := expr.RewriteInterruptible(stop, e, func(e expr.Expr) (expr.Expr, error) {
		switch e := e.(type) {
		case *expr.Column:
			return expr.NewColumn(e.Index, e.Typ, ""), nil
		case *expr.Call:
			if e.Fn.Name == "date" && len(e.Args) == 1 && e.Args[0].Type().Is(datum.Timestamp) {
				return expr.NewCast(e.Args[0], datum.Date)
			}
		case *expr.Cast:
			if e.Typ.Mod >= 0 || !expr.HasColumns(e) {
				break
			}
			if e.Typ.Is(datum.Text) && e.Arg.Type().Is(datum.Varchar) {
				return e.Arg, nil
			}
			explicit := *e
			explicit.Context = expr.Explicit
			return &explicit, nil
		}
		return e, nil
	})
	if err != nil {
		return e
	}
	return out
}

// lookupForParams is like lookupIn, for terms that have parameters in place of the constants of an index key, such as
// doc ->> $1 for doc ->> 'name'. The lookup's preconditions compare the parameters with those constants.
func (p *Planner) lookupForParams(t *catalog.Table, x *catalog.Index, terms []expr.Expr) *plan.IndexLookup {
	var given []expr.Expr
	for i := range x.Keys {
		if x.Keys[i].Value == nil {
			continue
		}
		key, err := decodeIndexExpr(x.Keys[i].Value)
		if err != nil {
			return nil
		}
		key, terms = canonical(nil, key), slices.Clone(terms)
		for n, term := range terms {
			terms[n], err = expr.RewriteInterruptible(p.Folder.Interrupt, term, func(e expr.Expr) (expr.Expr, error) {
				with, equalities := p.withKeyConstants(e, key)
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
	l := p.lookupIn(t, x, terms)
	if l != nil {
		l.Preconditions = append(l.Preconditions, given...)
	}
	return l
}

// withKeyConstants replaces the parameters in e with constants if that turns e into the canonical expression key. It also
// returns the conditions under which the result equals e. Otherwise it returns e and no conditions.
func (p *Planner) withKeyConstants(e, key expr.Expr) (_ expr.Expr, given []expr.Expr) {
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
		same := p.identicalValues(part, want[i])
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
	if err != nil || given == nil || !equivalent(with, key) {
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
func (p *Planner) identicalValues(x, constant expr.Expr) expr.Expr {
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
	if err != nil || p.isFalseNow(same, param) {
		return nil
	}
	return same
}

// isFalseNow reports whether the current value of param is known, and fails a condition that reads nothing else.
func (p *Planner) isFalseNow(cond expr.Expr, param *expr.Param) bool {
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
	return err != nil || !alwaysTrue(cond)
}
