package optimize

import (
	"slices"

	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr"
)

// comparison is a term of a normalized condition that compares an operand with values that do not depend on the row. Key spans,
// implication and selectivity see terms in this form, whatever node expresses them:
//
//	5 < a            a > 5
//	flag, NOT flag   flag = true, flag = false
//	a IN (1, 2)      a = any of 1, 2
//	a <> ALL ($1)    a <> all elements of $1
//	a IS NULL        a isNull
type comparison struct {
	operand expr.Expr // reads columns
	op      string    // a key of negatedOperators
	// values has several elements only for "=", which must hold for any of them, and "<>", which must hold for all.
	values []expr.Expr
	array  expr.Expr // if not nil, its elements take the place of values
	// volatile means that the operand or the values may differ between two evaluations.
	volatile bool
}

// The operators of comparisons without values.
const (
	isNull    = "IS NULL"
	isNotNull = "IS NOT NULL"
)

// negatedOperators maps each comparison to the one with the opposite result.
var negatedOperators = map[string]string{
	"=": "<>", "<>": "=", "<": ">=", ">=": "<", ">": "<=", "<=": ">", isNull: isNotNull, isNotNull: isNull,
}

func commuteOperator(op string) string {
	switch op {
	case "<":
		return ">"
	case "<=":
		return ">="
	case ">":
		return "<"
	case ">=":
		return "<="
	}
	return op
}

// asComparison returns x as a comparison, or false if it is none.
func asComparison(x expr.Expr) (c comparison, ok bool) {
	switch x := x.(type) {
	case *expr.Column:
		return flagComparison(x, true)
	case *expr.Not:
		if flag, ok := x.Arg.(*expr.Column); ok {
			return flagComparison(flag, false)
		}
	case *expr.IsNull:
		if x.Arg.Type().Kind() != datum.KindRecord { // the test of a record concerns its fields
			c = comparison{operand: x.Arg, op: choose(x.Not, isNotNull, isNull)}
		}
	case *expr.Call:
		switch {
		case len(x.Args) != 2 || negatedOperators[x.Op] == "":
		case expr.HasColumns(x.Args[0]):
			c = comparison{operand: x.Args[0], op: x.Op, values: x.Args[1:]}
		default:
			c = comparison{operand: x.Args[1], op: commuteOperator(x.Op), values: x.Args[:1:1]}
		}
	case *expr.In:
		c = comparison{operand: x.Left, op: choose(x.Not, "<>", "="), values: x.List}
	case *expr.AnyAll:
		if x.Op == choose(x.All, "<>", "=") && x.Array.Type().IsArray() {
			c = comparison{operand: x.Left, op: x.Op, array: x.Array}
		}
	}
	if !expr.HasColumns(c.operand) || expr.HasColumns(c.array) {
		return comparison{}, false
	}
	for _, v := range c.values {
		if expr.HasColumns(v) {
			return comparison{}, false
		}
	}
	c.volatile = expr.VolatilityOf(x) == expr.Volatile
	return c, true
}

func flagComparison(flag *expr.Column, value bool) (comparison, bool) {
	return comparison{operand: flag, op: "=", values: []expr.Expr{expr.NewBool(value)}}, flag.Typ.Is(datum.Bool)
}

func choose(condition bool, ifTrue, ifFalse string) string {
	if condition {
		return ifTrue
	}
	return ifFalse
}

// value returns the only value of c, or nil if it has none or several.
func (c comparison) value() expr.Expr {
	if len(c.values) != 1 {
		return nil
	}
	return c.values[0]
}

// mayHaveSameValues is false if c and other visibly compare their operands with different values.
func (c comparison) mayHaveSameValues(other comparison) bool {
	return slices.EqualFunc(c.values, other.values, func(a, b expr.Expr) bool {
		x, isConst := a.(*expr.Const)
		y, bothConst := b.(*expr.Const)
		return !isConst || !bothConst || x.Value.Kind() == y.Value.Kind() && datum.Compare(x.Value, y.Value) == 0
	})
}

// valueType returns the type of the values. For a test of NULL it returns that of the operand.
func (c comparison) valueType() datum.Type {
	switch {
	case c.array != nil:
		elem, _ := c.array.Type().Elem()
		return elem
	case len(c.values) > 0:
		return c.values[0].Type()
	}
	return c.operand.Type()
}

// side returns the end of the operand's range that c bounds, or 0 if c is no inequality.
func (c comparison) side() rangeSides {
	switch c.op {
	case ">", ">=":
		return lowerSide
	case "<", "<=":
		return upperSide
	}
	return 0
}

// column returns the column that the operand is or casts, or nil. The cast may lose information, so the result is good only
// for estimates. See also underlyingColumn.
func (c comparison) column() *expr.Column {
	x := c.operand
	if cast, ok := x.(*expr.Cast); ok {
		x = cast.Arg
	}
	column, _ := x.(*expr.Column)
	return column
}
