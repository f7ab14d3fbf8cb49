package state

import (
	"slices"

	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/replication"
	"github.com/ssmr/ssmr/internal/storage"
	"github.com/ssmr/ssmr/partitions/state/indexes"
	"github.com/ssmr/ssmr/partitions/state/locks"
	"github.com/ssmr/ssmr/partitions/state/objects"
	"github.com/ssmr/ssmr/partitions/state/stored"
	"github.com/ssmr/ssmr/partitions/state/writes"
)

// applyContext holds the state of the log entry that is being applied. Commands write to a write buffer of objects
// and markers. The buffer is flushed to the batch at the end of the entry, or before anything iterates over the
// batch. A thousand updates of one object in an entry therefore cost one read and one write of the store.
type entry struct {
	m     *Machine
	batch *storage.Batch
	index uint64
	term  uint64

	objects map[object.ID]*writes.Cell
	markers map[object.ID]*markerCell
	rows    []byte // arena for computed rows; see Clone
	// written holds the dirty objects, in the order of their first write.
	written     []*writes.Cell
	marked      []*markerCell
	changed     []object.ID // reusable buffer for noteChanges
	undoObjects []objectUndo
	undoMarkers []markerUndo
	sizeDelta   map[object.TableID]stored.Size // size changes made by the current command
	sizeTables  []object.TableID               // the keys of sizeDelta
	command     uint64                         // number of the current command within the entry
	key         []byte
	value       []byte

	granted bool            // the command comes from the lock queue and may run now
	blocked bool            // the command conflicts with a lock and must wait
	tickets uint32          // commands of this entry that were queued
	print   locks.Footprint // locks that the current command needs
	fresh   locks.Footprint // locks that the current command newly acquired
	staging staging
	writing writes.Writing // executes the current Write
	entries indexes.Writer
	// indexesUnaffected is true if the current command changes no column that a local index reads.
	keepsEntries bool
}

type markerCell struct {
	id      object.ID
	present bool
	dirty   bool
	marker  stored.Marker
}

type objectUndo struct {
	cell    *writes.Cell
	present bool
	record  objects.Record
	command uint64
}

type markerUndo struct {
	cell    *markerCell
	present bool
	marker  stored.Marker
}

func (x *entry) reset(m *Machine, batch *storage.Batch, e replication.Entry) {
	x.emptyCells()
	if x.rows = x.rows[:0]; cap(x.rows) > keptRows {
		x.rows = nil
	}
	x.m, x.batch, x.index, x.term = m, batch, e.Index, e.Term
	x.written, x.marked = x.written[:0], x.marked[:0]
	x.command = 0
	x.granted, x.blocked, x.tickets = false, false, 0
}

// Object implements writes.Store.
func (x *entry) Object(id object.ID) (*writes.Cell, error) {
	if x.m.hidden.Has(id) {
		x.knownAbsent(id)
	}
	return x.stored(id)
}

// objectIncludingHidden is like Object, but also finds hidden objects. A caller that asks for a hidden object must
// flush the write buffer before and afterwards.
func (x *entry) stored(id object.ID) (*writes.Cell, error) {
	if c := x.objects[id]; c != nil {
		return c, nil
	}
	c := &writes.Cell{ID: id}
	x.objects[id] = c
	c.Record, c.Kept = x.m.Cache.Newest(id)
	if c.Present = c.Kept; c.Kept && c.Record.RowBytes() < indexes.HeadedRow {
		return c, nil
	}
	head, found, err := x.head(id)
	switch {
	case err != nil:
		return nil, err
	case found:
		c.Entries = head.Of(x.m.live.Tables[id.Table()])
		if !c.Kept {
			c.Record, c.Present = head.Record, true
		}
	case !c.Kept || c.Record.More > 0: // an existing object is usually in the cache
		if c.Record, c.Present, err = x.read(id); err != nil {
			return nil, err
		}
	}
	if c.Present && !c.Kept {
		c.Kept = true
		x.m.Cache.Keep(id, c.Record)
	}
	return c, nil
}

