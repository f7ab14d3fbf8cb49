package state

import (
	"github.com/ssmr/ssmr/internal/hlc"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/replication"
	"github.com/ssmr/ssmr/internal/storage"
	"github.com/ssmr/ssmr/partitions/state/indexes"
	"github.com/ssmr/ssmr/partitions/state/locks"
	"github.com/ssmr/ssmr/partitions/state/objects"
	"github.com/ssmr/ssmr/partitions/state/stored"
	"github.com/ssmr/ssmr/partitions/state/writes"
)

// applyContext holds the state of the log entry that is being applied. Commands read and write objects and markers
// through its writeBuffer. The buffer is flushed to the batch at the end of the entry, or before anything iterates over the
// batch. A thousand updates of one object in an entry therefore cost one read and one write of the store.
type applyContext struct {
	writeBuffer
	m     *Machine
	batch *storage.Batch
	index uint64
	term  uint64
	clock *hlc.Counter
	// commitTime is the timestamp of the transaction whose changes are being applied.
	commitTime  hlc.Timestamp
	changeBytes map[object.OID]int64 // size of the entry's records in each stream of the change log that it has changed

	changed []object.ID // reusable buffer for noteChanges
	key     []byte
	value   []byte
	peeked  []byte // backs the result of peek

	granted     bool          // the command comes from the lock queue and may run now
	blocked     bool          // the command conflicts with a lock and must wait
	queuedCount uint32        // commands of this entry that were queued
	lockSet     locks.LockSet // locks that the current command needs
	newLocks    locks.LockSet // locks that the current command newly acquired
	lockErr     error         // a storage failure in hasStaged, which fails the entry
	staging     stagingBuffer
	executor    writes.Executor // executes the current Write
	indexWriter indexes.Writer
	// indexesUnaffected is true if the current command changes no column that a local index reads.
	indexesUnaffected bool
	splitChanged      bool // Machine.split must be stored
}

func (x *applyContext) reset(m *Machine, batch *storage.Batch, e replication.Entry) {
	x.beginEntry()
	x.m, x.batch, x.index, x.term = m, batch, e.Index, e.Term
	x.clock = e.Clock
	clear(x.changeBytes)
	x.granted, x.blocked, x.queuedCount, x.lockErr = false, false, 0, nil
}

// Object implements writes.Store.
func (x *applyContext) Object(id object.ID) (*writes.BufferedObject, error) {
	if x.m.hidden.Has(id) {
		x.assumeAbsent(id)
	}
	return x.objectIncludingHidden(id)
}

// objectIncludingHidden is like Object, but also finds hidden objects, which belong to a copy of a placement group
// or to an uncommitted bulk load. Both methods share the write buffer, in which Object records a hidden object as
// absent. A caller that looks up a hidden object must therefore flush the buffer before and after the call.
func (x *applyContext) objectIncludingHidden(id object.ID) (*writes.BufferedObject, error) {
	if c := x.objects[id]; c != nil {
		return c, nil
	}
	c := &writes.BufferedObject{ID: id}
	x.objects[id] = c
	c.Record, c.Cached = x.m.Cache.GetUncommitted(id)
	if c.Present = c.Cached; c.Cached && c.Record.RowBytes() < indexes.MinSummarizedRowBytes {
		return c, nil
	}
	head, found, err := x.readRowSummary(id)
	switch {
	case err != nil:
		return nil, err
	case found:
		c.OldIndexEntries = head.IndexEntries(x.m.live.Tables.Get(id.Table()))
		if !c.Cached {
			c.Record, c.Present = head.Record, true
		}
	case !c.Cached || c.Record.OmittedBytes > 0: // an existing object is usually in the cache
		if c.Record, c.Present, err = x.read(id); err != nil {
			return nil, err
		}
	}
	if c.Present && !c.Cached {
		c.Cached = true
		x.m.Cache.Fill(id, c.Record)
	}
	return c, nil
}

// read reads an object with its complete row from the batch.
func (x *applyContext) read(id object.ID) (r objects.Record, found bool, err error) {
	x.key = objects.AppendKey(x.key[:0], id)
	b, found, err := x.batch.Probe(nil, x.key)
	if err == nil && found {
		r, err = objects.Decode(b)
	}
	return r, found, err
}

