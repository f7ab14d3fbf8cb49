package access

import (
	"math"
	"slices"

	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/planner/plans/plan"
)

// intersect returns the conjunction of two disjunctions by combining every pair of alternatives.
func (k *keyFinder) intersect(a, b []keyConjunction) []keyConjunction {
	out := make([]keyConjunction, 0, len(a)*len(b))
	for _, x := range a {
		for _, y := range b {
			if z, ok := k.conjoin(x, y); ok {
				out = append(out, z)
			}
		}
	}
	return out
}

// conjoin returns the conjunction of x and y, or false if no row can satisfy it.
func (k *keyFinder) conjoin(x, y keyConjunction) (keyConjunction, bool) {
	out := make(keyConjunction, len(x))
	for i := range x {
		c, d := x[i], y[i]
		switch {
		case c.values != nil && d.values != nil:
			if disjoint(c.values, d.values) {
				return nil, false
			}
			if valueCount(d.values) < valueCount(c.values) {
				c.values, d.values, c.valuesFrom, d.valuesFrom = d.values, c.values, d.valuesFrom, c.valuesFrom
			}
			k.lossy[d.valuesFrom] = true
		case c.values == nil:
			c.values, c.valuesFrom = d.values, d.valuesFrom
		}
		c.lower = k.mergeBounds(c.lower, d.lower)
		c.upper = k.mergeBounds(c.upper, d.upper)
		out[i] = c
	}
	return out, true
}

// maxBounds is the maximum number of lower or upper bounds per column. Further bounds are left to the filter.
const maxBounds = 8

func (k *keyFinder) mergeBounds(a, b []termBound) []termBound {
	if len(a) == 0 {
		return b
	}
	for i, more := range b {
		if len(a) == maxBounds {
			k.markLossy(b[i:])
			break
		}
		a = append(a[:len(a):len(a)], more)
	}
	return a
}

// valueCount returns the number of values in v. An array counts as a large number.
func valueCount(v *plan.KeyValues) int {
	if v.Array != nil {
		return maxKeysPerAlternative
	}
	return len(v.Exprs)
}

// disjoint reports whether two lists of constants are known to have no value in common.
func disjoint(a, b *plan.KeyValues) bool {
	if a.Array != nil || b.Array != nil || a.Null || b.Null || !a.Type.Is(b.Type) || len(a.Exprs)*len(b.Exprs) > maxKeysPerAlternative {
		return false
	}
	for _, x := range a.Exprs {
		for _, y := range b.Exprs {
			c, ok := x.(*expr.Const)
			d, both := y.(*expr.Const)
			if !ok || !both || datum.Equal(c.Value, d.Value) {
				return false
			}
		}
	}
	return true
}

// finish converts the conjunctions into a.Alternatives. Each alternative has values for a prefix of the key and
// bounds for the next column. It returns false if a conjunction does not constrain the first column.
func (k *keyFinder) finish(a *plan.Access, list []keyConjunction) bool {
	for _, alt := range list {
		var out plan.KeyCondition
		i, product, arrays := 0, 1, 0
		for ; i < len(alt) && alt[i].values != nil; i++ {
			c := &alt[i]
			more, array := len(c.values.Exprs), 0
			if c.values.Array != nil {
				more, array = 1, 1
			}
			limit := maxKeysPerAlternative
			if arrays+array > 0 {
				limit = maxValuesWithArray
			}
			// Stop extending the prefix at a second array, or if there would be too many combinations of values. The
			// limit applies only to combinations, so a single list of values may have any length.
			if arrays+array > 1 || i > 0 && product*more > max(limit, product) {
				break
			}
			product, arrays = product*more, arrays+array
			values := *c.values
			values.Range = c.bounds()
			out.Prefix = append(out.Prefix, values)
		}
		if i < len(alt) {
			out.Range = alt[i].bounds()
			if alt[i].values != nil {
				k.lossy[alt[i].valuesFrom] = true
			}
		}
		for _, c := range alt[min(i+1, len(alt)):] {
			k.markLossy(c.lower)
			k.markLossy(c.upper)
			if c.values != nil {
				k.lossy[c.valuesFrom] = true
			}
		}
		if len(out.Prefix) == 0 && len(out.Range.Lower) == 0 && len(out.Range.Upper) == 0 {
			return false
		}
		a.Alternatives = append(a.Alternatives, out)
	}
	if k.nullsIndexed {
		bridgeNulls(a.Alternatives)
	}
	return true
}

// bridgeNulls widens the alternatives of a row comparison such as (a, b) > (x, y) to include the index entries with
// NULLs that lie between them. The alternatives then form one contiguous range, which can be read in order. The
// lookup's filter discards the extra entries.
func bridgeNulls(alts []plan.KeyCondition) {
	shortest := math.MaxInt
	for _, alt := range alts {
		shortest = min(shortest, len(alt.Prefix))
	}
	for i := range alts {
		if r := &alts[i].Range; len(alts[i].Prefix) > shortest && len(r.Lower) > 0 {
			r.Upper = slices.DeleteFunc(r.Upper, func(b plan.Bound) bool { return b.NotNull })
		}
	}
}

// markLossy records that the access path does not enforce these bounds, so the terms that they came from must stay
// in the filter.
func (k *keyFinder) markLossy(list []termBound) {
	for _, b := range list {
		k.lossy[b.from] = true
	}
}

func (c *columnCond) bounds() plan.Range {
	var r plan.Range
	for _, b := range c.lower {
		r.Lower = append(r.Lower, b.Bound)
	}
	for _, b := range c.upper {
		r.Upper = append(r.Upper, b.Bound)
	}
	return r
}
