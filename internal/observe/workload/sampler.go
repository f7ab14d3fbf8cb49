package workload

import (
	"cmp"
	"context"
	"errors"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/object"
)

// Config configures a Sampler. Zero values select the defaults.
type Config struct {
	Node object.NodeID
	// Catalog returns the current catalog, which maps partitions to Raft groups. If it is nil, all partitions count as
	// one Raft group.
	Catalog func() *catalog.Snapshot
	// Rate is the number of transactions per second above which only some are selected, if each has one statement and one
	// access. Larger ones count more; see recordingCost. The default, 1,000, takes about 1 % of the time of two processors.
	Rate int64
	// Cores returns the CPU quota of the node. Rate is lowered in proportion if that is below two. It may be nil.
	Cores func() float64
	// MaxSamples and MaxBytes limit the samples that are kept. Defaults: 65,536 and 16 MiB.
	MaxSamples, MaxBytes int
	// MaxAge is how long a sample is kept. Default: 15 minutes.
	MaxAge time.Duration
	Now    func() time.Time // nil means time.Now
}

// The defaults of Config.MaxSamples and Config.MaxBytes.
const (
	defaultSamples = 1 << 16
	defaultBytes   = 16 << 20
)

// minRecordingCost is the cost of a transaction with one statement and one access.
const minRecordingCost = 3

// recordingCost estimates the work of recording a transaction. The transaction itself, each distinct statement and each
// access take about the same time.
func recordingCost(s *Sample) int64 {
	return max(int64(1+len(s.Statements)+len(s.Accesses)), minRecordingCost)
}

// maxSegments is the number of segments into which a sampler's capacity is divided.
const maxSegments = 16

// Sampler selects transactions of one node and keeps the most recent samples. It is safe for concurrent use. It
// implements Node, and Source for that node alone.
type Sampler struct {
	cfg    Config
	weight atomic.Int64 // a transaction is selected with a probability of 1/weight
	// selected is the number of transactions that were selected since the last adjustment, and offered is the sum of
	// their weights, each multiplied by its recordingCost.
	selected, offered atomic.Int64
	committed         [ClusterScope + 1]atomic.Int64 // estimated number of transactions, by scope

	mu       sync.Mutex // guards the fields below
	segments []*segment // oldest first
	number   uint64     // number of the newest segment
}

// segment holds consecutive samples. Its slices are only appended to, so a copy can be read without the lock.
type segment struct {
	number     uint64
	statements []Statement
	positions  map[Statement]int // indexes into statements
	textBytes  int
	data       []byte
	samples    int
	newest     time.Time
}

// NewSampler returns a sampler. Unless Run is called, it never returns to selecting all transactions after a period
// of heavy traffic.
func NewSampler(cfg Config) *Sampler {
	cfg.Rate = cmp.Or(cfg.Rate, 1000)
	cfg.MaxSamples = cmp.Or(cfg.MaxSamples, defaultSamples)
	cfg.MaxBytes = cmp.Or(cfg.MaxBytes, defaultBytes)
	cfg.MaxAge = cmp.Or(cfg.MaxAge, 15*time.Minute)
	if cfg.Now == nil {
		cfg.Now = time.Now
	}
	s := &Sampler{cfg: cfg}
	s.weight.Store(1)
	return s
}

// Select decides whether a transaction that is starting is sampled. It returns the sample's weight, or 0 if the
// transaction is not sampled. A nil sampler selects nothing.
func (s *Sampler) Select() float64 {
	if s == nil {
		return 0
	}
	weight := s.weight.Load()
	if weight > 1 && rand.Int64N(weight) != 0 {
		return 0
	}
	s.offered.Add(weight * minRecordingCost)   // Add adds the rest
	if s.selected.Add(1)%(2*s.cfg.Rate) == 0 { // a burst must not wait for the next adjustment
		s.weight.CompareAndSwap(weight, 4*weight)
	}
	return float64(weight)
}

// Run adjusts the probability to the traffic and drops old samples, once a second, until ctx ends.
func (s *Sampler) Run(ctx context.Context) {
	ticker := time.NewTicker(time.Second)
	defer ticker.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-ticker.C:
		}
		s.selected.Store(0)
		offered := s.offered.Swap(0)
		budget := s.budget(offered)
		s.weight.Store(max(1, (offered+budget-1)/budget))
		oldest := s.cfg.Now().Add(-s.cfg.MaxAge)
		s.mu.Lock()
		s.segments = slices.DeleteFunc(s.segments, func(g *segment) bool { return g.newest.Before(oldest) })
		s.mu.Unlock()
	}
}

// budget returns the recordingCost that the node may spend in a second.
func (s *Sampler) budget(offered int64) int64 {
	const minShare = 16 // so that the advice has its samples within seconds
	full := s.cfg.Rate * minRecordingCost
	if s.cfg.Cores == nil || offered <= full/minShare { // an idle node need not read its quota
		return full
	}
	return max(int64(float64(full)*min(s.cfg.Cores()/2, 1)), full/minShare, 1)
}