// peek is like Object, but usually leaves the write buffer and the cache alone. The row is valid until the next call.
func (x *applyContext) peek(id object.ID) (r objects.Record, found bool, err error) {
	if x.m.hidden.Has(id) || x.m.sizes.byTable[id.Table()].Objects == 0 {
		return r, false, nil
	}
	if !x.mayBypassBuffer(id) {
		c, err := x.Object(id)
		if err != nil {
			return r, false, err
		}
		return c.Record, c.Present, nil
	}
	x.key = objects.AppendKey(x.key[:0], id)
	if x.peeked, found, err = x.batch.Probe(x.peeked[:0], x.key); err == nil && found {
		r, err = objects.Decode(x.peeked)
	}
	return r, found, err
}

// mayBypassBuffer reports whether an object is not in the write buffer, and cannot have a large row.
func (x *applyContext) mayBypassBuffer(id object.ID) bool {
	return x.objects[id] == nil && !x.m.hasRowSummaries[id.Table()]
}

// Load implements writes.Store.
func (x *applyContext) Load(c *writes.BufferedObject) error {
	if c.Record.OmittedBytes == 0 {
		return nil
	}
	r, found, err := x.read(c.ID)
	if err == nil && !found {
		err = stored.Corrupt("object")
	}
	c.Record = r
	return err
}

// revision returns the revision for objects that this log entry writes.
func (x *applyContext) revision() object.Revision {
	return object.NewRevision(x.m.partition, x.index, false)
}

// Put writes an object. The row is retained until the end of the log entry.
func (x *applyContext) Put(c *writes.BufferedObject, r objects.Record) {
	d := stored.Size{Bytes: r.Size(c.ID)}
	if c.Present {
		d.Bytes -= c.Record.Size(c.ID)
	} else {
		d.Objects = 1
	}
	x.set(c, true, r, d)
}

// Remove deletes an object.
func (x *applyContext) Remove(c *writes.BufferedObject) {
	if c.Present {
		x.set(c, false, objects.Record{}, stored.Size{Objects: -1, Bytes: -c.Record.Size(c.ID)})
	}
}

func (x *applyContext) set(c *writes.BufferedObject, present bool, r objects.Record, d stored.Size) {
	x.markDirty(c)
	if c.IndexesUnchanged && !x.indexesUnaffected {
		c.IndexesUnchanged = false
		if x.m.live.Indexed > 0 && c.OldIndexEntries == nil {
			c.OldIndexEntries = x.Clone(x.indexEntriesOf(c))
		}
	}
	x.putObject(c, present, r, d)
}

