package expr

import (
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr/aggfn"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
)

// WindowCall is a call of a pure window function, such as row_number. An aggregate used over a window is an
// Aggregate instead.
type WindowCall struct {
	Fn   *Overload
	Args []Expr
	Typ  datum.Type
}

// windowTable lists the window functions with their PostgreSQL OIDs.
var windowTable = [...]struct {
	id              uint32
	name, args, ret string
}{
	{3100, "row_number", "", "int8"},
	{3101, "rank", "", "int8"},
	{3102, "dense_rank", "", "int8"},
	{3103, "percent_rank", "", "float8"},
	{3104, "cume_dist", "", "float8"},
	{3105, "ntile", "int4", "int4"},
	{3106, "lag", "anyelement", "anyelement"},
	{3107, "lag", "anyelement,int4", "anyelement"},
	{3108, "lag", "anycompatible,int4,anycompatible", "anycompatible"},
	{3109, "lead", "anyelement", "anyelement"},
	{3110, "lead", "anyelement,int4", "anyelement"},
	{3111, "lead", "anycompatible,int4,anycompatible", "anycompatible"},
	{3112, "first_value", "anyelement", "anyelement"},
	{3113, "last_value", "anyelement", "anyelement"},
	{3114, "nth_value", "anyelement,int4", "anyelement"},
}

// IsWindowFunction reports whether name is a function that can be called only over a window.
func IsWindowFunction(name string) bool {
	for i := range windowTable {
		if windowTable[i].name == name {
			return true
		}
	}
	return false
}

// NewWindowCall builds a call of a window function. It fails with the same errors as NewFunction.
func NewWindowCall(name string, args []Expr) (*WindowCall, error) {
	types := make([]datum.Type, len(args))
	for i, a := range args {
		types[i] = a.Type()
	}
	var list []overloadCandidate
	for i := range windowTable {
		w := &windowTable[i]
		if w.name != name {
			continue
		}
		row := aggfn.Def{ID: w.id, Name: w.name, Args: w.args, Result: w.ret}
		if c := aggregateCandidate(&row); len(c.args) == len(args) {
			list = append(list, c)
		}
	}
	c, n := chooseOverload(list, types)
	if n != 1 {
		return nil, pgerror.New(pgerror.UndefinedFunction, "function %s does not exist", signature(name, types)).
			WithHint("No function matches the given name and argument types. You might need to add explicit type casts.")
	}
	call := &WindowCall{Fn: c.fn}
	var err error
	call.Args, call.Typ, err = coerceArgs(c, args)
	return call, err
}

// FormatWindowCall returns the SQL text of a call, without the OVER clause.
func FormatWindowCall(c *WindowCall) string {
	p := &printer{}
	p.put(QuoteIdent(c.Fn.Name), "(")
	p.list(c.Args, ", ")
	p.put(")")
	return p.b.String()
}

// NewRangeFrameCheck builds the condition that tests whether a row is within one bound of a RANGE frame. The
// condition reads three columns: the ORDER BY value of the tested row, the ORDER BY value of the current row, and
// the offset. The first three arguments are, in order, the type of the ORDER BY column, the type of the offset, and
// the type in which the bound is computed.
//
// The bound is the current row's value plus the offset, or minus the offset if subtract is true. The tested value
// must be <= the bound if less is true, and >= the bound otherwise.
func NewRangeFrameCheck(column, offset, value datum.Type, subtract, less bool) (Expr, error) {
	cast := func(i int, from, to datum.Type) (Expr, error) { return NewCast(NewColumn(i, from, ""), to) }
	v, err := cast(0, column, value)
	if err != nil {
		return nil, err
	}
	current, err := cast(1, column, value)
	if err != nil {
		return nil, err
	}
	by := value
	if offset == datum.Interval {
		by = offset
	}
	distance, err := cast(2, offset, by)
	if err != nil {
		return nil, err
	}
	op, compare := "+", ">="
	if subtract {
		op = "-"
	}
	if less {
		compare = "<="
	}
	sum, err := NewOperator(op, current, distance)
	if err != nil {
		return nil, err
	}
	within, err := NewOperator(compare, v, sum)
	if err != nil || value != datum.Float8 && value != datum.Numeric {
		return within, err
	}
	// Adding opposite infinities yields NaN, which sorts after all other values and would give the wrong result. An
	// infinite value must be in range of the same infinity, and NaN must be in range only of NaN.
	nan, err := Coerce(NewConst(datum.NewText("NaN"), datum.Unknown), value, Explicit)
	if err != nil {
		return nil, err
	}
	// If less is true, build "within AND (v <> NaN OR current = NaN)". Otherwise build "within OR (sum = NaN AND
	// current <> NaN)".
	x, is, other, inner, outer := v, "<>", "=", NewOr, NewAnd
	if !less {
		x, is, other, inner, outer = sum, "=", "<>", NewAnd, NewOr
	}
	first, err := NewOperator(is, x, nan)
	if err != nil {
		return nil, err
	}
	second, err := NewOperator(other, current, nan)
	if err != nil {
		return nil, err
	}
	number, err := inner(first, second)
	if err != nil {
		return nil, err
	}
	return outer(within, number)
}
