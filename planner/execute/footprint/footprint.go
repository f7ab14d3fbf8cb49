package footprint

import (
	"cmp"
	"context"
	"iter"
	"maps"
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/datum"
	"github.com/ssmr/ssmr/internal/expr"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/turns"
)

// Object is what a transaction knows of one object, and does to it.
type Object struct {
	ID object.ID
	Place
	// Revision is that of the last read; 0: it did not exist. Used is what the transaction has used
	// of it: it may have had another one before.
	Revision object.Revision
	Used     command.Used
	Kind     command.EffectKind
	Row      []byte // for EffectPut
	// Origin is who has chosen Place for an object that the transaction creates; nil:
	// nobody.
	Origin *catalog.Origin
	// replaces says that columns were set whose update makes the policy be asked again.
	replaces bool

	in    *reads
	at    int    // in in.objects
	due   bool   // in in.due
	dueAt int    // where
	asked *reads // whose question under way has it as due

	listed bool   // in writtenTable.list
	turn   uint64 // Footprint.turn when it was written
}

// Place is where an object is believed to live.
type Place struct {
	object.Location // zero: nowhere; the directory had no entry
	Arriving        bool
	// Doubt says that the partition does not know of it: the oracle has to be asked.
	Doubt bool
}

// Range is key ranges of one partition that were read. Its reader may extend it, as
// it reads on.
type Range struct {
	Partition object.PartitionID
	command.Range
	size int64
	due  bool // in reads.dueRanges
}

// Footprint is what a transaction has read and written. It belongs to one
// goroutine.
type Footprint struct {
	max     int64
	bytes   int64
	tables  map[object.TableID]*catalog.Table
	objects map[object.ID]*Object
	order   []*Object // as they were first read
	in      map[object.PartitionID]*reads
	parts   []object.PartitionID             // the keys of in
	written map[object.TableID]*writtenTable // objects that were ever written
	ranges  []*Range
	params  map[datum.Memory]int // how many ranges keep each long parameter
	writes  int                  // objects that are written as it stands
	turn    uint64
	// replaces says that some object's is set.
	replaces bool
	// Reads counts what was read that was not known before.
	reads   uint64
	journal []undo
	points  []savepoint
	past    past

	held     bool   // all that was read was so at the moment
	catalog  uint64 // the version of one that is not later than the moment
	answered *reads // whose answer is being noted
	judged   int    // objects of that answer
}

// writtenTable lists written objects of a table. The first of them are ordered by id: sorted says how many.
type writtenTable struct {
	list   []*Object
	sorted int
}

// New makes the footprint of a transaction that may keep max bytes.
func New(max int64) *Footprint { return &Footprint{max: max} }

// set is m[k] = v of a map that is made when it is needed: many transactions need few.
func set[K comparable, V any](m *map[K]V, k K, v V) {
	if *m == nil {
		*m = make(map[K]V)
	}
	(*m)[k] = v
}

// Use notes that the transaction reads or writes a table; false where it has done so
// with another descriptor.
func (f *Footprint) Use(t *catalog.Table) bool {
	old := f.tables[t.ID]
	if old == nil {
		set(&f.tables, t.ID, t)
		return true
	}
	return old.Version == t.Version
}

// Table is the descriptor that the transaction has used; nil if it has not.
func (f *Footprint) Table(id object.TableID) *catalog.Table { return f.tables[id] }

// Tables are the descriptors that the transaction has used, in no order.
func (f *Footprint) Tables() iter.Seq[*catalog.Table] { return maps.Values(f.tables) }

// Uses reports whether the transaction can go on with this descriptor.
func (f *Footprint) Uses(t *catalog.Table) bool {
	old := f.tables[t.ID]
	return old == nil || old.Version == t.Version
}

// Adopt has the transaction go on with newer descriptors of tables that it has changed itself: newest
// returns nil for all others.
func (f *Footprint) Adopt(newest func(object.TableID) *catalog.Table) {
	for id := range f.tables {
		if t := newest(id); t != nil {
			f.tables[id] = t
		}
	}
}

// Empty reports whether nothing was read or written.
func (f *Footprint) Empty() bool { return len(f.objects) == 0 && len(f.ranges) == 0 }

// Writes counts the objects that are written as it stands.
func (f *Footprint) Writes() int { return f.writes }

// Reads counts what was read and was not known before; it only grows.
func (f *Footprint) Reads() uint64 { return f.reads }

// Bytes is about what is kept.
func (f *Footprint) Bytes() int64 { return f.bytes }

// Max is how many bytes may be kept.
func (f *Footprint) Max() int64 { return f.max }

// objectBytes is about what an entry takes beside its id and row.
const objectBytes = 200

