package rwset

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"

	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/resource/spill"
	"github.com/ssmr/ssmr/planner/execute/spilled"
)

// This file moves buffered writes to temporary files and back. See "Large transactions" in ../DESIGN.md.

// spillState holds the writes that are on disk.
type spillState struct {
	file   *spill.TempFile
	tables map[object.TableID]*spilledTable
	// keepsReads is the latest SpillOptions.KeepReads.
	keepsReads bool
	err        error // see Err
}

// spilledTable holds the spilled writes of one table.
type spilledTable struct {
	rows       *spilled.Rows
	absent     map[object.ID]bool // some ids that rows is known to lack
	indexes    []*spilledIndex
	bulkLoaded bool
}

// maxAbsent limits spilledTable.absent. A write looks up each of its ids several times.
const maxAbsent = 1 << 14

// The bits of spilled.Row.Flags.
const (
	// flagRead means that the transaction has read the object. The rows of a bulk load lack it.
	flagRead uint64 = 1 << iota
	// FlagRelocate means that MarkForRelocation was called for the object.
	FlagRelocate
	// flagByRoutine is beforeImage.byRoutine of the outermost statement snapshot. The higher bits are for the nested ones.
	flagByRoutine
)

// Err returns the error after which the set is incomplete, such as a failed read of a temporary file. The methods that look up
// an object report no error themselves, so the caller must check Err before it relies on their results.
func (f *ReadWriteSet) Err() error { return f.disk.err }

// Spilled reports whether some writes of a table are on disk.
func (f *ReadWriteSet) Spilled(t object.TableID) bool { return f.disk.tables[t] != nil }

// AnySpilled reports whether Spilled is true for any table.
func (f *ReadWriteSet) AnySpilled() bool { return len(f.disk.tables) > 0 }

// BulkLoaded reports whether AdoptBulkLoad has added rows to a table.
func (f *ReadWriteSet) BulkLoaded(t object.TableID) bool {
	return f.Spilled(t) && f.disk.tables[t].bulkLoaded
}

// SpilledSpans returns one span for each spilled table, which covers its spilled writes. They are in ascending order.
func (f *ReadWriteSet) SpilledSpans() (spans []command.Span) {
	for _, t := range slices.Sorted(maps.Keys(f.disk.tables)) {
		spans = append(spans, f.disk.tables[t].rows.Span())
	}
	return spans
}

// SpillMemory returns the memory that is needed to search the spilled writes. Bytes does not include it.
func (f *ReadWriteSet) SpillMemory() (bytes int64) {
	for _, s := range f.disk.tables {
		bytes += s.rows.Memory()
		for _, x := range s.indexes {
			bytes += x.entries.Memory()
		}
	}
	return bytes
}

// Maintain calls spilled.Rows.Maintain for each spilled table and index.
func (f *ReadWriteSet) Maintain(ctx context.Context, filterBytes int64) error {
	for _, s := range f.disk.tables {
		if err := s.rows.Maintain(ctx, filterBytes); err != nil {
			return err
		}
		for _, x := range s.indexes {
			if err := x.entries.Maintain(ctx, 0); err != nil {
				return err
			}
		}
	}
	return nil
}

// Object returns the entry for id, or nil if the object has not been read. If the object has a spilled write, Object loads it.
// The entry is valid until the next call of Spill.
func (f *ReadWriteSet) Object(id object.ID) *TrackedObject {
	o := f.objects[id]
	if len(f.disk.tables) == 0 || o != nil && o.Kind != command.EffectNone {
		return o
	}
	s := f.disk.tables[id.Table()]
	if s == nil || !s.rows.Span().Has(id) || s.absent[id] {
		return o
	}
	var buf [2]spilled.Row
	versions, err := s.rows.Find(buf[:0], id)
	if f.disk.err = cmp.Or(f.disk.err, err); len(versions) > 0 {
		return f.load(versions)
	}
	if len(s.absent) == maxAbsent {
		clear(s.absent)
	}
	set(&s.absent, id, true)
	return o
}

func versionOf(r *spilled.Row) version {
	v := version{Kind: command.EffectPut, Row: r.Row, writeSeq: r.Seq, onDisk: true}
	if r.Row == nil {
		v.Kind = command.EffectDelete
	}
	return v
}

// load gives an object its spilled versions, which are ordered from the newest, unless it has a write in memory.
func (f *ReadWriteSet) load(versions []spilled.Row) *TrackedObject {
	newest := &versions[0]
	o, latest := f.objects[newest.ID], versionOf(newest)
	switch {
	case o == nil:
		o = f.add(newest.ID, Place{Location: newest.At})
	case o.Kind != command.EffectNone:
		return o
	default:
		latest.onDisk = newest.Flags&flagRead != 0 // otherwise only this entry records the read
		if newest.At.Version > o.Version || o.Partition == 0 {
			f.locate(o, Place{Location: newest.At}, false)
		}
	}
	o.Revision, o.relocate = newest.Revision, newest.Flags&FlagRelocate != 0
	for depth, images := range f.openSnapshots() {
		if newest.Seq <= images.since {
			break
		}
		image := beforeImage{byRoutine: newest.Flags&(flagByRoutine<<depth) != 0}
		if i := slices.IndexFunc(versions, func(r spilled.Row) bool { return r.Seq <= images.since }); i >= 0 {
			image.version = versionOf(&versions[i])
		}
		f.saveIn(images, o, image)
	}
	f.set(o, latest)
	return o
}

