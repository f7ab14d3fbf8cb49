package oracle

import (
	"context"
	"encoding/binary"
	"math/rand/v2"
	"sync"
	"time"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/pgerror"
)

const (
	firstBlock = 32   // values of the first block that a node takes
	mostBlock  = 4096 // values that a node takes in advance
	// fewValues: of a sequence with no more than so many values a node takes none in advance.
	fewValues = 1 << 16
	// maxSequences bounds the sequences that a node keeps blocks of.
	maxSequences = 4096
	// sequenceLease is how long a node gives out values of a block before it asks whether the
	// sequence has been set meanwhile. Who sets or restarts one that other nodes have blocks of waits as long.
	sequenceLease = time.Second
)

// sequences holds the blocks of sequence values that this node has taken.
type sequences struct {
	holder uint64 // tells this cache from others

	mu     sync.Mutex
	blocks map[object.OID]*block // guarded by mu
}

// newHolder returns a number that no other cache has.
func newHolder() uint64 { return 1 + rand.Uint64N(manyHolders-1) }

// block is what is left of the values of one sequence. Its lock is held while the
// next block is asked for, so that callers share one call.
type block struct {
	lock chan struct{} // holds one token while unlocked
	catalog.Block
	of    catalog.Sequence // the definition that the values are by
	size  int64
	epoch uint64
	until time.Time // of the lease
}

func (s *sequences) block(id object.OID) *block {
	s.mu.Lock()
	defer s.mu.Unlock()
	b := s.blocks[id]
	if b == nil {
		if s.blocks == nil || len(s.blocks) >= maxSequences {
			s.blocks = make(map[object.OID]*block) // what was left of them are gaps
		}
		b = &block{lock: make(chan struct{}, 1), size: firstBlock}
		b.lock <- struct{}{}
		s.blocks[id] = b
	}
	return b
}

// withBlock calls fn with the definition of a sequence as the node knows it, and its locked block. Where
// the oracle knows another definition the node has that shown, and fn is called again.
func (c *Cache) withBlock(ctx context.Context, id object.OID, fn func(*catalog.Definition, *block) (stale bool, err error)) error {
	b := c.sequences.block(id)
	select {
	case <-b.lock:
	case <-ctx.Done():
		return ctx.Err()
	}
	defer func() { b.lock <- struct{}{} }()
	for range maxPrepares {
		if d := c.Catalog().Definitions[id]; d != nil && d.Sequence != nil {
			if !b.of.SameValues(d.Sequence) {
				b.Block, b.of = catalog.Block{}, *d.Sequence
			}
			if stale, err := fn(d, b); err != nil || !stale {
				return err
			}
		}
		if err := c.Refresh(ctx); err != nil {
			return err
		}
		if d := c.Catalog().Definitions[id]; d == nil || d.Sequence == nil {
			return pgerror.New(pgerror.UndefinedTable, "the sequence does not exist any more")
		}
	}
	return errDefinitionChanged()
}

// AllocateSequence reserves values of a sequence that nobody else gets, at most count. Values that
// are not used are gaps. The node takes blocks of values in advance, larger ones the more it needs. 2200H:
// there are no more.
func (c *Cache) AllocateSequence(ctx context.Context, id object.OID, count int) (values catalog.Block, err error) {
	if count <= 0 || count > maxSequenceBlock {
		return values, pgerror.New(pgerror.ProgramLimitExceeded, "a statement takes 1 to %d values of a sequence, not %d", maxSequenceBlock, count)
	}
	err = c.withBlock(ctx, id, func(d *catalog.Definition, b *block) (stale bool, err error) {
		if stale, err = c.fill(ctx, d, b, int64(count)); err != nil || stale {
			return stale, err
		}
		values = b.Cut(int64(count))
		return false, nil
	})
	return values, err
}

// fill sees to it that a block has values, n of them if there are so many.
func (c *Cache) fill(ctx context.Context, d *catalog.Definition, b *block, n int64) (stale bool, err error) {
	if b.N >= n && time.Now().Before(b.until) {
		return false, nil
	}
	size := int64(0) // ask whether the block still stands
	if b.N < n {
		if size = n; d.Sequence.Values() > fewValues {
			size = max(b.size, n)
		}
	}
	asked := time.Now()
	answer, err := c.askSequence(ctx, d, size)
	if err != nil || answer.stale || answer.n > 0 && answer.step != d.Sequence.Increment {
		return true, err
	}
	if answer.epoch != b.epoch {
		b.Block = catalog.Block{}
	}
	b.epoch, b.until = answer.epoch, asked.Add(sequenceLease)
	if size == 0 && b.N < n {
		return c.fill(ctx, d, b, n)
	}
	if more := (catalog.Block{First: answer.first, N: answer.n, Step: d.Sequence.Increment}); !b.Extend(more) {
		b.Block = more // others have taken values between: the rest is a gap
	}
	if b.N == 0 {
		return false, d.Exhausted()
	}
	if size > 0 {
		b.size = min(2*b.size, mostBlock)
	}
	return false, nil
}

// askSequence takes a block of values from the oracle, and hears where the sequence stands; none where count is 0.
func (c *Cache) askSequence(ctx context.Context, d *catalog.Definition, count int64) (taken, error) {
	req := binary.AppendUvarint(nil, uint64(d.OID))
	req = binary.AppendUvarint(req, uint64(d.Sequence.State))
	req = binary.AppendUvarint(req, uint64(count))
	answer, err := c.client.call(ctx, methodSequence, binary.AppendUvarint(req, c.sequences.holder))
	if err != nil {
		return taken{}, err
	}
	return decodeTaken(answer)
}

// SequencePosition tells where a sequence stands. What other nodes have reserved counts as given out.
func (c *Cache) SequencePosition(ctx context.Context, id object.OID) (p catalog.Position, err error) {
	err = c.withBlock(ctx, id, func(d *catalog.Definition, b *block) (bool, error) {
		answer, err := c.askSequence(ctx, d, 0)
		if p = answer.Position; b.N > 0 && answer.epoch == b.epoch && answer.holder == c.sequences.holder {
			p.Last = b.First - b.Step
		}
		return answer.stale, err
	})
	return p, err
}

// RestartSequence sets where a sequence stands. When it returns, no node gives out a value
// that it had taken before.
func (c *Cache) RestartSequence(ctx context.Context, id object.OID, to catalog.Position) error {
	return c.withBlock(ctx, id, func(d *catalog.Definition, b *block) (bool, error) {
		b.Block = catalog.Block{}
		restart := catalog.SequenceRestart{Sequence: id, State: d.Sequence.State, To: to}
		reply, err := c.client.schema(ctx, &schemaRequest{Sequence: &restart})
		if e := pgerror.As(err); e != nil && e.Code == pgerror.SerializationFailure {
			return true, nil
		} else if err != nil {
			return false, err
		}
		return false, c.awaitLeases(ctx, reply.Voided)
	})
}

// awaitLeases waits until no other node gives out values of blocks that a change has made void. holder is who has taken these.
func (c *Cache) awaitLeases(ctx context.Context, holder uint64) error {
	if holder == 0 || holder == c.sequences.holder {
		return nil
	}
	select {
	case <-time.After(sequenceLease + sequenceLease/10): // clocks may run differently
		return nil
	case <-ctx.Done():
		return unknownOutcome(ctx.Err(), true, "schema change")
	}
}