// Add stores the sample of a committed transaction, after setting its time and node. It does not retain the sample.
func (s *Sampler) Add(sample *Sample) {
	sample.At, sample.Node = s.cfg.Now(), s.cfg.Node
	snap := &catalog.Snapshot{}
	if s.cfg.Catalog != nil {
		snap = s.cfg.Catalog()
	}
	s.committed[ScopeOf(sample.Partitions, snap)].Add(int64(sample.Weight))
	s.offered.Add(int64(sample.Weight) * (recordingCost(sample) - minRecordingCost))

	s.mu.Lock()
	defer s.mu.Unlock()
	g := s.openSegment()
	statements := make([]int, 0, 8)
	for _, st := range sample.Statements {
		at, known := g.positions[st]
		if !known {
			at = len(g.statements)
			g.statements, g.positions[st], g.textBytes = append(g.statements, st), at, g.textBytes+len(st.Text)+statementOverhead
		}
		statements = append(statements, at)
	}
	g.data, g.samples, g.newest = AppendSample(g.data, sample, statements), g.samples+1, sample.At
}

// statementOverhead is the approximate memory that a segment needs for a statement, excluding the text.
const statementOverhead = 96

// openSegment returns the segment for the next sample, and drops old segments to make room for it. A segment exceeds
// its share of MaxBytes by at most one sample. The caller must hold mu.
func (s *Sampler) openSegment() *segment {
	share := s.cfg.MaxBytes / maxSegments
	if n := len(s.segments); n > 0 {
		g := s.segments[n-1]
		if g.samples < s.cfg.MaxSamples/maxSegments && g.bytes() < share {
			return g
		}
		g.positions, g.data = nil, slices.Clone(g.data) // releases the spare capacity
	}
	bytes := share
	for _, g := range s.segments {
		bytes += g.bytes()
	}
	for len(s.segments) >= maxSegments || bytes > s.cfg.MaxBytes {
		bytes -= s.segments[0].bytes()
		s.segments = slices.Delete(s.segments, 0, 1)
	}
	s.number++
	g := &segment{number: s.number, positions: make(map[Statement]int)}
	s.segments = append(s.segments, g)
	return g
}

func (g *segment) bytes() int { return len(g.data) + g.textBytes }

// Reset discards all samples. It does not affect Committed.
func (s *Sampler) Reset() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.segments = nil
}

// Committed returns the number of transactions with the given scope that have committed since the sampler was
// created. It is exact as long as every transaction is selected, and an estimate otherwise.
func (s *Sampler) Committed(scope Scope) int64 { return s.committed[scope].Load() }

// segmentsSince returns copies of the segments that have samples from the given time or later. It also returns that
// time, raised so that it excludes expired samples.
func (s *Sampler) segmentsSince(since time.Time) ([]segment, time.Time) {
	if oldest := s.cfg.Now().Add(-s.cfg.MaxAge); since.Before(oldest) {
		since = oldest
	}
	since = since.Truncate(time.Microsecond) // the precision of the encoding
	s.mu.Lock()
	defer s.mu.Unlock()
	var list []segment
	for _, g := range s.segments {
		if !g.newest.Before(since) {
			list = append(list, *g)
		}
	}
	return list, since
}

// eachMatch calls visit with the encoding of each sample that matches a filter, and with the indexes of its statements.
func (g *segment) eachMatch(f Filter, visit func(whole []byte, statements []int)) error {
	var statements []int
	return eachEncoded(g.data, func(at time.Time, body, whole []byte) error {
		if at.Before(f.Since) {
			return nil
		}
		statements = appendStatementIndexes(statements[:0], body)
		if f.Database == 0 || len(statements) > 0 && g.statements[statements[0]].Database == f.Database {
			visit(whole, statements)
		}
		return nil
	})
}

// Size implements Node.
func (s *Sampler) Size(_ context.Context, f Filter) (size Size, err error) {
	var segments []segment
	segments, f.Since = s.segmentsSince(f.Since)
	for _, g := range segments {
		counted := make([]bool, len(g.statements))
		err = errors.Join(err, g.eachMatch(f, func(whole []byte, statements []int) {
			size.Samples, size.Bytes = size.Samples+1, size.Bytes+len(whole)
			for _, i := range statements {
				if !counted[i] {
					counted[i], size.Bytes = true, size.Bytes+len(g.statements[i].Text)
				}
			}
		}))
	}
	return size, err
}

// Page implements Node. Each page comes from one segment.
func (s *Sampler) Page(_ context.Context, req PageRequest) (Page, error) {
	page := Page{Node: s.cfg.Node}
	var segments []segment
	segments, req.Since = s.segmentsSince(req.Since)
	segments = slices.DeleteFunc(segments, func(g segment) bool { return g.number < req.From })
	if len(segments) == 0 {
		return page, nil
	}
	if len(segments) > 1 {
		page.Next = segments[1].number
	}
	g := &segments[0]
	page.Statements = make([]Statement, len(g.statements))
	err := g.eachMatch(req.Filter, func(whole []byte, statements []int) {
		if rand.Float64() < req.Fraction {
			page.Data = append(page.Data, whole...)
			for _, i := range statements {
				page.Statements[i] = g.statements[i]
			}
		}
	})
	return page, err
}

// Samples implements Source.
func (s *Sampler) Samples(ctx context.Context, q Query) ([]Sample, error) {
	return Collect(ctx, []Node{s}, q)
}
