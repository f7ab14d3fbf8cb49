package terms

import (
	"iter"
	"slices"

	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/extension"
	"github.com/ssmr/ssmr/internal/sql/extension/bundled"
)

// The classes of extensions follow the others, in the order of bundled.Classes. The operators of such a class follow Equal, in
// the order of its searches. Neither number is stored or sent.

// extensionClass returns the class of an index key whose terms an extension defines, or None.
func extensionClass(method, operators string, t datum.Type) Class {
	i := bundled.ClassOf(method, operators, t)
	if i < 0 || bundled.Classes()[i].Terms == nil || !bundled.Classes()[i].Type.Is(t) {
		return None
	}
	return firstExtensionClass + Class(i)
}

// extension returns the definition of an extension's class, or nil for another class.
func (c Class) extension() *extension.Terms {
	if c < firstExtensionClass {
		return nil
	}
	return bundled.Classes()[c-firstExtensionClass].Terms
}

func extensionOperator(x *extension.Terms, function string, commuted bool) Operator {
	i := slices.IndexFunc(x.Searches, func(s extension.Search) bool {
		return commuted && s.Commutator == function || !commuted && s.Function == function
	})
	if i < 0 {
		return 0
	}
	return Equal + 1 + Operator(i)
}

func (q *query) extension(x *extension.Terms, op Operator, operand datum.Datum) {
	if op == Equal {
		x.Of(operand, q.require)
		return
	}
	x.Searches[op-Equal-1].Require(extensionQuery{q}, operand)
}

// extensionQuery implements extension.Query.
type extensionQuery struct{ *query }

func (q extensionQuery) Require(term string) bool { return q.require(term) }

func (q extensionQuery) RequireAny(terms iter.Seq[string]) {
	var list []string
	size := 0
	for term := range terms {
		if size += len(term); size > maxWork || len(list) == maxAlternatives {
			return
		}
		list = append(list, term)
	}
	q.requireAny(list)
}
