package oracle

import (
	"context"
	"maps"
	"sync"
	"sync/atomic"
	"time"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/lib/backoff"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/oracle/state"
)

const (
	// sequenceLease is how long a node serves values from a block before it checks that the sequence was not reset and
	// that no other node has taken later values. A node that sets or restarts a sequence waits this long if other nodes
	// may hold blocks of it.
	sequenceLease = time.Second
	// blockDuration is how long the values that a node prefetches should last at the recent rate of use.
	blockDuration = sequenceLease / 4
	// blockIdleTime is how long a block must be unused before the node returns its values to the oracle.
	blockIdleTime = sequenceLease / 2
	// maxPrefetch limits the number of values that a node reserves beyond those that callers are waiting for.
	maxPrefetch = 4096
	// candidatesPerPartition, multiplied by the number of partitions, is the number of values that a node requests for a row with
	// local_to_group. One row in seven then needs a second request.
	candidatesPerPartition = 2
	// maxSequences limits the number of sequences for which a node caches blocks.
	maxSequences = 4096
)

// sequenceCache holds the blocks of sequence values that this node has reserved.
type sequenceCache struct {
	sequenceBlocks
	holder   uint64        // identifies this cache to the oracle
	standing chan struct{} // holds a token if a standing block was used
}

// sequenceBlocks holds a block for each sequence, and returns their unused values.
type sequenceBlocks struct {
	now          func() time.Time
	returnValues func(context.Context, *sequenceBlock) // empties a locked block
	unused       chan struct{}                         // holds a token if a block has gained values that no caller may need

	mu     sync.Mutex
	blocks map[object.OID]*sequenceBlock // guarded by mu
}

func (s *sequenceBlocks) init(now func() time.Time, returnValues func(context.Context, *sequenceBlock)) {
	s.now = now
	s.returnValues = returnValues
	s.unused = make(chan struct{}, 1)
}

func (s *sequenceBlocks) block(id object.OID) *sequenceBlock {
	s.mu.Lock()
	defer s.mu.Unlock()
	b := s.blocks[id]
	if b == nil {
		if s.blocks == nil || len(s.blocks) >= maxSequences {
			s.blocks = make(map[object.OID]*sequenceBlock) // the unused values become gaps
		}
		b = &sequenceBlock{id: id, token: make(chan struct{}, 1)}
		b.unlock()
		s.blocks[id] = b
	}
	return b
}

// wakeUp leaves a token in a channel that has capacity for one.
func wakeUp(worker chan<- struct{}) {
	select {
	case worker <- struct{}{}:
	default:
	}
}

// all returns a copy of the map of blocks.
func (s *sequenceBlocks) all() map[object.OID]*sequenceBlock {
	s.mu.Lock()
	defer s.mu.Unlock()
	return maps.Clone(s.blocks)
}

// returnIdleBlocks runs until ctx ends. It returns the values of idle blocks to the sequence, so that a burst of calls
// leaves no gap.
func (s *sequenceBlocks) returnIdleBlocks(ctx context.Context) {
	for {
		select {
		case <-s.unused:
		case <-ctx.Done():
			return
		}
		for busy := true; busy && backoff.Sleep(ctx, blockIdleTime/2); {
			busy = s.returnBlocks(ctx, blockIdleTime)
		}
	}
}

// returnBlocks returns the values of the blocks that have been unused for the given time. It reports whether other
// blocks have values. It ignores standing blocks unless that time is 0.
func (s *sequenceBlocks) returnBlocks(ctx context.Context, idle time.Duration) (busy bool) {
	for _, b := range s.all() {
		if b.lock(ctx) != nil {
			break
		}
		kept := b.isStanding() && idle > 0
		if !kept && b.N > 0 && s.now().Sub(b.usage.last) >= idle {
			s.returnValues(ctx, b)
		}
		busy = busy || !kept && b.N > 0
		b.unlock()
	}
	return busy
}

