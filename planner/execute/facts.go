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
type facts struct {
	tally    tally
	*details // nil except under EXPLAIN
}

// explainDetails holds the statistics that are collected only for EXPLAIN.
type details struct {
	clock Clock

	mu    sync.Mutex // guards the fields below
	f     plan.Facts
	parts map[object.PartitionID]struct{}
	found int // rounds spent on reading global index entries
}

func newDetails(clock Clock, analyze bool) *details {
	return &details{clock: clock, parts: make(map[object.PartitionID]struct{}),
		f: plan.Facts{Analyzed: analyze, Stages: make(map[plan.Stage]plan.StageFacts)}}
}

func (f *facts) explains() bool { return f != nil && f.details != nil }

func (f *facts) now() time.Time { return f.clock.Now() }

// resolved records the number of keys and ranges that the statement addresses.
func (f *facts) resolved(keys, ranges int) {
	if !f.explains() {
		return
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	f.f.Keys += keys
	f.f.Ranges += ranges
}

// timeLocate measures time spent on locating objects, until the returned function is called.
func (f *facts) locating() func() {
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
func (f *facts) asked(t *catalog.Table, items []item, groups []group) {
	if f != nil && len(groups) > 0 {
		f.tally.round(1)
		for i := range groups {
			f.tally.partition(groups[i].part)
		}
	}
	if !f.explains() {
		return
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	if len(groups) > 0 {
		f.f.Rounds++
		f.f.Needed, f.f.Prefix = len(partsOf(groups)), false
	}
	for _, g := range groups {
		f.parts[g.part] = struct{}{}
	}
	if f.f.Rounds <= f.found+1 {
		f.places(t, items)
	}
}

// recordLocations records the locations of the items. The caller must hold mu.
func (f *facts) places(t *catalog.Table, items []item) {
	for i := range items {
		it := &items[i]
		o := plan.FactObject{ID: it.ID, From: it.from}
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
		if len(f.f.Objects) < plan.MaxFactObjects {
			o.Key = plan.KeyText(t, it.ID)
			f.f.Objects = append(f.f.Objects, o)
		}
	}
}

// endIndexLookup records that the rounds so far read global index entries, and that the following ones read the
// rows.
func (f *facts) byEntries() {
	if !f.explains() {
		return
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	f.f.Index, f.found = slices.Sorted(maps.Keys(f.parts)), f.f.Rounds
	f.f.Objects, f.f.Home, f.f.Cached, f.f.Asked = nil, 0, 0, 0
}

// recordPartitions records one round that addresses all of the given partitions.
func (f *facts) takesPart(parts []object.PartitionID) {
	if f != nil {
		f.tally.round(len(parts))
		for _, p := range parts {
			f.tally.partition(p)
		}
	}
	if !f.explains() {
		return
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	f.f.Rounds++
	f.f.Needed, f.f.Prefix = len(parts), false
	for _, p := range parts {
		f.parts[p] = struct{}{}
	}
}

func (f *facts) redirected(n int) {
	if !f.explains() {
		return
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	f.f.Redirects += n
}

func (f *facts) retried() {
	if !f.explains() {
		return
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	f.f.Retries++
}

// chunk records a chunk received from a partition.
func (f *facts) chunk(c *command.Chunk) {
	if !f.explains() || c == nil {
		return
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	f.f.Travelled += int64(len(c.Rows))
	f.f.Scanned += c.Scanned
}

// recordWrite records a partition's write result. For a write by key, all existing target objects count as scanned.
// For key ranges, only the number of changed objects is known.
func (f *facts) wrote(g group, r *command.Result) {
	if !f.explains() {
		return
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	f.f.Travelled += int64(len(r.Rows))
	if g.at != nil {
		f.f.Scanned += int64(len(g.at) - len(r.Absent))
	} else {
		f.f.Scanned += r.Affected
	}
}

// stage records one Next call of a plan stage.
func (f *facts) stage(s plan.Stage, row bool, d time.Duration) {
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
func (f *facts) used(s plan.Stage, use plan.StageUse) {
	f.mu.Lock()
	defer f.mu.Unlock()
	st := f.f.Stages[s]
	if use.Disk > st.Use.Disk || use.Memory > st.Use.Memory {
		st.Use = use
		f.f.Stages[s] = st
	}
}

// done returns the collected statistics.
func (f *facts) done() *plan.Facts {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.f.Partitions = slices.Sorted(maps.Keys(f.parts))
	return &f.f
}

// timedRows records a stage's row count and time for EXPLAIN ANALYZE.
type timedRows struct {
	input operator.Rows
	f     *facts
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
	if m, ok := r.input.(operator.Measured); ok {
		r.f.used(r.stage, m.Used())
	}
}
