package execute

import (
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/datum"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/planner/execute/operator"
	"github.com/ssmr/ssmr/planner/plan"
)

// execStats collects the execution statistics of a statement. Its methods do nothing on a nil receiver.
type execStats struct {
	counter         roundCounter
	*explainDetails // nil except under EXPLAIN
}

// explainDetails holds the statistics that are collected only for EXPLAIN.
type explainDetails struct {
	clock Clock

	mu          sync.Mutex // guards the fields below
	f           plan.ExecStats
	parts       map[object.PartitionID]struct{}
	indexRounds int // rounds spent on reading global index entries
}

func newExplainDetails(clock Clock, analyze bool) *explainDetails {
	return &explainDetails{clock: clock, parts: make(map[object.PartitionID]struct{}),
		f: plan.ExecStats{Analyzed: analyze, Stages: make(map[plan.Stage]plan.StageStats)}}
}

func (f *execStats) explains() bool { return f != nil && f.explainDetails != nil }

func (f *execStats) now() time.Time { return f.clock.Now() }

// resolved records the number of keys and ranges that the statement addresses.
func (f *execStats) resolved(keys, ranges int) {
	if !f.explains() {
		return
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	f.f.Keys += keys
	f.f.Ranges += ranges
}

// timeLocate measures time spent on locating objects, until the returned function is called.
func (f *execStats) timeLocate() func() {
	if !f.explains() {
		return func() {}
	}
	start := f.now()
	return func() {
		f.mu.Lock()
		defer f.mu.Unlock()
		f.f.Locating += f.now().Sub(start)
	}
}

// recordRound records one round of requests and the partitions that it addresses.
func (f *execStats) recordRound(t *catalog.Table, items []targetObject, groups []partitionBatch) {
	if f != nil && len(groups) > 0 {
		f.counter.round(1)
		for i := range groups {
			f.counter.partition(groups[i].part)
		}
	}
	if !f.explains() {
		return
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	if len(groups) > 0 {
		f.f.Rounds++
		f.f.ConcurrentPartitions, f.f.Prefix = len(partitionsOf(groups)), false
	}
	for _, g := range groups {
		f.parts[g.part] = struct{}{}
	}
	if f.f.Rounds <= f.indexRounds+1 {
		f.recordLocations(t, items)
	}
}

// recordLocations records the locations of the items. The caller must hold mu.
func (f *execStats) recordLocations(t *catalog.Table, items []targetObject) {
	for i := range items {
		it := &items[i]
		o := plan.ExplainedObject{ID: it.ID, From: it.from}
		if it.part != 0 {
			o.Location = object.Location{Partition: it.part, Version: it.Version}
		} else {
			o.From = plan.FromOracle
		}
		switch o.From {
		case plan.FromHome:
			f.f.Home++
		case plan.FromCache:
			f.f.Cached++
		case plan.FromOracle:
			f.f.Asked++
		}
		if len(f.f.Objects) < plan.MaxExplainedObjects {
			o.Key = plan.KeyText(t, it.ID)
			f.f.Objects = append(f.f.Objects, o)
		}
	}
}

// endIndexLookup records that the rounds so far read global index entries, and that the following ones read the
// rows.
func (f *execStats) endIndexLookup() {
	if !f.explains() {
		return
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	f.f.IndexPartitions, f.indexRounds = slices.Sorted(maps.Keys(f.parts)), f.f.Rounds
	f.f.Objects, f.f.Home, f.f.Cached, f.f.Asked = nil, 0, 0, 0
}

// recordPartitions records one round that addresses all of the given partitions.
func (f *execStats) recordPartitions(parts []object.PartitionID) {
	if f != nil {
		f.counter.round(len(parts))
		for _, p := range parts {
			f.counter.partition(p)
		}
	}
	if !f.explains() {
		return
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	f.f.Rounds++
	f.f.ConcurrentPartitions, f.f.Prefix = len(parts), false
	for _, p := range parts {
		f.parts[p] = struct{}{}
	}
}

func (f *execStats) redirected(n int) {
	if !f.explains() {
		return
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	f.f.Redirects += n
}

func (f *execStats) retried() {
	if !f.explains() {
		return
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	f.f.Retries++
}

// chunk records a chunk received from a partition.
func (f *execStats) chunk(c *command.ReadChunk) {
	if !f.explains() || c == nil {
		return
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	f.f.RowsReceived += int64(len(c.Rows))
	f.f.Scanned += c.Scanned
}

// recordWrite records a partition's write result. For a write by key, all existing target objects count as scanned.
// For key ranges, only the number of changed objects is known.
func (f *execStats) recordWrite(g partitionBatch, r *command.Result) {
	if !f.explains() {
		return
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	f.f.RowsReceived += int64(len(r.Rows))
	if g.at != nil {
		f.f.Scanned += int64(len(g.at) - len(r.Absent))
	} else {
		f.f.Scanned += r.Affected
	}
}

// stage records one Next call of a plan stage.
func (f *execStats) stage(s plan.Stage, row bool, d time.Duration) {
	f.mu.Lock()
	defer f.mu.Unlock()
	st := f.f.Stages[s]
	if row {
		st.Rows++
	}
	if st.Time += d; st.Rows <= 1 {
		st.First = st.Time
	}
	f.f.Stages[s] = st
}

// used records the memory and disk use of a stage. If the stage ran several times, the peak is kept.
func (f *execStats) used(s plan.Stage, use plan.StageUsage) {
	f.mu.Lock()
	defer f.mu.Unlock()
	st := f.f.Stages[s]
	if use.Disk > st.Use.Disk || use.Memory > st.Use.Memory {
		st.Use = use
		f.f.Stages[s] = st
	}
}

// done returns the collected statistics.
func (f *execStats) done() *plan.ExecStats {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.f.Partitions = slices.Sorted(maps.Keys(f.parts))
	return &f.f
}

// timedRows records a stage's row count and time for EXPLAIN ANALYZE.
type timedRows struct {
	input operator.Rows
	f     *execStats
	stage plan.Stage
}

func (r *timedRows) Next(ctx context.Context) ([]datum.Datum, bool, error) {
	start := r.f.now()
	row, ok, err := r.input.Next(ctx)
	r.f.stage(r.stage, ok, r.f.now().Sub(start))
	return row, ok, err
}

func (r *timedRows) Close() {
	r.input.Close()
	if m, ok := r.input.(operator.UsageReporter); ok {
		r.f.used(r.stage, m.Used())
	}
}
