package grouphints

import (
	"sync"

	"github.com/ssmr/ssmr/internal/object"
)

const (
	// loadBackoff is the factor by which a table's misses must grow between two loads.
	loadBackoff = 8
	// maxTables limits the tables that a Schedule tracks. At the limit, it forgets them all.
	maxTables = 4096
)

// Schedule decides when to load the hints of a table: after its first miss, and again whenever its misses have grown
// by a constant factor. Later loads find the rows that other nodes have inserted, and a table that is too large to
// load causes few attempts. The zero value is ready to use. It is safe for concurrent use.
type Schedule struct {
	mu     sync.Mutex // guards tables
	tables map[object.TableID]tableMisses
}

type tableMisses struct {
	count, nextLoad int
	loading         bool
}

// Miss counts keys that exist but had to be looked up in the index. If it returns true, the caller must load the
// table's hints and then call Loaded. Misses during a load do not count.
func (s *Schedule) Miss(table object.TableID, keys int) (load bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	m, known := s.tables[table]
	if keys == 0 || m.loading {
		return false
	}
	if s.tables == nil || !known && len(s.tables) >= maxTables {
		s.tables = make(map[object.TableID]tableMisses)
	}
	if m.count += keys; m.count >= m.nextLoad {
		m.nextLoad, m.loading = m.count*loadBackoff, true
	}
	s.tables[table] = m
	return m.loading
}

// Loaded records that a load has ended, whether or not it succeeded.
func (s *Schedule) Loaded(table object.TableID) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if m, ok := s.tables[table]; ok {
		m.loading = false
		s.tables[table] = m
	}
}
