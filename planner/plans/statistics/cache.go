package statistics

import (
	"context"
	"log/slog"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/resource/quota"
)

const (
	// maxStatisticsBytes limits the memory of the sampled values. The least recently used are evicted first, and are read from
	// their file again on demand.
	maxStatisticsBytes = 32 << 20
	// maxSamples limits the concurrent samples of different databases.
	maxSamples = 3
)

// Config holds the dependencies and settings of a Cache.
type Config struct {
	// Sample computes the statistics of a table. automatic is false for ANALYZE.
	Sample  func(ctx context.Context, t *catalog.Table, automatic bool) (*Table, error)
	Catalog func() *catalog.Snapshot
	// Peers is nil if this is the only node.
	Peers Peers
	// Dir is the directory in which statistics are saved across restarts. If it is empty, they are not saved.
	Dir    string
	Now    func() time.Time
	Logger *slog.Logger
}

// Cache holds a node's copy of the cluster's table statistics. It is safe for concurrent use.
type Cache struct {
	cfg   Config
	files statsDirectory

	backgroundCtx context.Context
	stop          context.CancelFunc
	wait          sync.WaitGroup
	version       atomic.Uint64    // incremented whenever statistics are installed
	renewals      atomic.Int64     // automatic samples
	samplers      *quota.Semaphore // limits the samples in memory

	// filesMu is held while a file is read or written, and while an entry's statistics change, so that the two agree. It
	// precedes mu. A lookup that finds its result in memory does not take it.
	filesMu sync.Mutex

	mu         sync.RWMutex // guards the fields below, and the entries
	closed     bool
	tables     map[object.OID]*cacheEntry
	bytes      int64
	useCounter int64
}

// cacheEntry is the state of one table, which need not have statistics.
type cacheEntry struct {
	summary  *Table // nil if there are no statistics, or if the file has not been read yet
	full     *Table // nil after an eviction
	adapted  *Table // full, adapted to the most recently requested descriptor if that differs
	saved    bool   // the statistics have a file
	lastUsed int64
	version  uint64 // Cache.version after the statistics were installed
	recent   bool   // they had just been computed then
	orphaned bool   // the previous Purge did not find the table
	renewal
}

