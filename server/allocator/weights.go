package allocator

import (
	"math/bits"
	"slices"
	"time"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/object"
)

const (
	// windowSamples is the number of samples that a change of the weights is based on. One of them may be an outlier.
	windowSamples = 10
	// negligibleShare divides the split threshold to give the smallest usage, and the smallest change, that is recorded.
	negligibleShare = 256
	// significantBits is the precision of the recorded weights.
	significantBits = 4
)

// usageWindow holds the latest samples of the cluster's usage. The zero value is ready to use.
type usageWindow struct {
	samples []catalog.Weights // oldest first
	last    time.Time
}

// due reports whether it is time for the next sample. All samples of a full window but one span the delay.
func (w *usageWindow) due(now time.Time, delay time.Duration) bool {
	interval := delay / (windowSamples - 2)
	if now.Sub(w.last) > interval+maxRoundGap { // the usage during the gap is unknown
		w.samples = nil
	}
	return now.Sub(w.last) >= interval
}

func (w *usageWindow) add(now time.Time, sample catalog.Weights) {
	w.samples, w.last = append(w.samples[max(len(w.samples)+1-windowSamples, 0):], sample), now
}

// reweigh records the usage that has differed from the weights for a whole window. The next decision uses it.
func (d *decision) reweigh(samples []catalog.Weights) {
	if len(samples) < windowSamples || d.settings.AllocatorPaused {
		return
	}
	old, threshold, changed := d.plan.Next.Weights, d.settings.SplitThreshold(), false
	revise := func(of func(catalog.Weights) catalog.Usage) catalog.Usage {
		var sizes, loads []int64
		for _, s := range samples {
			sizes, loads = append(sizes, of(s).Bytes), append(loads, of(s).Load)
		}
		u := catalog.Usage{Bytes: sustained(of(old).Bytes, sizes, threshold.Bytes), Load: sustained(of(old).Load, loads, threshold.Load)}
		changed = changed || u != of(old)
		return u
	}
	next := catalog.Weights{Databases: make(map[object.HashSlot]catalog.Usage)}
	next.Spread = revise(func(w catalog.Weights) catalog.Usage { return w.Spread })
	for _, db := range d.databases {
		if u := revise(func(w catalog.Weights) catalog.Usage { return w.Databases[db.Slot] }); u != (catalog.Usage{}) {
			next.Databases[db.Slot] = u
		}
	}
	step := Step{Action: RecordWeights, Description: "record the size and load of the databases", Reason: "they have changed"}
	if (changed || len(next.Databases) != len(old.Databases)) && d.start(step) {
		d.plan.Next.Weights = next
	}
}

// sustained returns the rounded median of the samples if all but one are clearly above the recorded value, or clearly
// below it. Otherwise it returns the recorded value. It sorts the samples.
func sustained(recorded int64, samples []int64, threshold int64) int64 {
	slices.Sort(samples)
	low, median, high := samples[1], samples[len(samples)/2], samples[len(samples)-2]
	slack := threshold / negligibleShare
	switch {
	case high <= slack/2:
		return 0
	case low > recorded+recorded/4+slack, high+high/2+slack < recorded:
		shift := max(bits.Len64(uint64(median))-significantBits, 0)
		return (median + 1<<shift>>1) >> shift << shift
	}
	return recorded
}
