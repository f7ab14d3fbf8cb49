package traffic

import (
	"context"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/lib/backoff"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/planner/sysviews/status"
)

// The levels of a bucket, as the time that its rate needs to drain them.
const (
	burst = time.Second // above this, statements wait
	// lockedBurst applies instead to a transaction that holds locks. It can usually finish, but cannot evade the limit.
	lockedBurst = 10 * time.Second
	maxDebt     = time.Minute // further work is forgiven
)

const (
	// maxPause is how long a delayed statement sleeps at a time. It then notices a changed limit.
	maxPause = time.Second
	// reportInterval is how long a node collects work before it reports it to the others.
	reportInterval = 100 * time.Millisecond
	// A size is measured again after sizeAge, or after nearSizeAge if it exceeds half of the limit.
	sizeAge, nearSizeAge = 10 * time.Second, time.Second
	// maxGenerationBytes limits each of the three maps of a Limiter. It suffices for 30,000 placement groups with short keys.
	maxGenerationBytes = 4 << 20
)

// Limiter holds a node's state for the placement groups that have limits. It is safe for concurrent use.
type Limiter struct {
	catalog func() *catalog.Snapshot
	measure Measurer
	kinds   atomic.Pointer[kindLimits]
	wake    chan struct{} // signals unreported work

	mu sync.Mutex // guards the fields below
	// If recent is full, it replaces older. The placement groups that were not used in between are thereby forgotten.
	recent, older   map[object.ID]*groupState
	recentBytes     int
	unreported      map[object.ID]int64
	unreportedBytes int

	delays, rejections atomic.Int64
}

// Measurer returns the stored bytes of placement groups. It omits those that it cannot measure quickly.
type Measurer func(context.Context, []object.ID) map[object.ID]int64

// kindLimits caches the results of Limiter.limitsOf for one version of the catalog.
type kindLimits struct {
	snap *catalog.Snapshot
	sets sync.Map // catalog.PlacementGroup.ID -> *catalog.LimitSet
}

// groupState is a node's knowledge of one placement group.
type groupState struct {
	level   float64 // the rows in the bucket at the time drained
	drained time.Time
	// cost is the work of the latest statement. A delayed statement lets the next one wait until turn, so that they do not all
	// start at once.
	cost int64
	turn time.Time

	size     int64 // as of the time measured, plus the rows that this node has inserted since
	measured time.Time
}

// NewLimiter returns a Limiter. If measure is nil, all placement groups count as empty.
func NewLimiter(catalog func() *catalog.Snapshot, measure Measurer) *Limiter {
	return &Limiter{
		catalog: catalog, measure: measure, wake: make(chan struct{}, 1),
		recent: make(map[object.ID]*groupState), unreported: make(map[object.ID]int64),
	}
}

// Limits reports whether any placement group of t has a limit.
func (l *Limiter) Limits(t *catalog.Table) bool { return l.limitsOf(t.Placement.Group.ID) != nil }

// limitsOf returns the limits for a catalog.PlacementGroup.ID, or nil if there are none.
func (l *Limiter) limitsOf(kind object.TableID) *catalog.LimitSet {
	if kind == 0 {
		return nil
	}
	kinds := l.kinds.Load()
	if snap := l.catalog(); kinds == nil || kinds.snap.Version != snap.Version {
		kinds = &kindLimits{snap: snap}
		l.kinds.Store(kinds)
	}
	if known, ok := kinds.sets.Load(kind); ok {
		return known.(*catalog.LimitSet)
	}
	set := new(kinds.snap.LimitsOf(kind))
	if set.IsEmpty() {
		set = nil
	}
	kinds.sets.Store(kind, set)
	return set
}

// rateOf returns the rate limit of a placement group, or 0.
func (l *Limiter) rateOf(group object.ID) float64 {
	if set := l.limitsOf(group.Table()); set != nil {
		return float64(set.Of(group).Rate)
	}
	return 0
}

// stateOf returns the state of a placement group. The caller must hold mu.
func (l *Limiter) stateOf(group object.ID) *groupState {
	s := l.recent[group]
	if s != nil {
		return s
	}
	if s = l.older[group]; s == nil {
		s = new(groupState)
	}
	if l.recentBytes >= maxGenerationBytes {
		l.older, l.recent, l.recentBytes = l.recent, make(map[object.ID]*groupState), 0
	}
	l.recent[group] = s
	l.recentBytes += entryOverhead + len(group)
	return s
}

