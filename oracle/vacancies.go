package oracle

import (
	"iter"
	"slices"
	"sort"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/object"
)

// emptyRanges tracks ranges of a table's ids that are known to have no directory entries. New ids that arrive
// roughly in key order can then skip the directory lookup. The ranges are derived from the directory and may differ
// between replicas. They stay correct because setDirectoryEntry reports every write, and deleting an entry cannot
// make an empty range non-empty.
type vacancies struct {
	gaps []gap // disjoint, ascending
}

// idRange is the open interval of ids (lo, hi). An empty hi means that there is no upper bound.
type gap struct{ lo, hi object.ID }

const (
	maxGaps   = 64  // per table; the lowest ranges are evicted first
	maxVacant = 256 // tables for which empty ranges are tracked
)

// find returns the index of the empty range that contains all ids from first to last, or -1 if there is none.
func (v *vacancies) find(first, last object.ID) int {
	n := sort.Search(len(v.gaps), func(i int) bool { return v.gaps[i].lo >= first }) - 1
	if n < 0 || v.gaps[n].hi != "" && v.gaps[n].hi <= last {
		return -1
	}
	return n
}

// occupy records that the ids from first to last may have directory entries. They must be a single id or lie within
// one empty range.
func (v *vacancies) occupy(first, last object.ID) {
	n := v.find(first, last)
	if n < 0 {
		return
	}
	below, above := gap{v.gaps[n].lo, first}, gap{last, v.gaps[n].hi}
	v.gaps[n] = above
	if !adjacent(below.lo, below.hi) {
		v.gaps = slices.Insert(v.gaps, n, below)
	}
	if len(v.gaps) > maxGaps {
		v.gaps = slices.Delete(v.gaps, 0, 1)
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
func (t *tx) vacanciesOf(table object.TableID) *vacancies {
	v := t.vacant[table]
	if v == nil {
		if v = t.loadVacancies(table); len(t.vacant) >= maxVacant {
			clear(t.vacant)
		}
		t.vacant[table] = v
	}
	return v
}

// loadEmptyRanges returns a table's initial empty range, which covers all ids after its last directory entry.
func (t *tx) loadVacancies(table object.TableID) *vacancies {
	last, err := t.lastEntry(table)
	if err != nil {
		t.fail(err)
		return new(vacancies)
	}
	return &vacancies{gaps: []gap{{lo: last}}}
}

// lastEntry returns the greatest id of a table that has a directory entry. If there is none, it returns an id below
// all of the table's ids.
func (t *tx) lastEntry(table object.TableID) (object.ID, error) {
	none := object.NewID(table, nil)
	t.savePage()
	it, err := t.b.NewIterator(directoryRange(table))
	if err != nil {
		return none, err
	}
	last, found := none, it.Last()
	if found {
		last = idAt(it.Key()[1:], pageIDs-1)
	}
	if err := it.Close(); err != nil {
		return none, err
	}
	// If keys differ in length, page order differs slightly from id order. A page whose key is a prefix of the last
	// page's key may hold greater ids. No other page can.
	greatest := none
	for n := len(none) + 1; n <= len(last); n++ {
		p, _ := t.open(last[:n])
		for at := range p.entries {
			if !p.entries[at].IsZero() {
				greatest = max(greatest, idAt(t.opened[1:], at))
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
func runs(items []catalog.Assignment) iter.Seq2[int, int] {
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
func (t *tx) vacantRun(run []catalog.Assignment) bool {
	first := run[0].ID
	return t.placed(first.Table()) != nil && t.vacanciesOf(first.Table()).find(first, run[len(run)-1].ID) >= 0
}

// occupyRun is like isRunKnownEmpty, but also removes the run from the empty ranges because its ids are about to be
// assigned.
func (t *tx) claim(run []catalog.Assignment) bool {
	vacant := t.vacantRun(run)
	if vacant {
		t.vacanciesOf(run[0].ID.Table()).occupy(run[0].ID, run[len(run)-1].ID)
	}
	return vacant
}