// NewCache creates a cache of the saved statistics, which it reads on first use. The caller must close it.
func NewCache(cfg Config) *Cache {
	c := &Cache{cfg: cfg, files: statsDirectory(cfg.Dir), tables: make(map[object.OID]*cacheEntry), samplers: quota.NewSemaphore(1, maxSamples)}
	c.backgroundCtx, c.stop = context.WithCancel(context.Background())
	c.version.Store(1)
	for _, table := range c.files.list() {
		if maySave(cfg.Catalog().TableByOID(table)) {
			c.tables[table] = &cacheEntry{saved: true}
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

// Version returns a number that rises whenever a table gets new statistics. It is never 0.
func (c *Cache) Version() uint64 { return c.version.Load() }

// ChangedSince reports whether one of the tables has got new statistics since Version returned the given number.
func (c *Cache) ChangedSince(version uint64, tables ...*catalog.Table) bool {
	if version == c.Version() {
		return false
	}
	c.mu.RLock()
	defer c.mu.RUnlock()
	return slices.ContainsFunc(tables, func(t *catalog.Table) bool {
		e := c.tables[t.OID]
		return e != nil && e.version > version
	})
}

// CountedSince returns the number of rows of t, if a sample has counted them since Version returned the given number.
func (c *Cache) CountedSince(version uint64, t *catalog.Table) (rows int64, ok bool) {
	c.mu.RLock()
	defer c.mu.RUnlock()
	e := c.tables[t.OID]
	if e == nil || e.summary == nil || !e.recent || e.version <= version || e.summary.ID != t.ID {
		return 0, false
	}
	return int64(e.summary.Count), true
}

// Peek returns the statistics of a table, or nil if it has none. Unlike Get, it never starts sampling.
func (c *Cache) Peek(t *catalog.Table) *Table {
	s := c.lookUp(t.OID, true)
	if s == nil || s.matchesDescriptor(t) {
		return s
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	e := c.tables[t.OID]
	if e == nil || e.full != s {
		return s.adaptTo(t)
	}
	if e.adapted == nil || !e.adapted.matchesDescriptor(t) {
		e.adapted = s.adaptTo(t)
	}
	return e.adapted
}

// Summary is like Peek, but omits all values. It is cheap for any number of tables, because summaries stay in memory.
func (c *Cache) Summary(t *catalog.Table) *Table {
	s := c.lookUp(t.OID, false)
	if s == nil || s.matchesDescriptor(t) {
		return s
	}
	return s.adaptTo(t)
}

// lookUp returns the statistics of a table as they were stored, or nil. If values is false, it returns their summary.
func (c *Cache) lookUp(table object.OID, values bool) *Table {
	if s, saved := c.inMemory(table, values); s != nil || !saved {
		return s
	}
	c.filesMu.Lock()
	defer c.filesMu.Unlock()
	return c.load(table, values)
}

func (c *Cache) inMemory(table object.OID, values bool) (_ *Table, saved bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	e := c.tables[table]
	switch {
	case e == nil:
		return nil, false
	case !values:
		return e.summary, e.saved
	}
	c.useCounter++
	e.lastUsed = c.useCounter
	return e.full, e.saved
}

// load is lookUp for a caller that holds filesMu.
func (c *Cache) load(table object.OID, values bool) *Table {
	if s, saved := c.inMemory(table, values); s != nil || !saved {
		return s
	}
	s := c.files.read(table)
	if s == nil { // catchUp replaces a damaged file
		c.discard(table)
		return nil
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	e := c.entry(table)
	e.summary = s.summary()
	if !values {
		return e.summary
	}
	c.setValues(e, s)
	return s
}

// entry returns the entry of a table, and creates it if necessary. The caller holds mu.
func (c *Cache) entry(table object.OID) *cacheEntry {
	if c.tables[table] == nil {
		c.tables[table] = new(cacheEntry)
	}
	return c.tables[table]
}

// update calls change with the entry of a table, under mu.
func (c *Cache) update(table object.OID, change func(*cacheEntry)) {
	c.mu.Lock()
	defer c.mu.Unlock()
	change(c.entry(table))
}

// knownTables returns the tables that have an entry, in ascending order.
func (c *Cache) knownTables() []object.OID {
	c.mu.RLock()
	defer c.mu.RUnlock()
	return slices.Sorted(maps.Keys(c.tables))
}

// setValues sets e.full, which may be nil, and evicts the values of other tables to make room. The caller holds mu.
func (c *Cache) setValues(e *cacheEntry, s *Table) {
	if e.full != nil {
		c.bytes -= e.full.Bytes
	}
	e.full, e.adapted = s, nil
	if s == nil {
		return
	}
	c.useCounter++
	e.lastUsed = c.useCounter
	c.bytes += s.Bytes
	for c.bytes > max(maxStatisticsBytes, s.Bytes) {
		oldest := e
		for _, other := range c.tables {
			if other.full != nil && other.lastUsed < oldest.lastUsed {
				oldest = other
			}
		}
		c.setValues(oldest, nil)
	}
}

// install stores the statistics of a table, unless it has newer ones. recent is true if they have just been computed.
func (c *Cache) install(table object.OID, s *Table, recent bool) {
	c.filesMu.Lock()
	defer c.filesMu.Unlock()
	c.update(table, (*cacheEntry).endSample)
	if old := c.load(table, false); old != nil && old.Taken > s.Taken {
		return
	}
	if err := c.store(table, s); err != nil {
		c.cfg.Logger.Warn("could not save statistics to disk", "table", table, "error", err)
	}
	c.update(table, func(e *cacheEntry) { e.version, e.recent = c.version.Add(1), recent })
}

// store replaces the statistics of a table, and saves them if that is allowed. It omits the values that a schema change has
// removed from the table. After an error, they are in memory only. The caller holds filesMu.
func (c *Cache) store(table object.OID, s *Table) (err error) {
	t := c.cfg.Catalog().TableByOID(table)
	if t != nil && s.hasStrayValues(t) {
		s = s.adaptTo(t)
	}
	if s == nil {
		c.discard(table)
		c.update(table, func(e *cacheEntry) { e.emptied = true })
		return nil
	}
	save := maySave(t) && !s.isAheadOf(t) // a descriptor that has not arrived yet may require a region
	if save {
		err = c.files.write(table, s)
	}
	if !save || err != nil {
		c.files.remove(table)
	}
	c.update(table, func(e *cacheEntry) {
		e.summary, e.saved = s.summary(), save && err == nil
		c.setValues(e, s)
	})
	return err
}

// maySave reports whether the values of t, which is nil for a dropped table, may be written to this node's disk.
func maySave(t *catalog.Table) bool { return t != nil && !t.Rules.RequiresRegion() }

// discard removes the statistics of a table. The caller holds filesMu.
func (c *Cache) discard(table object.OID) {
	c.files.remove(table)
	c.update(table, func(e *cacheEntry) {
		e.summary, e.saved = nil, false
		c.setValues(e, nil)
	})
}

// Purge removes the values of dropped and truncated tables and of dropped columns, and the files of the tables that have come
// to require a region. It also saves the statistics that could not be saved earlier.
func (c *Cache) Purge() { c.purgeUntil(c.backgroundCtx) }

func (c *Cache) purgeUntil(ctx context.Context) {
	for _, table := range c.knownTables() {
		if ctx.Err() == nil {
			c.purge(table)
		}
	}
}

func (c *Cache) purge(table object.OID) {
	c.filesMu.Lock()
	defer c.filesMu.Unlock()
	t := c.cfg.Catalog().TableByOID(table)
	var saved, gone bool
	c.update(table, func(e *cacheEntry) {
		gone = t == nil && (e.saved || e.orphaned) // otherwise the table may be uncommitted, or the catalog may lag
		saved, e.orphaned = e.saved, t == nil
	})
	if gone {
		c.discard(table)
		c.mu.Lock()
		defer c.mu.Unlock()
		delete(c.tables, table)
		return
	}
	summary := c.load(table, false)
	if t == nil || summary == nil {
		return
	}
	if stray := summary.hasStrayValues(t); stray || saved != (maySave(t) && !summary.isAheadOf(t)) {
		if s := c.load(table, true); s != nil {
			_ = c.store(table, s) // the next purge tries again
		} else if stray {
			c.discard(table)
		}
	}
}
