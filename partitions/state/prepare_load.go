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

// load executes a Prepare with Loaded, all or none. Its objects are new, and ranges are locked for them: they need neither cells nor locks.
func (p *preparing) load() (*command.Vote, error) {
	for _, step := range [...]func() (*command.Vote, error){p.admit, p.schema, p.lock} {
		if vote, err := step(); vote != nil || err != nil {
			return vote, err
		}
	}
	loaded, vote, err := p.created()
	if vote != nil || err != nil {
		return vote, err
	}
	p.on.reset(p.x, p.t)
	if vote, err = p.stage(); err != nil || !vote.Yes() {
		return vote, err
	}
	t := p.x.m.transactions.byID[p.b.Transaction]
	if l := p.inPlace(t); l != nil {
		p.x.writeLoaded(t, l, p.b.Part.Effects, loaded)
		vote.InPlace = true
	} else {
		for i, o := range loaded {
			e := &p.b.Part.Effects[i]
			p.x.stage(t, e.ID, stored.Effect{Present: true, Unmark: o.vacant, Record: p.x.loadedRecord(e, o)}, false)
		}
	}
	p.x.store(t)
	return vote, nil
}

// The record of a transaction is written with each command: it has no more loads, and none with longer bounds.
const (
	maxLoads     = 64
	maxLoadBytes = 512
)

// inPlace returns the load to which the command's objects are written in place; nil: they are to be staged. It begins one where
// the partition has nothing of their table, and an abort can take them back by deleting a range: nothing is derived from them.
func (p *preparing) inPlace(t *transaction) *stored.Load {
	x, list := p.x, p.b.Part.Effects
	if len(list) == 0 {
		return nil
	}
	id := list[0].ID
	span := p.b.Loaded[slices.IndexFunc(p.b.Loaded, func(s command.Span) bool { return s.Has(id) })]
	if slices.ContainsFunc(list, func(e command.Effect) bool { return !span.Has(e.ID) }) {
		return nil
	}
	if i := slices.IndexFunc(t.Loads, func(l stored.Load) bool { return l.Span == span }); i >= 0 {
		return &t.Loads[i]
	}
	table, all := x.m.live.Tables[id.Table()], command.TableSpan(id.Table())
	if x.m.sizes.of[id.Table()] != (stored.Size{}) || table.Desc.Grouped() || len(table.Indexes)+len(table.Unbuilt) > 0 ||
		span.Start < all.Start || span.End > all.End || len(t.Loads) == maxLoads || len(span.Start)+len(span.End) > maxLoadBytes {
		return nil
	}
	x.m.transactions.mu.Lock()
	t.Loads = append(t.Loads, stored.Load{Span: span})
	x.m.transactions.mu.Unlock()
	x.hiddenChanged()
	return &t.Loads[len(t.Loads)-1]
}

// writeLoaded writes new objects of a load in their places. Their table has neither groups nor local indexes.
//
// A crash may leave objects of entries that are then applied again (storage.Ingestion). They are hidden, and are written once more.
func (x *entry) writeLoaded(t *transaction, l *stored.Load, list []command.Effect, loaded []loadedObject) {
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
		id, r := list[i].ID, x.loadedRecord(&list[i], loaded[i])
		size.Bytes += r.Size(id)
		x.key, x.value = objects.AppendKey(x.key[:0], id), objects.AppendHead(x.value[:0], r)
		x.batch.Ingest(in, x.key, x.value, r.Row)
		if len(r.Row) >= indexes.HeadedRow {
			x.writeHead(x.m.live.Tables[id.Table()], id, r, nil)
		}
	}
	x.m.transactions.mu.Lock()
	l.Size = l.Size.Plus(size)
	x.m.transactions.mu.Unlock()
	x.resize(l.Start.Table(), size)
}

// showLoads makes what a transaction has written in place the partition's. The caller stores the transaction.
func (x *entry) showLoads(t *transaction) {
	if len(t.Loads) == 0 {
		return
	}
	for _, l := range t.Loads {
		x.touchTable(l.Start.Table())
	}
	x.endLoads(t)
	x.m.Cache.Unseen()
}

