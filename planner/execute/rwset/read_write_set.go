package rwset

import (
	"cmp"
	"context"
	"iter"
	"maps"
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/planner/execute/spilled"
)

// TrackedObject records the transaction's read of one object and its buffered write, if any.
type TrackedObject struct {
	ID object.ID
	Place
	// Revision is the revision that the last read saw, or 0 if the object did not exist. Used identifies the
	// columns that the transaction has used. Earlier reads may have seen another revision with the same values in
	// those columns.
	Revision object.Revision
	Used     command.UsedColumns
	version
	// Origin records which policy or user chose the location of an object that the transaction creates. It is nil
	// if no choice was made.
	Origin *catalog.PlacementOrigin
	// relocate is set if the transaction updated a column that the table's placement policy depends on.
	relocate bool

	partitionSet *partitionReads
	objectIndex  int             // index in partitionSet.objects
	pending      bool            // the read has yet to be validated, and is listed in partitionSet.pending
	pendingIndex int             // index in partitionSet.pending
	requestedBy  *partitionReads // set whose in-flight request validates this object

	listed  bool // is in its writtenTable
	evicted bool // valid only during ReadWriteSet.Spill
	ordinal int  // number of entries that were added before this one
}

// version is a buffered write. The zero value stands for none.
type version struct {
	Row      []byte // for EffectPut
	writeSeq uint64 // ReadWriteSet.writeSeq after the write
	Kind     command.EffectKind
	onDisk   bool   // it was loaded from the spilled writes, which still have it
	order    uint32 // see TrackedObject.Order; 0 stands for writeSeq
}

// savedBytes returns the approximate memory of an undoRecord or a beforeImage.
func (v *version) savedBytes() int64 { return undoBytes + int64(len(v.Row)) }

// ObjectOf returns an entry for a spilled write. The entry belongs to no set.
func ObjectOf(r *spilled.Row) TrackedObject {
	return TrackedObject{ID: r.ID, Place: Place{Location: r.At}, Revision: r.Revision, version: versionOf(r)}
}

// Place is the location at which the transaction believes an object to live.
type Place struct {
	object.Location // zero if the directory had no entry
	Arriving        bool
	// InDoubt is set if the partition does not know the object, so the oracle must be asked for its location.
	InDoubt bool
}

// TrackedRange is a set of key ranges that the transaction has read in one partition. The scan may extend it as it
// advances.
type TrackedRange struct {
	Partition object.PartitionID
	command.ReadRange
	size    int64
	query   uint64 // queryHash when the range was added
	pending bool   // is in partitionReads.pendingRanges
}

// ReadWriteSet holds a transaction's reads and buffered writes. It is not safe for concurrent use.
type ReadWriteSet struct {
	max         int64
	bytes       int64
	tables      map[object.TableID]*catalog.Table
	objects     map[object.ID]*TrackedObject
	order       []*TrackedObject // in the order of their first read
	added       int              // number of entries that were ever added
	disk        spillState
	byPartition map[object.PartitionID]*partitionReads
	parts       []object.PartitionID             // the keys of byPartition
	written     map[object.TableID]*writtenTable // includes writes that were rolled back
	unwritten   map[object.TableID]bool          // the tables without a write since TakeWrote
	ranges      []*TrackedRange
	params      map[datum.MemoryID]int // number of ranges that reference each long parameter
	writes      int                    // number of objects with a buffered write
	writeSeq    uint64
	// anyRelocate is set if TrackedObject.relocate is set for any object.
	anyRelocate bool
	// reads counts the reads that added new information to the read set.
	reads        uint64
	journal      []undoRecord
	savepoints   []savepoint
	stmtSnapshot statementSnapshot
	// outerSnapshots holds the objects of the open snapshots around stmtSnapshot, outermost first.
	outerSnapshots []*beforeImages

	indexBytes      int64 // see IndexBytes
	indexesDisabled bool

	consistent      bool            // all reads are known to belong to the read view
	catalog         uint64          // a catalog version that is not later than the read view
	responder       *partitionReads // partition whose response is being recorded
	responseObjects int             // objects recorded from that response so far
}

// New returns an empty read/write set with a memory limit of max bytes.
func New(max int64) *ReadWriteSet { return &ReadWriteSet{max: max} }

