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

// Config bounds what readers use. All of it is set; see state.Limits.
type Config struct {
	ChunkBytes, GroupBytes, RecentBytes, ColumnBytes int
	Programs                                         *compute.Cache

	Memory   *memory.Budget
	Turns    *turns.Turns
	Panicked func(cause any, stack []byte)
}

// Partition is what readers have of a partition. The goroutine that applies changes it, and readers run beside it.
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
	shown     atomic.Uint64                  // index of an entry that readers see, with all before it
	turn      atomic.Uint64                  // odd while what was applied is about to be shown; see moment
	hidden    atomic.Pointer[objects.Hidden] // nil while it changes; another pointer after each change
	underway  underway

	mu    sync.Mutex
	sizes map[object.TableID]stored.Size // guarded by mu
}

// Configure makes it ready for Reset. intents are those of transactions that are under way.
func (m *Partition) Configure(c Config, intents *locks.Intents) {
	m.Config, m.intents = c, intents
	m.Programs, m.columns = c.Programs, columns.New(c.ColumnBytes)
}

// Reset forgets what is kept in memory, until Start.
func (m *Partition) Reset() {
	m.Begun()
	m.Hide()
	m.HiddenChanges()
	m.Changes.Reset()
	m.Cache.Reset(m.Config.RecentBytes)
	m.columns.Reset()
}

// Start shows what is in a space. index is that of the last entry that has touched a table, or a later one.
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

// Begun is called before the batch that has a new transaction or move is committed.
func (m *Partition) Begun() { m.underway.add() }

// Hide says that what is about to be committed is not all shown until Show.
func (m *Partition) Hide() { m.turn.Store(m.turn.Load() | 1) }

// Show shows all up to an entry. s is nil where the schema is as it was, and so is u.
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

// Resize publishes the sizes of some tables. Those that are not in sizes are gone.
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

// Sizes returns what the partition holds of each table.
func (m *Partition) Sizes() map[object.TableID]stored.Size {
	m.mu.Lock()
	defer m.mu.Unlock()
	return maps.Clone(m.sizes)
}

// Average is how many bytes the rows of a table have.
func (m *Partition) Average(id object.TableID) int {
	m.mu.Lock()
	defer m.mu.Unlock()
	s := m.sizes[id]
	return int(s.Bytes / max(s.Objects, 1))
}

// objects is how many objects of a table there are, or were a moment ago.
func (m *Partition) objects(id object.TableID) int64 {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.sizes[id].Objects
}