func (x *applyContext) lookupBufferedMarker(id object.ID) (*bufferedMarker, error) {
	if c := x.markers[id]; c != nil {
		return c, nil
	}
	c := &bufferedMarker{id: id}
	if !x.tableHasNoMarkers(id) {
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
func (x *applyContext) findMarker(id object.ID) (b []byte, found bool, err error) {
	ofGroup := x.m.live.Members.Get(id.Table()) != nil
	if ofGroup {
		if r, kept := x.m.Cache.GetUncommitted(id); kept {
			return r.Row, true, nil
		}
	}
	x.key = stored.AppendObjectKey(x.key[:0], stored.PrefixMarkers, id)
	if b, found, err = x.batch.Get(nil, x.key); found && ofGroup {
		x.m.Cache.Fill(id, objects.Record{Row: b})
	}
	return b, found, err
}

// Marker implements schema.MarkerSource.
func (x *applyContext) Marker(id object.ID) (stored.Marker, bool, error) {
	if x.tableHasNoMarkers(id) {
		return stored.Marker{}, false, nil
	}
	c, err := x.lookupBufferedMarker(id)
	if err != nil {
		return stored.Marker{}, false, err
	}
	return c.marker, c.present, nil
}

// Arrived implements schema.MarkerSource.
func (x *applyContext) Arrived(move object.LocationVersion, id object.ID) (bool, error) {
	x.key = stored.AppendVersionKey(x.key[:0], stored.PrefixArrivals, move, id)
	_, found, err := x.batch.Get(nil, x.key)
	return found, err
}

// Mark sets the marker of an id.
func (x *applyContext) Mark(id object.ID, m stored.Marker) error { return x.setMarker(id, true, m) }

// Unmark deletes the marker of an id.
func (x *applyContext) Unmark(id object.ID) error { return x.setMarker(id, false, stored.Marker{}) }

func (x *applyContext) setMarker(id object.ID, present bool, m stored.Marker) error {
	c, err := x.lookupBufferedMarker(id)
	if err != nil || !c.present && !present {
		return err
	}
	if c.present && c.marker.DepartedAt > 0 && (m.DepartedAt == 0 || m.Upto < c.marker.Upto) {
		x.m.Departures.MarkerRemoved(id.Table(), x.index)
	}
	x.putMarker(c, present, m)
	return nil
}

// flush writes the buffered objects and markers to the batch and empties the write buffer.
func (x *applyContext) flush() {
	if len(x.written)+len(x.marked) > 0 {
		x.noteChanges()
	}
	for _, c := range x.written {
		if c.Record.OmittedBytes > 0 {
			continue // the write to this object was rolled back
		}
		x.m.Cache.Write(c.ID, c.Record, c.Present, c.Cached)
		x.writeObject(c)
	}
	for _, c := range x.marked {
		x.key, x.value = stored.AppendObjectKey(x.key[:0], stored.PrefixMarkers, c.id), stored.AppendMarker(x.value[:0], c.marker)
		if x.m.live.Members.Get(c.id.Table()) != nil {
			x.m.Cache.Write(c.id, objects.Record{Row: x.value}, c.present, true)
		}
		if c.present {
			x.batch.Set(x.key, x.value)
		} else {
			x.batch.Delete(x.key)
		}
	}
	x.clearBuffer()
}

// noteChanges records in Machine.Changes the objects that are about to be flushed.
func (x *applyContext) noteChanges() {
	ids := x.changed[:0]
	for _, c := range x.written {
		ids = append(ids, c.ID)
	}
	for _, c := range x.marked {
		switch {
		case c.present && c.marker.Kind == stored.Vacant: // the object was deleted, or a row was added to this placement group
		case x.m.live.Members.Get(c.id.Table()) != nil: // a placement group, whose rows have other ids
			ids = append(ids, object.NewID(c.id.Table(), nil))
		default:
			ids = append(ids, c.id)
		}
	}
	x.m.Changes.Changed(x.index, ids...)
	x.changed = ids
}

// writeObject writes an object to the batch and updates everything derived from it: index entries, the row summary,
// the size of its placement group, and the mark that makes a running placement group copy or slot split send the row again.
func (x *applyContext) writeObject(c *writes.BufferedObject) {
	x.key = objects.AppendKey(x.key[:0], c.ID)
	if c.Present {
		x.value = objects.AppendRecordHeader(x.value[:0], c.Record)
		x.batch.SetParts(x.key, x.value, c.Record.Row)
	} else {
		x.batch.Delete(x.key)
	}
	x.noteRewritten(c.ID)
	x.noteSplitChange(c)
	t := x.m.live.Tables.Get(c.ID.Table())
	if t != nil {
		x.m.groupSizes.noteWrite(t.Desc, c)
	}
	headed := t != nil && c.Present && len(c.Record.Row) >= indexes.MinSummarizedRowBytes
	var entries []byte
	if x.m.live.Indexed > 0 && !c.IndexesUnchanged {
		entries = x.writeIndexEntries(c)
	} else if headed {
		entries = x.indexEntriesOf(c)
	}
	if headed {
		x.writeRowSummary(t, c.ID, c.Record, entries)
	} else if c.HadSummary {
		x.batch.Delete(stored.AppendObjectKey(nil, stored.PrefixRowSummaries, c.ID))
	}
}

// finish completes the log entry by writing the buffered objects, the sizes and the command outcomes to the
// batch.
func (x *applyContext) finish() {
	x.flush()
	x.saveGroupSizes()
	x.saveSplit()
	x.saveChangeLog()
	for _, t := range x.m.sizes.changed {
		x.key = stored.AppendTableKey(x.key[:0], stored.PrefixSizes, t)
		s := x.m.sizes.byTable[t]
		if s == (stored.Size{}) {
			delete(x.m.sizes.byTable, t)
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
