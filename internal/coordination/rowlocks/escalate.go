package rowlocks

import (
	"encoding/binary"
	"slices"

	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
)

// rangeNameBytes is the length of a range name: table 0, which has no objects, then the range's table and its number.
const rangeNameBytes = 4 + 4 + 8

// RangeName returns the ID by which a transaction refers to one of its escalated ranges. It is part of the wire format.
func RangeName(table object.TableID, number uint64) object.ID {
	return object.NewID(0, []byte(object.NewID(table, binary.BigEndian.AppendUint64(nil, number))))
}

// IsRangeName reports whether id is a result of RangeName.
func IsRangeName(id object.ID) bool { return len(id) == rangeNameBytes && id.Table() == 0 }

// TableOf returns the table of an object or of a named range.
func TableOf(id object.ID) object.TableID {
	if IsRangeName(id) {
		return object.ID(id.Key()).Table()
	}
	return id.Table()
}

// Escalates reports whether r is for an escalated range, whose name is r.IDs[0].
func (r *Request) Escalates() bool { return len(r.IDs) > 0 && IsRangeName(r.IDs[0]) }

// Escalate creates or extends the range r.IDs[0], so that it replaces the owner's locks on the other IDs. These are objects
// and ranges of the same table and mode. Escalate never waits, and can be repeated.
//
// It returns the indexes of the objects that keep their own locks, because they lie in a conflicting range of another transaction.
func (t *Table) Escalate(r *Request) (kept []int) {
	defer t.throttleBulk(len(r.IDs))()
	t.mu.Lock()
	defer t.mu.Unlock()
	t.enter(r)
	o := r.by
	if !o.holds() { // the missing lock grant reveals the loss
		t.forget(o)
		return nil
	}
	ids := r.IDs
	earlier, filtered := t.dropNamedRanges(o, ids)
	r.filtered = filtered
	r.ranges = command.NewSpanSet(append(t.withoutOthersRanges(r, bounds(ids, earlier)), earlier...))
	r.IDs, r.Spans = []object.ID{ids[0]}, r.ranges
	// The range replaces the locks within one critical section, and covers every lock that is dropped. No waiter needs to be
	// woken, and the transaction keeps its grant.
	t.grantOverHolders(r)
	replaced := make([]object.ID, 0, len(ids))
	for i, id := range ids {
		if r.covers(id) {
			replaced = append(replaced, id)
		} else if !IsRangeName(id) {
			kept = append(kept, i)
		}
	}
	if o.replaced == nil {
		o.replaced = new(idFilter)
	}
	for _, id := range replaced {
		o.replaced.add(id)
	}
	o.removeObjects(replaced, len(o.objects))
	t.drop(o, replaced)
	return kept
}

// bounds returns the smallest span that covers the spans and the objects among ids.
func bounds(ids []object.ID, spans []command.Span) (all command.Span) {
	extend := func(s command.Span) {
		if all.Start == "" || s.Start < all.Start {
			all.Start = s.Start
		}
		all.End = max(all.End, s.End)
	}
	if objects := slices.DeleteFunc(slices.Clone(ids), IsRangeName); len(objects) > 0 {
		extend(command.Span{Start: slices.Min(objects), End: slices.Max(objects) + "\x00"})
	}
	for _, s := range spans {
		extend(s)
	}
	return all
}

// withoutOthersRanges returns the parts of s in which no transaction holds a range that conflicts with r. Some may be empty.
func (t *Table) withoutOthersRanges(r *Request, s command.Span) (free []command.Span) {
	var taken []command.Span
	if table := t.tables[s.Start.Table()]; table != nil {
		for _, other := range table.ranges {
			if other.by != nil && conflict(r.by, r.Mode, other.by, other.Mode) {
				taken = append(taken, other.Spans...)
			}
		}
	}
	for _, other := range command.NewSpanSet(taken) {
		if other.Overlaps(s) {
			free, s.Start = append(free, command.Span{Start: s.Start, End: other.Start}), other.End
		}
	}
	return append(free, s)
}

// dropNamedRanges removes the escalated ranges of o whose names are among ids, and returns their spans. filtered is true
// if that field is true for all of them.
func (t *Table) dropNamedRanges(o *lockOwner, ids []object.ID) (spans []command.Span, filtered bool) {
	filtered = true
	for _, id := range ids {
		if !IsRangeName(id) {
			continue
		}
		if i := slices.IndexFunc(o.ranges, func(r *Request) bool { return r.Escalates() && r.IDs[0] == id }); i >= 0 {
			spans = append(spans, o.ranges[i].Spans...)
			filtered = filtered && o.ranges[i].filtered
			t.dropRanges(o.ranges[i])
			o.ranges = slices.Delete(o.ranges, i, i+1)
		}
	}
	return spans, filtered
}

// maxAdmittedLocks is the number of locks up to which a transaction may enter the escalated ranges of others. Locks in such a
// range cannot be escalated, so a larger transaction must wait.
const maxAdmittedLocks = 1 << 14

// admits reports whether the range r lets another request lock an object in it, because r replaces no lock on that object.
func (r *Request) admits(other *Request, id object.ID) bool {
	small := other.by == nil || len(other.by.objects) <= maxAdmittedLocks
	return r.filtered && small && !r.by.replaced.mayHave(id)
}

// heldBefore reports whether r repeats a lock that its transaction took before another one got the conflicting range s around
// the object. l may be nil.
func (l *objectLock) heldBefore(r, s *Request) bool {
	needed := r.Mode.Strength()
	if needed == command.ForUniqueCheck {
		needed = command.ForNoKeyUpdate
	}
	return l != nil && s.by != nil && s.Mode != command.BlockWrites &&
		slices.ContainsFunc(l.holds, func(h lockHolder) bool { return h.by == r.by && h.mode.Strength() >= needed })
}

// escalatedIn returns the names of the escalated ranges that conflict with r, by owner.
func (t *Table) escalatedIn(r *Request) map[*lockOwner][]object.ID {
	names := make(map[*lockOwner][]object.ID)
	for _, o := range t.owners {
		for _, s := range o.ranges {
			if s.Escalates() && o.id != r.Exempt && s.Mode.Conflicts(r.Mode) && s.overlapsByRange(r) {
				names[o] = append(names[o], s.IDs[0])
			}
		}
	}
	return names
}
