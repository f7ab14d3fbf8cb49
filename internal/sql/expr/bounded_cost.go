package expr

import (
	"slices"
	"strings"
	"sync"

	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr/sqlfn"
)

// boundedOperators lists the operators whose cost and result size are bounded by the sizes of their arguments. In
// each line, every operator is allowed for any combination of the types. A command that uses only these operators
// is evaluated when its log entry is applied. That happens on every replica and again on replay at startup, and it
// cannot be cancelled.
//
// The results of these operators are therefore part of the format: all versions must compute the same results.
// testdata/frozen.txt records them. To correct a result, add a function with a new OID (see docs/formats.md). Do not
// add operators that need more than arithmetic, such as time zones, case mapping or pattern matching.
var boundedOperators = [...]struct{ operators, types string }{
	{"= <> < <= > >= + - * / % @ & | # ~ << >>", "int2 int4 int8"},
	{"= <> < <= > >= + - * / @", "float4 float8"},
	{"= <> < <= > >= + - * @", "numeric"}, // but see mayBeHugeNumeric
	{"= <> < <= > >= + -", "date timestamp time interval int4"},
	{"= <> < <= > >= -", "timestamptz"},
	{"= <> < <= > >=", "bool"},
	{"= <> < <= > >=", "text"},
	{"= <> < <= > >=", "bytea"},
	{"= <> < <= > >=", "uuid"},
	{"= <> < <= > >=", "oid"},
	{"= <> < <= > >=", "anyenum"},
	{"= <> < <= > >=", "inet"},
	{"= <> < <= > >=", "macaddr"},
	{"= <> < <= > >=", "timetz"},
	{"= <> < <= > >=", "bit"},
	{"= <> < <= > >=", "varbit"},
}

// boundedCasts lists, as {from, to}, the casts that follow the same rules as boundedOperators. Casts that leave the
// value unchanged or only apply a type modifier are also bounded, and are not listed.
var boundedCasts = [...][2]string{
	{"int2", "int4"}, {"int2", "int8"}, {"int4", "int8"}, {"int4", "int2"}, {"int8", "int2"}, {"int8", "int4"},
	{"int2", "numeric"}, {"int4", "numeric"}, {"int8", "numeric"}, {"int2", "float8"}, {"int4", "float8"}, {"int8", "float8"},
	{"float4", "float8"}, {"date", "timestamp"},
}

// boundedOperations is the lookup form of boundedOperators and boundedCasts.
type boundedOperations struct {
	functions map[uint32]bool
	casts     map[castKey]bool
}

var boundedTables = sync.OnceValue(func() boundedOperations {
	b := boundedOperations{make(map[uint32]bool), make(map[castKey]bool)}
	for _, line := range boundedOperators {
		types := strings.Fields(line.types)
		among := func(t datum.Type) bool {
			return slices.ContainsFunc(types, func(name string) bool { return tableType(name).OID == t.OID })
		}
		for _, op := range strings.Fields(line.operators) {
			for _, c := range slices.Concat(builtins().operators[operatorKey{op, 1}], builtins().operators[operatorKey{op, 2}]) {
				if !slices.ContainsFunc(c.args, func(t datum.Type) bool { return !among(t) }) {
					b.functions[c.fn.ID] = true
				}
			}
		}
	}
	for _, c := range boundedCasts {
		b.casts[castKey{tableType(c[0]).OID, tableType(c[1]).OID}] = true
	}
	return b
})

// BoundedCost reports whether the cost of an expression has a bound that is known before evaluation. If ok is
// false, the expression must not be evaluated when a log entry is applied. nodes is the bound, measured in
// expression nodes that operate on integers. The estimate affects only which commands are proposed, so it may
// change between versions.
func BoundedCost(e Expr) (nodes int, ok bool) {
	if e == nil {
		return 0, true
	}
	nodes, _, ok = costAndDigits(e)
	return nodes, ok
}

const (
	// ParamDigits is the maximum number of digits that BoundedCost assumes for a numeric parameter. See Digits.
	ParamDigits = 150
	// squareDigits scales the quadratic cost of numeric arithmetic: an operation on d digits costs as much as
	// d*d/squareDigits additional nodes.
	squareDigits = 10000
	// longNodes is the cost, in nodes, of comparing two values whose lengths are both unknown.
	longNodes = 32
	// integerDigits is the maximum number of digits in a bigint.
	integerDigits = 19
	// maxCostNodes and maxCostDigits cap the estimates to prevent overflow. They exceed every limit that a caller
	// applies.
	maxCostNodes  = 1 << 30
	maxCostDigits = 1 << 18
)