// read reads an object with its complete row from the batch.
func (x *entry) read(id object.ID) (r objects.Record, found bool, err error) {
	x.key = objects.AppendKey(x.key[:0], id)
	b, found, err := x.batch.Probe(nil, x.key)
	if err == nil && found {
		r, err = objects.Decode(b)
	}
	return r, found, err
}

// Load implements writes.Store.
func (x *entry) Load(c *writes.Cell) error {
	if c.Record.More == 0 {
		return nil
	}
	r, found, err := x.read(c.ID)
	if err == nil && !found {
		err = stored.Corrupt("object")
	}
	c.Record = r
	return err
}

// assumeAbsent records in the write buffer that id has no object, which saves a lookup in the store.
func (x *entry) knownAbsent(id object.ID) {
	if x.objects[id] == nil {
		x.objects[id] = &writes.Cell{ID: id}
	}
}

// revision returns the revision for objects that this log entry writes.
func (x *entry) revision() object.Revision {
	return object.NewRevision(x.m.partition, x.index, false)
}

// Clone implements writes.Store. The copy is valid until the end of the log entry. A large row gets its own
// allocation, which is never overwritten, so that the batch does not have to copy it again.
func (x *entry) Clone(row []byte) []byte {
	if len(row) >= storage.LargeValue {
		return slices.Clone(row)
	}
	if len(row) > cap(x.rows)-len(x.rows) {
		x.rows = make([]byte, 0, max(len(row), 2*cap(x.rows), 4<<10)) // earlier rows keep the old array
	}
	start := len(x.rows)
	x.rows = append(x.rows, row...)
	return x.rows[start:len(x.rows):len(x.rows)]
}

// Reserve implements writes.Store. It does nothing, because the memory that one log entry can use is already
// bounded.
func (x *entry) Reserve(int) error { return nil }

// Put writes an object. The row is retained until the end of the log entry.
func (x *entry) Put(c *writes.Cell, r objects.Record) {
	d := stored.Size{Bytes: r.Size(c.ID)}
	if c.Present {
		d.Bytes -= c.Record.Size(c.ID)
	} else {
		d.Objects = 1
	}
	x.set(c, true, r, d)
}

// Remove deletes an object.
func (x *entry) Remove(c *writes.Cell) {
	if c.Present {
		x.set(c, false, objects.Record{}, stored.Size{Objects: -1, Bytes: -c.Record.Size(c.ID)})
	}
}

func (x *entry) set(c *writes.Cell, present bool, r objects.Record, d stored.Size) {
	x.undoObjects = append(x.undoObjects, objectUndo{c, c.Present, c.Record, c.Command})
	if !c.Dirty {
		c.Dirty = true
		x.written = append(x.written, c)
		c.Headed, c.SameEntries = c.Present && c.Record.RowBytes() >= indexes.HeadedRow, true
	}
	if c.SameEntries && !x.keepsEntries {
		c.SameEntries = false
		if x.m.live.Indexed > 0 && c.Entries == nil {
			c.Entries = x.Clone(x.entriesOf(c))
		}
	}
	c.Present, c.Record, c.Command = present, r, x.command
	x.resize(c.ID.Table(), d)
}

// tableHasNoMarkers reports whether id's table has no markers at all.
func (x *entry) unmarked(id object.ID) bool { return x.m.sizes.of[id.Table()].Markers == 0 }

func (x *entry) markerCell(id object.ID) (*markerCell, error) {
	if c := x.markers[id]; c != nil {
		return c, nil
	}
	c := &markerCell{id: id}
	if !x.unmarked(id) {
		b, found, err := x.findMarker(id)
		if err != nil {
			return nil, err
		}
		if c.present = found; found {
			if c.marker, err = stored.DecodeMarker(b); err != nil {
				return nil, err
			}
		}
	}
	x.markers[id] = c
	return c, nil
}

