package normalize

import (
	"context"
	"slices"

	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/planner/plans/optimize/core"
)

// Conditions of queries and predicates of indexes have one normal form, so that no later step depends on their spelling. It is a
// tree of AND and OR, whose leaves are comparisons (see comparison) wherever possible:
//
//	NOT (a > 1 AND b IS NULL)               a <= 1 OR b IS NOT NULL
//	x = true, x <> false, x IS TRUE         x
//	x = false, x <> true, x IS FALSE        NOT x
//	flag IS NOT TRUE                        NOT flag OR flag IS NULL
//	a = 1 OR a = 2, a = ANY (ARRAY[1, 2])   a IN (1, 2)
//	a IN (1)                                a = 1
//	1 IN (a, b)                             1 = a OR 1 = b
//	f(a) BETWEEN 1 AND 2                    f(a) >= 1 AND f(a) <= 2
//	(f(a), b) IN ((1, 2), (3, 4))           f(a) = 1 AND b = 2 OR f(a) = 3 AND b = 4

// maxExpandedArray is the length of the longest constant array that becomes a list.
const maxExpandedArray = 100

// FoldAndNormalize folds the constants of a condition and returns its normal form.
func FoldAndNormalize(p *core.Planner, x expr.Expr) (expr.Expr, error) {
	x, err := p.Folder.Fold(x)
	if err != nil {
		return nil, err
	}
	return normalize(p, x)
}

// normalize returns the normal form of a condition whose constants are folded. The result is true for the same rows as x, but
// may be false where x is NULL, and the reverse.
func normalize(p *core.Planner, x expr.Expr) (expr.Expr, error) {
	switch arg, want, ok := truthTest(x); {
	case ok && want:
		return normalize(p, arg)
	case ok:
		return normalizeNot(p, arg, x)
	}
	switch x := x.(type) {
	case *expr.And:
		return mapTerms(p, x, x.Args, func(x expr.Expr) (expr.Expr, error) { return normalize(p, x) }, expr.NewAndInterruptible)
	case *expr.Or:
		or, err := mapTerms(p, x, x.Args, func(x expr.Expr) (expr.Expr, error) { return normalize(p, x) }, expr.NewOrInterruptible)
		if err != nil {
			return nil, err
		}
		return mergeEqualities(p, or)
	case *expr.BoolTest:
		return normalizeNullableTest(x)
	case *expr.AnyAll:
		if list := arrayAsList(p, x); list != nil {
			return normalize(p, list)
		}
	case *expr.In:
		return expandList(x)
	case *expr.Between:
		return expandBetween(x)
	case *expr.RowIn:
		return expandRowList(p, x)
	}
	return x, nil
}

// truthTest reports whether x is true exactly if another condition, arg, has the value want.
func truthTest(x expr.Expr) (arg expr.Expr, want, ok bool) {
	switch x := x.(type) {
	case *expr.Not:
		return x.Arg, false, true
	case *expr.BoolTest:
		return x.Arg, x.Truth == expr.IsTrue, !x.Not && x.Truth != expr.IsUnknown
	case *expr.Call:
		if len(x.Args) != 2 || x.Op != "=" && x.Op != "<>" {
			break
		}
		for i, side := range x.Args {
			if c, ok := side.(*expr.Const); ok && c.Value.Kind() == datum.KindBool && x.Args[1-i].Type().Is(datum.Bool) {
				return x.Args[1-i], c.Value.Bool() == (x.Op == "="), true
			}
		}
	}
	return nil, false, false
}

// normalizeNot returns the normal form of NOT x, which was written as original.
func normalizeNot(p *core.Planner, x, original expr.Expr) (expr.Expr, error) {
	if !expr.HasSubquery(x) && expr.HasColumns(x) {
		opposite, err := negate(p, x)
		if err != nil {
			return nil, err
		}
		if opposite != nil {
			return normalize(p, opposite)
		}
	}
	if _, ok := original.(*expr.Not); ok {
		return original, nil
	}
	return expr.NewNot(x)
}

