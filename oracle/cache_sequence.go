package oracle

import (
	"context"
	"encoding/binary"
	"math/rand/v2"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/lib/backoff"
	"github.com/ssmr/ssmr/internal/lib/elapsed"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/oracle/state"
)

// newHolderID returns a random id that distinguishes this cache from all others.
func newHolderID() uint64 { return 1 + rand.Uint64N(state.ManyHolders-1) }

// withBlock is like withSequence, but also locks the sequence's block while fn runs.
func (c *Cache) withBlock(ctx context.Context, b *sequenceBlock, fn func(*catalog.Definition) (stale bool, err error)) error {
	if err := b.lock(ctx); err != nil {
		return err
	}
	defer b.unlock()
	return c.withSequence(ctx, b.id, func(d *catalog.Definition) (bool, error) {
		if !b.definition.SameValues(d.Sequence) {
			c.returnValues(ctx, b)
			b.SequenceBlock, b.definition, b.usage = catalog.SequenceBlock{}, *d.Sequence, blockUsage{}
		}
		return fn(d)
	})
}

// withSequence calls fn with the node's definition of a sequence. If fn reports that the definition is stale,
// withSequence refreshes the catalog and calls fn again.
func (c *Cache) withSequence(ctx context.Context, id object.OID, fn func(*catalog.Definition) (stale bool, err error)) error {
	for range maxPrepares {
		if d := c.Catalog().Definitions.Get(id); d != nil && d.Sequence != nil {
			if stale, err := fn(d); err != nil || !stale {
				return err
			}
		}
		if err := c.Refresh(ctx); err != nil {
			return err
		}
		if d := c.Catalog().Definitions.Get(id); d == nil || d.Sequence == nil {
			return pgerror.New(pgerror.UndefinedTable, "sequence no longer exists")
		}
	}
	return state.ErrDefinitionChanged()
}

// AllocateSequence reserves up to count values of a sequence exclusively for the caller. Those that the caller does not
// use become gaps. The values follow all those that any node had returned a second before the call, or at any time before
// the call if the sequence is ordered. With local_to_group and CACHE, they follow only those of this node.
// The error is 2200H if the sequence is exhausted.
func (c *Cache) AllocateSequence(ctx context.Context, id object.OID, count int) (catalog.SequenceBlock, error) {
	return c.allocate(ctx, id, int64(count), false, nil)
}

// AllocateOrdered is like AllocateSequence, but treats any sequence as ordered.
func (c *Cache) AllocateOrdered(ctx context.Context, id object.OID, count int) (catalog.SequenceBlock, error) {
	return c.allocate(ctx, id, int64(count), true, nil)
}

// allocate takes values from the node's block, provided that it was requested less than a lease before this call began.
// For ordered values the lease is 0, so only callers that were already waiting share a request. t may be nil.
func (c *Cache) allocate(ctx context.Context, id object.OID, count int64, ordered bool, t *Tentative) (values catalog.SequenceBlock, err error) {
	if count <= 0 || count > state.MaxSequenceBlock {
		return values, pgerror.New(pgerror.ProgramLimitExceeded, "a statement can allocate between 1 and %d sequence values, not %d", state.MaxSequenceBlock, count)
	}
	b, began := c.sequences.block(id), c.cfg.Now()
	b.demand.Add(count)
	err = c.withBlock(ctx, b, func(d *catalog.Definition) (stale bool, err error) {
		strict, expiry := ordered || d.Sequence.Ordered, b.asked
		if !strict {
			expiry = b.expiry(d.Sequence)
		}
		if b.N < count || elapsed.Reached(began, expiry) {
			if stale, err = c.fillBlock(ctx, d, b, count, strict); err != nil || stale {
				return stale, err
			}
		}
		if b.isStanding() {
			b.standingUse.Store(began.UnixNano())
			wakeUp(c.sequences.standing)
		}
		values = b.take(count, began)
		t.note(b, values)
		b.demand.Add(-count) // before the next caller gets the lock
		return false, nil
	})
	if err != nil {
		b.demand.Add(-count)
	}
	return values, err
}

