package oracle

import (
	"context"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/object"
)

// A sequence that a catalog transaction has created or restarted is private: no other transaction takes values from
// it. The transaction tracks its position locally, keyed by catalog.Sequence.State.

// ownSequence returns the definition of a sequence if it is private to the transaction, and nil otherwise.
func (d *Draft) ownSequence(id object.OID) *catalog.Definition {
	seq := d.Catalog().Definitions[id]
	if seq == nil || seq.Sequence == nil {
		return nil
	}
	if public := d.public.Definitions[id]; public != nil && public.Sequence.State == seq.Sequence.State {
		return nil
	}
	return seq
}

func (d *Draft) standing(seq *catalog.Definition) catalog.Position {
	if p, given := d.sequences[seq.Sequence.State]; given {
		return p
	}
	return seq.Sequence.Begin()
}

func (d *Draft) setSequence(state object.OID, p catalog.Position) {
	if d.sequences == nil {
		d.sequences = make(map[object.OID]catalog.Position)
	}
	d.sequences[state] = p
}

// AllocateSequence is like Cache.AllocateSequence, but also handles the transaction's private sequences.
func (d *Draft) AllocateSequence(ctx context.Context, id object.OID, count int) (catalog.Block, error) {
	seq := d.ownSequence(id)
	if seq == nil {
		return d.c.AllocateSequence(ctx, id, count)
	}
	first, n, next := seq.Sequence.Take(d.standing(seq), int64(count))
	if n == 0 {
		return catalog.Block{}, seq.Exhausted()
	}
	d.setSequence(seq.Sequence.State, next)
	return catalog.Block{First: first, N: n, Step: seq.Sequence.Increment}, nil
}

// SequencePosition is like Cache.SequencePosition, but also handles the transaction's private sequences.
func (d *Draft) SequencePosition(ctx context.Context, id object.OID) (catalog.Position, error) {
	if seq := d.ownSequence(id); seq != nil {
		return d.standing(seq), nil
	}
	return d.c.SequencePosition(ctx, id)
}

// RestartSequence is like Cache.RestartSequence, but also handles the transaction's private sequences.
func (d *Draft) RestartSequence(ctx context.Context, id object.OID, to catalog.Position) error {
	seq := d.ownSequence(id)
	if seq == nil {
		return d.c.RestartSequence(ctx, id, to)
	}
	d.setSequence(seq.Sequence.State, to)
	return nil
}

// prepareSequences adds the positions of the private sequences to p, so that they are published with the
// transaction.
func (d *Draft) prepareSequences(p *preparation) {
	for _, seq := range p.Delta.Definitions {
		if seq.Sequence == nil {
			continue
		}
		if at, given := d.sequences[seq.Sequence.State]; given {
			p.Sequences = append(p.Sequences, sequenceStart{seq.Sequence.State, at})
		}
	}
}
