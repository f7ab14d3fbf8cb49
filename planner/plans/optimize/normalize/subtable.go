package normalize

import (
	"slices"

	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/planner/plans/logical"
	"github.com/ssmr/ssmr/planner/plans/optimize/core"
	"github.com/ssmr/ssmr/planner/plans/plan"
	"github.com/ssmr/ssmr/planner/plans/rule"
	"github.com/ssmr/ssmr/planner/semantics/subtable"
)

// PruningTest returns the part of a condition that selects subtables of tree. The columns of the tree's top table have the ids
// from base on. strict is true if the condition is applied after an outer join has added NULLs.
func PruningTest(p *core.Planner, tree *subtable.Node, base logical.ColumnID, cond expr.Expr, strict bool) subtable.Test {
	if !p.Rules.Enabled(rule.PruneSubtables) {
		return subtable.Test{}
	}
	if _, isAnd := cond.(*expr.And); !isAnd {
		if expr.HasSubquery(cond) {
			return subtable.Test{}
		}
		if normal, err := FoldAndNormalize(p, cond); err == nil { // planning reports an error, if it matters
			cond = normal
		}
	}
	combine := func(op string, args []expr.Expr) subtable.Test {
		t := subtable.Test{Op: op}
		for _, x := range args {
			if arg := PruningTest(p, tree, base, x, strict); arg.Op == op {
				t.Args = append(t.Args, arg.Args...)
			} else {
				t.Args = append(t.Args, arg)
			}
		}
		return t
	}
	switch x := cond.(type) {
	case *expr.And:
		return combine(subtable.And, x.Args)
	case *expr.Or:
		return combine(subtable.Or, x.Args)
	}
	c, ok := AsComparison(cond)
	isKnown := !slices.ContainsFunc(c.Values, func(x expr.Expr) bool { return !isKnownAtStart(x) }) && (c.Array == nil || isKnownAtStart(c.Array))
	if !ok || !isKnown || c.Op == "<>" || c.Op == IsNotNull || c.Op == IsNull && strict {
		return subtable.Test{}
	}
	for _, operand := range []expr.Expr{c.Operand, WithoutWidening(c.Operand)} {
		key, err := expr.MapColumns(operand, func(id logical.ColumnID) int { return id - base })
		switch {
		case err != nil || !tree.AnyKey(func(k expr.Expr) bool { return expr.Same(k, key) }):
		case len(c.Values) == 1 && plan.MixedTimeTypes(key.Type(), c.Values[0].Type()):
			return mixedTimeTest(key, c.Op, c.Values[0])
		default:
			rule.PruneSubtables.Record()
			return subtable.Test{Op: c.Op, Key: key, Values: c.Values, Array: c.Array}
		}
	}
	return subtable.Test{}
}

// mixedTimeTest returns the Test for a comparison between two of the types date, timestamp and timestamptz.
//
// A local time does not determine the order of instants near a change of the zone's offset. Such a change is at most a day, so
// the test admits that much more if the key is a local time and the value is an instant.
func mixedTimeTest(key expr.Expr, op string, value expr.Expr) subtable.Test {
	if key.Type().Is(datum.TimestampTZ) || value.Type().Is(datum.Date) { // the comparison converts the value
		converted, err := expr.NewCast(value, key.Type().WithMod(-1))
		if err != nil {
			return subtable.Test{}
		}
		return subtable.Test{Op: op, Key: key, Values: []expr.Expr{converted}}
	}
	var margin datum.IntervalValue
	if value.Type().Is(datum.TimestampTZ) {
		margin.Days = 1
	}
	t := subtable.Test{Op: subtable.And}
	addLimit := func(op, shift string) {
		limit, err := expr.NewCast(value, datum.Timestamp)
		if err == nil {
			limit, err = expr.NewOperator(shift, limit, expr.NewConst(datum.NewInterval(margin), datum.Interval))
		}
		if err == nil {
			limit, err = expr.NewCast(limit, key.Type().WithMod(-1))
		}
		if err == nil {
			t.Args = append(t.Args, subtable.Test{Op: op, Key: key, Values: []expr.Expr{limit}})
		}
	}
	if op != "<" && op != "<=" {
		addLimit(">=", "-")
	}
	if op != ">" && op != ">=" {
		addLimit("<=", "+")
	}
	return t
}
