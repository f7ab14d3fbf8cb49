package expr

import (
	"slices"
	"strings"
	"sync"

	"github.com/ssmr/ssmr/internal/datum"
)

// boundedOperators are the operators whose cost is bounded by the sizes of their arguments, and whose
// result is no larger than these: each of a line between values of its types. Commands that compute
// nothing else are evaluated when the log is applied: on every replica, at every start, where nobody can
// cancel them.
//
// What these operators give is therefore FROZEN: replicas of two versions, and a replica that reads an old
// log, must get equal results. testdata/frozen.txt holds them to it. Where a result has to be corrected, the
// operator leaves this list one release before. Nothing belongs here that needs more than arithmetic
// (time zones, letters, patterns).
var boundedOperators = [...]struct{ operators, types string }{
	{"= <> < <= > >= + - * / % @ & | # ~ << >>", "int2 int4 int8"},
	{"= <> < <= > >= + - * / @", "float4 float8"},
	{"= <> < <= > >= + - * @", "numeric"}, // but see endless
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

// boundedCasts are the casts for which the same holds, beside those that leave the value as it is or
// fit it to a modifier: from, to.
var boundedCasts = [...][2]string{
	{"int2", "int4"}, {"int2", "int8"}, {"int4", "int8"}, {"int4", "int2"}, {"int8", "int2"}, {"int8", "int4"},
	{"int2", "numeric"}, {"int4", "numeric"}, {"int8", "numeric"}, {"int2", "float8"}, {"int4", "float8"}, {"int8", "float8"},
	{"float4", "float8"}, {"date", "timestamp"},
}

// bounded is what the two lists say, for look-up.
type bounded struct {
	functions map[uint32]bool
	casts     map[castKey]bool
}

var boundedTables = sync.OnceValue(func() bounded {
	b := bounded{make(map[uint32]bool), make(map[castKey]bool)}
	for _, line := range boundedOperators {
		types := strings.Fields(line.types)
		among := func(t datum.Type) bool {
			return slices.ContainsFunc(types, func(name string) bool { return tableType(name).OID == t.OID })
		}
		for _, op := range strings.Fields(line.operators) {
			for _, c := range slices.Concat(catalog().operators[operatorKey{op, 1}], catalog().operators[operatorKey{op, 2}]) {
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

// Bounded reports whether what an expression costs has a bound that is known before it is
// evaluated. It must not be evaluated in the log otherwise. nodes is that cost, as so many nodes over integers; it
// decides only what is proposed, so it may change.
func Bounded(e Expr) (nodes int, ok bool) {
	if e == nil {
		return 0, true
	}
	nodes, _, ok = boundedCost(e)
	return nodes, ok
}

const (
	// ParamDigits bounds the digits of the numeric parameters that Bounded reckons with; see Digits.
	ParamDigits = 150
	// squareDigits is the square of a numeric's digits for which it costs as much as one more node.
	squareDigits = 10000
	// longNodes is what it costs to compare two values of which neither has a known length.
	longNodes = 32
	// integerDigits are those of a bigint.
	integerDigits = 19
	// mostNodes and mostDigits are more than anybody allows: nothing overflows.
	mostNodes  = 1 << 30
	mostDigits = 1 << 18
)

// boundedCost is Bounded, with the digits that the value can have if it is a numeric.
func boundedCost(e Expr) (nodes, digits int, ok bool) {
	if !boundedNode(e) {
		return 1, 0, false
	}
	long, operands := 0, e.children()
	for _, c := range operands {
		n, d, ok := boundedCost(c)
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
		return min(nodes, mostNodes), 0, true
	}
	return min(nodes, mostNodes), min(max(digits, integerDigits), mostDigits), true
}

// Digits is about how many digits a numeric has when it is written out; 0 for other values.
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
		return !slices.ContainsFunc(e.children(), endless) && !slices.ContainsFunc(e.eq, func(c *comparison) bool { return !boundedComparison(c, nil) })
	case *AnyAll:
		return boundedCall(e.Fn, e.children())
	case *Cast:
		switch {
		case e.Typ.OID == datum.Char.OID, e.Typ.OID == datum.Bit.OID, endless(e.Arg): // it may be filled up to a length
			return false
		case e.relabel || e.conv.how == byRelabel:
			return true
		}
		return e.conv.how == byFunction && boundedTables().casts[castKey{e.Arg.Type().OID, e.Typ.OID}]
	}
	return false
}

// boundedComparison is boundedCall of a comparison that casts its operands itself.
func boundedComparison(c *comparison, operands []Expr) bool {
	if c == nil {
		return true
	}
	_, left := Bounded(c.left)
	_, right := Bounded(c.right)
	return left && right && boundedCall(c.call.Fn, operands)
}

func boundedCall(fn *Overload, args []Expr) bool {
	for _, a := range args {
		if endless(a) {
			return false
		}
	}
	return fn != nil && boundedTables().functions[fn.ID]
}

// endless reports whether an expression may give a number of a hundred thousand digits: one
// of them is enough to make a sum slow.
func endless(e Expr) bool {
	if e.Type().OID != datum.Numeric.OID {
		return false
	}
	switch e := e.(type) {
	case *Column:
		return e.Typ.Mod < 0
	case *Case, *Coalesce, *CaseTest:
		for _, c := range e.children() {
			if endless(c) {
				return true
			}
		}
		return len(e.children()) == 0
	}
	return false
}

// Weight is about how many bytes a value has, as what Bounded says is meant.
func Weight(d *datum.Datum) int { return int(weight(d)) }
