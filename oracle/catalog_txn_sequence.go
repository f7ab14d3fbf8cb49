package oracle

import (
	"context"
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/oracle/state"
)

// A sequence that a catalog transaction has created, restarted or given other values is private: no other transaction takes
// values from it. The transaction tracks its position locally, keyed by catalog.Sequence.State.

// ownSequence returns the definition of a sequence if it is private to the transaction, and nil otherwise.
func (d *CatalogTxn) ownSequence(id object.OID) *catalog.Definition {
	seq := d.Catalog().Definitions.Get(id)
	if seq == nil || seq.Sequence == nil {
		return nil
	}
	if public := d.published.Definitions.Get(id); public != nil && public.Sequence.State == seq.Sequence.State {
		return nil
	}
	return seq
}

func (d *CatalogTxn) privatePosition(seq *catalog.Definition) catalog.SequencePosition {
	if p, given := d.sequences[seq.Sequence.State]; given {
		return p
	}
	return seq.Sequence.StartPosition()
}

func (d *CatalogTxn) setSequence(state object.OID, p catalog.SequencePosition) {
	if d.sequences == nil {
		d.sequences = make(map[object.OID]catalog.SequencePosition)
	}
	d.sequences[state] = p
}

// AllocateSequence is like Cache.AllocateSequence, but also handles the transaction's private sequences.
func (d *CatalogTxn) AllocateSequence(ctx context.Context, id object.OID, count int) (catalog.SequenceBlock, error) {
	seq := d.ownSequence(id)
	if seq == nil {
		return d.c.AllocateSequence(ctx, id, count)
	}
	first, n, next := seq.Sequence.Take(d.privatePosition(seq), int64(count))
	if n == 0 {
		return catalog.SequenceBlock{}, seq.Exhausted()
	}
	d.setSequence(seq.Sequence.State, next)
	return catalog.SequenceBlock{First: first, N: n, Step: seq.Sequence.Increment}, nil
}

// AllocateOrdered is like Cache.AllocateOrdered, but also handles the transaction's private sequences.
func (d *CatalogTxn) AllocateOrdered(ctx context.Context, id object.OID, count int) (catalog.SequenceBlock, error) {
	if d.ownSequence(id) == nil {
		return d.c.AllocateOrdered(ctx, id, count)
	}
	return d.AllocateSequence(ctx, id, count)
}

// SequencePosition is like Cache.SequencePosition, but also handles the transaction's private sequences.
func (d *CatalogTxn) SequencePosition(ctx context.Context, id object.OID) (catalog.SequencePosition, error) {
	if seq := d.ownSequence(id); seq != nil {
		return d.privatePosition(seq), nil
	}
	return d.c.SequencePosition(ctx, id)
}

// RestartSequence is like Cache.RestartSequence, but also handles the transaction's private sequences.
func (d *CatalogTxn) RestartSequence(ctx context.Context, id object.OID, to catalog.SequencePosition) error {
	seq := d.ownSequence(id)
	if seq == nil {
		return d.c.RestartSequence(ctx, id, to)
	}
	d.setSequence(seq.Sequence.State, to)
	return nil
}

// continuedSequence is a sequence that keeps its position under a new catalog.Sequence.State. As in PostgreSQL, the
// transaction then takes values with the new parameters, and a rollback restores the position together with the old ones.
type continuedSequence struct {
	id        object.OID
	at        catalog.SequencePosition
	published bool // at was read from the oracle
}

// detachSequences requests a new state for those sequences in set whose values change, and returns their positions. The
// caller has locked them.
func (d *CatalogTxn) detachSequences(ctx context.Context, set []catalog.Definition) (list []continuedSequence, _ error) {
	for i, next := range set {
		old := d.Catalog().Definitions.Get(next.OID)
		if next.Sequence == nil || old == nil || old.Sequence.State != next.Sequence.State || old.Sequence.SameValues(next.Sequence) {
			continue
		}
		at, err := d.SequencePosition(ctx, next.OID)
		if err != nil {
			return nil, err
		}
		list = append(list, continuedSequence{id: next.OID, at: at, published: d.ownSequence(next.OID) == nil})
		detached := *next.Sequence
		detached.State = 0
		set[i].Sequence = &detached
	}
	return list, nil
}

// continueSequences sets the positions of the result of detachSequences, after the change has been applied.
func (d *CatalogTxn) continueSequences(list []continuedSequence) {
	for _, c := range list {
		if seq := d.ownSequence(c.id); seq != nil {
			d.setSequence(seq.Sequence.State, c.at)
		}
		if c.published { // an earlier entry belongs to a change that was undone
			d.continued = append(slices.DeleteFunc(d.continued, func(o continuedSequence) bool { return o.id == c.id }), c)
		}
	}
}

// checkContinuedSequences fails if a sequence has advanced since its position was copied, because the copy would repeat those
// values. A node that cannot be reached does not honor the lock.
func (d *CatalogTxn) checkContinuedSequences(ctx context.Context) error {
	for _, c := range d.continued {
		if d.ownSequence(c.id) == nil {
			continue
		}
		now, err := d.c.SequencePosition(ctx, c.id)
		if err != nil {
			return err
		}
		public := d.published.Definitions.Get(c.id)
		movedOn := now.Last != c.at.Last && public != nil && (now.Last > c.at.Last) == (public.Sequence.Increment > 0)
		if movedOn || now.Called && !c.at.Called {
			return errConcurrentSchemaChange()
		}
	}
	return nil
}

// prepareSequences adds the positions of the private sequences to p, so that they are published with the
// transaction.
func (d *CatalogTxn) prepareSequences(p *state.PreparedChanges) {
	for _, seq := range p.Delta.Definitions {
		if seq.Sequence == nil {
			continue
		}
		if at, given := d.sequences[seq.Sequence.State]; given {
			p.Sequences = append(p.Sequences, state.SequenceStart{State: seq.Sequence.State, At: at})
		}
	}
}
