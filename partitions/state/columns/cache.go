package columns

import (
	"slices"
	"strings"
	"sync"

	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/datum"
)

const (
	// MaxRows and MaxBytes limit the size of a chunk.
	MaxRows  = 4096
	MaxBytes = 1 << 20
	// maxChangedObjects is the number of objects that may change between two scans of a table before its cached
	// columns are discarded.
	maxChangedObjects = 1 << 14
	// maxStaleObjects is the corresponding number for one chunk. Beyond it, a scan of its span costs less than the lookups.
	maxStaleObjects = MaxRows / 8
	// idleReads is the number of scans of other tables after which a table's columns may be evicted.
	idleReads = 16
	// chunkOverhead is the memory in bytes that a chunk uses in addition to its values.
	chunkOverhead = 256
)

// Cache holds cached columns for the tables of one partition.
type Cache struct {
	mu     sync.Mutex // guards the fields below
	limit  int
	tables map[object.TableID]*cachedTable
	bytes  int
	reads  uint64
}

// cachedTable holds the cached chunks of a table at one version.
type cachedTable struct {
	version  uint64
	desc     any
	chunks   []*Chunk // sorted by start; copied on write
	bytes    int
	lastUsed uint64 // value of Cache.reads at the table's last scan
	written  bool   // a chunk has been invalidated, so new chunks get their keys
}

// Chunk holds the objects of a key span in columnar form. It is immutable.
type Chunk struct {
	Start, End object.ID
	Rows       int
	// Columns is indexed by column number, and has nil for a column that is not cached. The last element holds the keys of the
	// objects, as bytes.
	Columns []*datum.ColumnVector
	// Stale lists the objects in the span that may have been created, changed or deleted since the chunk was built, in
	// ascending order. A scan must call Patched before it reads the columns.
	Stale []object.ID

	version uint64 // of the scan that built the chunk
}

func (c *Chunk) keys() *datum.ColumnVector { return c.Columns[len(c.Columns)-1] }

// Has reports whether the chunk contains every column in set.
func (c *Chunk) Has(set datum.ColumnSet) bool {
	for i := range set.End() {
		if set.Has(i) && c.Columns[i] == nil {
			return false
		}
	}
	return true
}

func (c *Chunk) size() int {
	n := chunkOverhead + len(c.Start) + len(c.End) + 8*len(c.Columns)
	for _, v := range c.Columns {
		if v != nil {
			n += v.Bytes()
		}
	}
	for _, id := range c.Stale {
		n += len(id) + 16
	}
	return n
}

// New returns a cache that holds at most limit bytes.
func New(limit int) *Cache {
	return &Cache{limit: limit, tables: make(map[object.TableID]*cachedTable)}
}

// Reset empties the cache.
func (c *Cache) Reset() {
	c.mu.Lock()
	defer c.mu.Unlock()
	clear(c.tables)
	c.bytes = 0
}

// Resize changes the size limit in bytes. It empties the cache if the contents no longer fit.
func (c *Cache) Resize(limit int) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.limit = limit; c.bytes > limit {
		clear(c.tables)
		c.bytes = 0
	}
}

// Forget removes a table that is empty or dropped. This also releases the reference to its descriptor, which may be
// large.
func (c *Cache) Forget(id object.TableID) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.drop(id)
}

// TableScan is a scan of a whole table at one version. It is not safe for concurrent use.
type TableScan struct {
	cache   *Cache
	id      object.TableID
	table   *cachedTable
	version uint64
	chunks  []*Chunk
	// NeedsKeys means that the table is being written. Only a chunk that has its keys outlives a change.
	NeedsKeys bool
}

// Read starts a scan of a table at the given version. desc is the table's descriptor at that version. The callback
// named changed must return the objects that have changed after the version since, or false if there are more than
// limit. Its result may include changes that are newer than the scan.
//
// Read returns nil if caching is not worthwhile: on the first scan of the table, and on the first scan after very many
// changes.
func (c *Cache) Read(id object.TableID, version uint64, desc any, changed func(since uint64, limit int) ([]object.ID, bool)) *TableScan {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.reads++
	t := c.tables[id]
	switch {
	case t != nil && t.desc == desc && (version <= t.version || c.catchUp(t, version, changed)):
		t.lastUsed = c.reads
		return &TableScan{cache: c, id: id, table: t, version: version, chunks: t.chunks, NeedsKeys: t.written}
	case t != nil && version < t.version:
		return nil
	}
	c.drop(id)
	c.tables[id] = &cachedTable{version: version, desc: desc, lastUsed: c.reads}
	return nil
}

