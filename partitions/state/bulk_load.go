package state

import (
	"slices"

	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/storage"
	"github.com/ssmr/ssmr/partitions/state/indexes"
	"github.com/ssmr/ssmr/partitions/state/objects"
	"github.com/ssmr/ssmr/partitions/state/schema"
	"github.com/ssmr/ssmr/partitions/state/stored"
)

// prepareBulkLoad atomically executes a Prepare that belongs to a bulk load. Its objects are new and are covered by
// range locks, so they need neither the write buffer nor individual locks.
func (p *prepareExecution) prepareBulkLoad() (*command.Vote, error) {
	for _, step := range [...]func() (*command.Vote, error){p.admit, p.checkSchema, p.checkLocks} {
		if vote, err := step(); vote != nil || err != nil {
			return vote, err
		}
	}
	loaded, vote, err := p.checkBulkLoadObjects()
	if vote != nil || err != nil {
		return vote, err
	}
	p.buffer.reset(p.x, p.t)
	if vote, err = p.stage(); err != nil || !vote.Yes() {
		return vote, err
	}
	t := p.x.m.transactions.byID[p.b.Transaction]
	if l := p.inPlaceBulkLoad(t); l != nil {
		p.x.writeBulkLoadInPlace(t, l, p.b.Part.Effects, loaded)
		vote.InPlace = true
	} else {
		for i, o := range loaded {
			e := &p.b.Part.Effects[i]
			p.x.stage(t, e.ID, stored.Effect{Present: true, Unmark: o.vacant, Record: p.x.bulkLoadRecord(e, o)}, false)
		}
	}
	p.x.saveTransaction(t)
	return vote, nil
}

// Limits on the number of in-place bulk loads in a transaction and on the size of their span keys. They keep the
// transaction record small, because every command rewrites it.
const (
	maxBulkLoads         = 64
	maxBulkLoadSpanBytes = 512
)

// inPlaceBulkLoad returns the record of the bulk load whose objects the command writes in place, directly under
// their final keys. It returns nil if the objects must be staged instead.
//
// A new in-place bulk load starts only if the table is empty in this partition, has no placement groups, and need not
// maintain local indexes. An abort can then roll it back with one range deletion. A slot split would not notice such
// writes, so it rules them out for hash-placed tables.
func (p *prepareExecution) inPlaceBulkLoad(t *transaction) *stored.BulkLoad {
	x, list := p.x, p.b.Part.Effects
	if len(list) == 0 {
		return nil
	}
	id := list[0].ID
	span := p.b.BulkLoadSpans[slices.IndexFunc(p.b.BulkLoadSpans, func(s command.Span) bool { return s.Has(id) })]
	if slices.ContainsFunc(list, func(e command.Effect) bool { return !span.Has(e.ID) }) {
		return nil
	}
	if i := slices.IndexFunc(t.BulkLoads, func(l stored.BulkLoad) bool { return l.Span == span }); i >= 0 {
		return &t.BulkLoads[i]
	}
	table, all := x.m.live.Tables.Get(id.Table()), command.TableSpan(id.Table())
	if x.m.sizes.byTable[id.Table()] != (stored.Size{}) || table.Desc.Grouped() || len(table.Indexes)+len(table.Unbuilt) > 0 && !p.b.DefersIndexes ||
		x.m.split != nil && table.Desc.Placement.Static ||
		span.Start < all.Start || span.End > all.End || len(t.BulkLoads) == maxBulkLoads || len(span.Start)+len(span.End) > maxBulkLoadSpanBytes {
		return nil
	}
	x.resetIndexes(table)
	x.m.transactions.mu.Lock()
	t.BulkLoads = append(t.BulkLoads, stored.BulkLoad{Span: span})
	x.m.transactions.mu.Unlock()
	x.rebuildHiddenSpans()
	return &t.BulkLoads[len(t.BulkLoads)-1]
}

// writeBulkLoadInPlace writes the new objects of a bulk load under their final keys. Their table has no
// placement groups, and maintains no local indexes.
//
// After a crash, the store may already contain objects from log entries that must be applied again (see
// storage.Ingestion). This is harmless, because those objects are hidden, and applying the entries rewrites them.
func (x *applyContext) writeBulkLoadInPlace(t *transaction, l *stored.BulkLoad, list []command.Effect, loaded []bulkLoadObject) {
	if t.ingestions == nil {
		t.ingestions = make(map[command.Span]*storage.Ingestion)
	}
	in := t.ingestions[l.Span]
	if in == nil {
		in = new(storage.Ingestion)
		t.ingestions[l.Span] = in
	}
	size := stored.Size{Objects: int64(len(list))}
	for i := range list {
		id, r := list[i].ID, x.bulkLoadRecord(&list[i], loaded[i])
		size.Bytes += r.Size(id)
		x.key, x.value = objects.AppendKey(x.key[:0], id), objects.AppendRecordHeader(x.value[:0], r)
		x.batch.Ingest(in, x.key, x.value, r.Row)
		if len(r.Row) >= indexes.MinSummarizedRowBytes {
			x.writeRowSummary(x.m.live.Tables.Get(id.Table()), id, r, nil)
		}
	}
	x.m.transactions.mu.Lock()
	l.Size = l.Size.Plus(size)
	x.m.transactions.mu.Unlock()
	x.adjustSize(l.Start.Table(), size)
}

