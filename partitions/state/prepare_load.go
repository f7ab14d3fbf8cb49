package state

import (
	"slices"

	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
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
	effects, vote, err := p.created()
	if vote != nil || err != nil {
		return vote, err
	}
	p.on.reset(p.x, p.t)
	if vote, err = p.stage(); err != nil || !vote.Yes() {
		return vote, err
	}
	t := p.x.m.transactions.byID[p.b.Transaction]
	for i := range effects {
		p.x.stage(t, p.b.Part.Effects[i].ID, effects[i], false)
	}
	p.x.store(t)
	return vote, nil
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
