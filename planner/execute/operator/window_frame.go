package operator

import (
	"github.com/cockroachdb/apd/v3"

	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/planner/plans/plan"
)

// offsets evaluates the frame's start and end offsets.
func (f *windowFrame) offsets() error {
	for _, end := range []struct {
		bound *plan.FrameBound
		into  *datum.Datum
		name  string
	}{{&f.plan.Start, &f.startOffset, "starting"}, {&f.plan.End, &f.endOffset, "ending"}} {
		if end.bound.Offset == nil {
			continue
		}
		v, err := end.bound.Offset.Eval(f.run.Env)
		switch {
		case err != nil:
			return err
		case v.IsNull():
			return pgerror.New(pgerror.NullValueNotAllowed, "frame %s offset must not be null", end.name)
		case negative(v) && f.plan.Mode == plan.RangeFrame:
			return pgerror.New(pgerror.InvalidPrecedingOrFollowingSize, "invalid preceding or following size in window function")
		case negative(v):
			return pgerror.New(pgerror.InvalidPrecedingOrFollowingSize, "frame %s offset must not be negative", end.name)
		}
		*end.into = v
	}
	return nil
}

// negative reports whether an offset is less than zero or NaN.
func negative(v datum.Datum) bool {
	switch v.Kind() {
	case datum.KindInt:
		return v.Int() < 0
	case datum.KindFloat:
		return !(v.Float() >= 0)
	case datum.KindNumeric:
		return v.Numeric().Form == apd.NaN || v.Numeric().Negative && !v.Numeric().IsZero()
	case datum.KindInterval:
		return datum.Compare(v, datum.NewInterval(datum.IntervalValue{})) < 0
	}
	return false
}

// begin positions the frame at the first row of a window partition.
func (f *windowFrame) begin(p *windowPartition) { f.part, f.start, f.end = p, 0, 0 }

// move computes the frame of row at. Neither end of the frame ever moves backward.
func (f *windowFrame) move(at int) error {
	var err error
	if f.start, err = f.bound(at, &f.plan.Start, f.startOffset, f.start, false); err == nil {
		f.end, err = f.bound(at, &f.plan.End, f.endOffset, f.end, true)
	}
	return err
}

// bound returns the index of the frame's first row or, if last is true, the index after its last row. The argument
// from is the index that bound returned for the same end of the previous row's frame.
func (f *windowFrame) bound(at int, b *plan.FrameBound, offset datum.Datum, from int, last bool) (int, error) {
	rows := f.part.rows.count
	switch b.Kind {
	case plan.UnboundedPreceding:
		return 0, nil
	case plan.UnboundedFollowing:
		return rows, nil
	}
	if f.plan.Mode == plan.RangeFrame && b.Kind != plan.CurrentRow {
		return f.search(at, b, offset, from, last)
	}
	place, places := at, rows
	if f.plan.Mode != plan.RowsFrame {
		place, places = f.part.peers.of(at), f.part.peers.groups
	}
	if b.Kind != plan.CurrentRow {
		n := int(min(offset.Int(), int64(places))) // clamp the offset to the partition size
		if b.Kind == plan.OffsetPreceding {
			n = -n
		}
		place += n
	}
	if last {
		place++
	}
	place = min(max(place, 0), places)
	if f.plan.Mode == plan.RowsFrame {
		return place, nil
	}
	return f.part.peers.start(place), nil
}

// search finds a bound of a RANGE frame by comparing ORDER BY values. NULLs are infinitely far from all other
// values and at distance zero from each other.
func (f *windowFrame) search(at int, b *plan.FrameBound, offset datum.Datum, from int, last bool) (int, error) {
	o := f.order[0]
	row, err := f.part.rows.at(at)
	if err != nil {
		return 0, err
	}
	current := row[o.Column]
	triple := [3]datum.Datum{{}, current, offset}
	for ; from < f.part.rows.count; from++ {
		if err := f.run.Env.Spend(RowWork); err != nil {
			return 0, err
		}
		if row, err = f.part.rows.at(from); err != nil {
			return 0, err
		}
		v := row[o.Column]
		var beyond bool // the bound is at or before this row
		switch {
		case !v.IsNull() && !current.IsNull():
			triple[0] = v
			within, err := f.run.accepts(b.Within, triple[:])
			if err != nil {
				return 0, err
			}
			beyond = within != last
		case last && o.NullsFirst:
			beyond = !v.IsNull()
		case last:
			beyond = !current.IsNull()
		case o.NullsFirst:
			beyond = !v.IsNull() || current.IsNull()
		default:
			beyond = v.IsNull() || !current.IsNull()
		}
		if beyond {
			break
		}
	}
	return from, nil
}

// rowSpan is the half-open range of row indexes [from, to).
type rowSpan struct{ from, to int }

// spans returns the rows of the current frame after applying its EXCLUDE clause, as three spans. Any of them may be
// empty.
func (f *windowFrame) spans(at int) [3]rowSpan {
	whole := rowSpan{f.start, max(f.start, f.end)}
	if f.plan.Exclude == plan.ExcludeNothing {
		return [3]rowSpan{whole}
	}
	out := rowSpan{at, at + 1}
	if f.plan.Exclude != plan.ExcludeCurrentRow {
		g := f.part.peers.of(at)
		out = rowSpan{f.part.peers.start(g), f.part.peers.start(g + 1)}
	}
	cut := func(from, to int) rowSpan {
		from, to = max(from, whole.from), min(to, whole.to)
		return rowSpan{from, max(from, to)}
	}
	all := [3]rowSpan{cut(whole.from, out.from), {}, cut(out.to, whole.to)}
	if f.plan.Exclude == plan.ExcludeTies {
		all[1] = cut(at, at+1)
	}
	return all
}