// negate returns an expression with the value of NOT x in which the NOT is absorbed or moved one level inward. It returns nil if
// there is none.
func negate(p *core.Planner, x expr.Expr) (expr.Expr, error) {
	switch x := x.(type) {
	case *expr.And:
		return mapTerms(p, x, x.Args, expr.NewNot, expr.NewOrInterruptible)
	case *expr.Or:
		return mapTerms(p, x, x.Args, expr.NewNot, expr.NewAndInterruptible)
	case *expr.Not:
		return x.Arg, nil
	case *expr.BoolTest:
		return expr.NewBoolTest(x.Arg, x.Truth, !x.Not)
	case *expr.IsNull:
		if x.Arg.Type().Kind() != datum.KindRecord { // a record may be neither NULL nor NOT NULL
			return expr.NewIsNull(x.Arg, !x.Not)
		}
	case *expr.In:
		return membership(p, x.Left, x.List, !x.Not), nil
	case *expr.AnyAll:
		if IsSafeComparison(x.Op, x.Left) {
			if opposite, err := expr.NewAnyAll(x.Left, negatedOperators[x.Op], x.Array, !x.All); err == nil {
				return opposite, nil
			}
		}
	case *expr.Call:
		if len(x.Args) == 2 && IsSafeComparison(x.Op, x.Args[0]) && !expr.HasRoutine(x) {
			if opposite, err := expr.NewOperator(negatedOperators[x.Op], x.Args[0], x.Args[1]); err == nil {
				return opposite, nil
			}
		}
	}
	return nil, nil
}

// normalizeNullableTest handles the tests of a boolean column that do not reject NULL, or test only for it.
func normalizeNullableTest(x *expr.BoolTest) (expr.Expr, error) {
	flag := x.Arg
	if _, ok := flag.(*expr.Column); !ok {
		return x, nil
	}
	null, err := expr.NewIsNull(flag, x.Truth == expr.IsUnknown && x.Not)
	if err != nil || x.Truth == expr.IsUnknown {
		return null, err
	}
	if x.Truth == expr.IsTrue {
		if flag, err = expr.NewNot(flag); err != nil {
			return nil, err
		}
	}
	return expr.NewOr(flag, null)
}

// membership returns operand [NOT] IN (values), for an operand and values that an equality has already coerced. It returns nil
// if the list would compare them as other types.
func membership(p *core.Planner, operand expr.Expr, values []expr.Expr, not bool) expr.Expr {
	t := operand.Type()
	if t.IsArray() || t.Kind() == datum.KindRecord || t.Is(datum.TID) {
		return nil
	}
	ctx, ok := p.Folder.Interrupt.(context.Context)
	if !ok {
		ctx = context.Background()
	}
	x, _ := expr.NewIn(ctx, operand, values, not) // if cancelled, the next planning step fails
	in, ok := x.(*expr.In)
	if !ok || in.Left != operand {
		return nil
	}
	if was, is := values[0].Type(), in.List[0].Type(); !is.Is(was) && !(is.IsInteger() && was.IsInteger()) {
		return nil
	}
	return in
}

// arrayAsList returns = ANY or <> ALL as a list if the elements of the array are visible, and otherwise nil.
func arrayAsList(p *core.Planner, x *expr.AnyAll) expr.Expr {
	elem, ok := x.Array.Type().Elem()
	if !ok || x.Op != choose(x.All, "<>", "=") || !expr.HasColumns(x) {
		return nil
	}
	array := x.Array
	if cast, ok := array.(*expr.Cast); ok {
		if from, ok := cast.Arg.Type().Elem(); ok && cast.Typ.Mod < 0 && KeepsOrder(from, elem) {
			array = cast.Arg
		}
	}
	var values []expr.Expr
	switch array := array.(type) {
	case *expr.Const:
		if array == x.Array && !array.Value.IsNull() && len(array.Value.Array().Elems) <= maxExpandedArray {
			for _, v := range array.Value.Array().Elems {
				values = append(values, expr.NewConst(v, elem))
			}
		}
	case *expr.ArrayExpr:
		for _, v := range array.Elems {
			if v.Type().IsArray() || expr.VolatilityOf(v) == expr.Volatile || p.CheckCancelled() != nil {
				return nil
			}
			v, err := expr.Coerce(v, elem.WithMod(-1), expr.Implicit)
			if err != nil {
				return nil
			}
			values = append(values, v)
		}
	}
	if len(values) == 0 {
		return nil
	}
	return membership(p, x.Left, values, x.All)
}

