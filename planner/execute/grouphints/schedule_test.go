package grouphints

import (
	"slices"
	"testing"
)

func TestScheduleBacksOff(t *testing.T) {
	var s Schedule
	var loads []int
	for miss := 1; miss <= 1000; miss++ {
		if !s.Miss(1, 1) {
			continue
		}
		if loads = append(loads, miss); s.Miss(1, 1_000_000) {
			t.Fatal("a second load started during the first")
		}
		s.Loaded(1)
	}
	if want := []int{1, 8, 64, 512}; !slices.Equal(loads, want) {
		t.Errorf("loads after %v misses, want %v", loads, want)
	}
	if s.Miss(2, 0) || !s.Miss(2, 1) {
		t.Error("another table is not loaded at its first miss")
	}
}
