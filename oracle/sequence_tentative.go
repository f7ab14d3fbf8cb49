package oracle

import (
	"context"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/object"
)

// Tentative allocates sequence values for work that may be discarded before anybody has seen it. It is not safe for concurrent use.
type Tentative struct {
	*Cache
	draws map[*sequenceBlock]draw
}

// draw is a run of consecutive values, with the state of their block after the last one.
type draw struct {
	values catalog.SequenceBlock
	takes  uint64
	state  object.OID // see catalog.Sequence.State
	epoch  uint64
}

// BeginTentative returns a Tentative that has no values yet.
func (c *Cache) BeginTentative() *Tentative {
	return &Tentative{Cache: c, draws: make(map[*sequenceBlock]draw)}
}

// AllocateSequence is like Cache.AllocateSequence.
func (t *Tentative) AllocateSequence(ctx context.Context, id object.OID, count int) (catalog.SequenceBlock, error) {
	return t.allocate(ctx, id, int64(count), false, t)
}

// AllocateOrdered is like Cache.AllocateOrdered.
func (t *Tentative) AllocateOrdered(ctx context.Context, id object.OID, count int) (catalog.SequenceBlock, error) {
	return t.allocate(ctx, id, int64(count), true, t)
}

// isCurrent reports whether the locked block has served no other caller since the draw, and the sequence has not been reset. In a cycle,
// equal values would not be the same ones.
func (d draw) isCurrent(b *sequenceBlock, laterTakes uint64) bool {
	return d.takes+laterTakes == b.takes && d.state == b.definition.State && d.epoch == b.state.Epoch && !b.definition.Cycle
}

// note records the values that were just taken from a locked block. t may be nil.
func (t *Tentative) note(b *sequenceBlock, values catalog.SequenceBlock) {
	if t == nil {
		return
	}
	d := t.draws[b]
	if !d.isCurrent(b, 1) || !d.values.Extend(values) {
		d.values = values
	}
	t.draws[b] = draw{values: d.values, takes: b.takes, state: b.definition.State, epoch: b.state.Epoch}
}

// Return offers the values to the oracle. They become a gap if anybody has received later ones.
func (t *Tentative) Return(ctx context.Context) {
	for b, d := range t.draws {
		if b.lock(ctx) != nil {
			break
		}
		// The command returns everything up to the position, so the values and the block's rest must reach it without a hole.
		whole := d.values
		if d.isCurrent(b, 0) && (b.N == 0 || whole.Extend(b.SequenceBlock)) && whole.First+(whole.N-1)*whole.Step == b.state.Last {
			b.SequenceBlock = whole
			t.returnValues(ctx, b)
		}
		b.unlock()
	}
	clear(t.draws)
}
