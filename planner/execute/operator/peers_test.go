package operator

import (
	"math/rand/v2"
	"testing"
)

// TestPeerGroups compares peerGroups with a plain list of the first row of each group.
func TestPeerGroups(t *testing.T) {
	const seed = 5
	rnd := rand.New(rand.NewPCG(seed, 0))
	for _, size := range []int{1, 2, 50, 1000} { // average group size
		var p peerGroups
		var starts, of []int
		for row := range 1000 {
			begins := row == 0 || rnd.IntN(size) == 0
			if begins {
				starts = append(starts, row)
			}
			of = append(of, len(starts)-1)
			p.add(begins)
		}
		starts = append(starts, len(of))
		for range 5000 {
			row := rnd.IntN(len(of))
			if got := p.of(row); got != of[row] {
				t.Fatalf("row %d is in group %d, want %d", row, got, of[row])
			}
			if group := rnd.IntN(len(starts)); p.start(group) != starts[group] {
				t.Fatalf("group %d begins with row %d, want %d", group, p.start(group), starts[group])
			}
		}
	}
}
