package expr

import (
	"cmp"
	"slices"
	"strings"

	"github.com/ssmr/ssmr/internal/sql/datum"
)

// Signature describes how a function, operator or aggregate is called.
type Signature struct {
	// ID is the OID of the function. For an operator, it is the OID of the implementing function.
	ID   uint32
	Name string
	Kind SignatureKind
	// Args holds the declared argument types, which may be polymorphic (anyelement, ...).
	Args []datum.Type
	// Variadic is true if the last of Args accepts any number of arguments of its element type.
	Variadic   bool
	Result     datum.Type
	Volatility Volatility
	// Strict is true if the result is NULL whenever an argument is NULL.
	Strict bool
}

// SignatureKind distinguishes functions, operators and aggregates.
type SignatureKind uint8

// The kinds of signatures. An operator is either a prefix operator or a binary operator.
const (
	FunctionSignature SignatureKind = iota
	OperatorSignature
	AggregateSignature
)

// Signatures returns all supported functions, operators and aggregates in a deterministic order.
func Signatures() []Signature {
	var list []Signature
	for _, overloads := range builtins().byName {
		for _, fn := range overloads {
			if fn.Supported {
				list = append(list, Signature{fn.ID, fn.Name, FunctionSignature, fn.Args, fn.Variadic, fn.Result, fn.Volatility, fn.Strict})
			}
		}
	}
	for key, candidates := range builtins().operators {
		for _, c := range candidates {
			if c.fn.Supported {
				list = append(list, Signature{c.fn.ID, key.op, OperatorSignature, c.args, false, c.fn.Result, c.fn.Volatility, c.fn.Strict})
			}
		}
	}
	for i := range allAggregates() {
		c := aggregateCandidate(&allAggregates()[i])
		list = append(list, Signature{c.fn.ID, c.fn.Name, AggregateSignature, c.args, false, c.fn.Result, Immutable, false})
	}
	slices.SortFunc(list, func(a, b Signature) int {
		return cmp.Or(cmp.Compare(a.Kind, b.Kind), cmp.Compare(a.ID, b.ID), strings.Compare(a.Name, b.Name),
			slices.CompareFunc(a.Args, b.Args, func(x, y datum.Type) int { return cmp.Compare(x.OID, y.OID) }))
	})
	return list
}

// With returns the signature with its polymorphic types replaced by elem or by the array type of elem.
func (s Signature) With(elem datum.Type) Signature {
	s.Args = slices.Clone(s.Args)
	for i, t := range s.Args {
		s.Args[i] = with(t, elem)
	}
	s.Result = with(s.Result, elem)
	return s
}

func with(t, elem datum.Type) datum.Type {
	switch t.OID {
	case oidAny, oidAnyElement, oidAnyNonArray, oidAnyCompatible, oidAnyCompatibleNon:
		return elem
	case oidAnyRange, oidAnyMultirange:
		for _, r := range datum.RangeTypes {
			if r.Subtype.Is(elem) {
				return (&polymorphicTypes{ranges: r}).substitute(t)
			}
		}
	case oidAnyArray, oidAnyCompatibleArray:
		if array, ok := elem.Array(); ok {
			return array
		}
	}
	return t
}