// findMarker looks up an encoded marker. Markers of placement groups are cached, because every insert into a
// placement group reads its marker.
func (x *entry) findMarker(id object.ID) (b []byte, found bool, err error) {
	ofGroup := x.m.live.Members[id.Table()] != nil
	if ofGroup {
		if r, kept := x.m.Cache.Newest(id); kept {
			return r.Row, true, nil
		}
	}
	x.key = stored.AppendObjectKey(x.key[:0], stored.PrefixMarkers, id)
	if b, found, err = x.batch.Get(nil, x.key); found && ofGroup {
		x.m.Cache.Keep(id, objects.Record{Row: b})
	}
	return b, found, err
}

// Marker implements schema.MarkerSource.
func (x *entry) Marker(id object.ID) (stored.Marker, bool, error) {
	if x.unmarked(id) {
		return stored.Marker{}, false, nil
	}
	c, err := x.markerCell(id)
	if err != nil {
		return stored.Marker{}, false, err
	}
	return c.marker, c.present, nil
}

// Arrived implements schema.MarkerSource.
func (x *entry) Arrived(move object.LocationVersion, id object.ID) (bool, error) {
	x.key = stored.AppendVersionKey(x.key[:0], stored.PrefixArrivals, move, id)
	_, found, err := x.batch.Get(nil, x.key)
	return found, err
}

// Mark sets the marker of an id.
func (x *entry) Mark(id object.ID, m stored.Marker) error { return x.setMarker(id, true, m) }

// Unmark deletes the marker of an id.
func (x *entry) Unmark(id object.ID) error { return x.setMarker(id, false, stored.Marker{}) }

func (x *entry) setMarker(id object.ID, present bool, m stored.Marker) error {
	c, err := x.markerCell(id)
	if err != nil || !c.present && !present {
		return err
	}
	if c.present && c.marker.Left > 0 && (m.Left == 0 || m.Upto < c.marker.Upto) {
		x.m.Departures.Lost(id.Table(), x.index)
	}
	x.undoMarkers = append(x.undoMarkers, markerUndo{c, c.present, c.marker})
	d := stored.Size{}
	if c.present {
		d.Markers--
	}
	if present {
		d.Markers++
	}
	c.present, c.marker = present, m
	if !c.dirty {
		c.dirty = true
		x.marked = append(x.marked, c)
	}
	x.resize(id.Table(), d)
	return nil
}

func (x *entry) resize(t object.TableID, d stored.Size) {
	if _, known := x.sizeDelta[t]; !known {
		x.sizeTables = append(x.sizeTables, t)
	}
	x.sizeDelta[t] = x.sizeDelta[t].Plus(d)
	x.m.sizes.add(t, d)
}

// begin starts a new command. A later undo rolls back to this point.
func (x *entry) begin() {
	x.command++
	x.undoObjects, x.undoMarkers = x.undoObjects[:0], x.undoMarkers[:0]
	clear(x.sizeDelta)
	x.sizeTables = x.sizeTables[:0]
}

// discardBuffer rolls back the current command by discarding the whole write buffer. The command must have started
// with a flush, so that the buffer holds only its writes.
func (x *entry) drop() {
	x.written, x.marked = x.written[:0], x.marked[:0]
	x.emptyCells()
	x.undoSizes()
	x.begin()
}

// undo rolls back the current command's changes to the write buffer.
func (x *entry) undo() {
	for i := len(x.undoObjects) - 1; i >= 0; i-- {
		u := x.undoObjects[i]
		u.cell.Present, u.cell.Record, u.cell.Command = u.present, u.record, u.command
	}
	for i := len(x.undoMarkers) - 1; i >= 0; i-- {
		u := x.undoMarkers[i]
		u.cell.present, u.cell.marker = u.present, u.marker
	}
	x.undoSizes()
	x.begin()
}

func (x *entry) undoSizes() {
	for _, t := range x.sizeTables {
		x.m.sizes.add(t, stored.Size{}.Minus(x.sizeDelta[t]))
	}
}