// Read notes that an object was read in this revision, at this place, and what was used of it;
// false where that has changed since it was read before. Told was called with the answer that it is of. Of an object that the transaction has written
// only the place is taken.
func (f *Footprint) Read(id object.ID, at Place, revision object.Revision, used command.Used) bool {
	f.judge(id, at, revision)
	if o := f.objects[id]; o != nil {
		checked := o.Partition == at.Partition && !o.Doubt && !o.due
		if at.Version >= o.Version {
			f.locate(o, at, false)
		}
		if o.Revision != revision { // other columns of it may be seen from now on
			f.reads++
		}
		return o.Kind != command.EffectNone || o.reread(revision, used, checked)
	}
	o := &Object{ID: id, Revision: revision, Used: used}
	f.locate(o, at, false)
	set(&f.objects, id, o)
	f.order = append(f.order, o)
	f.bytes += objectBytes + int64(len(id))
	f.reads++
	return true
}

// reread notes that an object was read again. checked says that what was used of it before was
// compared in the same state.
func (o *Object) reread(revision object.Revision, used command.Used, checked bool) bool {
	changed := slices.Equal(o.Used.Columns, used.Columns) && o.Used.Sum != used.Sum
	if o.Revision != revision && (o.Used.Sum == 0 || revision == 0 || !checked || changed && used.Sum != 0) {
		return false
	}
	o.Revision = revision
	if !o.Used.Equal(used) {
		o.Used = command.Used{} // from now on all of it counts
	}
	return true
}

// Reread is Read of an object that may have changed since it was read last. What the
// transaction has written stands against the state that it was computed from.
func (f *Footprint) Reread(id object.ID, at Place, revision object.Revision) {
	f.Read(id, at, revision, command.Used{})
	if o := f.objects[id]; o.Kind == command.EffectNone {
		o.Revision = revision
	}
}

// Written are the objects that are written as it stands.
func (f *Footprint) Written() []*Object {
	written := make([]*Object, 0, f.writes)
	for _, o := range f.order {
		if o.Kind != command.EffectNone {
			written = append(written, o)
		}
	}
	return written
}

// Object is what is known of an object; nil where it was not read.
func (f *Footprint) Object(id object.ID) *Object { return f.objects[id] }

// Objects are all that were read, in that order.
func (f *Footprint) Objects() []*Object { return f.order }

// Own returns an object as the transaction has written it; false where it has not.
func (f *Footprint) Own(id object.ID) (*Object, bool) {
	o := f.objects[id]
	if o == nil || o.Kind == command.EffectNone {
		return nil, false
	}
	return o, true
}

// Create notes that the transaction creates an object that nobody else can know of. It was not read: only COMMIT checks
// that it does not exist.
func (f *Footprint) Create(id object.ID, at Place, row []byte) {
	f.add(id, at)
	f.Write(id, command.EffectPut, row)
}

// add adds an object that was not read.
func (f *Footprint) add(id object.ID, at Place) *Object {
	o := &Object{ID: id, Place: at}
	set(&f.objects, id, o)
	f.order = append(f.order, o)
	f.bytes += objectBytes + int64(len(id))
	return o
}

// Write notes what the transaction does to an object that it has read. An object that
// did not exist and is deleted again is only checked.
func (f *Footprint) Write(id object.ID, kind command.EffectKind, row []byte) {
	o := f.objects[id]
	if o == nil {
		return
	}
	f.remember(o)
	if len(f.points) > 0 {
		f.journal = append(f.journal, undo{o, o.Kind, o.Row, o.turn})
		f.bytes += undoBytes + int64(len(o.Row))
	}
	f.list(o)
	f.set(o, kind, row)
	f.turn++
	o.turn = f.turn
}

// list puts an object among the written ones of its table.
func (f *Footprint) list(o *Object) {
	if o.listed {
		return
	}
	w := f.written[o.ID.Table()]
	if w == nil {
		w = &writtenTable{}
		set(&f.written, o.ID.Table(), w)
	}
	o.listed, w.list = true, append(w.list, o)
}

// Turn is a moment between two calls of Write.
func (f *Footprint) Turn() uint64 { return f.turn }

// WrittenSince reports whether an object was written after a Turn, as it stands.
func (f *Footprint) WrittenSince(turn uint64, id object.ID) bool {
	if f.turn == turn {
		return false
	}
	o, own := f.Own(id)
	return own && o.turn > turn
}

func (f *Footprint) set(o *Object, kind command.EffectKind, row []byte) {
	f.writes += count(kind) - count(o.Kind)
	f.bytes += int64(len(row)) - int64(len(o.Row))
	o.Kind, o.Row = kind, row
}

func count(k command.EffectKind) int {
	if k == command.EffectNone {
		return 0
	}
	return 1
}

// Placed notes who has chosen the place of an object that the transaction creates.
func (f *Footprint) Placed(id object.ID, by *catalog.Origin) {
	if o := f.objects[id]; o != nil {
		o.Origin = by
		f.bytes += int64(len(by.Reason))
	}
}

