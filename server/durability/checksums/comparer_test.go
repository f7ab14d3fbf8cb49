package checksums

import (
	"maps"
	"testing"
)

func TestDifferingChecksums(t *testing.T) {
	a, b, unknown := Replica{Known: true, Hash: 1}, Replica{Known: true, Hash: 2}, Replica{}
	for _, c := range []struct {
		sums []Replica
		want map[int]bool
	}{
		{[]Replica{a, a, a}, map[int]bool{0: false, 1: false, 2: false}},
		{[]Replica{b, a, a}, map[int]bool{0: true, 1: false, 2: false}},
		{[]Replica{a, unknown, b}, map[int]bool{0: true, 2: true}},
		{[]Replica{a, unknown, unknown}, map[int]bool{}},
	} {
		if got := differingChecksums(c.sums); !maps.Equal(got, c.want) {
			t.Errorf("%+v: got %v, want %v", c.sums, got, c.want)
		}
	}
}
