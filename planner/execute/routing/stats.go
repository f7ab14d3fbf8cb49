package routing

import (
	"maps"
	"math/bits"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/planner/execute/recording"
	"github.com/ssmr/ssmr/planner/plans/plan"
)

// Stats collects the execution statistics of a statement. The zero value is ready for use. It is safe
// for concurrent use, and the methods that record requests do nothing on a nil receiver.
type Stats struct {
	counter         roundCounter
	*explainDetails // nil except under EXPLAIN
	recording       *recording.Statement
}

// SetRecording sets the recording of the statement's accesses. It must be called before the first request.
func (s *Stats) SetRecording(r *recording.Statement) { s.recording = r }

// Recording returns the recording of the statement's accesses, or nil if it is neither sampled nor traced. Only the
// statement's own goroutine may use it.
func (s *Stats) Recording() *recording.Statement {
	if s == nil {
		return nil
	}
	return s.recording
}

// explainDetails holds the statistics that are collected only for EXPLAIN.
type explainDetails struct {
	now func() time.Time

	mu          sync.Mutex // guards the fields below
	explain     plan.ExecStats
	parts       map[object.PartitionID]struct{}
	indexRounds int // rounds spent on reading global index entries
}

// BeginExplain starts collecting the details that EXPLAIN shows.
func (s *Stats) BeginExplain(now func() time.Time, analyze bool) {
	s.explainDetails = &explainDetails{now: now, parts: make(map[object.PartitionID]struct{}),
		explain: plan.ExecStats{Analyzed: analyze, Stages: make(map[plan.Stage]plan.StageStats)}}
}

// EndExplain stops collecting details. No request may be in flight.
func (s *Stats) EndExplain() { s.explainDetails = nil }

func (s *Stats) explains() bool { return s != nil && s.explainDetails != nil }