// LoadWindow loads the spilled writes in a part of the spans, which belong to a spilled table. It returns the remaining spans.
// See spilled.Rows.ReadWindow.
func (f *ReadWriteSet) LoadWindow(ctx context.Context, t object.TableID, spans command.SpanSet, bytes int64, reverse bool) (command.SpanSet, error) {
	rows, rest, err := f.disk.tables[t].rows.ReadWindow(ctx, spans, bytes, reverse)
	for step := 0; len(rows) > 0; step++ {
		if pollCancel(ctx, step) {
			return nil, context.Cause(ctx)
		}
		n := 1
		for n < len(rows) && rows[n].ID == rows[0].ID {
			n++
		}
		f.load(rows[:n])
		rows = rows[n:]
	}
	return rest, err
}

// NextWriteSeq returns the spilled.Row.Seq for the rows of a new bulk load.
func (f *ReadWriteSet) NextWriteSeq() uint64 {
	f.writeSeq++
	return f.writeSeq
}

// AdoptBulkLoad takes over a finished, non-empty set of new objects of one table. If the transaction has written one of them
// before, it must also have written it after NextWriteSeq.
func (f *ReadWriteSet) AdoptBulkLoad(file *spill.TempFile, rows *spilled.Rows) {
	f.disk.file = file
	f.noteWrite(rows.Span().Start.Table())
	s := f.absorb(rows)
	s.bulkLoaded = true
	s.dropIndexes()
}

func (f *ReadWriteSet) absorb(rows *spilled.Rows) *spilledTable {
	t := rows.Span().Start.Table()
	if !f.Spilled(t) {
		set(&f.disk.tables, t, &spilledTable{rows: spilled.New(f.disk.file)})
	}
	s := f.disk.tables[t]
	s.rows.Absorb(rows)
	clear(s.absent)
	return s
}

// EachSpilled passes the latest writes of a spilled table to use, in batches and in id order. It omits the objects that are in
// the result of InMemory with a write. The callback may modify and retain the batch's rows.
func (f *ReadWriteSet) EachSpilled(ctx context.Context, t object.TableID, use func([]spilled.Row) error) error {
	return f.disk.tables[t].rows.EachNewest(ctx, func(rows []spilled.Row) error {
		if f.written[t] != nil {
			rows = slices.DeleteFunc(rows, func(r spilled.Row) bool {
				o := f.objects[r.ID]
				return o != nil && o.Kind != command.EffectNone && !o.onDisk
			})
		}
		if len(rows) == 0 {
			return nil
		}
		return use(rows)
	})
}

// InMemory returns the given entries without those that are only copies of spilled writes.
func (f *ReadWriteSet) InMemory(objects []*TrackedObject) []*TrackedObject {
	if !f.AnySpilled() {
		return objects
	}
	return slices.DeleteFunc(slices.Clone(objects), func(o *TrackedObject) bool { return o.onDisk })
}

// rollBackSpilled undoes the spilled writes after a sequence number. The journal must have been undone.
func (f *ReadWriteSet) rollBackSpilled(seq uint64) {
	changed := false
	for t, s := range f.disk.tables {
		if s.rows.MaxSeq() <= seq {
			continue
		}
		if changed = true; f.disk.keepsReads && f.disk.err == nil {
			f.disk.err = f.restoreReads(s, seq)
		}
		if w := f.written[t]; w != nil {
			f.dropIndexes(w) // with their resume points
		}
		if s.rows.RollBack(seq); s.rows.Count() == 0 {
			s.dropIndexes()
			delete(f.disk.tables, t)
		}
	}
	for i := 0; changed && i < len(f.order); i++ {
		if o := f.order[i]; o.writeSeq > seq {
			f.set(o, version{})
		}
	}
}

// ErrTooManyReads is the result of Err after a rollback to a savepoint has left more reads than fit into memory.
var ErrTooManyReads = errors.New("rwset: the reads of the writes that were rolled back do not fit into memory")

// restoredShare is the reciprocal of the share of Max that restoreReads may use before the caller can account for it.
const restoredShare = 4

// restoreReads adds the reads of the spilled writes after a sequence number to the read set, in which they must stay.
func (f *ReadWriteSet) restoreReads(s *spilledTable, seq uint64) error {
	limit := f.bytes + f.max/restoredShare
	return s.rows.EachAfter(context.Background(), seq, func(r *spilled.Row) error {
		if r.Flags&flagRead == 0 {
			return nil
		}
		o := f.objects[r.ID]
		if o == nil {
			o = f.add(r.ID, Place{Location: r.At})
			o.Revision = r.Revision
		}
		if f.locate(o, o.Place, true); f.bytes > limit {
			return ErrTooManyReads
		}
		return nil
	})
}