// expandList turns a list into comparisons if it has one element, or if it refers to columns, whose indexes can then be used.
func expandList(x *expr.In) (expr.Expr, error) {
	ofColumns := !x.Not && len(x.List) <= MaxFactoredArgs && slices.ContainsFunc(x.List, expr.HasColumns) && expr.IsCopyable(x.Left)
	if !ofColumns && (len(x.List) > 1 || !IsSafeComparison("=", x.Left)) {
		return x, nil
	}
	terms := make([]expr.Expr, len(x.List))
	for i, element := range x.List {
		term, err := expr.NewOperator("=", x.Left, element)
		if call, ok := term.(*expr.Call); err != nil || !ok || call.Fn != x.Eq {
			return x, nil
		}
		if x.Not {
			if term, err = expr.NewOperator("<>", x.Left, element); err != nil {
				return x, nil
			}
		}
		terms[i] = term
	}
	return expr.NewOr(terms...)
}

// isRepeatableOperand reports whether x may be evaluated several times instead of once.
func isRepeatableOperand(x expr.Expr) bool {
	return expr.HasColumns(x) && IsSmallExpr(x) && expr.VolatilityOf(x) != expr.Volatile && !expr.HasRoutine(x)
}

func expandBetween(x *expr.Between) (expr.Expr, error) {
	if x.Not || x.Symmetric || !isRepeatableOperand(x.Arg) {
		return x, nil
	}
	above, err := expr.NewOperator(">=", x.Arg, x.Low)
	if err != nil {
		return nil, err
	}
	below, err := expr.NewOperator("<=", x.Arg, x.High)
	if err != nil {
		return nil, err
	}
	return expr.NewAnd(above, below)
}

func expandRowList(p *core.Planner, x *expr.RowIn) (expr.Expr, error) {
	const maxItems = 4096 // each repeats an operand
	if x.Not || len(x.Items) > maxItems || slices.ContainsFunc(x.Left, func(x expr.Expr) bool { return !isRepeatableOperand(x) }) {
		return x, nil
	}
	var branches []expr.Expr
	for row := range slices.Chunk(x.Items, len(x.Left)) {
		branch, err := expr.NewRowCompare("=", x.Left, row)
		if err != nil {
			return nil, err
		}
		branches = append(branches, branch)
	}
	return expr.NewOrInterruptible(p.Folder.Interrupt, branches)
}

// equalityGroup collects the branches of an OR that compare one operand with values of one type.
type equalityGroup struct {
	operand  expr.Expr
	values   []expr.Expr
	branches []int
}

// mergeEqualities replaces the branches of an OR that equate the same operand with values by one list.
func mergeEqualities(p *core.Planner, x expr.Expr) (expr.Expr, error) {
	or, ok := x.(*expr.Or)
	if !ok {
		return x, nil
	}
	var groups []equalityGroup
	for i, branch := range or.Args {
		if err := p.CheckCancelled(); err != nil {
			return nil, err
		}
		c, ok := AsComparison(branch)
		if !ok || c.Op != "=" || c.Array != nil || !isRepeatableOperand(c.Operand) || slices.ContainsFunc(c.Values, isUnmovableValue) {
			continue
		}
		at := slices.IndexFunc(groups, func(g equalityGroup) bool {
			a, b := g.values[0].Type(), c.ValueType()
			return (a.Is(b) || a.IsInteger() && b.IsInteger()) && expr.Same(g.operand, c.Operand)
		})
		if at < 0 && len(groups) < MaxOrBranches {
			at, groups = len(groups), append(groups, equalityGroup{operand: c.Operand})
		}
		if at >= 0 {
			groups[at].values = append(groups[at].values, c.Values...)
			groups[at].branches = append(groups[at].branches, i)
		}
	}
	var merged []expr.Expr
	for _, g := range groups {
		if len(g.branches) < 2 {
			continue
		}
		list := membership(p, g.operand, g.values, false)
		if list == nil {
			continue
		}
		if merged == nil {
			merged = slices.Clone(or.Args)
		}
		for _, i := range g.branches {
			merged[i] = nil
		}
		merged[g.branches[0]] = list
	}
	if merged == nil {
		return x, nil
	}
	return expr.NewOrInterruptible(p.Folder.Interrupt, slices.DeleteFunc(merged, func(x expr.Expr) bool { return x == nil }))
}

// isUnmovableValue reports whether x must stay in its branch of an OR. An earlier branch may guard it against an error. A branch
// with a value of an outer row may stand for that row (see search.restriction.repeat).
func isUnmovableValue(x expr.Expr) bool {
	switch x := WithoutWidening(x).(type) {
	case *expr.Const:
		return false
	case *expr.Param:
		return x.Outer
	}
	return true
}
