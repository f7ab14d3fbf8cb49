package state

import (
	"slices"

	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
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
		vote.InPlace = len(p.x.m.live.Tables.Get(l.Start.Table()).Indexes) == 0 // otherwise larger batches would take too long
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

// checkBulkLoadObjects looks up the objects of a bulk load and returns the effects to stage. The vote is nil if the
// partition owns all the ids and the objects have the expected revisions.
func (p *prepareExecution) checkBulkLoadObjects() ([]stored.Effect, *command.Vote, error) {
	x, part := p.x, &p.b.Part
	if len(part.Ranges)+len(part.Writes) > 0 {
		return nil, malformedPrepare("bulk load contains ranges or writes"), nil
	}
	if p.b.Bulk.Sparse {
		if vote, err := p.checkCopies(); vote != nil || err != nil {
			return nil, vote, err
		}
	}
	effects := make([]stored.Effect, len(part.Effects))
	c := bulkLoadCheck{x: x, sparse: p.b.Bulk.Sparse, revision: p.stagedRevision()}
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
		effects[i].Order = e.Order
	}
	if c.rejection != nil {
		return nil, &command.Vote{Rejection: c.rejection}, nil
	}
	return effects, nil, nil
}

func (p *prepareExecution) allowsInBulkLoad(e *command.Effect) bool {
	return (e.Kind == command.EffectPut || p.b.Bulk.Sparse && (e.Kind == command.EffectDelete || e.Revision == 0)) &&
		slices.ContainsFunc(p.b.Bulk.Spans, func(s command.Span) bool { return s.Has(e.ID) })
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
