package schema

import "github.com/ssmr/ssmr/internal/object"

// TableSet is a bitmap of table ids, stored in immutable pages. A shallow copy of the map is therefore an
// independent set, and is cheap even after millions of tables have been created and dropped.
type TableSet map[object.TableID]*[pageTables / 64]uint64

const pageTables = 4096

// Has reports whether a table is in the set.
func (s TableSet) Has(id object.TableID) bool {
	page := s[id/pageTables]
	return page != nil && page[id%pageTables/64]&(1<<(id%64)) != 0
}

// Add adds a table.
func (s TableSet) Add(id object.TableID) {
	var page [pageTables / 64]uint64
	if before := s[id/pageTables]; before != nil {
		page = *before
	}
	page[id%pageTables/64] |= 1 << (id % 64)
	s[id/pageTables] = &page
}
