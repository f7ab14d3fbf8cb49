package normalize

import (
	"slices"

	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/planner/plans/plan"
)

// Comparison is a term of a normalized condition that compares an operand with values that do not depend on the row. Key spans,
// implication and selectivity see terms in this form, whatever node expresses them:
//
//	5 < a            a > 5
//	flag, NOT flag   flag = true, flag = false
//	a IN (1, 2)      a = any of 1, 2
//	a <> ALL ($1)    a <> all elements of $1
//	a IS NULL        a IsNull
type Comparison struct {
	Operand expr.Expr // reads columns
	Op      string    // a key of negatedOperators
	// Values has several elements only for "=", which must hold for any of them, and "<>", which must hold for all.
	Values []expr.Expr
	Array  expr.Expr // if not nil, its elements take the place of values
	// Volatile means that the operand or the values may differ between two evaluations.
	Volatile bool
}

// The operators of comparisons without values.
const (
	IsNull    = "IS NULL"
	IsNotNull = "IS NOT NULL"
)

// negatedOperators maps each comparison to the one with the opposite result.
var negatedOperators = map[string]string{
	"=": "<>", "<>": "=", "<": ">=", ">=": "<", ">": "<=", "<=": ">", IsNull: IsNotNull, IsNotNull: IsNull,
}

// CommuteOperator returns the comparison that gives the same result with the operands swapped.
func CommuteOperator(op string) string {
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

// AsComparison returns x as a comparison, or false if it is none.
func AsComparison(x expr.Expr) (c Comparison, ok bool) {
	switch x := x.(type) {
	case *expr.Column:
		return flagComparison(x, true)
	case *expr.Not:
		if flag, ok := x.Arg.(*expr.Column); ok {
			return flagComparison(flag, false)
		}
	case *expr.IsNull:
		if x.Arg.Type().Kind() != datum.KindRecord { // the test of a record concerns its fields
			c = Comparison{Operand: x.Arg, Op: choose(x.Not, IsNotNull, IsNull)}
		}
	case *expr.Call:
		switch {
		case len(x.Args) != 2 || negatedOperators[x.Op] == "":
		case expr.HasColumns(x.Args[0]):
			c = Comparison{Operand: x.Args[0], Op: x.Op, Values: x.Args[1:]}
		default:
			c = Comparison{Operand: x.Args[1], Op: CommuteOperator(x.Op), Values: x.Args[:1:1]}
		}
	case *expr.In:
		c = Comparison{Operand: x.Left, Op: choose(x.Not, "<>", "="), Values: x.List}
	case *expr.AnyAll:
		if x.Op == choose(x.All, "<>", "=") && x.Array.Type().IsArray() {
			c = Comparison{Operand: x.Left, Op: x.Op, Array: x.Array}
		}
	}
	if !expr.HasColumns(c.Operand) || expr.HasColumns(c.Array) {
		return Comparison{}, false
	}
	for _, v := range c.Values {
		if expr.HasColumns(v) {
			return Comparison{}, false
		}
	}
	c.Volatile = expr.VolatilityOf(x) == expr.Volatile
	return c, true
}

func flagComparison(flag *expr.Column, value bool) (Comparison, bool) {
	return Comparison{Operand: flag, Op: "=", Values: []expr.Expr{expr.NewBool(value)}}, flag.Typ.Is(datum.Bool)
}

func choose(condition bool, ifTrue, ifFalse string) string {
	if condition {
		return ifTrue
	}
	return ifFalse
}

// Value returns the only value of c, or nil if it has none or several.
func (c Comparison) Value() expr.Expr {
	if len(c.Values) != 1 {
		return nil
	}
	return c.Values[0]
}

// MayHaveSameValues is false if c and other visibly compare their operands with different values.
func (c Comparison) MayHaveSameValues(other Comparison) bool {
	return slices.EqualFunc(c.Values, other.Values, func(a, b expr.Expr) bool {
		x, isConst := a.(*expr.Const)
		y, bothConst := b.(*expr.Const)
		return !isConst || !bothConst || x.Value.Kind() == y.Value.Kind() && datum.Compare(x.Value, y.Value) == 0
	})
}

// ValueType returns the type of the values. For a test of NULL it returns that of the operand.
func (c Comparison) ValueType() datum.Type {
	switch {
	case c.Array != nil:
		elem, _ := c.Array.Type().Elem()
		return elem
	case len(c.Values) > 0:
		return c.Values[0].Type()
	}
	return c.Operand.Type()
}

// Side returns the end of the operand's range that c bounds, or 0 if c is no inequality.
func (c Comparison) Side() RangeSides {
	switch c.Op {
	case ">", ">=":
		return LowerSide
	case "<", "<=":
		return UpperSide
	}
	return 0
}

// Column returns the column that the operand is or casts, or nil. The cast may lose information, so the result is good only
// for estimates. See also UnderlyingColumn.
func (c Comparison) Column() *expr.Column {
	x := c.Operand
	if cast, ok := x.(*expr.Cast); ok {
		x = cast.Arg
	}
	column, _ := x.(*expr.Column)
	return column
}

// RangeSides is a bit set of the ends of a range.
type RangeSides uint8

const (
	LowerSide RangeSides = 1 << iota
	UpperSide
	BothSides = LowerSide | UpperSide
)

// constantComparison is like ConstantColumn, and also returns the condition as a comparison if the column is not nil.
func constantComparison(cond expr.Expr) (*expr.Column, Comparison) {
	c, ok := AsComparison(cond)
	if !ok || c.Volatile || c.Op != IsNull && (c.Op != "=" || c.Value() == nil) {
		return nil, c
	}
	if column := UnderlyingColumn(c.Operand); column != nil && plan.Comparable(column.Typ, c.ValueType()) {
		return column, c
	}
	return nil, c
}

// ConstantColumn returns the column that a condition restricts to one value, or nil.
func ConstantColumn(cond expr.Expr) *expr.Column {
	column, _ := constantComparison(cond)
	return column
}

// ConstantColumns returns the table columns that have one value in all rows that satisfy the conditions of an access path.
func ConstantColumns(a *plan.Access) (columns []int) {
	for _, x := range a.Conditions {
		if c := ConstantColumn(x); c != nil {
			columns = append(columns, c.Index)
		}
	}
	return columns
}
