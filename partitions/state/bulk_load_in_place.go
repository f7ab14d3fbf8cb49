package state

import (
	"cmp"
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/storage"
	"github.com/ssmr/ssmr/partitions/state/indexes"
	"github.com/ssmr/ssmr/partitions/state/locks"
	"github.com/ssmr/ssmr/partitions/state/objects"
	"github.com/ssmr/ssmr/partitions/state/schema"
	"github.com/ssmr/ssmr/partitions/state/stored"
)

// Limits on the number of in-place bulk loads in a transaction and on the size of their span keys. They keep the
// transaction record small, because every command rewrites it.
const (
	maxBulkLoads         = 64
	maxBulkLoadSpanBytes = 512
)

// inPlaceBulkLoad returns the record of the bulk load whose objects the command writes in place, directly under
// their final keys. It returns nil if the objects must be staged instead.
//
// Unless its range is reserved, an in-place bulk load starts only if the table is empty in this partition.
func (p *prepareExecution) inPlaceBulkLoad(t *transaction) *stored.BulkLoad {
	x, list := p.x, p.b.Part.Effects
	if len(list) == 0 {
		return nil
	}
	id := list[0].ID
	span := p.b.Bulk.Spans[slices.IndexFunc(p.b.Bulk.Spans, func(s command.Span) bool { return s.Has(id) })]
	if slices.ContainsFunc(list, func(e command.Effect) bool { return !span.Has(e.ID) }) {
		return nil
	}
	if i := slices.IndexFunc(t.BulkLoads, func(l stored.BulkLoad) bool { return l.Span == span }); i >= 0 {
		return &t.BulkLoads[i]
	}
	table := x.m.live.Tables.Get(id.Table())
	needsIndexes := len(table.Indexes)+len(table.Unbuilt) > 0 && !p.b.Bulk.DefersIndexes
	if needsIndexes || !x.fillsWithoutReservation(table) || !x.mayHide(t, table, span) {
		return nil
	}
	if p.b.Bulk.Sparse {
		if x.othersHaveLocks(t, span) {
			return nil
		}
		x.acquire(t, wholeSpanLock(span))
	}
	x.resetIndexes(table)
	return x.beginInPlace(t, stored.BulkLoad{Span: span})
}

// fillsWithoutReservation reports whether a bulk load needs neither a proof that its range is empty nor records in the change log.
func (x *applyContext) fillsWithoutReservation(table *schema.Table) bool {
	return x.m.sizes.byTable[table.Desc.ID] == (stored.Size{}) && !x.m.changeLog.Capturing()
}

// mayHide checks the conditions that all in-place bulk loads share. Their writes change no markers, which placement groups
// would need, and a slot split would not notice them. Messages are never stored.
func (x *applyContext) mayHide(t *transaction, table *schema.Table, span command.Span) bool {
	if table.Desc.ID == catalog.MessageTableID {
		return false
	}
	all := command.TableSpan(table.Desc.ID)
	usesMarkers := table.Desc.Grouped() || !x.tableHasNoMarkers(all.Start)
	splits := x.m.split != nil && table.Desc.Placement.Static
	fitsRecord := len(t.BulkLoads) < maxBulkLoads && len(span.Start)+len(span.End) <= maxBulkLoadSpanBytes
	return !usesMarkers && !splits && fitsRecord && all.Start <= span.Start && span.End <= all.End
}

func wholeSpanLock(span command.Span) *locks.LockSet {
	return &locks.LockSet{Ranges: []locks.Range{{Span: span, Mode: command.LockBulkLoad}}}
}

// othersHaveLocks reports whether a transaction other than t has any lock in a span.
func (x *applyContext) othersHaveLocks(t *transaction, span command.Span) bool {
	_, blocked := x.m.locks.FindBlocker(wholeSpanLock(span), &command.Prepare{Transaction: t.ID})
	return blocked
}

