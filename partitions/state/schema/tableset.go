package schema

import (
	"maps"
	"math/bits"
	"slices"

	"github.com/ssmr/ssmr/internal/object"
)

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

// Without returns, in ascending order, up to limit tables that are in s but not in other.
func (s TableSet) Without(other TableSet, limit int) (ids []object.TableID) {
	for _, n := range slices.Sorted(maps.Keys(s)) {
		for i, word := range s[n] {
			if page := other[n]; page != nil {
				word &^= page[i]
			}
			for ; word != 0; word &= word - 1 {
				if len(ids) == limit {
					return ids
				}
				ids = append(ids, n*pageTables+object.TableID(64*i+bits.TrailingZeros64(word)))
			}
		}
	}
	return ids
}