// catchUp advances t to a later version by marking the changed objects in their chunks. It drops the chunks that cannot be
// patched. It returns false if the changes are unknown or too many.
func (c *Cache) catchUp(t *cachedTable, version uint64, changed func(since uint64, limit int) ([]object.ID, bool)) bool {
	ids, known := changed(t.version, maxChangedObjects)
	if !known {
		return false
	}
	slices.Sort(ids)
	ids = slices.Compact(ids)
	wholeTable := len(ids) > 0 && ids[0].Key() == ""
	t.version, t.written = version, t.written || len(ids) > 0 && !wholeTable
	left := make([]*Chunk, 0, len(t.chunks))
	for _, k := range t.chunks {
		from, _ := slices.BinarySearch(ids, k.Start)
		to, _ := slices.BinarySearch(ids, k.End)
		if from == to && !wholeTable {
			left = append(left, k)
			continue
		}
		c.resize(t, -k.size())
		marked := *k
		marked.Stale = slices.Compact(slices.Sorted(slices.Values(slices.Concat(k.Stale, ids[from:to]))))
		if !wholeTable && k.keys() != nil && len(marked.Stale) <= maxStaleObjects && c.bytes+marked.size() <= c.limit {
			left = append(left, &marked)
			c.resize(t, marked.size())
		}
	}
	t.chunks = left
	return true
}

// remove drops the matching chunks from t. Running scans keep their references to them.
func (c *Cache) remove(t *cachedTable, which func(*Chunk) bool) {
	left := make([]*Chunk, 0, len(t.chunks))
	for _, k := range t.chunks {
		if which(k) {
			c.resize(t, -k.size())
		} else {
			left = append(left, k)
		}
	}
	t.chunks = left
}

func (c *Cache) resize(t *cachedTable, bytes int) {
	t.bytes += bytes
	c.bytes += bytes
}

func (c *Cache) drop(id object.TableID) {
	if t := c.tables[id]; t != nil {
		c.bytes -= t.bytes
		delete(c.tables, id)
	}
}

// At returns the chunk that starts at the given id. If there is none, or if it is newer than the scan, it returns the start of
// the next chunk, or "" if no chunk follows.
func (r *TableScan) At(start object.ID) (k *Chunk, next object.ID) {
	i, found := slices.BinarySearchFunc(r.chunks, start, compareStart)
	if found {
		if r.chunks[i].version <= r.version {
			return r.chunks[i], ""
		}
		i++
	}
	if i < len(r.chunks) {
		return nil, r.chunks[i].Start
	}
	return nil, ""
}

func compareStart(k *Chunk, id object.ID) int { return strings.Compare(string(k.Start), string(id)) }

// Add offers a chunk that the scan has built, which replaces any chunks in its span. It is not cached if a newer scan has begun.
// Add returns false if the cache is full or has dropped the table, so that building more chunks would not pay.
func (r *TableScan) Add(k *Chunk) bool {
	c, t := r.cache, r.table
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.tables[r.id] != t || t.version != r.version {
		return c.tables[r.id] == t
	}
	k.version = r.version
	c.remove(t, func(o *Chunk) bool { return k.Start <= o.Start && o.Start < k.End })
	size := k.size()
	if !c.evictFor(size) {
		return false
	}
	i, _ := slices.BinarySearchFunc(t.chunks, k.Start, compareStart)
	t.chunks = slices.Insert(t.chunks, i, k) // safe: remove has copied the slice
	c.resize(t, size)
	return true
}

// evictFor evicts idle tables until size more bytes fit, and reports whether they do.
func (c *Cache) evictFor(size int) bool {
	for c.bytes+size > c.limit {
		var oldest object.TableID
		used := c.reads - min(c.reads, idleReads)
		for id, t := range c.tables {
			if t.bytes > 0 && t.lastUsed < used {
				oldest, used = id, t.lastUsed
			}
		}
		if oldest == 0 {
			return false
		}
		c.drop(oldest)
	}
	return true
}
