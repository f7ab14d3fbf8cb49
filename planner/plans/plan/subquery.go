package plan

import "github.com/ssmr/ssmr/internal/sql/expr"

// SubqueryKind determines how a subquery's rows become a value.
type SubqueryKind uint8

// The kinds of subqueries.
const (
	// ScalarSubquery yields the only column of the only row. It yields NULL if there is no row and fails with
	// SQLSTATE 21000 if there are several.
	ScalarSubquery SubqueryKind = iota + 1
	// ExistsSubquery yields true if there is at least one row.
	ExistsSubquery
	// AnySubquery yields true if Test is true for any row. Otherwise it yields NULL if Test is NULL for some row,
	// and false if not. IN is an AnySubquery.
	AnySubquery
	// AllSubquery yields false if Test is false for any row. Otherwise it yields NULL if Test is NULL for some row,
	// and true if not.
	AllSubquery
	// ArraySubquery yields an array of the only column of all rows.
	ArraySubquery
)

// String names the kind as EXPLAIN does.
func (k SubqueryKind) String() string {
	return [...]string{"", "value", "exists", "any", "all", "array"}[k%6]
}

// Subquery is the plan of an expr.Subquery, which refers to it by its index in Plan.Subqueries. It runs lazily,
// when the expression is evaluated. An uncorrelated subquery runs at most once in each execution.
type Subquery struct {
	Kind  SubqueryKind
	Stage Stage // nil if no expression refers to it any more
	// Params are the parameters that receive the expression's arguments, in order. Params[:Outer] are the outer
	// references that Stage reads. The rest are read only by Test, such as x in x IN (SELECT ...).
	Params []int
	Outer  int
	// Deterministic means that the same arguments always produce the same value.
	Deterministic bool
	// HasEffect means that running Stage may write, lock rows or change the state of the session.
	HasEffect bool
	// KeepsLast reuses the last result for as long as the arguments stay the same. It is set if several expressions
	// extract fields from the result.
	KeepsLast bool
	// Test is the condition of ANY or ALL. It refers to a row of Stage.
	Test expr.Expr
}

// HasEffect reports whether one of the subqueries in x has an effect.
func (p *Plan) HasEffect(x expr.Expr) bool {
	return expr.AnySubquery(x, func(s *expr.Subquery) bool { return p.Subqueries[s.Number].HasEffect })
}
