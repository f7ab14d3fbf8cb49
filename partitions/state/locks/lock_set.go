package locks

import (
	"slices"

	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
)

// Object is a lock on one object, held or requested.
type Object struct {
	ID   object.ID
	Mode command.LockMode
}

// Range is a lock on a key range, held or requested.
type Range struct {
	command.Span
	Mode command.LockMode
}

func (s Range) hasIntent() bool {
	return s.Mode == command.LockExclusive || s.Mode == command.LockSparse
}

// LockSet is the set of shared and exclusive locks that a command needs.
type LockSet struct {
	Objects []Object
	Ranges  []Range
	all     bool // locks the whole partition
}

// Reset empties the set.
func (f *LockSet) Reset() {
	f.Objects, f.Ranges, f.all = f.Objects[:0], f.Ranges[:0], false
}

func (f *LockSet) add(id object.ID, mode command.LockMode) {
	f.Objects = append(f.Objects, Object{id, mode})
}

func (f *LockSet) addSpans(spans []command.Span, t object.TableID, mode command.LockMode) {
	if len(spans) == 0 {
		return
	}
	for _, s := range command.NormalizeSpans(spans, t) {
		f.Ranges = append(f.Ranges, Range{s, mode})
	}
}

// hasRanges reports whether the set locks a range or the whole partition.
func (f *LockSet) hasRanges() bool { return f.all || len(f.Ranges) > 0 }

// conflictsWithObject reports whether the set's range locks or its whole-partition lock conflict with o.
func (f *LockSet) conflictsWithObject(o Object) bool {
	if f.all {
		return true
	}
	for _, s := range f.Ranges {
		if s.Has(o.ID) && s.Mode != command.LockSparse && !compatible(s.Mode, o.Mode) {
			return true
		}
	}
	return false
}

// conflictsWithRange is like conflictsWithObject for a range lock.
func (f *LockSet) conflictsWithRange(o Range) bool {
	if f.all {
		return true
	}
	for _, s := range f.Ranges {
		if s.Overlaps(o.Span) && !compatible(s.Mode, o.Mode) {
			return true
		}
	}
	return false
}

// SetFrom replaces the set's contents with the locks that a command needs. The set is empty for a command that
// never waits.
func (f *LockSet) SetFrom(body command.Body) {
	f.Reset()
	switch b := body.(type) {
	case *command.Write:
		f.addWrite(b)
	case *command.Prepare:
		if len(b.Bulk.Spans) > 0 {
			f.addBulkLoad(b)
			return
		}
		ranges := command.LockShared
		if b.Evaluated != nil && b.Evaluated.Exclusive {
			ranges = command.LockExclusive
		}
		for i := range b.Part.Ranges {
			f.addSpans(b.Part.Ranges[i].Spans, b.Part.Ranges[i].Table, ranges)
		}
		for i := range b.Part.Effects {
			e := &b.Part.Effects[i]
			if ranges == command.LockExclusive && f.conflictsWithObject(Object{e.ID, ranges}) {
				continue
			}
			mode := command.LockExclusive
			if e.Kind == command.EffectNone {
				mode = command.LockShared
			}
			f.add(e.ID, mode)
		}
		for _, w := range b.Part.Writes {
			f.addWrite(w)
		}
		if b.LocksTables {
			f.widenToTables()
		}
	case *command.Depart:
		if b.CopyOnly {
			return
		}
		for _, id := range b.Objects {
			f.add(id, command.LockExclusive)
		}
		for _, s := range b.Spans {
			f.Ranges = append(f.Ranges, Range{s, command.LockExclusive})
		}
	case *command.Arrive:
		for i := range b.Objects {
			f.add(b.Objects[i].ID, command.LockExclusive)
		}
		for _, s := range b.Spans {
			f.Ranges = append(f.Ranges, Range{s, command.LockExclusive})
		}
	case *command.InstallTable:
		for _, s := range command.TableSpans(b.Table) {
			f.Ranges = append(f.Ranges, Range{s, command.LockExclusive})
		}
	case *command.DropTable:
		f.Ranges = append(f.Ranges, Range{command.TableSpan(b.Table), command.LockExclusive}, Range{command.TableSpan(b.Table.Copies()), command.LockExclusive})
	case *command.InstallSlots:
		f.all = true
	case *command.SplitSlots:
		f.all = b.Step == command.SplitSwitch
	}
}

// widenToTables replaces the locks with locks of the same modes on their whole tables.
func (f *LockSet) widenToTables() {
	var tables []Range
	add := func(t object.TableID, mode command.LockMode) {
		if !slices.ContainsFunc(tables, func(s Range) bool { return s.Mode == mode && s.Start.Table() == t }) {
			tables = append(tables, Range{command.TableSpan(t), mode})
		}
	}
	for _, o := range f.Objects {
		add(o.ID.Table(), o.Mode)
	}
	for _, s := range f.Ranges {
		add(s.Start.Table(), s.Mode)
	}
	f.Objects, f.Ranges = f.Objects[:0], tables
}

// addBulkLoad adds the locks of a bulk load. A batch of a sparse one waits for the locks on its objects, but must not
// acquire them, because its staged effects serve as locks. Any other bulk load makes its ranges exclusive with its last
// command.
func (f *LockSet) addBulkLoad(b *command.Prepare) {
	mode := command.LockExclusive
	switch {
	case b.Bulk.Sparse && len(b.Part.Effects) > 0:
		for i := range b.Part.Effects {
			f.add(b.Part.Effects[i].ID, mode)
		}
		return
	case b.Bulk.Sparse:
		mode = command.LockSparse
	case b.More:
		mode = command.LockBulkLoad
	}
	for _, s := range b.Bulk.Spans {
		f.Ranges = append(f.Ranges, Range{s, mode})
	}
}

func (f *LockSet) addWrite(w *command.Write) {
	for i := range w.Targets {
		f.add(w.Targets[i].ID, command.LockExclusive)
	}
	f.addSpans(w.Spans, w.Table, command.LockExclusive)
}