// fillBlock gives b at least n values, or as many as the sequence has left. Unless b is a standing block, it becomes the
// sequence's latest block.
func (c *Cache) fillBlock(ctx context.Context, d *catalog.Definition, b *sequenceBlock, n int64, ordered bool) (stale bool, err error) {
	standing, needsCandidates := c.skipping(b)
	standing = standing && !ordered && b.usage.values > 0 // the position is unknown before the first use
	needsCandidates = needsCandidates && b.state.Called
	if !standing {
		c.endStanding(b)
	}
	if b.N >= n && (!needsCandidates || !b.shared) { // a read is enough if no other node has used the sequence since
		asked := c.cfg.Now()
		answer, err := c.fetchSequenceBlock(ctx, d, 0, 0)
		if err != nil || answer.Stale {
			return true, err
		}
		if b.isStanding() && answer.Epoch == b.state.Epoch {
			b.standing.confirmed = asked
			return false, nil
		}
		if b.isLatest(answer.SequenceState) {
			b.asked = asked
			return false, nil
		}
		b.SequenceBlock = catalog.SequenceBlock{}
	}
	demand, asked := b.demand.Load(), c.cfg.Now()
	prefetch, partitions := int64(0), len(c.Catalog().Partitions)
	switch {
	case standing:
		prefetch = b.standing.nextSize(asked, partitions)
	case !ordered:
		prefetch = b.prefetch(asked)
	}
	if needsCandidates {
		prefetch = max(prefetch, min(demand*candidatesPerPartition*int64(partitions), maxPrefetch))
	}
	holder, lease := c.sequences.holder, sequenceLease
	if prefetch == 0 || needsCandidates { // see expiry
		holder, lease = 0, 0
	}
	answer, err := c.fetchSequenceBlock(ctx, d, min(max(demand, n)+prefetch, state.MaxSequenceBlock), holder)
	if err != nil || answer.Stale || answer.N > 0 && answer.Step != d.Sequence.Increment {
		return true, err
	}
	if b.add(answer); b.N == 0 {
		return false, d.Exhausted()
	}
	b.asked, b.lease, b.usage = asked, lease, blockUsage{since: c.cfg.Now()}
	if standing {
		b.standing = standingState{size: prefetch, filled: asked, confirmed: asked}
	} else if b.N > n {
		wakeUp(c.sequences.unused)
	}
	return false, nil
}

// returnValues empties a locked block, and offers its values to the oracle. They become a gap if that fails or if later
// values have been reserved.
func (c *Cache) returnValues(ctx context.Context, b *sequenceBlock) {
	c.endStanding(b)
	unused := b.giveUp()
	d := c.Catalog().Definitions.Get(b.id)
	if unused == nil || d == nil || d.Sequence.State != unused.State {
		return
	}
	_, _ = c.client.call(ctx, methodReturnSequenceValues, state.EncodeCommand(unused))
}

// fetchSequenceBlock reserves count values at the oracle and returns them with the sequence's current position. If
// count is 0, it only reads the position. holder is 0 if the node will not keep values for later calls.
func (c *Cache) fetchSequenceBlock(ctx context.Context, d *catalog.Definition, count int64, holder uint64) (state.SequenceAllocation, error) {
	req := binary.AppendUvarint(nil, uint64(d.OID))
	req = binary.AppendUvarint(req, uint64(d.Sequence.State))
	req = binary.AppendUvarint(req, uint64(count))
	answer, err := c.client.call(ctx, methodSequence, binary.AppendUvarint(req, holder))
	if err != nil {
		return state.SequenceAllocation{}, err
	}
	return decodeSequenceAllocation(answer)
}

// SequencePosition returns the current position of a sequence. Values reserved by other nodes count as used.
func (c *Cache) SequencePosition(ctx context.Context, id object.OID) (p catalog.SequencePosition, err error) {
	b := c.sequences.block(id)
	err = c.withBlock(ctx, b, func(d *catalog.Definition) (bool, error) {
		answer, err := c.fetchSequenceBlock(ctx, d, 0, 0)
		if p = answer.SequencePosition; b.isLatest(answer.SequenceState) {
			p.Last = b.First - b.Step
		}
		return answer.Stale, err
	})
	return p, err
}

// RestartSequence sets the position of a sequence. After it returns, no node serves a value that was reserved
// earlier.
func (c *Cache) RestartSequence(ctx context.Context, id object.OID, to catalog.SequencePosition) error {
	b := c.sequences.block(id)
	return c.withBlock(ctx, b, func(d *catalog.Definition) (bool, error) {
		c.endStanding(b)
		b.SequenceBlock, b.usage = catalog.SequenceBlock{}, blockUsage{}
		restart := catalog.SequenceRestart{Sequence: id, State: d.Sequence.State, To: to}
		reply, err := c.client.schema(ctx, &state.SchemaRequest{Sequence: &restart})
		if pgerror.HasCode(err, pgerror.SerializationFailure) {
			return true, nil
		} else if err != nil {
			return false, err
		}
		return false, c.awaitLeases(ctx, reply.Voided)
	})
}

// awaitLeases waits until other nodes' leases on invalidated sequence blocks have expired. The holder argument
// identifies the cache that reserved the blocks. There is no wait if it is 0 or this node's own cache.
func (c *Cache) awaitLeases(ctx context.Context, holder uint64) error {
	if holder == 0 || holder == c.sequences.holder {
		return nil
	}
	if !backoff.Sleep(ctx, sequenceLease+sequenceLease/10) { // 10% margin for clock drift
		return unknownOutcome(ctx.Err(), true, "schema change")
	}
	return nil
}