// publishBulkLoads makes the rows that a transaction wrote in place visible. The caller must save the transaction
// record.
func (x *applyContext) publishBulkLoads(t *transaction) {
	if len(t.BulkLoads) == 0 {
		return
	}
	for _, l := range t.BulkLoads {
		x.touchTable(l.Start.Table())
	}
	x.endBulkLoads(t)
	x.m.Cache.NoteUntrackedWrites()
}

// dropBulkLoads deletes the rows that a transaction wrote in place. The caller must save or drop the transaction
// record.
func (x *applyContext) dropBulkLoads(t *transaction) {
	if len(t.BulkLoads) == 0 {
		return
	}
	for _, l := range t.BulkLoads {
		for _, prefix := range []byte{objects.Prefix, stored.PrefixRowSummaries} {
			x.batch.DeleteRange(stored.AppendObjectKey(nil, prefix, l.Start), stored.AppendObjectKey(nil, prefix, l.End))
		}
		x.adjustSize(l.Start.Table(), stored.Size{}.Minus(l.Size))
	}
	x.endBulkLoads(t)
	x.m.Cache.Pause() // a reader that did not yet know the hidden spans may have cached some rows
}

func (x *applyContext) endBulkLoads(t *transaction) {
	x.m.transactions.mu.Lock()
	t.BulkLoads, t.ingestions = nil, nil
	x.m.transactions.mu.Unlock()
	x.rebuildHiddenSpans()
}

// writesInPlace reports whether the command continues a bulk load that is being written in place.
func (l *transactionTable) writesInPlace(b *command.Prepare) bool {
	if len(b.BulkLoadSpans) == 0 || len(b.Part.Effects) == 0 {
		return false
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	t := l.byID[b.Transaction]
	return t != nil && slices.ContainsFunc(t.BulkLoads, func(load stored.BulkLoad) bool {
		return load.Has(b.Part.Effects[0].ID) && load.Has(b.Part.Effects[len(b.Part.Effects)-1].ID)
	})
}

// loadsInPlace reports whether a table has uncommitted rows under their final keys. Its indexes cannot be built then,
// because the bulk load does not maintain them.
func (l *transactionTable) loadsInPlace(table object.TableID) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, t := range l.byID {
		if slices.ContainsFunc(t.BulkLoads, func(load stored.BulkLoad) bool { return load.Start.Table() == table }) {
			return true
		}
	}
	return false
}

// bulkLoadObject holds the ownership information for one object of a bulk load.
type bulkLoadObject struct {
	version object.LocationVersion
	vacant  bool // the id has a vacant marker
}

func (x *applyContext) bulkLoadRecord(e *command.Effect, o bulkLoadObject) objects.Record {
	return objects.Record{Version: o.version, Revision: object.NewRevision(x.m.partition, x.index, true), Row: e.Row}
}

// checkBulkLoadObjects looks up the objects of a bulk load. It returns a nil vote if the partition owns all the ids
// and none of the objects exists.
func (p *prepareExecution) checkBulkLoadObjects() ([]bulkLoadObject, *command.Vote, error) {
	x, part := p.x, &p.b.Part
	if len(part.Ranges)+len(part.Writes) > 0 {
		return nil, malformedPrepare("bulk load contains ranges or writes"), nil
	}
	loaded := make([]bulkLoadObject, len(part.Effects))
	var t *schema.Table
	var markers schema.MarkerSource
	var rejection *command.Rejection
	for i := range part.Effects {
		e := &part.Effects[i]
		if e.Kind != command.EffectPut || !slices.ContainsFunc(p.b.BulkLoadSpans, func(s command.Span) bool { return s.Has(e.ID) }) {
			return nil, malformedPrepare("invalid effect in a bulk load"), nil
		}
		if len(e.Row) > command.MaxRowBytes {
			return nil, &command.Vote{Err: command.RowTooBig(len(e.Row))}, nil
		}
		if exists, err := x.exists(e.ID); exists || err != nil {
			return nil, &command.Vote{Conflict: &command.Conflict{ID: e.ID, Table: e.ID.Table()}}, err
		}
		if t == nil || t.Desc.ID != e.ID.Table() {
			if t, markers = x.m.live.Tables.Get(e.ID.Table()), x; !t.Desc.Grouped() && x.tableHasNoMarkers(e.ID) {
				markers = markerlessSource{x}
			}
		}
		ownership, where, version, err := x.m.live.ResolveOwnership(t, markers, &e.Target, true)
		if err != nil {
			return nil, nil, err
		}
		rejection = schema.AddToRejection(rejection, ownership, e.ID, where)
		vacant, err := t.IsVacant(markers, e.ID)
		if err != nil {
			return nil, nil, err
		}
		loaded[i] = bulkLoadObject{version, vacant}
	}
	if rejection != nil {
		return nil, &command.Vote{Rejection: rejection}, nil
	}
	return loaded, nil, nil
}

// markerlessSource wraps an apply context to skip marker lookups for a table that is known to have no markers.
type markerlessSource struct{ *applyContext }

// Marker implements schema.MarkerSource.
func (markerlessSource) Marker(object.ID) (stored.Marker, bool, error) {
	return stored.Marker{}, false, nil
}

// exists reports whether an object exists, without adding it to the write buffer.
func (x *applyContext) exists(id object.ID) (bool, error) {
	if x.m.hidden.Has(id) || x.m.sizes.byTable[id.Table()].Objects == 0 {
		return false, nil
	}
	if c := x.objects[id]; c != nil {
		return c.Present, nil
	}
	_, found, err := x.read(id)
	return found, err
}
