package server

import (
	"maps"
	"testing"
)

func TestDifferingChecksums(t *testing.T) {
	a, b, unknown := replicaChecksum{Known: true, Hash: 1}, replicaChecksum{Known: true, Hash: 2}, replicaChecksum{}
	for _, c := range []struct {
		sums []replicaChecksum
		want map[int]bool
	}{
		{[]replicaChecksum{a, a, a}, map[int]bool{0: false, 1: false, 2: false}},
		{[]replicaChecksum{b, a, a}, map[int]bool{0: true, 1: false, 2: false}},
		{[]replicaChecksum{a, unknown, b}, map[int]bool{0: true, 2: true}},
		{[]replicaChecksum{a, unknown, unknown}, map[int]bool{}},
	} {
		if got := differingChecksums(c.sums); !maps.Equal(got, c.want) {
			t.Errorf("%+v: got %v, want %v", c.sums, got, c.want)
		}
	}
}