// set assigns m[k] = v and allocates the map on first use. Many transactions need only a few of the maps.
func set[K comparable, V any](m *map[K]V, k K, v V) {
	if *m == nil {
		*m = make(map[K]V)
	}
	(*m)[k] = v
}

// UseTable records that the transaction reads or writes a table. It returns false if the transaction has already
// used a version of the descriptor that is not equivalent for writes. Of two equivalent versions, the set keeps the older one,
// because a later change may take write access away from that one alone.
func (f *ReadWriteSet) UseTable(t *catalog.Table) bool {
	old := f.tables[t.ID]
	if old == nil || t.Version < old.Version && old.Allows(t.Version) == catalog.WriteAccess {
		set(&f.tables, t.ID, t)
		return true
	}
	return old == t || f.CanUseTable(t, catalog.WriteAccess)
}

// Table returns the descriptor that the transaction has used, or nil if it has not used the table.
func (f *ReadWriteSet) Table(id object.TableID) *catalog.Table { return f.tables[id] }

// Tables returns the descriptors that the transaction has used, in no particular order.
func (f *ReadWriteSet) Tables() iter.Seq[*catalog.Table] { return maps.Values(f.tables) }

// CanUseTable reports whether t is equivalent, for the given access, to the descriptor that the transaction has used so far,
// if any.
func (f *ReadWriteSet) CanUseTable(t *catalog.Table, access catalog.Access) bool {
	old := f.tables[t.ID]
	return old == nil || t.Allows(old.Version) >= access || old.Allows(t.Version) >= access
}

// UpgradeTable switches to a newer descriptor if the transaction has only read the table, and the reads remain valid.
func (f *ReadWriteSet) UpgradeTable(t *catalog.Table) {
	if old := f.tables[t.ID]; old != nil && old.Version < t.Version && f.canUpgrade(old, t) {
		f.tables[t.ID] = t
	}
	if t.Placement.Replicated && f.tables[t.ID.Copies()] != nil {
		f.UpgradeTable(t.CopyTable())
	}
}

func (f *ReadWriteSet) canUpgrade(old, t *catalog.Table) bool {
	missesPartitions := len(f.ranges) > 0 && old.Version < t.Compatible.Ranges
	if t.Allows(old.Version) == catalog.NoAccess || missesPartitions || f.Spilled(t.ID) {
		return false
	}
	// Wrote would also count the writes that were undone, whose table lock may have been released.
	w := f.written[t.ID]
	return w == nil || w.writes == 0
}

// AdoptDescriptors switches to newer descriptors for the tables that the transaction itself has altered. newest
// must return nil for all other tables.
func (f *ReadWriteSet) AdoptDescriptors(newest func(object.TableID) *catalog.Table) {
	for id := range f.tables {
		if t := newest(id.Original()); t != nil && id.HoldsCopies() {
			f.tables[id] = t.CopyTable()
		} else if t != nil {
			f.tables[id] = t
		}
	}
}

// Empty reports whether nothing was read or written.
func (f *ReadWriteSet) Empty() bool {
	return len(f.objects) == 0 && len(f.ranges) == 0 && !f.AnySpilled()
}

// Writes returns the number of objects in memory that currently have a buffered write.
func (f *ReadWriteSet) Writes() int { return f.writes }

// Reads returns the number of reads that added new information to the read set. It never decreases.
func (f *ReadWriteSet) Reads() uint64 { return f.reads }

// Bytes returns the approximate memory that the set uses.
func (f *ReadWriteSet) Bytes() int64 { return f.bytes }

// Max returns the memory limit in bytes.
func (f *ReadWriteSet) Max() int64 { return f.max }

// objectBytes is the approximate size of an entry, excluding its id and row.
const objectBytes = 200

// Read records that an object was read at the given location and revision, and which columns were used. It returns
// false if this conflicts with an earlier read of the object. The caller must first pass the response to
// RecordChanges. If the transaction has written the object, only the location is updated.
func (f *ReadWriteSet) Read(id object.ID, at Place, revision object.Revision, used command.UsedColumns) bool {
	f.checkAgainstReadView(id, at, revision)
	if o := f.Object(id); o != nil {
		checked := o.Partition == at.Partition && !o.InDoubt && !o.pending
		if at.Version >= o.Version {
			f.locate(o, at, false)
		}
		if o.Revision != revision { // its other columns may be read from now on
			f.reads++
		}
		return o.Kind != command.EffectNone || o.reread(revision, used, checked)
	}
	o := f.add(id, at)
	o.Revision, o.Used = revision, used
	f.locate(o, at, false)
	f.reads++
	return true
}