// Replace notes that columns of an object were set whose update makes the policy of its
// table be asked again where it is to live.
func (f *Footprint) Replace(id object.ID) {
	if o := f.objects[id]; o != nil {
		o.replaces, f.replaces = true, true
	}
}

// Replaced are the objects of which Replace was told, as far as the transaction writes
// them as it stands.
func (f *Footprint) Replaced() (ids []object.ID) {
	if !f.replaces {
		return nil
	}
	for _, o := range f.order {
		if o.replaces && o.Kind == command.EffectPut {
			ids = append(ids, o.ID)
		}
	}
	return ids
}

// Follow takes what is known of where an object lives, if it is newer.
func (f *Footprint) Follow(id object.ID, at Place) {
	o := f.objects[id]
	switch {
	case o == nil:
	case at.Partition == 0:
		f.Doubt(o)
	case at.Version > o.Version || o.Doubt:
		f.locate(o, at, true)
	}
}

// Doubt notes that an object is not where it was, or lives nowhere.
func (f *Footprint) Doubt(o *Object) {
	at := o.Place
	at.Doubt = true
	f.locate(o, at, false)
}

// Found notes where an object was found to be as it was read. One that may have been different in between, and was looked
// for elsewhere, is compared once more: it is not known to have been so when the other partitions were asked.
func (f *Footprint) Found(o *Object, at Place) {
	f.locate(o, at, o.fleeting() && (o.Doubt || o.Partition != at.Partition))
}

// fewWritten are so few that they are put into their places one by one.
const fewWritten = 16

// sort orders the written objects of a table by id. After each statement there are some more.
func (w *writtenTable) sort(ctx context.Context) error {
	if len(w.list)-w.sorted > fewWritten {
		list, err := expr.Sort(&expr.Env{Interrupt: ctx}, slices.Clone(w.list), func(a, b *Object) int { return cmp.Compare(a.ID, b.ID) })
		if err != nil {
			return context.Cause(ctx)
		}
		w.list, w.sorted = list, len(list)
	}
	for ; w.sorted < len(w.list); w.sorted++ {
		o := w.list[w.sorted]
		at, _ := from(w.list[:w.sorted], o.ID)
		copy(w.list[at+1:], w.list[at:w.sorted])
		w.list[at] = o
	}
	return nil
}

// ended reports, at every 256th step of a loop, whether ctx has ended.
func ended(ctx context.Context, step int) bool { return step%256 == 255 && ctx.Err() != nil }

// from returns where the objects begin that have an id, or a greater one.
func from(list []*Object, id object.ID) (at int, found bool) {
	return slices.BinarySearchFunc(list, id, func(o *Object, id object.ID) int { return cmp.Compare(o.ID, id) })
}

// Wrote reports whether objects of a table may have been written.
func (f *Footprint) Wrote(t object.TableID) bool { return f.written[t] != nil }

// Overlay is what a read of key ranges in a partition has to see in place of the
// state: rows where the objects are believed to live, elsewhere that they are not to be
// shown. p is 0 where all of them live in the partition that is read.
func (f *Footprint) Overlay(ctx context.Context, t object.TableID, spans []command.Span, p object.PartitionID) (out []command.Overlaid, err error) {
	w := f.written[t]
	if w == nil {
		return nil, nil
	}
	if err := w.sort(ctx); err != nil {
		return nil, err
	}
	for n, s := range spans {
		first, _ := from(w.list, s.Start)
		end, _ := from(w.list, s.End)
		if out, err = turns.Grow(ctx, out, end-first); err != nil || ended(ctx, n) {
			return nil, context.Cause(ctx)
		}
		for i := first; i < end; i++ {
			if ended(ctx, i) {
				return nil, context.Cause(ctx)
			}
			o := w.list[i]
			if kind, row := f.seen(o); kind != command.EffectNone {
				out = append(out, o.overlaid(kind, row, p == 0 || o.Partition == p))
			}
		}
	}
	return out, nil
}

// OverlayOf is what a read of single objects has to see in place of the state: the
// partition that it goes to takes them for its own.
func (f *Footprint) OverlayOf(targets []command.Target) []command.Overlaid {
	var out []command.Overlaid
	for i := range targets {
		o := f.objects[targets[i].ID]
		if o == nil {
			continue
		}
		if kind, row := f.seen(o); kind != command.EffectNone {
			out = append(out, o.overlaid(kind, row, true))
		}
	}
	slices.SortFunc(out, func(a, b command.Overlaid) int { return cmp.Compare(a.ID, b.ID) })
	return out
}

func (o *Object) overlaid(kind command.EffectKind, row []byte, here bool) command.Overlaid {
	v := command.Overlaid{ID: o.ID, Version: o.Version}
	if here && kind == command.EffectPut {
		v.Row = row
	}
	return v
}