// Resolved records the number of keys and ranges that the statement addresses.
func (s *Stats) Resolved(keys, ranges int) {
	if !s.explains() {
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.explain.Keys += keys
	s.explain.Ranges += ranges
}

// RecordGroupHints records the number of primary key values whose placement group was guessed, and the number that
// were looked up in the global index.
func (s *Stats) RecordGroupHints(hinted, unhinted int) {
	if !s.explains() {
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.explain.HintedKeys += hinted
	s.explain.UnhintedKeys += unhinted
}

// timeLocate measures time spent on locating objects, until the returned function is called.
func (s *Stats) timeLocate() func() {
	if !s.explains() {
		return func() {}
	}
	start := s.now()
	return func() {
		s.mu.Lock()
		defer s.mu.Unlock()
		s.explain.Locating += s.now().Sub(start)
	}
}

// RecordRound records one round of requests and the partitions that it addresses.
func (s *Stats) RecordRound(t *catalog.Table, items []Item, batches []Batch) {
	if s != nil && len(batches) > 0 {
		s.counter.round(1)
		for i := range batches {
			s.counter.partition(batches[i].Partition)
		}
	}
	if !s.explains() {
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if len(batches) > 0 {
		s.explain.Rounds++
		s.explain.ConcurrentPartitions, s.explain.Prefix = len(PartitionsOf(batches)), false
	}
	for _, batch := range batches {
		s.parts[batch.Partition] = struct{}{}
	}
	if s.explain.Rounds <= s.indexRounds+1 {
		s.recordLocations(t, items)
	}
}

// recordLocations records the locations of the items. The caller must hold mu.
func (s *Stats) recordLocations(t *catalog.Table, items []Item) {
	for i := range items {
		it := &items[i]
		o := plan.ExplainedObject{ID: it.ID, From: it.From}
		if it.Partition != 0 {
			o.Location = object.Location{Partition: it.Partition, Version: it.Version}
		} else {
			o.From = plan.FromOracle
		}
		switch o.From {
		case plan.FromHome:
			s.explain.Home++
		case plan.FromCache:
			s.explain.Cached++
		case plan.FromOracle:
			s.explain.Asked++
		}
		if len(s.explain.Objects) < plan.MaxExplainedObjects {
			o.Key = plan.KeyText(t, it.ID)
			s.explain.Objects = append(s.explain.Objects, o)
		}
	}
}

// EndIndexLookup records that the rounds so far read global index entries, and that the following ones read the
// rows.
func (s *Stats) EndIndexLookup() {
	if !s.explains() {
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.explain.IndexPartitions, s.indexRounds = slices.Sorted(maps.Keys(s.parts)), s.explain.Rounds
	s.explain.Objects, s.explain.Home, s.explain.Cached, s.explain.Asked = nil, 0, 0, 0
}

// RecordPartitions records one round that addresses all of the given partitions.
func (s *Stats) RecordPartitions(parts []object.PartitionID) {
	if s != nil {
		s.counter.round(len(parts))
		for _, p := range parts {
			s.counter.partition(p)
		}
	}
	if !s.explains() {
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.explain.Rounds++
	s.explain.ConcurrentPartitions, s.explain.Prefix = len(parts), false
	for _, p := range parts {
		s.parts[p] = struct{}{}
	}
}

func (s *Stats) redirected(n int) {
	if !s.explains() {
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.explain.Redirects += n
}

// RecordRetry records that a request is sent again.
func (s *Stats) RecordRetry() {
	if !s.explains() {
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.explain.Retries++
}

// RecordChunk records a chunk received from a partition.
func (s *Stats) RecordChunk(c *command.ReadChunk) {
	if c != nil {
		s.recordRows(c.Scanned, len(c.Rows))
	}
}

// RecordRow records a row that was read directly.
func (s *Stats) RecordRow() { s.recordRows(1, 1) }

// RecordScanned records rows that the coordinator has examined itself.
func (s *Stats) RecordScanned(rows int64) { s.recordRows(rows, 0) }

// RecordWrite records a partition's write result. For a write by key, all existing target objects count as scanned.
func (s *Stats) RecordWrite(batch Batch, r *command.Result) {
	scanned := r.Affected + r.Filtered
	if batch.Items != nil {
		scanned = int64(len(batch.Items) - len(r.Absent))
	}
	s.recordRows(scanned, len(r.Rows))
}

func (s *Stats) recordRows(scanned int64, received int) {
	if s != nil {
		s.counter.scanned.Add(scanned)
	}
	if !s.explains() {
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.explain.Scanned += scanned
	s.explain.RowsReceived += int64(received)
}

// RecordStage records one Next call of a plan stage.
func (s *Stats) RecordStage(stage plan.Stage, row bool, d time.Duration) {
	s.mu.Lock()
	defer s.mu.Unlock()
	st := s.explain.Stages[stage]
	if row {
		st.Rows++
	}
	if st.Time += d; st.Rows <= 1 {
		st.First = st.Time
	}
	s.explain.Stages[stage] = st
}

// RecordUsage records the memory and disk use of a stage. If the stage ran several times, the peak is kept.
func (s *Stats) RecordUsage(stage plan.Stage, use plan.StageUsage) {
	s.mu.Lock()
	defer s.mu.Unlock()
	st := s.explain.Stages[stage]
	if use.Disk > st.Use.Disk || use.Memory > st.Use.Memory {
		st.Use = use
		s.explain.Stages[stage] = st
	}
}

// Explained returns the details collected since BeginExplain. The caller may add to them.
func (s *Stats) Explained() *plan.ExecStats {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.explain.Partitions = slices.Sorted(maps.Keys(s.parts))
	return &s.explain
}

// RecordHomeOnly records a round that addresses only the home partition.
func (s *Stats) RecordHomeOnly(home object.PartitionID) {
	s.RecordPartitions([]object.PartitionID{home})
	if !s.explains() {
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.explain.Prefix = true
}

// roundCounter counts an execution's rounds of requests, the partitions that they address and the rows that they
// examine. It is cheap enough to be always on.
type roundCounter struct {
	scanned     atomic.Int64
	rounds      atomic.Int32
	widest      atomic.Int32  // largest number of partitions in one round
	seen        atomic.Uint64 // bitmap of the addressed partitions, by id modulo 64
	first       atomic.Uint32 // the first addressed partition
	several     atomic.Bool   // another one was addressed too
	claimRounds atomic.Int32
}

// round records a round that addresses the given number of partitions.
func (c *roundCounter) round(partitions int) {
	c.rounds.Add(1)
	if partitions > 1 && int32(partitions) > c.widest.Load() {
		c.widest.Store(int32(partitions))
	}
}

func (c *roundCounter) partition(p object.PartitionID) {
	c.seen.Or(1 << (p % 64))
	if !c.first.CompareAndSwap(0, uint32(p)) && c.first.Load() != uint32(p) {
		c.several.Store(true)
	}
}

// PartitionsAndRounds returns the number of partitions that the statement has contacted so far and the number of
// rounds. With more than 64 partitions, the partition count may be too low.
func (s *Stats) PartitionsAndRounds() (partitions, rounds int64) {
	c := &s.counter
	return max(int64(bits.OnesCount64(c.seen.Load())), int64(c.widest.Load())), int64(c.rounds.Load())
}

// RecordClaims records a round of claims. Their partitions do not count as used, because they take no part in the commit.
func (s *Stats) RecordClaims() { s.counter.claimRounds.Add(1) }

// ClaimRounds returns the number of calls of RecordClaims.
func (s *Stats) ClaimRounds() int { return int(s.counter.claimRounds.Load()) }

// RowsRead returns the number of rows that the statement has examined so far.
func (s *Stats) RowsRead() int64 { return s.counter.scanned.Load() }

// RecordDelegated records the results that PartitionsAndRounds and RowsRead had on the statement's delegate.
func (s *Stats) RecordDelegated(partitions, rounds int, rowsRead int64) {
	s.counter.scanned.Add(rowsRead)
	s.counter.widest.Store(int32(partitions))
	s.counter.rounds.Add(int32(rounds))
}

// UsedOtherThan reports whether the statement has contacted a partition other than p.
func (s *Stats) UsedOtherThan(p object.PartitionID) bool {
	return s.counter.several.Load() || s.counter.first.Load() != 0 && s.counter.first.Load() != uint32(p)
}
