package rangefn

import (
	"slices"

	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr/sqlfn"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
)

func newRange(_ *sqlfn.Env, c sqlfn.Call, args []datum.Datum) (datum.Datum, error) {
	flags := "[)"
	if len(args) == 3 {
		if args[2].IsNull() {
			return datum.Null, pgerror.New(pgerror.DataException, "range constructor flags argument must not be null")
		}
		flags = args[2].Text()
	}
	if !slices.Contains([]string{"[]", "[)", "(]", "()"}, flags) {
		return datum.Null, pgerror.New(pgerror.SyntaxError, "invalid range bound flags").WithHint(`Valid values are "[]", "[)", "(]", and "()".`)
	}
	return datum.NewRange(c.Type(), args[0], args[1], flags[0] == '[', flags[1] == ']')
}

func newMultirange(env *sqlfn.Env, c sqlfn.Call, args []datum.Datum) (datum.Datum, error) {
	if datum.HasNull(args) {
		return datum.Null, pgerror.New("22004", "multirange values cannot contain null members")
	}
	return datum.NewMultirange(c.Type(), slices.Clone(args), env)
}

// ToMultirange implements the cast of a range to its multirange type.
func ToMultirange(env *sqlfn.Env, d datum.Datum) (datum.Datum, error) {
	return datum.NewMultirange(d.TypeOfRange().RangeType().Multirange, []datum.Datum{d}, env)
}

// ranges returns the ranges of a multirange as an array, for unnest.
func ranges(env *sqlfn.Env, d datum.Datum) (datum.Datum, error) {
	count := 0
	for range d.Ranges() {
		count++
	}
	list, err := env.AllocElements(count)
	if err != nil {
		return datum.Null, err
	}
	return datum.NewArray(d.TypeOfRange().RangeType().Range, d.AppendRanges(list[:0])), nil
}

func lower(r datum.Range) datum.Bound { return r.Lower }

func upper(r datum.Range) datum.Bound { return r.Upper }

func boundValue(bound func(datum.Range) datum.Bound) sqlfn.Fn1 {
	return func(d datum.Datum) (datum.Datum, error) {
		hull, _ := d.Hull()
		return bound(hull).Value, nil
	}
}

func hasSide(bound func(datum.Range) datum.Bound, side datum.Side) sqlfn.Fn1 {
	return func(d datum.Datum) (datum.Datum, error) {
		hull, ok := d.Hull()
		return datum.NewBool(ok && bound(hull).Side == side), nil
	}
}

func isEmpty(d datum.Datum) (datum.Datum, error) {
	c := d.RangeCursor()
	return datum.NewBool(!c.Next()), nil
}

func predicate(test func(a, b datum.Datum) bool) sqlfn.Fn2 {
	return func(a, b datum.Datum) (datum.Datum, error) { return datum.NewBool(test(a, b)), nil }
}

func commuted(test func(a, b datum.Datum) bool) sqlfn.Fn2 {
	return predicate(func(a, b datum.Datum) bool { return test(b, a) })
}

// ofHulls returns a predicate that ignores the gaps in its operands, and is false if one is empty.
func ofHulls(test func(a, b datum.Range) bool) sqlfn.Fn2 {
	return predicate(func(a, b datum.Datum) bool {
		x, hasX := a.Hull()
		y, hasY := b.Hull()
		return hasX && hasY && test(x, y)
	})
}

func adjacent(a, b datum.Range) bool { return a.Touches(b) || b.Touches(a) }

func after(a, b datum.Range) bool { return b.Before(a) }

func endsNoLater(a, b datum.Range) bool { return datum.CompareBounds(a.Upper, b.Upper) <= 0 }

func beginsNoEarlier(a, b datum.Range) bool { return datum.CompareBounds(a.Lower, b.Lower) >= 0 }

// skipTo advances c to its first range that is not before r, starting with the current one. It reports whether there is one.
func skipTo(c *datum.RangeCursor, r datum.Range) bool {
	for c.Before(r) {
		if !c.Next() {
			return false
		}
	}
	return true
}

