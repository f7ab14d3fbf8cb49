package state

import (
	"iter"
	"slices"
	"sort"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/object"
)

// emptyRanges tracks ranges of a table's ids that are known to have no directory entries. New ids that arrive
// roughly in key order can then skip the directory lookup. The ranges are derived from the directory and may differ
// between replicas. They stay correct because directory.set reports every write, and deleting an entry cannot
// make an empty range non-empty.
type emptyRanges struct {
	ranges []idRange // disjoint, ascending
}

// idRange is the open interval of ids (lo, hi). An empty hi means that there is no upper bound.
type idRange struct{ lo, hi object.ID }

const (
	maxEmptyRanges      = 64  // per table; the lowest ranges are evicted first
	maxEmptyRangeTables = 256 // tables for which empty ranges are tracked
)

// find returns the index of the empty range that contains all ids from first to last, or -1 if there is none.
func (v *emptyRanges) find(first, last object.ID) int {
	n := sort.Search(len(v.ranges), func(i int) bool { return v.ranges[i].lo >= first }) - 1
	if n < 0 || v.ranges[n].hi != "" && v.ranges[n].hi <= last {
		return -1
	}
	return n
}

// occupy records that the ids from first to last may have directory entries. They must be a single id or lie within
// one empty range.
func (v *emptyRanges) occupy(first, last object.ID) {
	n := v.find(first, last)
	if n < 0 {
		return
	}
	below, above := idRange{v.ranges[n].lo, first}, idRange{last, v.ranges[n].hi}
	v.ranges[n] = above
	if !adjacent(below.lo, below.hi) {
		v.ranges = slices.Insert(v.ranges, n, below)
	}
	if len(v.ranges) > maxEmptyRanges {
		v.ranges = slices.Delete(v.ranges, 0, 1)
	}
}

// adjacent reports whether b equals a plus one, with both read as big-endian integers of the same length. The range
// between such ids is not worth tracking.
func adjacent(a, b object.ID) bool {
	if len(a) != len(b) {
		return false
	}
	n := len(a) - 1
	for n >= 0 && a[n] == 0xff && b[n] == 0 {
		n--
	}
	return n >= 0 && b[n] == a[n]+1 && b[n] != 0 && a[:n] == b[:n]
}

// emptyRangesOf returns the known-empty ranges of a table, loading them on first use.
func (d *directory) emptyRangesOf(table object.TableID) *emptyRanges {
	v := d.emptyRanges[table]
	if v == nil {
		if v = d.loadEmptyRanges(table); len(d.emptyRanges) >= maxEmptyRangeTables {
			clear(d.emptyRanges)
		}
		d.emptyRanges[table] = v
	}
	return v
}

// loadEmptyRanges returns a table's initial empty range, which covers all ids after its last directory entry.
func (d *directory) loadEmptyRanges(table object.TableID) *emptyRanges {
	last, err := d.lastEntry(table)
	if err != nil {
		d.store.fail(err)
		return new(emptyRanges)
	}
	return &emptyRanges{ranges: []idRange{{lo: last}}}
}

// lastEntry returns the greatest id of a table that has a directory entry. If there is none, it returns an id below
// all of the table's ids.
func (d *directory) lastEntry(table object.TableID) (object.ID, error) {
	none := object.NewID(table, nil)
	d.save()
	it, err := d.store.b.NewIterator(directoryRange(table))
	if err != nil {
		return none, err
	}
	last, found := none, it.Last()
	if found {
		last = idAt(it.Key()[1:], idsPerPage-1)
	}
	if err := it.Close(); err != nil {
		return none, err
	}
	// If keys differ in length, page order differs slightly from id order. A page whose key is a prefix of the last
	// page's key may hold greater ids. No other page can.
	greatest := none
	for n := len(none) + 1; n <= len(last); n++ {
		p, _ := d.openPage(last[:n])
		for at := range p.entries {
			if !p.entries[at].IsZero() {
				greatest = max(greatest, idAt(d.pageKey[1:], at))
			}
		}
	}
	return greatest, nil
}

// directoryRange returns the storage key range of a table's directory entries.
func directoryRange(table object.TableID) (lower, upper []byte) {
	return append([]byte{keyDirectory}, object.NewID(table, nil)...), append([]byte{keyDirectory}, object.NewID(table+1, nil)...)
}

// consecutiveRuns splits assignments into runs of numerically consecutive ids of one table, which are usually rows
// of one statement. It yields the half-open index range of each run.
func consecutiveRuns(items []catalog.LocationAssignment) iter.Seq2[int, int] {
	return func(yield func(from, to int) bool) {
		for from, to := 0, 1; from < len(items); from, to = to, to+1 {
			for to < len(items) && adjacent(items[to-1].ID, items[to].ID) && items[to].ID.Table() == items[from].ID.Table() {
				to++
			}
			if !yield(from, to) {
				return
			}
		}
	}
}

// isRunKnownEmpty reports whether it is certain that no id of the run has a directory entry.
func (t *applyContext) isRunKnownEmpty(run []catalog.LocationAssignment) bool {
	first := run[0].ID
	return t.placementDescriptor(first.Table()) != nil && t.directory.emptyRangesOf(first.Table()).find(first, run[len(run)-1].ID) >= 0
}

// occupyRun is like isRunKnownEmpty, but also removes the run from the empty ranges because its ids are about to be
// assigned.
func (t *applyContext) occupyRun(run []catalog.LocationAssignment) bool {
	knownEmpty := t.isRunKnownEmpty(run)
	if knownEmpty {
		t.directory.emptyRangesOf(run[0].ID.Table()).occupy(run[0].ID, run[len(run)-1].ID)
	}
	return knownEmpty
}