// dropLoads removes what a transaction has written in place. The caller stores or drops the transaction.
func (x *entry) dropLoads(t *transaction) {
	if len(t.Loads) == 0 {
		return
	}
	for _, l := range t.Loads {
		for _, prefix := range []byte{objects.Prefix, stored.PrefixHeads} {
			x.batch.DeleteRange(stored.AppendObjectKey(nil, prefix, l.Start), stored.AppendObjectKey(nil, prefix, l.End))
		}
		x.resize(l.Start.Table(), stored.Size{}.Minus(l.Size))
	}
	x.endLoads(t)
	x.m.Cache.Pause() // a reader who did not know yet what was hidden may have put some in
}

func (x *entry) endLoads(t *transaction) {
	x.m.transactions.mu.Lock()
	t.Loads, t.ingestions = nil, nil
	x.m.transactions.mu.Unlock()
	x.hiddenChanged()
}

// inPlace reports whether the objects of a command will be written in place, as those before them were.
func (l *transactions) inPlace(b *command.Prepare) bool {
	if len(b.Loaded) == 0 || len(b.Part.Effects) == 0 {
		return false
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	t := l.byID[b.Transaction]
	return t != nil && slices.ContainsFunc(t.Loads, func(load stored.Load) bool {
		return load.Has(b.Part.Effects[0].ID) && load.Has(b.Part.Effects[len(b.Part.Effects)-1].ID)
	})
}

// loadedObject is what the partition knows of an object of a load.
type loadedObject struct {
	version object.LocationVersion
	vacant  bool // its id is remembered as that
}

func (x *entry) loadedRecord(e *command.Effect, o loadedObject) objects.Record {
	return objects.Record{Version: o.version, Revision: object.NewRevision(x.m.partition, x.index, true), Row: e.Row}
}

// created looks the objects of a load up. The vote is nil where all are the partition's, and none exists.
func (p *preparing) created() ([]loadedObject, *command.Vote, error) {
	x, part := p.x, &p.b.Part
	if len(part.Ranges)+len(part.Writes) > 0 {
		return nil, malformedPrepare("a load does more than create"), nil
	}
	loaded := make([]loadedObject, len(part.Effects))
	var t *schema.Table
	var markers schema.Source
	var refusal *command.Refusal
	for i := range part.Effects {
		e := &part.Effects[i]
		if e.Kind != command.EffectPut || !slices.ContainsFunc(p.b.Loaded, func(s command.Span) bool { return s.Has(e.ID) }) {
			return nil, malformedPrepare("effect of a load"), nil
		}
		if len(e.Row) > command.MaxRowBytes {
			return nil, &command.Vote{Err: command.RowTooBig(len(e.Row))}, nil
		}
		if exists, err := x.exists(e.ID); exists || err != nil {
			return nil, &command.Vote{Conflict: &command.Conflict{ID: e.ID, Table: e.ID.Table()}}, err
		}
		if t == nil || t.Desc.ID != e.ID.Table() {
			if t, markers = x.m.live.Tables[e.ID.Table()], x; !t.Desc.Grouped() && x.unmarked(e.ID) {
				markers = withoutMarkers{x}
			}
		}
		standing, where, version, err := x.m.live.Stand(t, markers, &e.Target, true)
		if err != nil {
			return nil, nil, err
		}
		refusal = schema.Refuse(refusal, standing, e.ID, where)
		vacant, err := t.Vacant(markers, e.ID)
		if err != nil {
			return nil, nil, err
		}
		loaded[i] = loadedObject{version, vacant}
	}
	if refusal != nil {
		return nil, &command.Vote{Refusal: refusal}, nil
	}
	return loaded, nil, nil
}

// withoutMarkers is an entry, for the ids of a table that is known to have no markers.
type withoutMarkers struct{ *entry }

// Marker is of schema.Source.
func (withoutMarkers) Marker(object.ID) (stored.Marker, bool, error) {
	return stored.Marker{}, false, nil
}

// exists reports whether an object is there. It makes no cell for it.
func (x *entry) exists(id object.ID) (bool, error) {
	if x.m.hidden.Has(id) || x.m.sizes.of[id.Table()].Objects == 0 {
		return false, nil
	}
	if c := x.objects[id]; c != nil {
		return c.Present, nil
	}
	_, found, err := x.read(id)
	return found, err
}
