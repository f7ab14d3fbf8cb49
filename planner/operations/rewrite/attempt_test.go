package rewrite

import (
	"slices"
	"testing"
)

func TestLastWindow(t *testing.T) {
	for name, c := range map[string]struct {
		windows  []int
		accepted int // index into windows
	}{
		"few changes":             {[]int{100}, 0},
		"a steady backlog":        {[]int{500, 500, 500, 500}, 3},
		"one large transaction":   {[]int{150, 90000, 900, 300}, 3},
		"writers twice as fast":   {[]int{400, 1600, 6400, 25600}, 2},
		"a backlog that may fall": {[]int{1000, 2000, 1500, 3000, 1200}, 4},
	} {
		w := lastWindow{limit: 100}
		if got := slices.IndexFunc(c.windows, w.accepts); got != c.accepted {
			t.Errorf("%s: of the windows %v, number %d was accepted, want %d", name, c.windows, got, c.accepted)
		}
	}
}