// costAndDigits implements BoundedCost. If the expression is a numeric, it also returns the maximum number of
// digits of the value.
func costAndDigits(e Expr) (nodes, digits int, ok bool) {
	if !boundedNode(e) {
		return 1, 0, false
	}
	long, operands := 0, e.children()
	for _, c := range operands {
		n, d, ok := costAndDigits(c)
		if nodes += n; !ok {
			return nodes, 0, false
		}
		if call, is := e.(*Call); is && call.Fn.Name == "numeric_mul" {
			digits += d
		} else {
			digits = max(digits, d)
		}
		if _, constant := c.(*Const); !constant && c.Type().Len() < 0 && !c.Type().Is(datum.Numeric) {
			long++
		}
	}
	nodes += 1 + longNodes*max(long-1, 0) + digits*digits/squareDigits*max(len(operands)-1, 1)
	switch e := e.(type) {
	case *Const:
		digits = Digits(&e.Value)
		if e.Value.Kind() == datum.KindArray {
			nodes += len(e.Value.Array().Elems)
		}
	case *Param:
		digits = ParamDigits
	default:
		if precision, scale, is := e.Type().PrecisionScale(); is {
			digits = precision + max(-scale, scale-precision, 0)
		}
	}
	if !e.Type().Is(datum.Numeric) {
		return min(nodes, maxCostNodes), 0, true
	}
	return min(nodes, maxCostNodes), min(max(digits, integerDigits), maxCostDigits), true
}

// Digits returns the approximate number of digits in the text form of a numeric, or 0 for other values.
func Digits(d *datum.Datum) int {
	if d.Kind() != datum.KindNumeric {
		return 0
	}
	if _, scale, small := d.SmallNumeric(); small {
		return max(scale, integerDigits)
	}
	n := d.Numeric()
	return n.Coeff.BitLen()*3/10 + int(max(n.Exponent, -n.Exponent))
}

func boundedNode(e Expr) bool {
	switch e := e.(type) {
	case *Const, *Column, *Param, *And, *Or, *Not, *Case, *CaseTest, *Coalesce, *IsNull, *BoolTest:
		return true
	case *Call:
		return boundedCall(e.Fn, e.children())
	case *NullIf:
		return boundedCall(e.Eq, e.children())
	case *IsDistinct:
		return boundedCall(e.Eq, e.children())
	case *In:
		return boundedCall(e.Eq, e.children())
	case *Between:
		args := e.children()
		for _, s := range e.sides {
			if !boundedComparison(s.above, args) || !boundedComparison(s.below, args) {
				return false
			}
		}
		return true
	case *RowIn:
		return !slices.ContainsFunc(e.children(), mayBeHugeNumeric) && !slices.ContainsFunc(e.eq, func(c *comparison) bool { return !boundedComparison(c, nil) })
	case *AnyAll:
		return boundedCall(e.Fn, e.children())
	case *Cast:
		switch {
		case e.Typ.OID == datum.Char.OID, e.Typ.OID == datum.Bit.OID, mayBeHugeNumeric(e.Arg): // char(n) and bit(n) may pad the value to n
			return false
		case e.relabel || e.conv.method == byRelabel:
			return true
		}
		return e.conv.method == byFunction && boundedTables().casts[castKey{e.Arg.Type().OID, e.Typ.OID}]
	}
	return false
}

// boundedComparison is like boundedCall, but for a comparison. It also requires the casts of the comparison's
// operands to have a bounded cost.
func boundedComparison(c *comparison, operands []Expr) bool {
	if c == nil {
		return true
	}
	_, left := BoundedCost(c.left)
	_, right := BoundedCost(c.right)
	return left && right && boundedCall(c.call.Fn, operands)
}

func boundedCall(fn *Overload, args []Expr) bool {
	if slices.ContainsFunc(args, mayBeHugeNumeric) {
		return false
	}
	return fn != nil && boundedTables().functions[fn.ID]
}

// mayBeHugeNumeric reports whether an expression may return a numeric with about 100,000 digits. One operand of
// that size makes even an addition slow.
func mayBeHugeNumeric(e Expr) bool {
	if e.Type().OID != datum.Numeric.OID {
		return false
	}
	switch e := e.(type) {
	case *Column:
		return e.Typ.Mod < 0
	case *Case, *Coalesce, *CaseTest:
		if slices.ContainsFunc(e.children(), mayBeHugeNumeric) {
			return true
		}
		return len(e.children()) == 0
	}
	return false
}

// Weight returns the approximate size of a value in bytes. Callers use it to limit the size of the parameters of an
// expression that BoundedCost has accepted.
func Weight(d *datum.Datum) int { return int(sqlfn.Weight(d)) }
