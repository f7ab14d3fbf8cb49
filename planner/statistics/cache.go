package statistics

import (
	"context"
	"log/slog"
	"math"
	"sync"
	"sync/atomic"
	"time"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/object"
)

const (
	// leastSampled is how many rows a table has that is sampled without being asked to.
	leastSampled = 10_000
	// sampledAnew is the share by which a table has grown, or shrunk, when it is sampled again.
	sampledAnew = 0.2
	// samplePause is the shortest time between two samples of one table that nobody has asked for.
	samplePause = 30 * time.Second
	// sampleTime bounds one of these.
	sampleTime = time.Minute
	// maxStatisticsBytes bounds what all statistics take; those that were used least recently go.
	maxStatisticsBytes = 32 << 20
	maxAnalyzed        = 4096
)

// Sampler samples a table that has about so many rows. stale says that nobody waits: a somewhat older state will do.
type Sampler func(ctx context.Context, t *catalog.Table, rows float64, stale bool) (*Table, error)

// Config is what a Cache works with.
type Config struct {
	Sample Sampler
	// Exists reports whether there is a table still. The statistics of others go at the start, and with the next sample.
	Exists func(object.OID) bool
	// Dir is where statistics are kept for the next start; empty: nowhere.
	Dir    string
	Now    func() time.Time
	Logger *slog.Logger
}

// Cache keeps what a node knows of the values in tables. Each node samples for itself what its own clients
// join, so nothing of it is in a log.
type Cache struct {
	cfg   Config
	files folder

	life    context.Context
	stop    context.CancelFunc
	wait    sync.WaitGroup
	version atomic.Uint64 // counts the samples
	slot    chan struct{} // held while a sample is in memory

	mu     sync.Mutex // guards what follows
	closed bool
	tables map[object.OID]*analyzed
	bytes  int64
	uses   int64
}

// analyzed is a table and its statistics; nil: there are none yet.
type analyzed struct {
	*Table
	later *Table // the same for the descriptor that was asked for last, where that is another one
	used  int64
	tried time.Time
	busy  bool
}

// of is what is known of the table with a descriptor; nil: nothing.
func (a *analyzed) of(t *catalog.Table) *Table {
	if a == nil {
		return nil
	}
	if a.Table == nil || a.describes(t) {
		return a.Table
	}
	if a.later == nil || !a.later.describes(t) {
		a.later = a.altered(t)
	}
	return a.later
}

// NewCache makes a cache, which is to be closed.
func NewCache(cfg Config) *Cache {
	c := &Cache{cfg: cfg, files: folder(cfg.Dir), tables: make(map[object.OID]*analyzed), slot: make(chan struct{}, 1)}
	c.life, c.stop = context.WithCancel(context.Background())
	c.version.Store(1)
	for table, s := range c.files.read() {
		if cfg.Exists(table) {
			c.tables[table], c.bytes = &analyzed{Table: s}, c.bytes+s.Bytes
		} else {
			c.files.remove(table)
		}
	}
	return c
}

// Close ends what is sampled in the background, and waits for it.
func (c *Cache) Close() {
	c.mu.Lock()
	c.closed = true
	c.mu.Unlock()
	c.stop()
	c.wait.Wait()
}

// Version changes when there are new statistics: a plan that rests on older ones is made anew. It is never 0.
func (c *Cache) Version() uint64 { return c.version.Load() }

// Of is what is known of a table that has about so many rows now; nil: nothing. A table of which too little is
// known is sampled in the background.
func (c *Cache) Of(t *catalog.Table, rows float64) *Table {
	c.mu.Lock()
	defer c.mu.Unlock()
	known := c.tables[t.OID]
	if known == nil {
		if rows < leastSampled {
			return nil
		}
		known = &analyzed{}
		c.tables[t.OID] = known
	}
	c.uses++
	known.used = c.uses
	resized := known.Table == nil || math.Abs(known.Count-rows) > sampledAnew*known.Count
	old := resized || !known.describes(t)
	if now := c.cfg.Now(); old && !known.busy && !c.closed && rows >= leastSampled && now.Sub(known.tried) > samplePause {
		known.busy, known.tried = true, now
		c.wait.Go(func() {
			ctx, stop := context.WithTimeout(c.life, sampleTime)
			defer stop()
			if err := c.Refresh(ctx, t, rows, true); err != nil && c.life.Err() == nil {
				c.cfg.Logger.Debug("a table could not be sampled", "table", t.Name, "error", err)
			}
			c.mu.Lock()
			defer c.mu.Unlock()
			known.busy = false
		})
	}
	if known.Table == nil || resized && !known.describes(t) { // as after TRUNCATE: a plan for no rows would stay when they have come
		return nil
	}
	return known.of(t)
}

// Known is Of without a sample.
func (c *Cache) Known(t *catalog.Table) *Table {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.tables[t.OID].of(t)
}

// Refresh samples a table now. One is sampled at a time.
func (c *Cache) Refresh(ctx context.Context, t *catalog.Table, rows float64, stale bool) error {
	select {
	case c.slot <- struct{}{}:
		defer func() { <-c.slot }()
	case <-ctx.Done():
		return context.Cause(ctx)
	}
	s, err := c.cfg.Sample(ctx, t, rows, stale)
	if err != nil {
		return err
	}
	s.describe(t)
	for _, table := range c.keep(t.OID, s) {
		c.files.remove(table)
	}
	if err := c.files.write(t.OID, s); err != nil {
		c.cfg.Logger.Warn("statistics cannot be kept for the next start", "table", t.Name, "error", err)
	}
	return nil
}

// keep takes the statistics of a table, and returns the tables that are forgotten for them.
func (c *Cache) keep(t object.OID, s *Table) (gone []object.OID) {
	c.mu.Lock()
	defer c.mu.Unlock()
	known := c.tables[t]
	if known == nil {
		known = &analyzed{}
		c.tables[t] = known
	}
	if known.Table != nil {
		c.bytes -= known.Bytes
	}
	c.uses++
	known.Table, known.later, known.used = s, nil, c.uses
	c.bytes += s.Bytes
	c.version.Add(1)
	forget := func(table object.OID) {
		if s := c.tables[table].Table; s != nil {
			c.bytes -= s.Bytes
		}
		delete(c.tables, table)
		gone = append(gone, table)
	}
	for table := range c.tables {
		if table != t && !c.cfg.Exists(table) {
			forget(table)
		}
	}
	for c.bytes > maxStatisticsBytes || len(c.tables) > maxAnalyzed {
		table, found := c.leastUsed(t)
		if !found {
			break
		}
		forget(table)
	}
	return gone
}

// leastUsed is the table that was used least recently, but for one and those that are being sampled. The caller holds mu.
func (c *Cache) leastUsed(but object.OID) (oldest object.OID, found bool) {
	for id, known := range c.tables {
		if id != but && !known.busy && (!found || known.used < c.tables[oldest].used) {
			oldest, found = id, true
		}
	}
	return oldest, found
}
