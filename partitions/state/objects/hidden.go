package objects

import (
	"slices"
	"sort"

	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/storage"
)

// Hidden is where objects are stored that are not the partition's: copies of groups that live elsewhere, and loads that are
// not committed. The spans are ascending, and do not overlap. It is never changed.
type Hidden []HiddenSpan

// HiddenSpan is what one table has of such a group, or of a load.
type HiddenSpan struct {
	command.Span
	// Load is the transaction that has written the objects; zero for a group.
	Load object.TransactionID
	// Left is the move by which the group has left; 0 where it has not lived here.
	Left object.LocationVersion
}

// Has reports whether an id is hidden.
func (h Hidden) Has(id object.ID) bool { return len(h) > 0 && h.find(id) != nil }

func (h Hidden) find(id object.ID) *HiddenSpan {
	if i := sort.Search(len(h), func(i int) bool { return id < h[i].End }); i < len(h) && h[i].Start <= id {
		return &h[i]
	}
	return nil
}

// In returns the spans that overlap one.
func (h Hidden) In(s command.Span) Hidden {
	h = h[sort.Search(len(h), func(i int) bool { return s.Start < h[i].End }):]
	return h[:sort.Search(len(h), func(i int) bool { return s.End <= h[i].Start })]
}

// Except leaves out what some transactions have loaded, and what has left by some moves.
func (h Hidden) Except(loads []object.TransactionID, moves []object.LocationVersion) Hidden {
	if len(h) == 0 || len(loads)+len(moves) == 0 {
		return h
	}
	return slices.DeleteFunc(slices.Clone(h), func(s HiddenSpan) bool { return slices.Contains(loads, s.Load) || slices.Contains(moves, s.Left) })
}

// Skip moves an iterator over stored objects, which is at one, on to the first that is not hidden. It reports whether
// there is one.
func (h Hidden) Skip(it *storage.Iterator, reverse bool) bool {
	for ok := true; ok; {
		s := h.find(object.ID(it.Key()[1:]))
		switch {
		case s == nil:
			return true
		case reverse:
			ok = it.SeekLT(AppendKey(nil, s.Start))
		default:
			ok = it.SeekGE(AppendKey(nil, s.End))
		}
	}
	return false
}
