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
	"github.com/ssmr/ssmr/internal/resource/quota"
)

const (
	// minAutoSampleRows is the minimum number of rows for a table to be sampled automatically.
	minAutoSampleRows = 10_000
	// resampleFraction is the fraction by which a table must grow or shrink before it is sampled again.
	resampleFraction = 0.2
	// minSampleInterval is the minimum time between two automatic samples of the same table.
	minSampleInterval = 30 * time.Second
	// sampleTimeout limits the duration of an automatic sample.
	sampleTimeout = time.Minute
	// maxStatisticsBytes limits the memory of all cached statistics. The least recently used are evicted first.
	maxStatisticsBytes = 32 << 20
	maxCachedTables    = 4096
	// maxSamples limits the concurrent samples of different databases.
	maxSamples = 3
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
	// MemoryOnly reports whether the statistics of a table must not be saved, because they contain its values. If it is
	// nil, all may be saved.
	MemoryOnly func(object.OID) bool
	// Dir is the directory in which statistics are saved across restarts. If it is empty, they are not saved.
	Dir    string
	Now    func() time.Time
	Logger *slog.Logger
}

// Cache holds a node's table statistics. Each node samples the tables that its own clients join, so statistics are
// not replicated.
type Cache struct {
	cfg   Config
	files statsDirectory

	backgroundCtx context.Context
	stop          context.CancelFunc
	wait          sync.WaitGroup
	version       atomic.Uint64    // incremented after each sample
	samplers      *quota.Semaphore // limits the samples in memory

	mu         sync.Mutex // guards the fields below
	closed     bool
	tables     map[object.OID]*cacheEntry
	bytes      int64
	useCounter int64
}

// cacheEntry is the cached state of one table. Table is nil until the first sample has finished.
type cacheEntry struct {
	*Table
	adapted     *Table // Table adapted to the most recently requested descriptor, if that differs
	lastUsed    int64
	lastAttempt time.Time
	sampling    bool
}

// forDescriptor returns the statistics adapted to descriptor t, or nil if there are none. The receiver may be nil.
func (a *cacheEntry) forDescriptor(t *catalog.Table) *Table {
	if a == nil {
		return nil
	}
	if a.Table == nil || a.matchesDescriptor(t) {
		return a.Table
	}
	if a.adapted == nil || !a.adapted.matchesDescriptor(t) {
		a.adapted = a.adaptTo(t)
	}
	return a.adapted
}

// NewCache creates a cache and loads the saved statistics. The caller must close it.
func NewCache(cfg Config) *Cache {
	c := &Cache{cfg: cfg, files: statsDirectory(cfg.Dir), tables: make(map[object.OID]*cacheEntry), samplers: quota.NewSemaphore(1, maxSamples)}
	c.backgroundCtx, c.stop = context.WithCancel(context.Background())
	c.version.Store(1)
	for table, s := range c.files.read() {
		if cfg.Exists(table) {
			c.tables[table], c.bytes = &cacheEntry{Table: s}, c.bytes+s.Bytes
		} else {
			c.files.remove(table)
		}
	}
	c.Purge()
	return c
}

// Purge removes the files of the tables that were dropped, or whose statistics may no longer be saved.
func (c *Cache) Purge() {
	for _, table := range c.files.list() {
		if !c.cfg.Exists(table) || c.memoryOnly(table) {
			c.files.remove(table)
		}
	}
}

func (c *Cache) memoryOnly(table object.OID) bool {
	return c.cfg.MemoryOnly != nil && c.cfg.MemoryOnly(table)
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
func (c *Cache) Get(t *catalog.Table, rows float64) *Table {
	c.mu.Lock()
	defer c.mu.Unlock()
	known := c.tables[t.OID]
	if known == nil {
		if rows < minAutoSampleRows {
			return nil
		}
		known = &cacheEntry{}
		c.tables[t.OID] = known
	}
	c.useCounter++
	known.lastUsed = c.useCounter
	resized := known.Table == nil || math.Abs(known.Count-rows) > resampleFraction*known.Count
	old := resized || !known.matchesDescriptor(t)
	if now := c.cfg.Now(); old && !known.sampling && !c.closed && rows >= minAutoSampleRows && now.Sub(known.lastAttempt) > minSampleInterval {
		known.sampling, known.lastAttempt = true, now
		c.wait.Go(func() {
			ctx, stop := context.WithTimeout(c.backgroundCtx, sampleTimeout)
			defer stop()
			if err := c.Refresh(ctx, t, rows, true); err != nil && c.backgroundCtx.Err() == nil {
				c.cfg.Logger.Debug("could not sample table", "table", t.Name, "error", err)
			}
			c.mu.Lock()
			defer c.mu.Unlock()
			known.sampling = false
		})
	}
	if known.Table == nil || resized && !known.matchesDescriptor(t) { // for example after TRUNCATE; a plan for an empty table would outlive the reload
		return nil
	}
	return known.forDescriptor(t)
}

// Peek returns the cached statistics of a table, or nil. Unlike Get, it never starts sampling.
func (c *Cache) Peek(t *catalog.Table) *Table {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.tables[t.OID].forDescriptor(t)
}

// Refresh samples a table immediately and stores the result. Only one table of a database is sampled at a time.
func (c *Cache) Refresh(ctx context.Context, t *catalog.Table, rows float64, stale bool) error {
	return c.samplers.Run(ctx, quota.Owner(t.Database), func() error { return c.refresh(ctx, t, rows, stale) })
}

func (c *Cache) refresh(ctx context.Context, t *catalog.Table, rows float64, stale bool) error {
	s, err := c.cfg.Sample(ctx, t, rows, stale)
	if err != nil {
		return err
	}
	s.setDescriptor(t)
	for _, table := range c.store(t.OID, s) {
		c.files.remove(table)
	}
	if t.Rules.RequiresRegion() || c.memoryOnly(t.OID) { // t may be uncommitted
		c.files.remove(t.OID)
	} else if err := c.files.write(t.OID, s); err != nil {
		c.cfg.Logger.Warn("could not save statistics to disk", "table", t.Name, "error", err)
	}
	return nil
}

// store caches the statistics of a table. It returns the tables that it evicted.
func (c *Cache) store(t object.OID, s *Table) (gone []object.OID) {
	c.mu.Lock()
	defer c.mu.Unlock()
	known := c.tables[t]
	if known == nil {
		known = &cacheEntry{}
		c.tables[t] = known
	}
	if known.Table != nil {
		c.bytes -= known.Bytes
	}
	c.useCounter++
	known.Table, known.adapted, known.lastUsed = s, nil, c.useCounter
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
	for c.bytes > maxStatisticsBytes || len(c.tables) > maxCachedTables {
		table, found := c.leastRecentlyUsed(t)
		if !found {
			break
		}
		forget(table)
	}
	return gone
}

// leastRecentlyUsed returns the least recently used table. It skips the table whose OID is passed in, and any tables
// that are being sampled. The caller holds mu.
func (c *Cache) leastRecentlyUsed(but object.OID) (oldest object.OID, found bool) {
	for id, known := range c.tables {
		if id != but && !known.sampling && (!found || known.lastUsed < c.tables[oldest].lastUsed) {
			oldest, found = id, true
		}
	}
	return oldest, found
}
