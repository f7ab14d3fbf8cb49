package oracle

import (
	"testing"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/testhooks/bubble"
)

func TestTentativeValuesReturnOnlyIfLatest(t *testing.T) {
	bubble.Test(t, testTentativeValuesReturnOnlyIfLatest)
}

func testTentativeValuesReturnOnlyIfLatest(t *testing.T) {
	o := startOracle(t)
	seq := o.createSequence("s")
	other, err := NewCache(CacheConfig{}, o.client)
	if err != nil {
		t.Fatal(err)
	}
	defer other.Close()
	next := func(values catalog.SequenceBlock, err error) int64 {
		if err != nil {
			t.Fatal(err)
		}
		return values.First
	}
	for _, c := range []struct {
		name     string
		meantime func(drawn int64)
		// The next value is this far from the returned one.
		want int64
	}{
		{"nothing", func(int64) {}, 0},
		{"a call on this node", func(int64) { next(o.cache.AllocateOrdered(o.ctx(), seq, 1)) }, 3},
		{"a call on another node", func(int64) { next(other.AllocateOrdered(o.ctx(), seq, 1)) }, 3},
		{"a reset, and calls that get the same values", func(drawn int64) {
			if err := other.RestartSequence(o.ctx(), seq, catalog.SequencePosition{Last: drawn}); err != nil {
				t.Fatal(err)
			}
			next(other.AllocateOrdered(o.ctx(), seq, 2))
		}, 2},
		{"nothing, with a reserve at the leader", func(int64) {}, 0},
	} {
		tentative := o.cache.BeginTentative()
		drawn := next(tentative.AllocateOrdered(o.ctx(), seq, 1))
		next(tentative.AllocateOrdered(o.ctx(), seq, 1))
		c.meantime(drawn)
		tentative.Return(o.ctx())
		if got := next(other.AllocateOrdered(o.ctx(), seq, 1)); got != drawn+c.want {
			t.Errorf("after %s, the sequence continues at %d, want %d", c.name, got, drawn+c.want)
		}
	}
}
