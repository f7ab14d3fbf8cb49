package statistics

import (
	"context"
	"errors"
	"maps"
	"math"
	"slices"
	"sync/atomic"
	"time"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/resource/quota"
)

const (
	// minAutoSampleRows is the number of rows at which a query starts a sample of a table, without waiting for the job.
	minAutoSampleRows = 10_000
	// minFirstChanges is the number of changed rows after which the job takes the first sample. A smaller table is cheap to
	// read with any plan.
	minFirstChanges = 1_000
	// Statistics are renewed after minRenewalChanges rows and renewalFraction of the table have changed, as in PostgreSQL.
	minRenewalChanges = 50
	renewalFraction   = 0.1
	// resampleFraction is the fraction by which a table must grow or shrink before Get samples it again.
	resampleFraction = 0.2
	// minSampleInterval is the minimum time between two samples that Get starts for the same table.
	minSampleInterval = 30 * time.Second
	// sampleTimeout limits such a sample, because it is not a job and cannot be canceled. A job takes over afterwards.
	sampleTimeout = time.Minute
)

// renewal is the state that decides when a table is sampled.
type renewal struct {
	changes atomic.Int64 // the rows that this node has changed since it started
	begun   int64        // changes at the start of the latest sample, on any node
	covered int64        // the changes that the statistics reflect
	begunAt time.Time    // the start of a sample whose result has not arrived

	lastAttempt time.Time // of Get
	sampling    bool      // Get has started a sample that still runs
	wanted      bool      // such a sample has timed out
	emptied     bool      // TRUNCATE has removed the statistics
}

func (r *renewal) endSample() {
	r.covered, r.begunAt = r.begun, time.Time{}
	r.wanted, r.emptied = false, false
}

// CountChanges records that rows of a table were inserted, updated or deleted. Call it after the commit, because an earlier
// sample would not see them.
func (c *Cache) CountChanges(table object.OID, rows int64) {
	c.mu.RLock()
	e := c.tables[table]
	c.mu.RUnlock()
	if e != nil {
		e.changes.Add(rows)
		return
	}
	c.update(table, func(e *cacheEntry) { e.changes.Add(rows) })
}

// Get returns the statistics of a table, or nil if there are none. rows is the table's approximate current row count. If the
// statistics of a large table are missing or have another count, Get starts sampling it in the background.
func (c *Cache) Get(t *catalog.Table, rows float64) *Table {
	s := c.Peek(t)
	if rows >= minAutoSampleRows && (s == nil || math.Abs(s.Count-rows) > resampleFraction*s.Count) {
		c.startSample(t)
	}
	return s
}

func (c *Cache) startSample(t *catalog.Table) {
	now := c.cfg.Now()
	c.mu.Lock()
	defer c.mu.Unlock()
	e := c.entry(t.OID)
	if c.closed || e.sampling || e.wanted || min(now.Sub(e.lastAttempt), now.Sub(e.begunAt)) <= minSampleInterval {
		return
	}
	e.sampling, e.lastAttempt = true, now
	c.wait.Go(func() {
		ctx, stop := context.WithTimeout(c.backgroundCtx, sampleTimeout)
		defer stop()
		err := c.Refresh(ctx, t, true)
		if err != nil && c.backgroundCtx.Err() == nil {
			c.cfg.Logger.Debug("could not sample table", "table", t.Name, "error", err)
		}
		c.mu.Lock()
		defer c.mu.Unlock()
		e.sampling = false
		e.wanted = err != nil && errors.Is(ctx.Err(), context.DeadlineExceeded)
	})
}

// Refresh samples a table, and installs the result on all nodes that respond. automatic is false for ANALYZE. A node samples
// only one table of a database at a time.
func (c *Cache) Refresh(ctx context.Context, t *catalog.Table, automatic bool) error {
	return c.samplers.Run(ctx, quota.Owner(t.Database), func() error { return c.refresh(ctx, t, automatic) })
}

func (c *Cache) refresh(ctx context.Context, t *catalog.Table, automatic bool) error {
	// The nodes note their counts before the sample, so that changes during the sample count towards the next one.
	taken := c.cfg.Now().UnixMicro()
	for _, r := range c.callAll(ctx, Request{Kind: BeginSample, Table: t.OID}) {
		taken = max(taken, r.Taken+1)
	}
	s, err := c.cfg.Sample(ctx, t, automatic)
	if err != nil {
		return err
	}
	s.setDescriptor(t)
	s.Taken, s.Rewrites = taken, t.Rewrites
	c.install(t.OID, s, true)
	if automatic {
		c.renewals.Add(1)
	}
	c.callPeers(ctx, Request{Kind: Install, Table: t.OID, Statistics: s.pack()})
	return nil
}

// Renewals returns the number of automatic samples that this node has taken.
func (c *Cache) Renewals() int64 { return c.renewals.Load() }

// Changes returns the changes that the statistics do not reflect, by table. It omits those of nodes that do not respond.
func (c *Cache) Changes(ctx context.Context) map[object.OID]Report {
	totals := make(map[object.OID]Report)
	for _, r := range c.callAll(ctx, Request{Kind: ListChanges}) {
		sum := totals[r.Table]
		sum.Changes += r.Changes
		sum.Wanted = sum.Wanted || r.Wanted
		sum.Emptied = sum.Emptied || r.Emptied
		totals[r.Table] = sum
	}
	return totals
}

// Due returns the tables whose statistics should be renewed.
func (c *Cache) Due(ctx context.Context) (due []*catalog.Table) {
	changes, snap := c.Changes(ctx), c.cfg.Catalog()
	tables := slices.AppendSeq(c.knownTables(), maps.Keys(changes))
	slices.Sort(tables)
	for _, table := range slices.Compact(tables) {
		if t := snap.TableByOID(table); t != nil && isDue(t, c.lookUp(table, false), changes[table]) {
			due = append(due, t)
		}
	}
	return due
}

// isDue reports whether t should be sampled. s is nil if it has no statistics.
func isDue(t *catalog.Table, s *Table, r Report) bool {
	switch {
	case r.Wanted:
		return true
	case s != nil && !s.wasTruncated(t):
		return !s.describes(t) || float64(r.Changes) > minRenewalChanges+renewalFraction*s.Count
	case s != nil || r.Emptied:
		return r.Changes > minRenewalChanges
	}
	return r.Changes >= minFirstChanges
}
