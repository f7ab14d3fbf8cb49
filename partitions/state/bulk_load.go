package state

import (
	"slices"

	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/storage"
	"github.com/ssmr/ssmr/partitions/state/indexes"
	"github.com/ssmr/ssmr/partitions/state/locks"
	"github.com/ssmr/ssmr/partitions/state/objects"
	"github.com/ssmr/ssmr/partitions/state/schema"
	"github.com/ssmr/ssmr/partitions/state/stored"
)

// prepareBulkLoad atomically executes a Prepare that belongs to a bulk load. Its objects are covered by
// range locks, so they need neither the write buffer nor individual locks.
func (p *prepareExecution) prepareBulkLoad() (*command.Vote, error) {
	for _, step := range [...]func() (*command.Vote, error){p.admit, p.checkSchema, p.checkLocks} {
		if vote, err := step(); vote != nil || err != nil {
			return vote, err
		}
	}
	effects, vote, err := p.checkBulkLoadObjects()
	if vote != nil || err != nil {
		return vote, err
	}
	p.buffer.reset(p.x, p.t)
	p.x.lockSet.Objects = p.x.lockSet.Objects[:0]
	if vote, err = p.stage(); err != nil || !vote.Yes() {
		return vote, err
	}
	t, list := p.x.m.transactions.byID[p.b.Transaction], p.b.Part.Effects
	if l := p.inPlaceBulkLoad(t); l != nil {
		p.x.writeBulkLoadInPlace(t, l, list, effects)
		vote.InPlace = true
	} else {
		stager := p.newStager(t)
		for i := range list {
			if err := stager.stage(list[i].ID, effects[i], false, list[i].Revision != 0); err != nil {
				return nil, err
			}
		}
		stager.finish()
		p.x.m.transactions.mu.Lock()
		t.overwrites = t.overwrites || slices.ContainsFunc(list, func(e command.Effect) bool { return e.Revision != 0 })
		p.x.m.transactions.mu.Unlock()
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
// writes, so it rules them out for hash-placed tables. The change log rules them out for all tables.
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
		x.m.split != nil && table.Desc.Placement.Static || x.m.changeLog.Capturing() ||
		span.Start < all.Start || span.End > all.End || len(t.BulkLoads) == maxBulkLoads || len(span.Start)+len(span.End) > maxBulkLoadSpanBytes {
		return nil
	}
	if p.b.Sparse && !x.tryLockWholeSpan(t, span) {
		return nil
	}
	x.resetIndexes(table)
	x.m.transactions.mu.Lock()
	t.BulkLoads = append(t.BulkLoads, stored.BulkLoad{Span: span})
	x.m.transactions.mu.Unlock()
	x.rebuildHiddenSpans()
	return &t.BulkLoads[len(t.BulkLoads)-1]
}

// tryLockWholeSpan keeps all other writers out of a span that is about to be hidden. It returns false if another
// transaction has a lock there.
func (x *applyContext) tryLockWholeSpan(t *transaction, span command.Span) bool {
	whole := locks.LockSet{Ranges: []locks.Range{{Span: span, Mode: command.LockBulkLoad}}}
	_, blocked := x.m.locks.FindBlocker(&whole, &command.Prepare{Transaction: t.ID})
	if !blocked {
		x.acquire(t, &whole)
	}
	return !blocked
}

// writeBulkLoadInPlace writes the new objects of a bulk load under their final keys. Their table has no
// placement groups, and maintains no local indexes.
//
// After a crash, the store may already contain objects from log entries that must be applied again (see
// storage.Ingestion). This is harmless, because those objects are hidden, and applying the entries rewrites them.
func (x *applyContext) writeBulkLoadInPlace(t *transaction, l *stored.BulkLoad, list []command.Effect, effects []stored.Effect) {
	if t.ingestions == nil {
		t.ingestions = make(map[command.Span]*storage.Ingestion)
	}
	in := t.ingestions[l.Span]
	if in == nil {
		in = new(storage.Ingestion)
		t.ingestions[l.Span] = in
	}
	var size stored.Size
	for i := range list {
		if !effects[i].Present {
			continue
		}
		id, r := list[i].ID, effects[i].Record
		size.Objects++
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
	if x.m.changeLog.Capturing() { // it began during the bulk load, whose rows have no records
		x.discardChanges()
	}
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
	list := b.Part.Effects
	return len(b.BulkLoadSpans) > 0 && len(list) > 0 && l.hidesInPlace(b.Transaction, list[0].ID, list[len(list)-1].ID)
}

// hidesInPlace reports whether a transaction has an in-place bulk load that covers both ids.
func (l *transactionTable) hidesInPlace(by object.TransactionID, first, last object.ID) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	t := l.byID[by]
	return t != nil && slices.ContainsFunc(t.BulkLoads, func(load stored.BulkLoad) bool { return load.Has(first) && load.Has(last) })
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

// checkBulkLoadObjects looks up the objects of a bulk load and returns the effects to stage. The vote is nil if the
// partition owns all the ids and the objects have the expected revisions.
func (p *prepareExecution) checkBulkLoadObjects() ([]stored.Effect, *command.Vote, error) {
	x, part := p.x, &p.b.Part
	if len(part.Ranges)+len(part.Writes) > 0 {
		return nil, malformedPrepare("bulk load contains ranges or writes"), nil
	}
	if p.b.Sparse {
		if vote, err := p.checkCopies(); vote != nil || err != nil {
			return nil, vote, err
		}
	}
	effects := make([]stored.Effect, len(part.Effects))
	c := bulkLoadCheck{x: x, sparse: p.b.Sparse, revision: p.stagedRevision()}
	for i := range part.Effects {
		e := &part.Effects[i]
		if !p.allowsInBulkLoad(e) {
			return nil, malformedPrepare("invalid effect in a bulk load"), nil
		}
		if len(e.Row) > command.MaxRowBytes {
			return nil, &command.Vote{Err: command.RowTooBig(len(e.Row))}, nil
		}
		if changed, err := c.check(e, &effects[i]); changed || err != nil {
			return nil, &command.Vote{Conflict: &command.Conflict{ID: e.ID, Table: e.ID.Table()}}, err
		}
	}
	if c.rejection != nil {
		return nil, &command.Vote{Rejection: c.rejection}, nil
	}
	return effects, nil, nil
}

func (p *prepareExecution) allowsInBulkLoad(e *command.Effect) bool {
	return (e.Kind == command.EffectPut || p.b.Sparse && (e.Kind == command.EffectDelete || e.Revision == 0)) &&
		slices.ContainsFunc(p.b.BulkLoadSpans, func(s command.Span) bool { return s.Has(e.ID) })
}

// bulkLoadCheck validates the effects of one command of a bulk load.
type bulkLoadCheck struct {
	x         *applyContext
	sparse    bool
	revision  object.Revision     // of the staged rows
	table     *schema.Table       // of the previous effect
	markers   schema.MarkerSource // for table
	rejection *command.Rejection  // lists the ids that the partition does not own
}

// check reports whether the object of e has changed since the transaction read it, and stores the effect to stage in
// staged. A check for absence is staged as a deletion, which locks the id and changes nothing.
func (c *bulkLoadCheck) check(e *command.Effect, staged *stored.Effect) (changed bool, err error) {
	x, live := c.x, c.x.m.live
	if c.table == nil || c.table.Desc.ID != e.ID.Table() {
		if c.table, c.markers = live.Tables.Get(e.ID.Table()), x; !c.table.Desc.Grouped() && x.tableHasNoMarkers(e.ID) {
			c.markers = markerlessSource{x}
		}
	}
	old, found, err := x.peek(e.ID)
	if err != nil {
		return false, err
	}
	staged.Present = e.Kind == command.EffectPut
	staged.Record = objects.Record{Version: old.Version, Revision: c.revision, Row: e.Row}
	if found {
		staged.Vacant = !staged.Present && old.Version > 0 && !c.table.Desc.Grouped() && !live.IsHome(c.table, e.ID)
		return !c.sparse || e.Revision != old.Revision && e.Revision != object.AnyRevision, nil
	}
	ownership, where, version, err := live.ResolveOwnership(c.table, c.markers, &e.Target, true)
	if err == nil && c.sparse {
		ownership, err = c.table.ConfirmOwnership(ownership, c.markers, &e.Target)
	}
	if err == nil && staged.Present {
		staged.Record.Version = version
		staged.Unmark, err = c.table.IsVacant(c.markers, e.ID)
	}
	c.rejection = schema.AddToRejection(c.rejection, ownership, e.ID, where)
	return c.sparse && ownership == schema.Owned && e.Revision != 0 && e.Revision != object.AnyRevision, err
}

// markerlessSource wraps an apply context to skip marker lookups for a table that is known to have no markers.
type markerlessSource struct{ *applyContext }

// Marker implements schema.MarkerSource.
func (markerlessSource) Marker(object.ID) (stored.Marker, bool, error) {
	return stored.Marker{}, false, nil
}
