package index

import (
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/lib/wire"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/internal/sql/index/terms"
)

// invertedNodes is the cost of an inverted index, in expression nodes. It limits their number per table (see MaxNodes).
const invertedNodes = 24

// ShouldInvert reports whether a new local index should be inverted. That is the case for gin, for gist with a key that
// is split into terms or with an exclusion constraint, and for btree and hash with a key whose encoding has no order. The last kind serves only equality.
func ShouldInvert(x *catalog.Index) bool {
	return slices.ContainsFunc(x.Keys, func(k catalog.IndexKey) bool {
		switch class := ClassOf(x, &k); x.Method {
		case "gin":
			return class != terms.None
		case "gist":
			return class != terms.None && (class != terms.Scalar || x.IsExclusion())
		case "spgist":
			return class == terms.Range
		case "btree", "hash":
			return class != terms.None && !ordered(k.Type)
		}
		return false
	})
}

// ClassOf returns the class of a key of an inverted index.
func ClassOf(x *catalog.Index, k *catalog.IndexKey) terms.Class {
	return terms.ClassOf(x.Method, k.Operators, k.Type)
}

// Inverted reports whether a row has one entry for each of its terms. Append then returns a list for CutTerm.
func (n *Index) Inverted() bool { return n.classes != nil }

// EstimateTerms returns about the largest number of terms that a row of the given size has. It is 0 unless the index is
// inverted.
func (n *Index) EstimateTerms(rowBytes int) (count int) {
	for _, c := range n.classes {
		count += c.Estimate(rowBytes)
	}
	return min(count, terms.MaxTerms)
}

// appendTerms appends the list of a row's terms, in ascending order.
func (n *Index) appendTerms(dst []byte, env *expr.Env) []byte {
	var set terms.Set
	for i, c := range n.classes {
		if c == terms.None {
			continue
		}
		if v, err := n.keys[i].Eval(env); err != nil || !set.Add(i, c, v) {
			return n.AppendUnknown(dst)
		}
	}
	if slices.Contains(n.classes, terms.Range) && !n.addScopedTerms(&set, env) {
		return n.AppendUnknown(dst)
	}
	for _, term := range set.Sorted() {
		dst = wire.AppendBytes(dst, term)
	}
	return dst
}

// addScopedTerms adds the terms that the ranges of a row have in the scope of its scalar keys. The keys have been evaluated
// before, so they do not fail.
func (n *Index) addScopedTerms(set *terms.Set, env *expr.Env) bool {
	var scalars []datum.Datum
	for i, c := range n.classes {
		if c == terms.Scalar {
			v, _ := n.keys[i].Eval(env)
			scalars = append(scalars, v)
		}
	}
	scope := terms.Scope(scalars)
	for i, c := range n.classes {
		if c != terms.Range || scope == "" {
			continue
		}
		if v, _ := n.keys[i].Eval(env); !set.AddScoped(i, scope, v) {
			return false
		}
	}
	return true
}

// AppendUnknown appends the result of Append for a row whose keys cannot be computed.
func (n *Index) AppendUnknown(dst []byte) []byte {
	if n.Inverted() {
		dst = append(dst, 1)
	}
	return append(dst, Unknown)
}

// CutTerm splits the first term off a list that Append has returned. term is nil at the end of the list, and if the
// list is malformed.
func CutTerm(list []byte) (term, rest []byte) {
	if len(list) == 0 {
		return nil, nil
	}
	r := wire.NewReader(list, datum.ErrMalformed)
	if term = r.Bytes(); r.Err() != nil || len(term) == 0 {
		return nil, nil
	}
	return term, r.Rest()
}
