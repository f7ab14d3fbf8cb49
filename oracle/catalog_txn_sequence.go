package oracle

import (
	"context"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/oracle/state"
)

// A sequence that a catalog transaction has created or restarted is private: no other transaction takes values from
// it. The transaction tracks its position locally, keyed by catalog.Sequence.State.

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
