package reads

import (
	"maps"
	"sync"
	"sync/atomic"

	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/resource/memory"
	"github.com/ssmr/ssmr/internal/resource/timeslice"
	"github.com/ssmr/ssmr/internal/storage"
	"github.com/ssmr/ssmr/partitions/state/columns"
	"github.com/ssmr/ssmr/partitions/state/compute"
	"github.com/ssmr/ssmr/partitions/state/conflicts"
	"github.com/ssmr/ssmr/partitions/state/locks"
	"github.com/ssmr/ssmr/partitions/state/objects"
	"github.com/ssmr/ssmr/partitions/state/schema"
	"github.com/ssmr/ssmr/partitions/state/stored"
)

// Config holds the resource limits for readers. It has no defaults; state.Limits documents the fields.
type Config struct {
	ChunkBytes, WorkMemBytes, ObjectCacheBytes, ColumnCacheBytes int
	ExprCache                                                    *compute.ExprCache

	Memory     *memory.Budget
	TimeSlices *timeslice.Scheduler
	Panicked   func(cause any, stack []byte)
}

// Partition is the part of a partition's state that readers use. The apply goroutine updates it while readers run
// concurrently.
type Partition struct {
	Config     Config
	ExprCache  *compute.ExprCache
	Cache      objects.Cache
	columns    *columns.Cache
	Changes    conflicts.RecentChanges
	Departures conflicts.DepartureTracker
	intents    *locks.WriteIntents

	PublishedSchema atomic.Pointer[schema.Schema]
	ReadSpace       atomic.Pointer[storage.Space]
	publishedIndex  atomic.Uint64                       // readers see all log entries up to this index
	publishSeq      atomic.Uint64                       // seqlock counter, odd while applied changes await publication; see readView
	hidden          atomic.Pointer[objects.HiddenSpans] // nil during a change, and a new pointer after each change
	inFlight        inFlightTracker
	marked          stored.MarkedTables

	mu               sync.Mutex
	sizes            map[object.TableID]stored.Size // guarded by mu
	objectCacheBytes int                            // the current limit of Cache; guarded by mu
}

// Configure initializes the partition and must be called before Reset. intents holds the write intents of in-flight
// transactions.
func (m *Partition) Configure(c Config, intents *locks.WriteIntents) {
	m.Config, m.intents, m.objectCacheBytes = c, intents, c.ObjectCacheBytes
	m.ExprCache, m.columns = c.ExprCache, columns.New(c.ColumnCacheBytes)
}

// Reset drops the cached state. Call Start to serve reads from the new state.
func (m *Partition) Reset() {
	m.NoteInFlight()
	m.BeginPublish()
	m.InvalidateHidden()
	m.Changes.Reset()
	m.columns.Reset()
	m.mu.Lock()
	defer m.mu.Unlock()
	m.Cache.Reset(m.objectCacheBytes)
}

// CacheDemand estimates the limit at which either cache could hold the whole partition. The object cache needs more than
// the objects' size, because it has two generations and its shards fill unevenly.
func (m *Partition) CacheDemand() (bytes int) {
	const headroom = 3
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, s := range m.sizes {
		bytes += int(s.Bytes + s.Objects*objects.CachedObjectOverhead)
	}
	return headroom * bytes
}

// ResizeCaches replaces the configured limits of the object cache and the column cache. It is safe to call at any time.
func (m *Partition) ResizeCaches(objectBytes, columnBytes int) {
	m.columns.Resize(columnBytes)
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.objectCacheBytes != objectBytes {
		m.objectCacheBytes = objectBytes
		m.Cache.Resize(objectBytes)
	}
}

// Start publishes the state in space to readers. index must be at least the index of the last log entry that
// changed a table.
func (m *Partition) Start(space *storage.Space, s *schema.Schema, index uint64, sizes map[object.TableID]stored.Size, u *InFlightSet) {
	m.mu.Lock()
	m.sizes = make(map[object.TableID]stored.Size, len(sizes))
	for t, size := range sizes {
		m.setSize(t, size)
	}
	m.mu.Unlock()
	m.publishedIndex.Store(index)
	m.Departures.Reset(index)
	m.inFlight.committed(u)
	m.ReadSpace.Store(space)
	m.PublishedSchema.Store(s)
	m.publishSeq.Store((m.publishSeq.Load() | 1) + 1)
}

// NoteInFlight must be called before committing a batch that contains a new transaction or move.
func (m *Partition) NoteInFlight() { m.inFlight.add() }

// BeginPublish signals that a batch is about to be committed. Optimistic reads cannot assume a consistent state
// until Publish is called.
func (m *Partition) BeginPublish() { m.publishSeq.Store(m.publishSeq.Load() | 1) }

// Publish makes all log entries up to index visible to readers. s and u are nil if they have not changed.
func (m *Partition) Publish(index uint64, s *schema.Schema, u *InFlightSet) {
	m.Changes.Open(index)
	m.Cache.Committed()
	m.inFlight.committed(u)
	m.publishedIndex.Store(index)
	if s != nil {
		m.PublishedSchema.Store(s)
	}
	m.publishSeq.Store((m.publishSeq.Load() + 1) &^ 1)
}

// PublishSizes publishes the sizes of the given tables. A table that is missing from sizes is empty or dropped.
// It must be called before the batch is committed.
func (m *Partition) PublishSizes(tables []object.TableID, sizes map[object.TableID]stored.Size) {
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, t := range tables {
		if s, found := sizes[t]; found {
			m.setSize(t, s)
		} else {
			delete(m.sizes, t)
			m.columns.Forget(t)
		}
	}
}

// setSize requires that the caller holds m.mu.
func (m *Partition) setSize(t object.TableID, s stored.Size) {
	m.sizes[t] = s
	if s.Markers != 0 {
		m.marked.Add(t)
	}
}

// Sizes returns the size of each of the given tables in this partition, or of all its tables if none are given.
func (m *Partition) Sizes(tables ...object.TableID) map[object.TableID]stored.Size {
	m.mu.Lock()
	defer m.mu.Unlock()
	if len(tables) == 0 {
		return maps.Clone(m.sizes)
	}
	sizes := make(map[object.TableID]stored.Size, len(tables))
	for _, id := range tables {
		sizes[id] = m.sizes[id]
	}
	return sizes
}

func (m *Partition) tableSize(id object.TableID) stored.Size {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.sizes[id]
}

// AverageRowBytes returns the average size of a table's rows.
func (m *Partition) AverageRowBytes(id object.TableID) int {
	s := m.tableSize(id)
	return int(s.Bytes / max(s.Objects, 1))
}

// ObjectCount returns the number of objects in a table. The value may be slightly out of date.
func (m *Partition) ObjectCount(id object.TableID) int64 { return m.tableSize(id).Objects }
