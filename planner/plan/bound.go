package plan

import (
	"bytes"

	"github.com/ssmr/ssmr/internal/datum"
	"github.com/ssmr/ssmr/internal/expr"
	"github.com/ssmr/ssmr/internal/object"
)

// Bound is one end of a range of a column's values.
type Bound struct {
	Expr      expr.Expr // over parameters
	Type      datum.Type
	Inclusive bool
	// Pattern, where there is one, says that Expr is what texts are matched with. The bound is
	// that of all texts that begin as the pattern does.
	Pattern Pattern
	// NotNull says that it is the upper bound of all values but NULL, and there is no Expr.
	NotNull bool
}

// Range is the values of a column that all bounds allow; without bounds all.
type Range struct{ Lower, Upper []Bound }

func (r *Range) open() bool { return len(r.Lower) == 0 && len(r.Upper) == 0 }

// edge is one end of a range among keys with the same first columns.
type edge struct {
	key []byte
	end bool // behind all keys; key is empty then
}

// behind is the edge behind all keys that begin with key.
func behind(key []byte) edge {
	next := datum.PrefixEnd(key)
	return edge{key: next, end: next == nil}
}

func (e edge) compare(f edge) int {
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

// id is the edge's place among the keys that begin with prefix.
func (e edge) id(prefix []byte) object.ID {
	if e.end {
		return object.ID(datum.PrefixEnd(prefix))
	}
	return object.ID(append(prefix[:len(prefix):len(prefix)], e.key...))
}

// edges evaluates the bounds: values of a column of type t lie from lower on and before
// upper. There are none where these are not in that order.
func (r *Range) edges(env *expr.Env, t datum.Type) (lower, upper edge, err error) {
	upper.end = true
	for i := range r.Lower {
		e, err := r.Lower[i].edge(env, t, true)
		if err != nil {
			return lower, upper, err
		}
		if e.compare(lower) > 0 {
			lower = e
		}
	}
	for i := range r.Upper {
		e, err := r.Upper[i].edge(env, t, false)
		if err != nil {
			return lower, upper, err
		}
		if e.compare(upper) < 0 {
			upper = e
		}
	}
	return lower, upper, nil
}

// edge evaluates a bound. A value that the column's type cannot hold is moved to the next
// one that it can; NULL leaves no value.
func (b *Bound) edge(env *expr.Env, t datum.Type, lower bool) (edge, error) {
	first, last := edge{}, edge{end: true}
	if b.NotNull {
		key, err := datum.AppendKey(nil, datum.Null, t)
		return edge{key: key}, err
	}
	d, err := b.Expr.Eval(env)
	if err != nil {
		return edge{}, err
	}
	if d.IsNull() {
		if lower {
			return last, nil
		}
		return first, nil
	}
	if b.Pattern != NoPattern {
		text, whole := b.Pattern.beginning(patternText(d))
		key := datum.AppendKeyPrefix(nil, datum.NewText(text))
		if whole {
			key, err = datum.AppendKey(nil, datum.NewText(text), t)
		}
		if lower {
			return edge{key: key}, err
		}
		return behind(key), err
	}
	if Near(t, b.Type) {
		var ok bool
		if d, ok = expr.TimeBound(env, d, t, lower); !ok {
			return edge{end: !lower}, nil
		}
	}
	inclusive := b.Inclusive
	v, how := ceiling(d, t)
	switch how {
	case isExact:
	case isAbove: // v is the least value above d: at or above v, or below v
		inclusive = lower
	case belowAll:
		return first, nil
	case aboveAll:
		return last, nil
	}
	key, err := datum.AppendKey(nil, v, t)
	inclusive = inclusive || len(key) >= datum.MaxKeyPart // it is cut, and stands for all values that begin so
	// A lower bound begins behind the value unless it is inclusive; an upper one
	// ends behind it if it is.
	if lower != inclusive {
		return behind(key), err
	}
	return edge{key: key}, err
}
