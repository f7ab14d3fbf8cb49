package command

import (
	"cmp"
	"slices"
	"sort"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/resource/timeslice"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr"
)

// Span is the half-open range [Start, End) of object IDs within one table.
type Span struct {
	Start object.ID `json:"start"`
	End   object.ID `json:"end"`
}

// ObjectSpan returns the span that covers only the object with the given ID.
func ObjectSpan(id object.ID) Span { return Span{Start: id, End: id + "\x00"} }

// TableSpan returns the span that covers all possible objects of a table.
func TableSpan(t object.TableID) Span {
	start := object.NewID(t, nil)
	if t == 1<<32-1 {
		return Span{Start: start, End: start + "\xff\xff\xff\xff\xff\xff\xff\xff"}
	}
	return Span{Start: start, End: object.NewID(t+1, nil)}
}

// CopySpan returns the span that covers the copies of a reference table's rows in partition p.
func CopySpan(t object.TableID, p object.PartitionID) Span {
	table := object.NewID(t, nil)
	return Span{Start: table.CopyIn(p), End: table.CopyIn(p + 1)}
}

// CopyIn returns the span that covers the copies in partition p of the objects in s, which must be within one table.
func (s Span) CopyIn(p object.PartitionID) Span {
	if s.End.Table() != s.Start.Table() {
		return Span{Start: s.Start.CopyIn(p), End: CopySpan(s.Start.Table(), p).End}
	}
	return Span{Start: s.Start.CopyIn(p), End: s.End.CopyIn(p)}
}

// TableSpans returns the span of a table, followed by the span of all its copies if it is a reference table.
func TableSpans(t *catalog.Table) []Span {
	if t.Placement.Replicated {
		return []Span{TableSpan(t.ID), TableSpan(t.ID.Copies())}
	}
	return []Span{TableSpan(t.ID)}
}

// GroupSpan returns the span that covers the rows of a placement group in table t.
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

// NormalizeSpans clips the spans to table t, sorts them and merges those that overlap or touch. It does not modify
// its argument.
func NormalizeSpans(spans []Span, t object.TableID) []Span {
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

// fewSpans is the number of spans that can be sorted in a few milliseconds.
const fewSpans = 1 << 13

// NormalizeSpansLong is like NormalizeSpans, but returns early if stop reports an error. The sort may then continue
// in the background, so the caller must never modify spans afterwards.
func NormalizeSpansLong(stop timeslice.Stopper, spans []Span, t object.TableID) ([]Span, error) {
	if len(spans) <= fewSpans {
		return NormalizeSpans(spans, t), nil
	}
	return timeslice.RunDetached(stop, func() ([]Span, error) { return NormalizeSpans(spans, t), nil })
}

// SeekWork is the cost of one seek in the store, even if it finds nothing, in the units of expr.Env.Spend.
const SeekWork = 1 << 10

// AllSpans reports whether the given predicate is true for every span in NormalizeSpans(spans, t). It charges
// SeekWork per span to env, which may be nil.
func AllSpans(env *expr.Env, spans []Span, t object.TableID, holds func(Span) (bool, error)) (bool, error) {
	if env == nil {
		env = new(expr.Env)
	}
	spans, err := NormalizeSpansLong(env.Interrupt, spans, t)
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

// SpanSet is a sorted list of non-empty, non-overlapping spans. They may belong to different tables.
type SpanSet []Span

// NewSpanSet returns the SpanSet that covers spans. It does not modify spans, but the result may alias it.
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

// SpansOf returns the union of the spans of ranges. It returns early if stop reports an error. The work may then
// continue in the background, so the caller must never modify ranges afterwards.
func SpansOf(stop timeslice.Stopper, ranges []ReadRange) (SpanSet, error) {
	count := 0
	for i := range ranges {
		count += len(ranges[i].Spans)
	}
	gather := func() (SpanSet, error) {
		var spans []Span
		for i := range ranges {
			spans = append(spans, NormalizeSpans(ranges[i].Spans, ranges[i].Table)...)
		}
		return NewSpanSet(spans), nil
	}
	if count <= fewSpans {
		return gather()
	}
	return timeslice.RunDetached(stop, gather)
}

// from returns the spans that end after id.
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

// Cover returns at most maxSpans spans that together cover the set. It merges neighboring spans if necessary, so the
// result may also cover the gaps between them. The set must belong to one table.
func (set SpanSet) Cover(maxSpans int) []Span {
	if len(set) <= maxSpans {
		return set
	}
	cover := make([]Span, 0, maxSpans)
	for some := range slices.Chunk(set, (len(set)+maxSpans-1)/maxSpans) {
		cover = append(cover, Span{Start: some[0].Start, End: some[len(some)-1].End})
	}
	return cover
}