// sequenceBlock holds the unused reserved values of one sequence. Its lock is held while the next block is fetched,
// so that concurrent callers share one call.
type sequenceBlock struct {
	id     object.OID
	demand atomic.Int64 // number of values that the current callers want
	// standingUse is the time of the latest use as a standing block in Unix nanoseconds, or 0.
	standingUse atomic.Int64
	token       chan struct{} // holds one token while the fields below are unlocked

	catalog.SequenceBlock
	definition catalog.Sequence    // the sequence definition that produced the values
	state      state.SequenceState // from the oracle's latest answer
	asked      time.Time           // when the node requested that answer
	// lease is how long after asked the values may be served. It is 0 if the oracle does not know that this node holds
	// them, because a reset of the sequence would then not wait.
	lease    time.Duration
	usage    blockUsage
	takes    uint64        // the number of calls of take
	shared   bool          // another node has used the sequence between the last two answers
	standing standingState // zero unless this is a standing block
}

func (b *sequenceBlock) lock(ctx context.Context) error {
	select {
	case <-b.token:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

func (b *sequenceBlock) unlock() { b.token <- struct{}{} }

// isLatest reports whether the block has values, and no node has reserved any after them in the given state.
func (b *sequenceBlock) isLatest(s state.SequenceState) bool {
	return b.N > 0 && s.Epoch == b.state.Epoch && s.Called && s.Last == b.First+(b.N-1)*b.Step
}

// expiry returns the time from which a call that accepts unordered values must ask the oracle.
func (b *sequenceBlock) expiry(s *catalog.Sequence) time.Time {
	if s.LocalToGroup && b.isStanding() {
		return b.standing.confirmed.Add(sequenceLease)
	}
	// A reset need not wait for the candidates of a key. Without CACHE, they serve only statements that have just asked the oracle.
	if s.LocalToGroup && !s.AllowsDisorder() {
		return b.asked.Add(sequenceLease)
	}
	return b.asked.Add(b.lease)
}

// add adds newly reserved values. Unless they continue the block, its remaining values become a gap.
func (b *sequenceBlock) add(answer state.SequenceAllocation) {
	more := catalog.SequenceBlock{First: answer.First, N: answer.N, Step: b.definition.Increment}
	if !b.Extend(more) || !b.isLatest(answer.SequenceState) {
		b.SequenceBlock = more
	}
	b.shared = b.state.Called && answer.First != b.state.Last+more.Step
	b.state = answer.SequenceState
}

// take removes up to n values for a call that began at the given time.
func (b *sequenceBlock) take(n int64, began time.Time) catalog.SequenceBlock {
	values := b.Cut(n)
	b.takes++
	b.usage.values += values.N
	b.usage.last = began
	return values
}

// giveUp empties the block, and returns the command that makes its values available again. It is nil if there are none.
func (b *sequenceBlock) giveUp() *state.ReturnSequenceValues {
	unused := b.Cut(b.N)
	if unused.N == 0 {
		return nil
	}
	return &state.ReturnSequenceValues{
		Sequence: b.id, State: b.definition.State, Epoch: b.state.Epoch, Reserved: b.state.Last, Used: unused.First - unused.Step,
	}
}

// prefetch returns how many values to reserve in addition to those that callers are waiting for. Near the end of the
// sequence it is 0, so that no node fails while another one has values left.
func (b *sequenceBlock) prefetch(now time.Time) int64 {
	if _, left, _ := b.definition.Take(b.state.SequencePosition, catalog.SmallSequenceValues); left < catalog.SmallSequenceValues {
		return 0
	}
	return b.usage.forecast(now)
}

// blockUsage measures how fast a node uses the values of a sequence.
type blockUsage struct {
	since  time.Time // when the latest values arrived, so that waiting for the oracle does not lower the rate
	values int64     // values used since then
	last   time.Time // the latest use
}

// forecast returns the number of values that the next blockDuration will need at the measured rate. It is at most twice
// the number that was measured, which limits the values that a short burst leaves unused. After a pause it is 0.
func (u *blockUsage) forecast(now time.Time) int64 {
	if min(now.Sub(u.last), now.Sub(u.since)) > blockDuration {
		return 0
	}
	elapsed := max(now.Sub(u.since), blockDuration/2)
	return min(u.values*int64(blockDuration)/int64(elapsed), maxPrefetch)
}
