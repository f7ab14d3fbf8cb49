package catalog

import (
	"math"
	"testing"

	"github.com/ssmr/ssmr/internal/sql/datum"
)

func TestMaySkip(t *testing.T) {
	down := Sequence{Start: -1, Increment: -1, Min: math.MinInt64, Max: -1}
	cycling := *NewSequence(datum.Int8)
	cycling.Cycle = true
	for _, c := range []struct {
		name     string
		sequence Sequence
		column   datum.Type
		value    int64
		want     bool
	}{
		{"first bigint", *NewSequence(datum.Int8), datum.Int8, 1, true},
		{"last bigint", *NewSequence(datum.Int8), datum.Int8, math.MaxInt64, false},
		{"first half", *NewSequence(datum.Int4), datum.Int4, 1<<30 - 2, true},
		{"second half", *NewSequence(datum.Int4), datum.Int4, 1<<30 + 2, false},
		{"second half of the column's type", *NewSequence(datum.Int8), datum.Int4, 1<<30 + 2, false},
		{"beyond the column's type", *NewSequence(datum.Int8), datum.Int4, 1 << 40, false},
		{"smallint", *NewSequence(datum.Int8), datum.Int2, 1, false},
		{"descending, first half", down, datum.Int4, -5, true},
		{"descending, second half", down, datum.Int4, -1<<30 - 2, false},
		{"cycling", cycling, datum.Int8, 1, false},
	} {
		if got := c.sequence.MaySkip(c.value, &Column{Type: c.column}); got != c.want {
			t.Errorf("%s: MaySkip(%d) = %v", c.name, c.value, got)
		}
	}
}
