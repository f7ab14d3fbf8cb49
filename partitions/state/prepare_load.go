package state

import (
	"slices"

	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/partitions/state/objects"
	"github.com/ssmr/ssmr/partitions/state/schema"
	"github.com/ssmr/ssmr/partitions/state/stored"
	"github.com/ssmr/ssmr/partitions/state/writes"
)

// load executes a Prepare with Loaded, all or none. Its objects are new, and ranges are locked for them: they need neither cells nor locks.
func (p *preparing) load() (*command.Vote, error) {
	for _, step := range [...]func() (*command.Vote, error){p.admit, p.schema, p.lock} {
		if vote, err := step(); vote != nil || err != nil {
			return vote, err
		}
	}
	effects, vote, err := p.created()
	if vote != nil || err != nil {
		return vote, err
	}
	p.on.reset(p.x, p.t)
	if vote, err = p.stage(); err != nil || !vote.Yes() {
		return vote, err
	}
	t := p.x.m.transactions.byID[p.b.Transaction]
	if l := p.inPlace(t); l != nil {
		p.x.writeLoaded(l, p.b.Part.Effects, effects)
	} else {
		for i := range effects {
			p.x.stage(t, p.b.Part.Effects[i].ID, effects[i], false)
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
	t.Loads = append(t.Loads, stored.Load{Span: span})
	x.hiddenChanged()
	return &t.Loads[len(t.Loads)-1]
}

// writeLoaded writes new objects of a load in their places.
func (x *entry) writeLoaded(l *stored.Load, list []command.Effect, effects []stored.Effect) {
	size := stored.Size{Objects: int64(len(list))}
	for i := range list {
		size.Bytes += effects[i].Record.Size(list[i].ID)
		x.writeObject(&writes.Cell{ID: list[i].ID, Present: true, Record: effects[i].Record})
	}
	l.Size = l.Size.Plus(size)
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
	t.Loads = nil
	x.hiddenChanged()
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
	t.Loads = nil
	x.hiddenChanged()
	x.m.Cache.Pause() // a reader who did not know yet what was hidden may have put some in
}

// created computes what is staged for the objects of a load. The vote is nil where all are the partition's, and none exists.
func (p *preparing) created() ([]stored.Effect, *command.Vote, error) {
	x, part := p.x, &p.b.Part
	if len(part.Ranges)+len(part.Writes) > 0 {
		return nil, malformedPrepare("a load does more than create"), nil
	}
	effects := make([]stored.Effect, len(part.Effects))
	revision := object.NewRevision(x.m.partition, x.index, true)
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
		t := x.m.live.Tables[e.ID.Table()]
		standing, where, version, err := x.m.live.Stand(t, x, &e.Target, true)
		if err != nil {
			return nil, nil, err
		}
		refusal = schema.Refuse(refusal, standing, e.ID, where)
		vacant, err := t.Vacant(x, e.ID)
		if err != nil {
			return nil, nil, err
		}
		effects[i] = stored.Effect{
			Present: true, Unmark: vacant,
			Record: objects.Record{Version: version, Revision: revision, Row: e.Row},
		}
	}
	if refusal != nil {
		return nil, &command.Vote{Refusal: refusal}, nil
	}
	return effects, nil, nil
}

// exists reports whether an object is there. It makes no cell for it.
func (x *entry) exists(id object.ID) (bool, error) {
	if x.m.sizes.of[id.Table()].Objects == 0 || x.m.hidden.Has(id) {
		return false, nil
	}
	if c := x.objects[id]; c != nil {
		return c.Present, nil
	}
	_, found, err := x.read(id)
	return found, err
}