// covers reports whether r is within one of the ranges of c, from the current one on.
func covers(c *datum.RangeCursor, r datum.Range) bool {
	return skipTo(c, r) && beginsNoEarlier(r, c.Range) && endsNoLater(r, c.Range)
}

func containsValue(a, v datum.Datum) bool {
	c, at := a.RangeCursor(), datum.Bound{Value: v, Side: datum.Inclusive}
	return c.Next() && covers(&c, datum.Range{Lower: at, Upper: at})
}

func contains(a, b datum.Datum) bool {
	c := a.RangeCursor()
	hasRanges := c.Next()
	for r := range b.Ranges() {
		if !hasRanges || !covers(&c, r) {
			return false
		}
	}
	return true
}

func overlaps(a, b datum.Datum) bool {
	c := a.RangeCursor()
	if !c.Next() {
		return false
	}
	for r := range b.Ranges() {
		if !skipTo(&c, r) {
			return false
		}
		if !r.Before(c.Range) {
			return true
		}
	}
	return false
}

// merge implements range_merge, for two ranges or one multirange.
func merge(_ *sqlfn.Env, c sqlfn.Call, args []datum.Datum) (datum.Datum, error) {
	first, hasFirst := args[0].Hull()
	last, hasLast := args[len(args)-1].Hull()
	b := datum.NewRangeBuilder(c.Type())
	switch {
	case hasFirst && hasLast:
		b.Add(first.Merge(last))
	case hasFirst:
		b.Add(first)
	case hasLast:
		b.Add(last)
	}
	return b.Datum()
}

// result returns the value that a set operation has built for the type of like.
func result(b *datum.RangeBuilder, like datum.Datum, operation string) (datum.Datum, error) {
	if !b.IsContiguous() && !like.TypeOfRange().IsMultirange() {
		return datum.Null, pgerror.New(pgerror.DataException, "result of range %s would not be contiguous", operation)
	}
	return b.Datum()
}

func union(a, b datum.Datum) (datum.Datum, error) {
	out, x, y := datum.NewRangeBuilder(a.TypeOfRange()), a.RangeCursor(), b.RangeCursor()
	for hasX, hasY := x.Next(), y.Next(); hasX || hasY; {
		if !hasY || hasX && beginsNoEarlier(y.Range, x.Range) {
			out.Add(x.Range)
			hasX = x.Next()
		} else {
			out.Add(y.Range)
			hasY = y.Next()
		}
	}
	return result(&out, a, "union")
}

// Intersection implements the operator * for two ranges or two multiranges.
func Intersection(a, b datum.Datum) (datum.Datum, error) {
	out, x, y := datum.NewRangeBuilder(a.TypeOfRange()), a.RangeCursor(), b.RangeCursor()
	for more := x.Next() && y.Next(); more; {
		common := y.Range
		if beginsNoEarlier(x.Range, y.Range) {
			common.Lower = x.Lower
		}
		if endsNoLater(x.Range, y.Range) {
			common.Upper = x.Upper
			more = x.Next()
		} else {
			more = y.Next()
		}
		out.Add(common)
	}
	return out.Datum()
}

func difference(a, b datum.Datum) (datum.Datum, error) {
	out, holes := datum.NewRangeBuilder(a.TypeOfRange()), b.RangeCursor()
	more := holes.Next()
	for rest := range a.Ranges() {
		remains := true
		for remains {
			if more = more && skipTo(&holes, rest); !more || rest.Before(holes.Range) {
				out.Add(rest)
				break
			}
			if !beginsNoEarlier(rest, holes.Range) {
				out.Add(datum.Range{Lower: rest.Lower, Upper: datum.Bound{Value: holes.Lower.Value, Side: holes.Lower.Side - 1}})
			}
			remains = !endsNoLater(rest, holes.Range)
			rest.Lower = datum.Bound{Value: holes.Upper.Value, Side: holes.Upper.Side + 1}
		}
	}
	return result(&out, a, "difference")
}