// reread records a repeated read and returns false on a conflict. The argument checked must be true only if the
// previously used columns were validated against the same state that this read saw.
func (o *TrackedObject) reread(revision object.Revision, used command.UsedColumns, checked bool) bool {
	changed := slices.Equal(o.Used.Columns, used.Columns) && o.Used.Sum != used.Sum
	if o.Revision != revision && (o.Used.Sum == 0 || revision == 0 || !checked || changed && used.Sum != 0) {
		return false
	}
	o.Revision = revision
	if !o.Used.Equal(used) {
		o.Used = command.UsedColumns{} // from now on, validate the whole row
	}
	return true
}

// Reread is like Read, but accepts that the object has changed since the last read. If the transaction has written
// the object, the entry keeps the revision that the write was computed from.
func (f *ReadWriteSet) Reread(id object.ID, at Place, revision object.Revision) {
	f.Read(id, at, revision, command.UsedColumns{})
	if o := f.objects[id]; o.Kind == command.EffectNone {
		o.Revision = revision
	}
}

// Written returns the objects in memory that currently have a buffered write.
func (f *ReadWriteSet) Written() []*TrackedObject {
	written := make([]*TrackedObject, 0, f.writes)
	for _, o := range f.order {
		if o.Kind != command.EffectNone {
			written = append(written, o)
		}
	}
	return written
}

// Objects returns the entries in memory, in the order of their first read.
func (f *ReadWriteSet) Objects() []*TrackedObject { return f.order }

// OwnWrite returns the entry for id if the transaction has a buffered write for it.
func (f *ReadWriteSet) OwnWrite(id object.ID) (*TrackedObject, bool) {
	o := f.Object(id)
	if o == nil || o.Kind == command.EffectNone {
		return nil, false
	}
	return o, true
}

// Existed reports whether an object has an entry in memory, and existed when it was read.
func (f *ReadWriteSet) Existed(id object.ID) bool {
	o := f.objects[id]
	return o != nil && o.Revision != 0
}

// Creates reports whether an object has a write in memory, and did not exist before the transaction.
func (f *ReadWriteSet) Creates(id object.ID) bool {
	o := f.objects[id]
	return o != nil && o.Kind != command.EffectNone && o.Revision == 0
}

// LastWrite returns a number that identifies the latest buffered write of an object, or 0 if there is none.
func (f *ReadWriteSet) LastWrite(id object.ID) uint64 {
	if o := f.Object(id); o != nil {
		return o.writeSeq
	}
	return 0
}

// Create records the creation of an object whose id no other transaction can know. The object is not read first, so
// only COMMIT checks that it does not exist.
func (f *ReadWriteSet) Create(id object.ID, at Place, row []byte) {
	f.add(id, at)
	f.Write(id, command.EffectPut, row)
}

// add creates an entry for an object that has not been read.
func (f *ReadWriteSet) add(id object.ID, at Place) *TrackedObject {
	o := &TrackedObject{ID: id, Place: at, ordinal: f.added}
	f.added++
	set(&f.objects, id, o)
	f.order = append(f.order, o)
	f.bytes += objectBytes + int64(len(id))
	return o
}

// Write buffers a write to an object that the transaction has read. If an object is created and then deleted,
// COMMIT only checks that it does not exist.
func (f *ReadWriteSet) Write(id object.ID, kind command.EffectKind, row []byte) {
	f.WriteInBatch(id, kind, row, f.writeSeq)
}

