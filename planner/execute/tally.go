package execute

import (
	"math/bits"
	"sync/atomic"

	"github.com/ssmr/ssmr/internal/object"
)

// tally counts the rounds of an execution and the partitions in them. It is cheap enough for every execution.
type tally struct {
	rounds atomic.Int32
	widest atomic.Int32  // the most partitions of a round
	seen   atomic.Uint64 // a bit for each partition; those whose numbers are 64 apart share one
}

// round notes one that asks so many partitions.
func (t *tally) round(partitions int) {
	t.rounds.Add(1)
	if partitions > 1 && int32(partitions) > t.widest.Load() {
		t.widest.Store(int32(partitions))
	}
}

func (t *tally) partition(p object.PartitionID) { t.seen.Or(1 << (p % 64)) }

// Asked tells how many partitions the execution has asked so far, and in how many rounds, as EXPLAIN ANALYZE
// counts them. With more than 64 partitions the former may be too few. It may be called after Close.
func (e *Execution) Asked() (partitions, rounds int64) {
	t := &e.facts.tally
	return max(int64(bits.OnesCount64(t.seen.Load())), int64(t.widest.Load())), int64(t.rounds.Load())
}
