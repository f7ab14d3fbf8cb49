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
	// minAutoSampleRows is the minimum number of rows for a table to be sampled automatically.
	leastSampled = 10_000
	// resampleFraction is the fraction by which a table must grow or shrink before it is sampled again.
	sampledAnew = 0.2
	// minSampleInterval is the minimum time between two automatic samples of the same table.
	samplePause = 30 * time.Second
	// sampleTimeout limits the duration of an automatic sample.
	sampleTime = time.Minute
	// maxStatisticsBytes limits the memory of all cached statistics. The least recently used are evicted first.
	maxStatisticsBytes = 32 << 20
	maxAnalyzed        = 4096
)

// Sampler samples a table that has approximately the given number of rows. stale is true for background samples,
// which may read slightly out-of-date data.
type Sampler func(ctx context.Context, t *catalog.Table, rows float64, stale bool) (*Table, error)

// Config holds the dependencies and settings of a Cache.
type Config struct {
	Sample Sampler
	// Exists reports whether a table still exists. The statistics of dropped tables are removed at startup and
	// after each sample.
	Exists func(object.OID) bool
	// Dir is the directory in which statistics are saved across restarts. If it is empty, they are not saved.
	Dir    string
	Now    func() time.Time
	Logger *slog.Logger
}

// Cache holds a node's table statistics. Each node samples the tables that its own clients join, so statistics are
// not replicated.
type Cache struct {
	cfg   Config
	files folder

	life    context.Context
	stop    context.CancelFunc
	wait    sync.WaitGroup
	version atomic.Uint64 // incremented after each sample
	slot    chan struct{} // semaphore that allows only one sample in memory at a time

	mu     sync.Mutex // guards the fields below
	closed bool
	tables map[object.OID]*analyzed
	bytes  int64
	uses   int64
}

// cacheEntry is the cached state of one table. Table is nil until the first sample has finished.
type analyzed struct {
	*Table
	later *Table // Table adapted to the most recently requested descriptor, if that differs
	used  int64
	tried time.Time
	busy  bool
}

// forDescriptor returns the statistics adapted to descriptor t, or nil if there are none. a may be nil.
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

// NewCache creates a cache and loads the saved statistics. The caller must close it.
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

// Close cancels background sampling and waits for it to stop.
func (c *Cache) Close() {
	c.mu.Lock()
	c.closed = true
	c.mu.Unlock()
	c.stop()
	c.wait.Wait()
}

// Version returns a number that changes whenever new statistics are stored, so that plans based on older statistics
// can be rebuilt. It is never 0.
func (c *Cache) Version() uint64 { return c.version.Load() }

// Get returns the statistics of a table, or nil if there are none. rows is the table's approximate current row
// count. If the statistics of a large table are missing or out of date, Get starts sampling it in the background.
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
				c.cfg.Logger.Debug("could not sample table", "table", t.Name, "error", err)
			}
			c.mu.Lock()
			defer c.mu.Unlock()
			known.busy = false
		})
	}
	if known.Table == nil || resized && !known.describes(t) { // for example after TRUNCATE; a plan for an empty table would outlive the reload
		return nil
	}
	return known.of(t)
}

// Peek returns the cached statistics of a table, or nil. Unlike Get, it never starts sampling.
func (c *Cache) Known(t *catalog.Table) *Table {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.tables[t.OID].of(t)
}

// Refresh samples a table immediately and stores the result. Only one table is sampled at a time.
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
		c.cfg.Logger.Warn("could not save statistics to disk", "table", t.Name, "error", err)
	}
	return nil
}

// store caches the statistics of a table. It returns the tables that it evicted.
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

// leastRecentlyUsed returns the least recently used table, ignoring the table but and any tables that are being
// sampled. The caller holds mu.
func (c *Cache) leastUsed(but object.OID) (oldest object.OID, found bool) {
	for id, known := range c.tables {
		if id != but && !known.busy && (!found || known.used < c.tables[oldest].used) {
			oldest, found = id, true
		}
	}
	return oldest, found
}
