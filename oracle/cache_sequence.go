package oracle

import (
	"context"
	"encoding/binary"
	"math/rand/v2"
	"sync"
	"time"

	"github.com/ssmr/ssmr/internal/backoff"
	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/pgerror"
	"github.com/ssmr/ssmr/oracle/state"
)

const (
	initialBlockSize = 32   // values in the first block that a node reserves
	maxBlockSize     = 4096 // maximum number of values that a node prefetches
	// maxSequences limits the number of sequences for which a node caches blocks.
	maxSequences = 4096
	// sequenceLease is how long a node serves values from a block before it checks whether the sequence was reset.
	// A node that sets or restarts a sequence waits this long if other nodes hold blocks of it.
	sequenceLease = time.Second
)

// sequenceCache holds the blocks of sequence values that this node has reserved.
type sequenceCache struct {
	holder uint64 // identifies this cache to the oracle

	mu     sync.Mutex
	blocks map[object.OID]*sequenceBlock // guarded by mu
}

// newHolderID returns a random id that distinguishes this cache from all others.
func newHolderID() uint64 { return 1 + rand.Uint64N(state.ManyHolders-1) }

// sequenceBlock holds the unused reserved values of one sequence. Its lock is held while the next block is fetched,
// so that concurrent callers share one call.
type sequenceBlock struct {
	lock chan struct{} // holds one token while unlocked
	catalog.SequenceBlock
	definition  catalog.Sequence // the sequence definition that produced the values
	size        int64
	epoch       uint64
	leaseExpiry time.Time // when the block must be revalidated with the oracle
}

func (s *sequenceCache) block(id object.OID) *sequenceBlock {
	s.mu.Lock()
	defer s.mu.Unlock()
	b := s.blocks[id]
	if b == nil {
		if s.blocks == nil || len(s.blocks) >= maxSequences {
			s.blocks = make(map[object.OID]*sequenceBlock) // the unused values become gaps
		}
		b = &sequenceBlock{lock: make(chan struct{}, 1), size: initialBlockSize}
		b.lock <- struct{}{}
		s.blocks[id] = b
	}
	return b
}

