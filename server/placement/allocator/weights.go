package allocator

import (
	"maps"
	"math/bits"
	"slices"
	"time"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/format"
	"github.com/ssmr/ssmr/internal/object"
)

const (
	// windowSamples is the number of samples that a change of the weights is based on. One of them may be an outlier.
	windowSamples = 10
	// negligibleShare divides the split threshold to give the smallest usage, and the smallest change, that is recorded.
	negligibleShare = 256
	// minPartitionPressure is the pressure below which a partition is weighed by its hash slots, whatever it measures.
	minPartitionPressure = 1.0 / 64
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
	old := d.plan.Next.Weights
	next := catalog.Weights{Databases: make(map[object.HashSlot]catalog.Usage), Partitions: old.Partitions}
	next.Spread = d.sustainedUsage(old.Spread, samples, func(w catalog.Weights) catalog.Usage { return w.Spread })
	for _, db := range d.databases {
		u := d.sustainedUsage(old.Databases[db.Slot], samples, func(w catalog.Weights) catalog.Usage { return w.Databases[db.Slot] })
		if u != (catalog.Usage{}) {
			next.Databases[db.Slot] = u
		}
	}
	if d.plan.Next.Has(format.NodeCapacity) {
		next.NodeCapacity = d.sustainedUsage(catalog.Usage{Load: old.NodeCapacity}, samples, func(w catalog.Weights) catalog.Usage {
			return catalog.Usage{Load: w.NodeCapacity}
		}).Load
	}
	sameLayout := len(samples[0].Partitions) == d.partitions // a slot split makes the earlier samples of its source wrong
	if sameLayout {
		next.Partitions = d.unevenPartitions(samples, next.Spread)
	}
	changed := next.Spread != old.Spread || next.NodeCapacity != old.NodeCapacity ||
		!maps.Equal(next.Databases, old.Databases) || !maps.Equal(next.Partitions, old.Partitions)
	step := Step{Action: RecordWeights, Description: "record the size and load of the databases", Reason: "they have changed"}
	if changed && d.start(step) {
		d.plan.Next.Weights = next
	}
}

// unevenPartitions returns the next value of catalog.Weights.Partitions, given that of Spread.
func (d *decision) unevenPartitions(samples []catalog.Weights, spread catalog.Usage) (uneven map[object.PartitionID]catalog.Usage) {
	for _, g := range d.groups {
		for _, p := range g.partitions {
			share := float64(p.slots) / object.NumHashSlots
			estimate := catalog.Usage{Bytes: int64(share * float64(spread.Bytes)), Load: int64(share * float64(spread.Load))}
			of := func(w catalog.Weights) catalog.Usage { return w.Partitions[p.ID] }
			u, recorded := d.plan.Next.Weights.Partitions[p.ID]
			if !recorded || d.sustainedUsage(u, samples, of) != u {
				u = d.sustainedUsage(estimate, samples, of)
			}
			if u == estimate || max(d.plan.Next.Pressure(u), d.plan.Next.Pressure(estimate)) < minPartitionPressure {
				continue
			}
			if uneven == nil {
				uneven = make(map[object.PartitionID]catalog.Usage)
			}
			uneven[p.ID] = u
		}
	}
	return uneven
}

// sustainedUsage applies sustained to the size and to the load that the function of selects from each sample.
func (d *decision) sustainedUsage(recorded catalog.Usage, samples []catalog.Weights, of func(catalog.Weights) catalog.Usage) catalog.Usage {
	sizes, loads := make([]int64, len(samples)), make([]int64, len(samples))
	for i, s := range samples {
		sizes[i], loads[i] = of(s).Bytes, of(s).Load
	}
	threshold := d.plan.Next.SplitThreshold()
	return catalog.Usage{Bytes: sustained(recorded.Bytes, sizes, threshold.Bytes), Load: sustained(recorded.Load, loads, threshold.Load)}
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
