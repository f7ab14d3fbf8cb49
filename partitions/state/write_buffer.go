package state

import (
	"slices"

	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/storage"
	"github.com/ssmr/ssmr/partitions/state/indexes"
	"github.com/ssmr/ssmr/partitions/state/objects"
	"github.com/ssmr/ssmr/partitions/state/stored"
	"github.com/ssmr/ssmr/partitions/state/writes"
)

// writeBuffer holds the objects and markers that a log entry has read or written, and an undo log for its current command. It
// does no I/O: applyContext fills it from the store, and flushes it.
type writeBuffer struct {
	sizes *tableSizes // follows each change and each undo

	objects map[object.ID]*writes.BufferedObject
	markers map[object.ID]*bufferedMarker
	rows    []byte // arena for computed rows; see Clone
	// written and marked hold the dirty objects and markers, in the order of their first write.
	written []*writes.BufferedObject
	marked  []*bufferedMarker

	command     uint64 // number of the current command within the entry
	undoObjects []objectUndo
	undoMarkers []markerUndo
	sizeDelta   map[object.TableID]stored.Size // size changes made by the current command
	sizeTables  []object.TableID               // the keys of sizeDelta
}

type bufferedMarker struct {
	id      object.ID
	present bool
	dirty   bool
	marker  stored.Marker
}

type objectUndo struct {
	cell    *writes.BufferedObject
	present bool
	record  objects.Record
	command uint64
}

type markerUndo struct {
	cell    *bufferedMarker
	present bool
	marker  stored.Marker
}

func newWriteBuffer(sizes *tableSizes) writeBuffer {
	return writeBuffer{
		sizes: sizes, objects: make(map[object.ID]*writes.BufferedObject), markers: make(map[object.ID]*bufferedMarker),
		sizeDelta: make(map[object.TableID]stored.Size),
	}
}

// beginEntry empties the buffer for a new log entry. The results of Clone become invalid.
func (b *writeBuffer) beginEntry() {
	b.clearBuffer()
	if b.rows = b.rows[:0]; cap(b.rows) > maxRetainedRowBytes {
		b.rows = nil
	}
	b.command = 0
}

// markDirty must precede a change of c. The first call notes the stored state, which the flush replaces.
func (b *writeBuffer) markDirty(c *writes.BufferedObject) {
	if c.Dirty {
		return
	}
	c.Dirty = true
	b.written = append(b.written, c)
	if c.Present {
		c.OldSize = c.Record.Size(c.ID)
	}
	c.HadSummary, c.IndexesUnchanged = c.Present && c.Record.RowBytes() >= indexes.MinSummarizedRowBytes, true
}

// putObject changes a dirty object, and the size of its table by d.
func (b *writeBuffer) putObject(c *writes.BufferedObject, present bool, r objects.Record, d stored.Size) {
	b.undoObjects = append(b.undoObjects, objectUndo{c, c.Present, c.Record, c.Command})
	c.Present, c.Record, c.Command = present, r, b.command
	b.adjustSize(c.ID.Table(), d)
}

// putMarker changes a marker, and the number of markers of its table.
func (b *writeBuffer) putMarker(c *bufferedMarker, present bool, m stored.Marker) {
	b.undoMarkers = append(b.undoMarkers, markerUndo{c, c.present, c.marker})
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
		b.marked = append(b.marked, c)
	}
	b.adjustSize(c.id.Table(), d)
}

// assumeAbsent records in the write buffer that id has no object, which saves a lookup in the store.
func (b *writeBuffer) assumeAbsent(id object.ID) {
	if b.objects[id] == nil {
		b.objects[id] = &writes.BufferedObject{ID: id}
	}
}

// Clone implements writes.Store. The copy is valid until the end of the log entry. A large row gets its own
// allocation, which is never overwritten, so that the batch does not have to copy it again.
func (b *writeBuffer) Clone(row []byte) []byte {
	if len(row) >= storage.LargeValue {
		return slices.Clone(row)
	}
	if len(row) > cap(b.rows)-len(b.rows) {
		b.rows = make([]byte, 0, max(len(row), 2*cap(b.rows), 4<<10)) // earlier rows keep the old array
	}
	start := len(b.rows)
	b.rows = append(b.rows, row...)
	return b.rows[start:len(b.rows):len(b.rows)]
}

// Reserve implements writes.Store. It does nothing, because the memory that one log entry can use is already
// bounded.
func (b *writeBuffer) Reserve(int) error { return nil }

// tableHasNoMarkers reports whether id's table has no markers at all.
func (b *writeBuffer) tableHasNoMarkers(id object.ID) bool {
	return b.sizes.byTable[id.Table()].Markers == 0
}

func (b *writeBuffer) adjustSize(t object.TableID, d stored.Size) {
	if _, known := b.sizeDelta[t]; !known {
		b.sizeTables = append(b.sizeTables, t)
	}
	b.sizeDelta[t] = b.sizeDelta[t].Plus(d)
	b.sizes.add(t, d)
}

// begin starts a new command. A later undo rolls back to this point.
func (b *writeBuffer) begin() {
	b.command++
	b.undoObjects, b.undoMarkers = b.undoObjects[:0], b.undoMarkers[:0]
	clear(b.sizeDelta)
	b.sizeTables = b.sizeTables[:0]
}

// discardBuffer rolls back the current command by discarding the whole write buffer. The command must have started
// with a flush, so that the buffer holds only its writes.
func (b *writeBuffer) discardBuffer() {
	b.clearBuffer()
	b.undoSizes()
	b.begin()
}

// undo rolls back the current command's changes to the write buffer.
func (b *writeBuffer) undo() {
	for i := len(b.undoObjects) - 1; i >= 0; i-- {
		u := b.undoObjects[i]
		u.cell.Present, u.cell.Record, u.cell.Command = u.present, u.record, u.command
	}
	for i := len(b.undoMarkers) - 1; i >= 0; i-- {
		u := b.undoMarkers[i]
		u.cell.present, u.cell.marker = u.present, u.marker
	}
	b.undoSizes()
	b.begin()
}

func (b *writeBuffer) undoSizes() {
	for _, t := range b.sizeTables {
		b.sizes.add(t, stored.Size{}.Minus(b.sizeDelta[t]))
	}
}

// clearBuffer empties the write buffer without writing it.
func (b *writeBuffer) clearBuffer() {
	b.written, b.marked = b.written[:0], b.marked[:0]
	b.objects, b.markers = clearedMap(b.objects), clearedMap(b.markers)
}

// clearedMap returns an empty map. It reuses m only if m is small, because a map that once was large stays slow to
// clear.
func clearedMap[V any](m map[object.ID]V) map[object.ID]V {
	if len(m) > 128 {
		return make(map[object.ID]V)
	}
	clear(m)
	return m
}

// maxRetainedRowBytes limits the size of the row arena that is reused from one log entry to the next.
const maxRetainedRowBytes = 1 << 20
