package execute

import (
	"math/bits"
	"sync/atomic"

	"github.com/ssmr/ssmr/internal/object"
)

// roundCounter counts an execution's rounds of requests and the partitions that they address. It is cheap enough to
// be always on.
type roundCounter struct {
	rounds atomic.Int32
	widest atomic.Int32  // largest number of partitions in one round
	seen   atomic.Uint64 // bitmap of the addressed partitions, by id modulo 64
}

// round records a round that addresses the given number of partitions.
func (t *roundCounter) round(partitions int) {
	t.rounds.Add(1)
	if partitions > 1 && int32(partitions) > t.widest.Load() {
		t.widest.Store(int32(partitions))
	}
}

func (t *roundCounter) partition(p object.PartitionID) { t.seen.Or(1 << (p % 64)) }

// PartitionsAndRounds returns the number of partitions that the execution has contacted so far and the number of
// rounds, as EXPLAIN ANALYZE counts them. With more than 64 partitions, the partition count may be too low. It may
// be called after Close.
func (e *Execution) PartitionsAndRounds() (partitions, rounds int64) {
	t := &e.stats.counter
	return max(int64(bits.OnesCount64(t.seen.Load())), int64(t.widest.Load())), int64(t.rounds.Load())
}