// withBlock is like withSequence, but also passes the sequence's locked block to fn.
func (c *Cache) withBlock(ctx context.Context, id object.OID, fn func(*catalog.Definition, *sequenceBlock) (stale bool, err error)) error {
	b := c.sequences.block(id)
	select {
	case <-b.lock:
	case <-ctx.Done():
		return ctx.Err()
	}
	defer func() { b.lock <- struct{}{} }()
	return c.withSequence(ctx, id, func(d *catalog.Definition) (bool, error) {
		if !b.definition.SameValues(d.Sequence) {
			b.SequenceBlock, b.definition = catalog.SequenceBlock{}, *d.Sequence
		}
		return fn(d, b)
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

// AllocateSequence reserves up to count values of a sequence exclusively for the caller. Unused values become gaps.
// The node prefetches blocks of values, which grow with demand. The error is 2200H if the sequence is exhausted.
func (c *Cache) AllocateSequence(ctx context.Context, id object.OID, count int) (values catalog.SequenceBlock, err error) {
	if err := checkValueCount(count); err != nil {
		return values, err
	}
	err = c.withBlock(ctx, id, func(d *catalog.Definition, b *sequenceBlock) (stale bool, err error) {
		if stale, err = c.fillBlock(ctx, d, b, int64(count)); err != nil || stale {
			return stale, err
		}
		values = b.Cut(int64(count))
		return false, nil
	})
	return values, err
}

// AllocateOrdered is like AllocateSequence, but takes the values from the oracle instead of the node's block. They
// follow all values that any node had returned before the call.
func (c *Cache) AllocateOrdered(ctx context.Context, id object.OID, count int) (values catalog.SequenceBlock, err error) {
	if err := checkValueCount(count); err != nil {
		return values, err
	}
	// The block is not locked during the call, so that concurrent callers can share a write to the oracle's log.
	err = c.withSequence(ctx, id, func(d *catalog.Definition) (stale bool, err error) {
		answer, err := c.fetchSequenceBlock(ctx, d, int64(count))
		if err != nil || answer.Stale {
			return true, err
		}
		if answer.N == 0 {
			return false, d.Exhausted()
		}
		values = catalog.SequenceBlock{First: answer.First, N: answer.N, Step: answer.Step}
		return false, nil
	})
	if err != nil {
		return values, err
	}
	// SequencePosition assumes that the values in the node's block follow all those that the node has returned.
	return values, c.withBlock(ctx, id, func(_ *catalog.Definition, b *sequenceBlock) (bool, error) {
		b.SequenceBlock = catalog.SequenceBlock{}
		return false, nil
	})
}

func checkValueCount(count int) error {
	if count <= 0 || count > state.MaxSequenceBlock {
		return pgerror.New(pgerror.ProgramLimitExceeded, "a statement can allocate between 1 and %d sequence values, not %d", state.MaxSequenceBlock, count)
	}
	return nil
}

// fillBlock ensures that b has a valid lease and holds n values, or as many as the sequence has left.
func (c *Cache) fillBlock(ctx context.Context, d *catalog.Definition, b *sequenceBlock, n int64) (stale bool, err error) {
	if b.N >= n && time.Now().Before(b.leaseExpiry) {
		return false, nil
	}
	size := int64(0) // 0 only checks that the block is still valid
	if b.N < n {
		if size = n; d.Sequence.ValueCount() > catalog.SmallSequenceValues {
			size = max(b.size, n)
		}
	}
	asked := time.Now()
	answer, err := c.fetchSequenceBlock(ctx, d, size)
	if err != nil || answer.Stale || answer.N > 0 && answer.Step != d.Sequence.Increment {
		return true, err
	}
	if answer.Epoch != b.epoch {
		b.SequenceBlock = catalog.SequenceBlock{}
	}
	b.epoch, b.leaseExpiry = answer.Epoch, asked.Add(sequenceLease)
	if size == 0 && b.N < n {
		return c.fillBlock(ctx, d, b, n)
	}
	if more := (catalog.SequenceBlock{First: answer.First, N: answer.N, Step: d.Sequence.Increment}); !b.Extend(more) {
		b.SequenceBlock = more // not contiguous: the rest of the old block becomes a gap
	}
	if b.N == 0 {
		return false, d.Exhausted()
	}
	if size > 0 {
		b.size = min(2*b.size, maxBlockSize)
	}
	return false, nil
}

// fetchSequenceBlock reserves count values at the oracle and returns them with the sequence's current position. If
// count is 0, it only reads the position.
func (c *Cache) fetchSequenceBlock(ctx context.Context, d *catalog.Definition, count int64) (state.SequenceAllocation, error) {
	req := binary.AppendUvarint(nil, uint64(d.OID))
	req = binary.AppendUvarint(req, uint64(d.Sequence.State))
	req = binary.AppendUvarint(req, uint64(count))
	answer, err := c.client.call(ctx, methodSequence, binary.AppendUvarint(req, c.sequences.holder))
	if err != nil {
		return state.SequenceAllocation{}, err
	}
	return decodeSequenceAllocation(answer)
}

// SequencePosition returns the current position of a sequence. Values reserved by other nodes count as used.
func (c *Cache) SequencePosition(ctx context.Context, id object.OID) (p catalog.SequencePosition, err error) {
	err = c.withBlock(ctx, id, func(d *catalog.Definition, b *sequenceBlock) (bool, error) {
		answer, err := c.fetchSequenceBlock(ctx, d, 0)
		if p = answer.SequencePosition; b.N > 0 && answer.Epoch == b.epoch && answer.Holder == c.sequences.holder {
			p.Last = b.First - b.Step
		}
		return answer.Stale, err
	})
	return p, err
}

// RestartSequence sets the position of a sequence. After it returns, no node serves a value that was reserved
// earlier.
func (c *Cache) RestartSequence(ctx context.Context, id object.OID, to catalog.SequencePosition) error {
	return c.withBlock(ctx, id, func(d *catalog.Definition, b *sequenceBlock) (bool, error) {
		b.SequenceBlock = catalog.SequenceBlock{}
		restart := catalog.SequenceRestart{Sequence: id, State: d.Sequence.State, To: to}
		reply, err := c.client.schema(ctx, &state.SchemaRequest{Sequence: &restart})
		if e := pgerror.As(err); e != nil && e.Code == pgerror.SerializationFailure {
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
