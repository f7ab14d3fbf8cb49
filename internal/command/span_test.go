package command

import (
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/ssmr/ssmr/internal/object"
)

// A SpanSet contains exactly the keys of its spans, and the result of Cover contains at least those keys.
func TestSpanSet(t *testing.T) {
	const keys = 60
	id := func(n int) object.ID { return object.NewID(1, []byte{byte(n)}) }
	r := rand.New(rand.NewPCG(1, 2))
	for range 500 {
		spans := make([]Span, r.IntN(12))
		for i := range spans {
			from := r.IntN(keys)
			spans[i] = Span{id(from), id(from + r.IntN(6))}
		}
		given := slices.Clone(spans)
		set := NewSpanSet(spans)
		cover := SpanSet(set.Cover(3))
		if !slices.Equal(spans, given) || len(cover) > 3 {
			t.Fatalf("%q became %q, with the cover %q", given, spans, cover)
		}
		for n := range keys + 6 {
			has := slices.ContainsFunc(spans, func(s Span) bool { return s.Has(id(n)) })
			other := Span{id(n), id(n + r.IntN(4))}
			if set.Has(id(n)) != has || has && !cover.Has(id(n)) || set.Overlaps(other) != slices.ContainsFunc(spans, other.Overlaps) {
				t.Fatalf("%q of %q, at %q", set, spans, other)
			}
		}
	}
	if set := NewSpanSet([]Span{TableSpan(2), TableSpan(1)}); len(set) != 2 {
		t.Errorf("the spans of two tables are %q", set)
	}
}
