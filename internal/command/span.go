package command

import (
	"cmp"
	"slices"
	"sort"

	"github.com/ssmr/ssmr/internal/datum"
	"github.com/ssmr/ssmr/internal/expr"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/turns"
)

// Span is a range of object ids, [Start, End), both within one table.
type Span struct {
	Start object.ID `json:"start"`
	End   object.ID `json:"end"`
}

// TableSpan is the range of all objects that a table can have.
func TableSpan(t object.TableID) Span {
	start := object.NewID(t, nil)
	if t == 1<<32-1 {
		return Span{Start: start, End: start + "\xff\xff\xff\xff\xff\xff\xff\xff"}
	}
	return Span{Start: start, End: object.NewID(t+1, nil)}
}

// GroupSpan is where the rows of a group are that a table has.
func GroupSpan(t object.TableID, group object.ID) Span {
	start := object.NewID(t, []byte(group.Key()))
	return Span{Start: start, End: object.ID(datum.PrefixEnd([]byte(start)))}
}

// Has reports whether an id is in the span.
func (s Span) Has(id object.ID) bool { return s.Start <= id && id < s.End }

// Overlaps reports whether two spans have an id in common.
func (s Span) Overlaps(o Span) bool {
	return s.Start < o.End && o.Start < s.End && s.Start < s.End && o.Start < o.End
}

// OrderSpans returns the parts of the spans that lie within the table, ascending
// and without overlap. It does not change its argument.
func OrderSpans(spans []Span, t object.TableID) []Span {
	lower := object.NewID(t, nil)
	upper := object.ID(datum.PrefixEnd([]byte(lower)))
	ordered := make([]Span, 0, len(spans))
	for _, s := range spans {
		s.Start = max(s.Start, lower)
		if upper != "" {
			s.End = min(s.End, upper)
		}
		if s.Start < s.End {
			ordered = append(ordered, s)
		}
	}
	sort.Slice(ordered, func(i, j int) bool { return ordered[i].Start < ordered[j].Start })
	merged := ordered[:0]
	for _, s := range ordered {
		if n := len(merged); n > 0 && s.Start <= merged[n-1].End {
			merged[n-1].End = max(merged[n-1].End, s.End)
			continue
		}
		merged = append(merged, s)
	}
	return merged
}

// fewSpans are ordered in a few milliseconds.
const fewSpans = 1 << 13

// OrderSpansLong is OrderSpans for a list that may be long, until stop ends it. The list must never change.
func OrderSpansLong(stop turns.Stopper, spans []Span, t object.TableID) ([]Span, error) {
	if len(spans) <= fewSpans {
		return OrderSpans(spans, t), nil
	}
	return turns.Aside(stop, func() ([]Span, error) { return OrderSpans(spans, t), nil })
}

// SeekWork is what it costs to find a span or an object in a store, also where there is nothing, in the units of expr.Env.Spend.
const SeekWork = 1 << 10

// AllSpans reports whether something holds for each of OrderSpans. It spends SeekWork for each, unless env is nil.
func AllSpans(env *expr.Env, spans []Span, t object.TableID, holds func(Span) (bool, error)) (bool, error) {
	if env == nil {
		env = new(expr.Env)
	}
	spans, err := OrderSpansLong(env.Interrupt, spans, t)
	for _, s := range spans {
		if err := env.Spend(SeekWork); err != nil {
			return false, err
		}
		if ok, err := holds(s); err != nil || !ok {
			return false, err
		}
	}
	return err == nil, err
}

// SpanSet is spans of any tables, ascending, of which none is empty and no two overlap.
type SpanSet []Span

// NewSpanSet makes a set of spans. They are not changed, but may be the set.
func NewSpanSet(spans []Span) SpanSet {
	ordered := true
	for i, s := range spans {
		ordered = ordered && s.Start < s.End && (i == 0 || spans[i-1].End <= s.Start)
	}
	if ordered {
		return spans
	}
	spans = slices.Clone(spans)
	slices.SortFunc(spans, func(a, b Span) int { return cmp.Compare(a.Start, b.Start) })
	set := spans[:0]
	for _, s := range spans {
		if n := len(set); n > 0 && s.Start < set[n-1].End {
			set[n-1].End = max(set[n-1].End, s.End)
		} else if s.Start < s.End {
			set = append(set, s)
		}
	}
	return set
}

// SpansOf is the set of the spans of ranges, until stop ends it. They must never change.
func SpansOf(stop turns.Stopper, ranges []Range) (SpanSet, error) {
	count := 0
	for i := range ranges {
		count += len(ranges[i].Spans)
	}
	gather := func() (SpanSet, error) {
		var spans []Span
		for i := range ranges {
			spans = append(spans, OrderSpans(ranges[i].Spans, ranges[i].Table)...)
		}
		return NewSpanSet(spans), nil
	}
	if count <= fewSpans {
		return gather()
	}
	return turns.Aside(stop, gather)
}

// from returns the spans that end behind an id.
func (set SpanSet) from(id object.ID) SpanSet {
	return set[sort.Search(len(set), func(i int) bool { return set[i].End > id }):]
}

// Has reports whether an id is in one of the spans.
func (set SpanSet) Has(id object.ID) bool {
	rest := set.from(id)
	return len(rest) > 0 && rest[0].Start <= id
}

// Overlaps reports whether a span has an id in common with the set.
func (set SpanSet) Overlaps(s Span) bool {
	rest := set.from(s.Start)
	return len(rest) > 0 && rest[0].Overlaps(s)
}

// Cover returns so many spans at most that have all ids of a set of one table, and those between some of its spans.
func (set SpanSet) Cover(most int) []Span {
	if len(set) <= most {
		return set
	}
	cover := make([]Span, 0, most)
	for some := range slices.Chunk(set, (len(set)+most-1)/most) {
		cover = append(cover, Span{Start: some[0].Start, End: some[len(some)-1].End})
	}
	return cover
}
