package plan

import (
	"bytes"

	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/internal/sql/expr/timefn"
)

// Bound is one end of a range of a column's values.
type Bound struct {
	Expr      expr.Expr // may refer to parameters, but not to columns
	Type      datum.Type
	Inclusive bool
	// Pattern, if set, means that Expr is a text pattern. A lower bound then lies before all strings that start with
	// the pattern's literal prefix, and an upper bound lies after them.
	Pattern PatternKind
	// NotNull makes this the upper bound of all non-NULL values. Expr is then nil.
	NotNull bool
}

// Range is the set of column values that satisfy all of its bounds. Without bounds it includes all values.
type Range struct{ Lower, Upper []Bound }

func (r *Range) unbounded() bool { return len(r.Lower) == 0 && len(r.Upper) == 0 }

// keyBoundary is one end of a range, as an encoded key part that follows a fixed key prefix.
type keyBoundary struct {
	key []byte
	end bool // after all keys; key is then empty
}

// boundaryAfter returns the boundary after all keys that start with key.
func boundaryAfter(key []byte) keyBoundary {
	next := datum.PrefixEnd(key)
	return keyBoundary{key: next, end: next == nil}
}

func (e keyBoundary) compare(f keyBoundary) int {
	switch {
	case e.end && f.end:
		return 0
	case e.end:
		return 1
	case f.end:
		return -1
	}
	return bytes.Compare(e.key, f.key)
}

// id returns the boundary as an object id under prefix.
func (e keyBoundary) id(prefix []byte) object.ID {
	if e.end {
		return object.ID(datum.PrefixEnd(prefix))
	}
	return object.ID(append(prefix[:len(prefix):len(prefix)], e.key...))
}

// boundaries evaluates the bounds for a column of type t and returns the half-open range [lower, upper). The range
// is empty if lower is not less than upper.
func (r *Range) boundaries(env *expr.Env, t datum.Type) (lower, upper keyBoundary, err error) {
	upper.end = true
	for i := range r.Lower {
		e, err := r.Lower[i].boundary(env, t, true)
		if err != nil {
			return lower, upper, err
		}
		if e.compare(lower) > 0 {
			lower = e
		}
	}
	for i := range r.Upper {
		e, err := r.Upper[i].boundary(env, t, false)
		if err != nil {
			return lower, upper, err
		}
		if e.compare(upper) < 0 {
			upper = e
		}
	}
	return lower, upper, nil
}

// boundary evaluates a bound. A value that the column's type cannot represent is rounded up to the next one that it
// can. A NULL bound makes the range empty.
func (b *Bound) boundary(env *expr.Env, t datum.Type, lower bool) (keyBoundary, error) {
	first, last := keyBoundary{}, keyBoundary{end: true}
	if b.NotNull {
		key, err := datum.AppendKey(nil, datum.Null, t)
		return keyBoundary{key: key}, err
	}
	d, err := b.Expr.Eval(env)
	if err != nil {
		return keyBoundary{}, err
	}
	if d.IsNull() {
		if lower {
			return last, nil
		}
		return first, nil
	}
	if b.Pattern != NoPattern {
		text, whole := b.Pattern.literalPrefix(patternText(d))
		key := datum.AppendKeyPrefix(nil, datum.NewText(text))
		if whole {
			key, err = datum.AppendKey(nil, datum.NewText(text), t)
		}
		if lower {
			return keyBoundary{key: key}, err
		}
		return boundaryAfter(key), err
	}
	if MixedTimeTypes(t, b.Type) {
		var ok bool
		if d, ok = timefn.TimeBound(&env.Env, d, t, lower); !ok {
			return keyBoundary{end: !lower}, nil
		}
	}
	inclusive := b.Inclusive
	v, how := ceiling(d, t)
	switch how {
	case isExact:
	case isAbove: // v is the smallest value above d, so use >= v or < v
		inclusive = lower
	case belowAll:
		return first, nil
	case aboveAll:
		return last, nil
	}
	key, err := datum.AppendKey(nil, v, t)
	inclusive = inclusive || len(key) >= datum.MaxKeyPart // a truncated key stands for all values with that prefix
	// An exclusive lower bound starts after the value, and an inclusive upper bound ends after it.
	if lower != inclusive {
		return boundaryAfter(key), err
	}
	return keyBoundary{key: key}, err
}