// flush writes the buffered objects and markers to the batch and empties the write buffer.
func (x *entry) flush() {
	if len(x.written)+len(x.marked) > 0 {
		x.noteChanges()
	}
	for _, c := range x.written {
		if c.Record.More > 0 {
			continue // the write to this object was rolled back
		}
		x.m.Cache.Write(c.ID, c.Record, c.Present, c.Kept)
		x.writeObject(c)
	}
	for _, c := range x.marked {
		x.key, x.value = stored.AppendObjectKey(x.key[:0], stored.PrefixMarkers, c.id), stored.AppendMarker(x.value[:0], c.marker)
		if x.m.live.Members[c.id.Table()] != nil {
			x.m.Cache.Write(c.id, objects.Record{Row: x.value}, c.present, true)
		}
		if c.present {
			x.batch.Set(x.key, x.value)
		} else {
			x.batch.Delete(x.key)
		}
	}
	x.written, x.marked = x.written[:0], x.marked[:0]
	x.emptyCells()
}

// noteChanges records in the change log the objects that are about to be flushed.
func (x *entry) noteChanges() {
	ids := x.changed[:0]
	for _, c := range x.written {
		ids = append(ids, c.ID)
	}
	for _, c := range x.marked {
		switch {
		case c.present && c.marker.Kind == stored.Vacant: // the object was deleted, or a row was added to this placement group
		case x.m.live.Members[c.id.Table()] != nil: // a placement group, whose rows have other ids
			ids = append(ids, object.NewID(c.id.Table(), nil))
		default:
			ids = append(ids, c.id)
		}
	}
	x.m.Changes.Changed(x.index, ids...)
	x.changed = ids
}

// writeObject writes an object to the batch and updates everything derived from it: index entries, the row summary,
// the cached tail and the rewritten mark.
func (x *entry) writeObject(c *writes.Cell) {
	x.key = objects.AppendKey(x.key[:0], c.ID)
	if c.Present {
		x.value = objects.AppendHead(x.value[:0], c.Record)
		x.batch.SetParts(x.key, x.value, c.Record.Row)
	} else {
		x.batch.Delete(x.key)
	}
	x.noteRewritten(c.ID)
	t := x.m.live.Tables[c.ID.Table()]
	headed := t != nil && c.Present && len(c.Record.Row) >= indexes.HeadedRow
	var entries []byte
	if x.m.live.Indexed > 0 && !c.SameEntries {
		entries = x.writeEntries(c)
	} else if headed {
		entries = x.entriesOf(c)
	}
	if t != nil {
		if start := t.TailStart(c.ID); start != "" {
			x.m.Cache.WriteTail(start, c.ID, c.Record, c.Present)
		}
	}
	if headed {
		x.writeHead(t, c.ID, c.Record, entries)
	} else if c.Headed {
		x.batch.Delete(stored.AppendObjectKey(nil, stored.PrefixHeads, c.ID))
	}
}

// clearBuffer empties the write buffer without writing it.
func (x *entry) emptyCells() { x.objects, x.markers = emptied(x.objects), emptied(x.markers) }

// clearedMap returns an empty map. It reuses m only if m is small, because a map that once was large stays slow to
// clear.
func emptied[V any](m map[object.ID]V) map[object.ID]V {
	if len(m) > 128 {
		return make(map[object.ID]V)
	}
	clear(m)
	return m
}

// maxRetainedRowBytes limits the size of the row arena that is reused from one log entry to the next.
const keptRows = 1 << 20

// finish completes the log entry by writing the buffered objects, the table sizes and the command outcomes to the
// batch.
func (x *entry) finish() {
	x.flush()
	for _, t := range x.m.sizes.changed {
		x.key = stored.AppendTableKey(x.key[:0], stored.PrefixSizes, t)
		s := x.m.sizes.of[t]
		if s == (stored.Size{}) {
			delete(x.m.sizes.of, t)
		}
		if x.m.live.Dropped.Has(t) {
			x.batch.Delete(x.key)
			delete(x.m.sizes.touched, t)
			continue
		}
		x.m.sizes.touched[t] = x.index
		x.value = stored.AppendSize(x.value[:0], s, x.index)
		x.batch.Set(x.key, x.value)
	}
	x.m.publishSizes()
	x.m.outcomes.Store(x.batch, x.index)
}
