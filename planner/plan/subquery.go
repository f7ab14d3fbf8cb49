package plan

import "github.com/ssmr/ssmr/internal/expr"

// SubqueryKind says what the value of a subquery is.
type SubqueryKind uint8

// The kinds of subqueries.
const (
	// ScalarSubquery is the only column of the only row; NULL without a row, 21000 with two.
	ScalarSubquery SubqueryKind = iota + 1
	// ExistsSubquery is whether there is a row.
	ExistsSubquery
	// AnySubquery is whether Test is true for any row: false without a row, and NULL where it is
	// true for none and NULL for some. IN is one.
	AnySubquery
	// AllSubquery is whether Test is true for all rows: true without a row, and NULL where it is
	// false for none and NULL for some.
	AllSubquery
	// ArraySubquery is an array of the only column of all rows.
	ArraySubquery
)

// String names the kind as EXPLAIN does.
func (k SubqueryKind) String() string {
	return [...]string{"", "value", "exists", "any", "all", "array"}[k%6]
}

// Subquery is the query behind an expr.Subquery, which names it by its place in
// Plan.Subqueries. It is run when the expression is evaluated, and not before; one that knows
// nothing of the outer row is run once for an execution.
type Subquery struct {
	Kind  SubqueryKind
	Stage Stage // nil where no expression names it any more
	// Params are the parameters that the expression's arguments are the values of, in their
	// order. Stage reads the first Outer of them. The others are read by Test alone: x in
	// x IN (SELECT ...).
	Params []int
	Outer  int
	// Repeatable says that it has the same value again for the same arguments.
	Repeatable bool
	// KeepsLast says that it is not run again while the arguments stay the same: several expressions take fields of its value.
	KeepsLast bool
	// Test is the condition of Any and All, over a row of Stage.
	Test expr.Expr
}
