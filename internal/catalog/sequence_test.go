package catalog

import (
	"math"
	"testing"

	"github.com/ssmr/ssmr/internal/sql/datum"
)

// TestSequenceTake checks the values that a sequence returns for various limits and positions.
func TestSequenceTake(t *testing.T) {
	full := func(change func(*Sequence)) Sequence {
		s := NewSequence(datum.Int8)
		change(s)
		return *s
	}
	for _, c := range []struct {
		name  string
		s     Sequence
		at    SequencePosition
		count int64
		first int64
		n     int64
		next  SequencePosition
	}{
		{"the first", full(func(*Sequence) {}), SequencePosition{Last: 1}, 1, 1, 1, SequencePosition{1, true}},
		{"a block", full(func(*Sequence) {}), SequencePosition{1, true}, 32, 2, 32, SequencePosition{33, true}},
		{"set but not called", full(func(*Sequence) {}), SequencePosition{Last: 7}, 2, 7, 2, SequencePosition{8, true}},
		{"steps", full(func(s *Sequence) { s.Increment = 10 }), SequencePosition{1, true}, 3, 11, 3, SequencePosition{31, true}},
		{"fewer than wanted", full(func(s *Sequence) { s.Max = 5 }), SequencePosition{3, true}, 9, 4, 2, SequencePosition{5, true}},
		{"none", full(func(s *Sequence) { s.Max = 5 }), SequencePosition{5, true}, 9, 0, 0, SequencePosition{5, true}},
		{"increment exceeds the range", full(func(s *Sequence) { s.Max, s.Increment = 9, 5 }), SequencePosition{6, true}, 1, 0, 0, SequencePosition{6, true}},
		{"again", full(func(s *Sequence) { s.Min, s.Max, s.Cycle = 2, 5, true }), SequencePosition{5, true}, 9, 2, 4, SequencePosition{5, true}},
		{"down", full(func(s *Sequence) { s.Increment, s.Min, s.Max = -2, -9, -1 }), SequencePosition{-1, true}, 9, -3, 4, SequencePosition{-9, true}},
		{"down again", full(func(s *Sequence) { s.Increment, s.Min, s.Max, s.Cycle = -2, -8, -1, true }), SequencePosition{-7, true}, 1, -1, 1, SequencePosition{-1, true}},
		{"the greatest", full(func(*Sequence) {}), SequencePosition{math.MaxInt64 - 1, true}, 5, math.MaxInt64, 1, SequencePosition{math.MaxInt64, true}},
		{"past the maximum", full(func(*Sequence) {}), SequencePosition{math.MaxInt64, true}, 5, 0, 0, SequencePosition{math.MaxInt64, true}},
		{"all numbers", full(func(s *Sequence) { s.Min, s.Increment = math.MinInt64, math.MaxInt64 }), SequencePosition{Last: math.MinInt64}, 9, math.MinInt64, 3,
			SequencePosition{math.MaxInt64 - 1, true}},
	} {
		if first, n, next := c.s.Take(c.at, c.count); first != c.first || n != c.n || next != c.next {
			t.Errorf("%s: %d from %d on, then %v; want %d from %d on, then %v", c.name, n, first, next, c.n, c.first, c.next)
		}
	}
}
