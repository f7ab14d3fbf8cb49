package traffic

import (
	"context"
	"errors"
	"time"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/lib/backoff"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/observe/waits"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/planner/plans/plan"
	"github.com/ssmr/ssmr/planner/sysviews/status"
)

// Situation holds the facts about a statement on which the enforcement of limits depends.
type Situation struct {
	// HoldsLocks means that a delay of the statement could block other transactions.
	HoldsLocks bool
	// Committing means that a deferred trigger runs the statement, which is then never delayed.
	Committing bool
	// Delegated means that the statement's session is on another node. It gets errDeclined instead of a delay or an error.
	Delegated bool
}

// errDeclined returns a delegated statement to the node of its session, where a cancellation cannot make its outcome unknown.
var errDeclined = errors.New("traffic: the placement group exceeds a limit")

// admission is the part of a Meter that enforces limits.
type admission struct {
	admitted bool // the statement has passed the rate limit
	delayed  object.ID
	delay    time.Duration
	growth   map[object.ID]int64 // the bytes that the statement has inserted into placement groups with a size limit
	full     bool                // AdmitWrite has returned true
}

// Enforce subjects the statement to the limits of its placement groups.
func (m *Meter) Enforce(l *Limiter, s Situation) { m.limiter, m.situation = l, s }

// limitsOf returns the limits of the placement groups of t, or nil if none apply to the statement.
func (m *Meter) limitsOf(t *catalog.Table) *catalog.LimitSet {
	if m == nil || m.limiter == nil || t.IndexEntries {
		return nil
	}
	return m.limiter.limitsOf(t.Placement.Group.ID)
}

// Admit waits until the first placement group that the statement names is within its rate limit. Later calls return at once, so
// that a statement does not wait for one placement group while it holds locks in another.
func (m *Meter) Admit(ctx context.Context, t *catalog.Table, objects *plan.ResolvedKeys) error {
	if m.limitsOf(t) == nil || m.situation.Committing {
		return nil
	}
	for id := range namedKeys(t, objects) {
		if group, ok := groupOf(t, id); ok {
			m.mu.Lock()
			first := !m.admitted
			m.admitted = true
			m.mu.Unlock()
			if !first {
				return nil
			}
			return m.awaitRate(ctx, group)
		}
	}
	return nil
}

// AdmitMessage waits until a placement group is within its rate limit, and counts a logical decoding message as a row that was
// written to it. m must enforce limits, and must measure nothing else.
func (m *Meter) AdmitMessage(ctx context.Context, group object.ID) error {
	if len(group) > maxCountedKey {
		return nil
	}
	if !m.situation.Committing {
		if err := m.awaitRate(ctx, group); err != nil {
			return err
		}
	}
	m.accesses = accesses{current: group, share: share{written: 1}, total: share{written: 1}, written: 1}
	return nil
}

func (m *Meter) awaitRate(ctx context.Context, group object.ID) error {
	pause := m.limiter.pause(group, m.situation.HoldsLocks, false)
	if pause == 0 {
		return nil
	}
	if m.situation.Delegated {
		return errDeclined
	}
	m.limiter.delays.Add(1)
	defer waits.Begin(ctx, waits.RateLimit).End()
	defer m.noteDelay(group, time.Now())
	for ; pause > 0; pause = m.limiter.pause(group, m.situation.HoldsLocks, true) {
		if !backoff.Sleep(ctx, pause) {
			return context.Cause(ctx)
		}
	}
	return nil
}

func (m *Meter) noteDelay(group object.ID, began time.Time) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.delayed = group
	m.delay += time.Since(began)
}

// chargeDelay moves the statement's delay from its execution time to the delay of the placement group that has caused it.
func (m *Meter) chargeDelay(l *Ledger) {
	if m.delay > 0 {
		l.add(m.delayed, status.Work{Delay: m.delay})
		m.took = max(m.took-m.delay, 0)
		m.delay = 0
	}
}

// AdmitWrite reports whether a write names a placement group that would exceed its size limit. rowBytes returns the size of
// the new row for an index of objects.IDs. It is nil if the write is not known to add rows.
func (m *Meter) AdmitWrite(ctx context.Context, t *catalog.Table, objects *plan.ResolvedKeys, rowBytes func(int) int) (full bool, _ error) {
	limits := m.limitsOf(t)
	if limits == nil {
		return false, nil
	}
	added := make(map[object.ID]int64)
	i := 0
	for id := range namedKeys(t, objects) {
		bytes := 0
		if rowBytes != nil {
			bytes = len(id) + rowBytes(i)
		}
		if group, ok := groupOf(t, id); ok {
			added[group] += int64(bytes)
		}
		i++
	}
	if !m.limiter.exceedsSize(ctx, m.growthOf(limits, added)) {
		return false, context.Cause(ctx)
	}
	if m.situation.Delegated {
		return true, errDeclined
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	m.full = true
	return true, nil
}

// growthOf adds a write to the statement's growth, and describes it for the placement groups that have a size limit.
func (m *Meter) growthOf(limits *catalog.LimitSet, added map[object.ID]int64) (list []growth) {
	m.mu.Lock()
	defer m.mu.Unlock()
	for group, bytes := range added {
		limit := limits.Of(group).Size
		if limit == 0 {
			continue
		}
		total := m.growth[group] + bytes
		if m.growth == nil {
			m.growth = make(map[object.ID]int64)
		}
		if m.growth[group] > 0 || len(m.growth)*(entryOverhead+len(group)) < maxMeterBytes {
			m.growth[group] = total
		}
		list = append(list, growth{group: group, limit: limit, added: bytes, uncommitted: total})
	}
	return list
}

// NoteFailure counts the statement as rejected if a size limit has caused its error.
func (m *Meter) NoteFailure(err error) {
	if m != nil && m.full && pgerror.HasCode(err, pgerror.ConfigurationLimitExceeded) {
		m.limiter.rejections.Add(1)
	}
}
