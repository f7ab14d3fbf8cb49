package storage

import (
	"fmt"
	"math/rand/v2"
	"testing"
)

// A lookup reader returns the same results as the underlying reader, and rarely accesses it for consecutive keys.
func TestKnownEmptyRanges(t *testing.T) {
	_, space := openSpace(t, t.TempDir(), Options{})
	rnd := rand.New(rand.NewPCG(3, 0))
	b := space.NewBatch()
	defer b.Close()
	for range 300 {
		key := fmt.Appendf(nil, "%c%03d", 'a'+rnd.IntN(3), rnd.IntN(600))
		b.Set(key, append([]byte("v"), key...))
	}
	if err := b.Commit(NoSync); err != nil {
		t.Fatal(err)
	}
	for round := range 20 {
		g := &LookupReader{Reader: space}
		for i := range 1000 {
			n := rnd.IntN(700)
			if round%2 == 0 {
				n = i
			}
			key := fmt.Appendf(nil, "%c%03d", 'a'+rnd.IntN(4), n)
			want, exists, err := space.Get(nil, key)
			if err != nil {
				t.Fatal(err)
			}
			got, found, err := g.Get([]byte("x"), key)
			if err != nil || found != exists || string(got) != "x"+string(want) {
				t.Fatalf("%s: %q %v %v, want %q %v", key, got, found, err, want, exists)
			}
		}
		saved := 0
		for _, at := range g.cursors {
			saved += at.hits
		}
		if round%2 == 0 && saved < 600 {
			t.Errorf("%d of 1000 lookups were avoided", saved)
		}
		if err := g.Close(); err != nil {
			t.Fatal(err)
		}
	}
}
