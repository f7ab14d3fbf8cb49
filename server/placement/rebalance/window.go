package rebalance

import (
	"context"
	"slices"
	"time"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/observe/workload"
	"github.com/ssmr/ssmr/plugins/placement"
)

// Limits of a sampleWindow.
const (
	maxSamples     = 1 << 16
	maxSampleBytes = 16 << 20
	maxSampleAge   = 5 * time.Minute
	// maxFetch limits the samples of one fetch, which are much larger than those in the window.
	maxFetch = 1 << 14
	// fetchDelay leaves the newest samples for the next fetch, so that small differences between clocks lose none.
	fetchDelay = time.Second
)

// sampleWindow holds the latest transactions that accessed placement groups which are being rebalanced.
type sampleWindow struct {
	samples []sample // oldest first
	bytes   int
	until   time.Time // all samples that were taken before this time have been fetched
}

// sample is the part of a workload.Sample that policies need.
type sample struct {
	targets []target // distinct
	weight  float64
	at      time.Time
}

// target is a placement group, or anything else in a partition.
type target struct {
	group     object.ID          // empty if the target is not a placement group
	partition object.PartitionID // at the time of the transaction
}

// size estimates the memory that s needs.
func (s *sample) size() int {
	bytes := 64
	for _, t := range s.targets {
		bytes += 32 + len(t.group)
	}
	return bytes
}

// update drops old samples, and adds the new ones that accessed a wanted catalog.PlacementGroup.ID.
func (w *sampleWindow) update(ctx context.Context, source workload.Source, snap *catalog.Snapshot, wanted func(object.TableID) bool) error {
	defer w.trim()
	since, until := w.until, time.Now().Add(-fetchDelay).Round(0)
	if oldest := until.Add(-maxSampleAge); since.Before(oldest) {
		since = oldest
	}
	fetched, err := source.Samples(ctx, workload.Query{Filter: workload.Filter{Since: since}, MaxSamples: maxFetch})
	if err != nil {
		return err
	}
	w.until = until
	for i := range fetched {
		if at := fetched[i].At; at.Before(since) || !at.Before(until) {
			continue
		}
		s := sample{targets: targetsOf(snap, &fetched[i]), weight: fetched[i].Weight, at: fetched[i].At}
		if slices.ContainsFunc(s.targets, func(t target) bool { return t.group != "" && wanted(t.group.Table()) }) {
			w.samples, w.bytes = append(w.samples, s), w.bytes+s.size()
		}
	}
	return nil
}

func (w *sampleWindow) trim() {
	n := 0
	for ; n < len(w.samples); n++ {
		s := &w.samples[n]
		if len(w.samples)-n <= maxSamples && w.bytes <= maxSampleBytes && time.Since(s.at) <= maxSampleAge {
			break
		}
		w.bytes -= s.size()
	}
	w.samples = slices.Delete(w.samples, 0, n)
}

// targetsOf returns the targets of a transaction. It returns nil if the transaction asked all partitions, because no
// move can change that.
func targetsOf(snap *catalog.Snapshot, s *workload.Sample) (targets []target) {
	for i := range s.Accesses {
		a := &s.Accesses[i]
		if snap.TableByOID(a.Table) == nil || s.IsPortable(a, snap) {
			continue
		}
		if a.Partition == 0 {
			return nil
		}
		next := target{partition: a.Partition}
		if len(a.ID) > 0 {
			if id := snap.DirectoryID(object.ID(a.ID)); snap.Groups.Get(id.Table()) != nil {
				next.group = id
			}
		}
		if !slices.ContainsFunc(targets, func(t target) bool { return t == next || t.group != "" && t.group == next.group }) {
			targets = append(targets, next)
		}
	}
	return targets
}

// weights returns the number of transactions of each sampled group that has the given catalog.PlacementGroup.ID.
func (w *sampleWindow) weights(name object.TableID) map[object.ID]float64 {
	weights := make(map[object.ID]float64)
	for _, s := range w.samples {
		for _, t := range s.targets {
			if t.group != "" && t.group.Table() == name {
				weights[t.group] += s.weight
			}
		}
	}
	return weights
}

// samplesOf returns the transactions that accessed any of the groups in index, which maps them to their position in
// Balance.Groups.
func (w *sampleWindow) samplesOf(index map[object.ID]int, recent recentMoves) (samples []placement.Sample) {
	for _, s := range w.samples {
		out := placement.Sample{Weight: s.weight}
		for _, t := range s.targets {
			if i, ok := index[t.group]; ok {
				out.Groups = append(out.Groups, i)
				continue
			}
			if move, ok := recent[t.group]; ok {
				t.partition = move.to
			}
			if !slices.Contains(out.OtherPartitions, uint32(t.partition)) {
				out.OtherPartitions = append(out.OtherPartitions, uint32(t.partition))
			}
		}
		if out.Groups != nil {
			samples = append(samples, out)
		}
	}
	return samples
}