// beginInPlace adds a bulk load to t and hides its range. The caller must save the transaction record.
func (x *applyContext) beginInPlace(t *transaction, l stored.BulkLoad) *stored.BulkLoad {
	x.m.transactions.mu.Lock()
	t.BulkLoads = append(t.BulkLoads, l)
	x.m.transactions.mu.Unlock()
	x.rebuildHiddenSpans()
	return &t.BulkLoads[len(t.BulkLoads)-1]
}

// writeBulkLoadInPlace writes the new objects of a bulk load under their final keys, with their local index entries.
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
	table := x.m.live.Tables.Get(l.Start.Table())
	var size stored.Size
	for i := range list {
		if !effects[i].Present {
			continue
		}
		id, r := list[i].ID, effects[i].Record
		r.Revision = cmp.Or(l.Revision, r.Revision)
		size.Objects++
		size.Bytes += r.Size(id)
		x.key, x.value = objects.AppendKey(x.key[:0], id), objects.AppendRecordHeader(x.value[:0], r)
		x.batch.Ingest(in, x.key, x.value, r.Row)
		var entries []byte
		if len(table.Indexes) > 0 {
			entries = x.indexWriter.EntriesOf(table, r.Row)
			x.indexWriter.Replace(x.batch, table, id, nil, entries)
		}
		if len(r.Row) >= indexes.MinSummarizedRowBytes {
			x.writeRowSummary(table, id, r, entries)
		}
	}
	x.m.transactions.mu.Lock()
	l.Size = l.Size.Plus(size)
	t.weight = max(t.weight, costMultiplier(table, list[0].ID))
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
	x.rebuildHiddenSpans()
	x.m.Cache.NoteUntrackedWrites()
	if x.m.changeLog.Capturing() && slices.ContainsFunc(t.BulkLoads, isUnrecordable) { // it began during the bulk load
		x.discardChanges()
	}
	x.removeBulkLoads(t, isUnrecordable)
}

func isUnrecordable(l stored.BulkLoad) bool { return l.Revision == 0 }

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
	x.removeBulkLoads(t, func(stored.BulkLoad) bool { return true })
	x.rebuildHiddenSpans()
	x.m.Cache.Pause() // a reader that did not yet know the hidden spans may have cached some rows
}

// removeBulkLoads removes bulk loads from the record of a decided transaction.
func (x *applyContext) removeBulkLoads(t *transaction, ended func(stored.BulkLoad) bool) {
	x.m.transactions.mu.Lock()
	defer x.m.transactions.mu.Unlock()
	t.BulkLoads = slices.DeleteFunc(t.BulkLoads, ended)
	t.ingestions = nil
}

// writesInPlace reports whether the command continues a bulk load that is being written in place.
func (l *transactionTable) writesInPlace(b *command.Prepare) bool {
	list := b.Part.Effects
	return len(b.Bulk.Spans) > 0 && len(list) > 0 && l.hidesInPlace(b.Transaction, list[0].ID, list[len(list)-1].ID)
}

// hidesInPlace reports whether a transaction hides both ids.
func (l *transactionTable) hidesInPlace(by object.TransactionID, first, last object.ID) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.hides(by, first) && l.hides(by, last)
}

// hides implements locks.Table.Hides. The caller holds mu, or is the apply goroutine.
func (l *transactionTable) hides(by object.TransactionID, id object.ID) bool {
	t := l.byID[by]
	return t != nil && slices.ContainsFunc(t.HiddenLoads(), func(load stored.BulkLoad) bool { return load.Has(id) })
}

// loadsInPlace reports whether a table has uncommitted rows under their final keys. Its indexes cannot be built then,
// because replicas may differ in those rows after a crash.
func (l *transactionTable) loadsInPlace(table object.TableID) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, t := range l.byID {
		if slices.ContainsFunc(t.HiddenLoads(), func(load stored.BulkLoad) bool { return load.Start.Table() == table }) {
			return true
		}
	}
	return false
}