// fill drains the bucket until now, and adds rows to it.
func (s *groupState) fill(rate float64, rows int64) {
	now := time.Now()
	s.level = max(s.level-rate*now.Sub(s.drained).Seconds(), 0)
	s.level = min(s.level+float64(rows), rate*maxDebt.Seconds())
	s.drained = now
}

// pause returns how long a statement must sleep before it asks again, or 0 if it may start. waited is true if it has slept before.
func (l *Limiter) pause(group object.ID, holdsLocks, waited bool) time.Duration {
	rate := l.rateOf(group)
	if rate == 0 {
		return 0
	}
	timeFor := func(rows float64) time.Duration {
		return time.Duration(min(rows/rate, maxDebt.Seconds()) * float64(time.Second))
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	s := l.stateOf(group)
	s.fill(rate, 0)
	wait := max(timeFor(s.level)-burst, time.Until(s.turn))
	if holdsLocks {
		wait = timeFor(s.level) - lockedBurst
	}
	if wait > 0 {
		return min(wait, maxPause)
	}
	if waited {
		s.turn = time.Now().Add(min(timeFor(float64(s.cost)), maxPause))
	}
	return 0
}

// charge adds the work of a statement of this node to a placement group's bucket.
func (l *Limiter) charge(group object.ID, rows int64) {
	rate := l.rateOf(group)
	if rate == 0 {
		return
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	s := l.stateOf(group)
	s.fill(rate, rows)
	s.cost = rows
	if l.unreported[group] == 0 {
		if l.unreportedBytes >= maxGenerationBytes {
			return
		}
		l.unreportedBytes += entryOverhead + len(group)
	}
	l.unreported[group] += rows
	select {
	case l.wake <- struct{}{}:
	default:
	}
}

// Run passes the work of this node's statements to send, until ctx ends. The other nodes must pass it to Receive. If a report is
// lost, they allow that much more work.
func (l *Limiter) Run(ctx context.Context, send func(context.Context, Report)) {
	for {
		select {
		case <-l.wake:
		case <-ctx.Done():
		}
		if !backoff.Sleep(ctx, reportInterval) {
			return
		}
		l.mu.Lock()
		work := l.unreported
		l.unreported, l.unreportedBytes = make(map[object.ID]int64), 0
		l.mu.Unlock()
		var r Report
		for group, rows := range work {
			r = r.Append(group, status.Work{RowsRead: rows})
		}
		if r != nil {
			send(ctx, r)
		}
	}
}

// Receive adds the work that another node has reported to the buckets.
func (l *Limiter) Receive(r Report) error {
	work := make(map[object.ID]status.Work)
	err := r.AddTo(work)
	for group, w := range work {
		if rate := l.rateOf(group); rate > 0 {
			l.mu.Lock()
			l.stateOf(group).fill(rate, w.RowsRead)
			l.mu.Unlock()
		}
	}
	return err
}

// growth describes a write to a placement group that has a size limit.
type growth struct {
	group object.ID
	limit int64
	// added is the bytes that the write inserts, and uncommitted also includes the earlier writes of its statement.
	added, uncommitted int64
}

// exceedsSize reports whether a write would take a placement group beyond its size limit. It does so only after a new
// measurement, so that a delete makes room at once. A placement group that cannot be measured keeps its last size.
func (l *Limiter) exceedsSize(ctx context.Context, list []growth) bool {
	exceeds := func(g growth) bool { return l.stateOf(g.group).size+g.uncommitted > g.limit }
	var doubtful []object.ID
	l.mu.Lock()
	for _, g := range list {
		s, age := l.stateOf(g.group), sizeAge
		if s.size > g.limit/2 {
			age = nearSizeAge
		}
		if exceeds(g) || time.Since(s.measured) >= age {
			doubtful = append(doubtful, g.group)
		}
	}
	l.mu.Unlock()
	var sizes map[object.ID]int64
	if doubtful != nil && l.measure != nil {
		sizes = l.measure(ctx, doubtful)
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	for group, size := range sizes {
		s := l.stateOf(group)
		s.size, s.measured = size, time.Now()
	}
	if slices.ContainsFunc(list, exceeds) {
		return true
	}
	for _, g := range list {
		l.stateOf(g.group).size += g.added
	}
	return false
}

// Counters returns the totals since the Limiter was created.
func (l *Limiter) Counters() []status.Counter {
	return []status.Counter{
		{Name: "group_limit_delays", Value: l.delays.Load()},
		{Name: "group_limit_rejections", Value: l.rejections.Load()},
	}
}
