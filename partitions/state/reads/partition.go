package reads

import (
	"maps"
	"sync"
	"sync/atomic"

	"github.com/ssmr/ssmr/internal/memory"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/storage"
	"github.com/ssmr/ssmr/internal/turns"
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
	ChunkBytes, GroupBytes, RecentBytes, ColumnBytes int
	Programs                                         *compute.Cache

	Memory   *memory.Budget
	Turns    *turns.Turns
	Panicked func(cause any, stack []byte)
}

// Partition is the part of a partition's state that readers use. The apply goroutine updates it while readers run
// concurrently.
type Partition struct {
	Config     Config
	Programs   *compute.Cache
	Cache      objects.Cache
	columns    *columns.Cache
	Changes    conflicts.ChangeLog
	Departures conflicts.Departures
	intents    *locks.Intents

	Published atomic.Pointer[schema.Schema]
	Reading   atomic.Pointer[storage.Space]
	shown     atomic.Uint64                  // readers see all log entries up to this index
	turn      atomic.Uint64                  // seqlock counter, odd while applied changes await publication; see readView
	hidden    atomic.Pointer[objects.Hidden] // nil during a change, and a new pointer after each change
	underway  underway

	mu    sync.Mutex
	sizes map[object.TableID]stored.Size // guarded by mu
}

// Configure initializes the partition and must be called before Reset. intents holds the write intents of in-flight
// transactions.
func (m *Partition) Configure(c Config, intents *locks.Intents) {
	m.Config, m.intents = c, intents
	m.Programs, m.columns = c.Programs, columns.New(c.ColumnBytes)
}

// Reset drops the cached state. Call Start to serve reads from the new state.
func (m *Partition) Reset() {
	m.Begun()
	m.Hide()
	m.HiddenChanges()
	m.Changes.Reset()
	m.Cache.Reset(m.Config.RecentBytes)
	m.columns.Reset()
}

// Start publishes the state in space to readers. index must be at least the index of the last log entry that
// changed a table.
func (m *Partition) Start(space *storage.Space, s *schema.Schema, index uint64, sizes map[object.TableID]stored.Size, u *Underway) {
	m.mu.Lock()
	m.sizes = maps.Clone(sizes)
	m.mu.Unlock()
	m.shown.Store(index)
	m.Departures.Reset(index)
	m.underway.committed(u)
	m.Reading.Store(space)
	m.Published.Store(s)
	m.turn.Store((m.turn.Load() | 1) + 1)
}

// NoteInFlight must be called before committing a batch that contains a new transaction or move.
func (m *Partition) Begun() { m.underway.add() }

// BeginPublish signals that a batch is about to be committed. Optimistic reads cannot assume a consistent state
// until Publish is called.
func (m *Partition) Hide() { m.turn.Store(m.turn.Load() | 1) }

// Publish makes all log entries up to index visible to readers. s and u are nil if they have not changed.
func (m *Partition) Show(index uint64, s *schema.Schema, u *Underway) {
	m.Changes.Open(index)
	m.Cache.Committed()
	m.underway.committed(u)
	m.shown.Store(index)
	if s != nil {
		m.Published.Store(s)
	}
	m.turn.Store((m.turn.Load() + 1) &^ 1)
}

// PublishSizes publishes the sizes of the given tables. A table that is missing from sizes is empty or dropped.
func (m *Partition) Resize(tables []object.TableID, sizes map[object.TableID]stored.Size) {
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, t := range tables {
		if s, found := sizes[t]; found {
			m.sizes[t] = s
		} else {
			delete(m.sizes, t)
			m.columns.Forget(t)
		}
	}
}

// Sizes returns the size of each table in this partition.
func (m *Partition) Sizes() map[object.TableID]stored.Size {
	m.mu.Lock()
	defer m.mu.Unlock()
	return maps.Clone(m.sizes)
}

// AverageRowBytes returns the average size of a table's rows.
func (m *Partition) Average(id object.TableID) int {
	m.mu.Lock()
	defer m.mu.Unlock()
	s := m.sizes[id]
	return int(s.Bytes / max(s.Objects, 1))
}

// objectCount returns the number of objects in a table. The value may be slightly out of date.
func (m *Partition) objects(id object.TableID) int64 {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.sizes[id].Objects
}
