package objects

import (
	"slices"
	"sort"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/storage"
)

// HiddenSpans lists key spans whose objects are stored but invisible: copies of placement groups that another
// partition owns, uncommitted bulk loads, and the rows that a slot split has handed over. The spans are sorted and do
// not overlap. The list is immutable.
type HiddenSpans []HiddenSpan

// HiddenSpan is the part of one table that has hidden objects.
type HiddenSpan struct {
	command.Span
	// BulkLoadTxn is the transaction that wrote the objects. It is zero for a placement group.
	BulkLoadTxn object.TransactionID
	// DepartedBy is the move that took the placement group away, or 0 if this partition did not own it before.
	DepartedBy object.LocationVersion
	// Only selects the hidden objects. If it is nil, all objects of the span are hidden.
	Only *SlotFilter
}

// SlotFilter selects the objects of a table that hash to one of a set of slots.
type SlotFilter struct {
	Table *catalog.Table
	Slots *catalog.SlotSet
}

// Has reports whether an id is hidden.
func (h HiddenSpans) Has(id object.ID) bool { return len(h) > 0 && h.find(id) != nil }

func (h HiddenSpans) find(id object.ID) *HiddenSpan {
	if i := sort.Search(len(h), func(i int) bool { return id < h[i].End }); i < len(h) && h[i].Start <= id {
		if f := h[i].Only; f == nil || f.Slots.Has(f.Table.Slot(id)) {
			return &h[i]
		}
	}
	return nil
}

// Overlapping returns the hidden spans that overlap s.
func (h HiddenSpans) Overlapping(s command.Span) HiddenSpans {
	h = h[sort.Search(len(h), func(i int) bool { return s.Start < h[i].End }):]
	return h[:sort.Search(len(h), func(i int) bool { return s.End <= h[i].Start })]
}

// Except returns h without the spans that belong to the given bulk load transactions and moves.
func (h HiddenSpans) Except(loads []object.TransactionID, moves []object.LocationVersion) HiddenSpans {
	if len(h) == 0 || len(loads)+len(moves) == 0 {
		return h
	}
	return slices.DeleteFunc(slices.Clone(h), func(s HiddenSpan) bool {
		return s.Only == nil && (slices.Contains(loads, s.BulkLoadTxn) || slices.Contains(moves, s.DepartedBy))
	})
}

// stepsBeforeSeek is the number of hidden objects that Skip steps over before it tries a seek, which costs about as much.
const stepsBeforeSeek = 8

// Skip advances a valid iterator over stored objects until it is at an object that is not hidden. It reports
// whether there is one.
func (h HiddenSpans) Skip(it *storage.Iterator, reverse bool) bool {
	for ok, steps := true, 1; ok; steps++ {
		id := object.ID(it.Key()[1:])
		s := h.find(id)
		if s == nil {
			return true
		}
		run := s.Span
		if s.Only != nil {
			if run = (command.Span{}); steps%stepsBeforeSeek == 0 {
				run = s.Only.sameSlot(id)
			}
		}
		switch {
		case run.End == "" && reverse:
			ok = it.Prev()
		case run.End == "":
			ok = it.Next()
		case reverse:
			ok = it.SeekLT(AppendKey(nil, run.Start))
		default:
			ok = it.SeekGE(AppendKey(nil, run.End))
		}
	}
	return false
}

// sameSlot returns the span of the ids that equal id up to the last placement column, such as the rows of a placement
// group. It may hold millions of objects. The span is zero if the whole key determines the slot.
func (f *SlotFilter) sameSlot(id object.ID) command.Span {
	t, rest := f.Table, []byte(id.Key())
	if len(t.Placement.Columns) == 0 || slices.Max(t.Placement.Columns) >= len(t.PrimaryKey)-1 {
		return command.Span{}
	}
	for _, c := range t.PrimaryKey[:slices.Max(t.Placement.Columns)+1] {
		var err error
		if _, rest, err = datum.DecodeKeyPart(rest, t.Columns[c].Type); err != nil {
			return command.Span{}
		}
	}
	return command.GroupSpan(t.ID, id[:len(id)-len(rest)])
}