// WriteInBatch is like Write, for one of several writes that have no order among them. began is the result of WriteSeq before the
// first.
func (f *ReadWriteSet) WriteInBatch(id object.ID, kind command.EffectKind, row []byte, began uint64) {
	o := f.Object(id)
	if o == nil {
		return
	}
	f.saveToSnapshot(o)
	if len(f.savepoints) > 0 {
		f.journal = append(f.journal, undoRecord{o, o.version})
		f.bytes += o.savedBytes()
	}
	f.noteWrite(id.Table())
	v := version{Kind: kind, Row: row, writeSeq: f.NextWriteSeq(), order: uint32(min(began+1, command.InChangeList-1))}
	if o.Revision == 0 && o.Kind == command.EffectPut && kind == command.EffectPut {
		v.order = o.Order()
	}
	f.set(o, v)
}

// Order returns command.Change.Order for the object's buffered write, or 0 if there is none. A new row keeps the rank of its
// insert, because later rows may reference it.
func (o *TrackedObject) Order() uint32 {
	return cmp.Or(o.order, uint32(min(o.writeSeq, command.InChangeList-1)))
}

// WriteSeq returns a counter that each Write increments, for use with WrittenSince.
func (f *ReadWriteSet) WriteSeq() uint64 { return f.writeSeq }

// WrittenSince reports whether the object has a buffered write that was made after WriteSeq returned seq.
func (f *ReadWriteSet) WrittenSince(seq uint64, id object.ID) bool {
	if f.writeSeq == seq {
		return false
	}
	o, own := f.OwnWrite(id)
	return own && o.writeSeq > seq
}

func (f *ReadWriteSet) set(o *TrackedObject, v version) {
	added := count(v.Kind) - count(o.Kind)
	f.writes += added
	f.bytes += int64(len(v.Row)) - int64(len(o.Row))
	o.version = v
	f.addToWritten(o, added)
}

func count(k command.EffectKind) int {
	if k == command.EffectNone {
		return 0
	}
	return 1
}

// SetOrigin records which policy or user chose the location of an object that the transaction creates.
func (f *ReadWriteSet) SetOrigin(id object.ID, by *catalog.PlacementOrigin) {
	if o := f.objects[id]; o != nil {
		o.Origin = by
		f.bytes += int64(len(by.Reason))
	}
}

// MarkForRelocation records that the transaction updated a column that the table's placement policy depends on, so
// the policy must be asked again about the object.
func (f *ReadWriteSet) MarkForRelocation(id object.ID) {
	if o := f.objects[id]; o != nil {
		o.relocate, f.anyRelocate = true, true
	}
}

// RelocationCandidates returns the objects marked by MarkForRelocation that still have a buffered put.
func (f *ReadWriteSet) RelocationCandidates() (ids []object.ID) {
	if !f.anyRelocate {
		return nil
	}
	for _, o := range f.order {
		if o.relocate && o.Kind == command.EffectPut {
			ids = append(ids, o.ID)
		}
	}
	return ids
}

// UpdateLocation records an object's location if it is newer than the known one, or if the known one is in doubt. If
// the given location has no partition, the object is marked as in doubt.
func (f *ReadWriteSet) UpdateLocation(id object.ID, at Place) {
	o := f.objects[id]
	switch {
	case o == nil:
	case at.Partition == 0:
		f.MarkInDoubt(o)
	case at.Version > o.Version || o.InDoubt:
		f.locate(o, at, true)
	}
}

// MarkInDoubt records that an object has left its known location or has no location.
func (f *ReadWriteSet) MarkInDoubt(o *TrackedObject) {
	at := o.Place
	at.InDoubt = true
	f.locate(o, at, false)
}

// ConfirmLocation records the location at which an object was validated. If the object was not in the expected
// partition, it was validated later than the other reads, and may have had another value when those were validated.
// It is then marked for another validation, unless its revision rules that out (see mayHaveReverted).
func (f *ReadWriteSet) ConfirmLocation(o *TrackedObject, at Place) {
	f.locate(o, at, o.mayHaveReverted() && (o.InDoubt || o.Partition != at.Partition))
}

// pollCancel reports whether ctx is done. It checks only at every 256th step of a loop.
func pollCancel(ctx context.Context, step int) bool { return step%256 == 255 && ctx.Err() != nil }

// Learn applies a partition's redirects to the objects in the set.
func (f *ReadWriteSet) Learn(redirects []command.Redirect) {
	for _, redirect := range redirects {
		f.UpdateLocation(redirect.ID, Place{Location: redirect.Location, Arriving: true})
	}
}
