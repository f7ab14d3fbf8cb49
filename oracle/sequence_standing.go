package oracle

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/lib/backoff"
)

// A standing block serves a sequence with local_to_group and CACHE, of which a row uses about one value per partition. The node
// keeps it although other nodes reserve later values, and renews its lease and refills it in the background. See
// "Sequences" in DESIGN.md.
const (
	// renewalPause is the time between two renewals. A lease covers it and two round trips of 300 ms.
	renewalPause = sequenceLease / 3
	// renewalPeriod is how long after its last use a block is renewed.
	renewalPeriod = 5 * time.Minute
	// maxRenewedBlocks limits the renewals of a node. The most recently used blocks have priority.
	maxRenewedBlocks = 64
	// A block has values for minStandingRows rows or more. It grows until it lasts for standingDuration, or has
	// maxStandingValues.
	minStandingRows   = 64
	standingDuration  = 4 * time.Second
	maxStandingValues = 1 << 18
)

// standingState describes a standing block.
type standingState struct {
	size      int64     // number of values that were last reserved
	filled    time.Time // when the node requested them
	confirmed time.Time // when the node last requested an answer that had the block's epoch
}

func (b *sequenceBlock) isStanding() bool { return b.standing.size > 0 }

// nextSize returns the number of values with which to refill the block.
func (s standingState) nextSize(now time.Time, partitions int) int64 {
	lasted := max(now.Sub(s.filled), standingDuration/2)
	return min(max(s.size*int64(standingDuration)/int64(lasted), minStandingRows*int64(max(partitions, 1))), maxStandingValues)
}

// skipping reports how the sequence of a locked block may skip values to reach a placement group. Neither result is true unless it
// has local_to_group and can afford to lose values. It then needs either a standing block, or extra values for each request.
func (c *Cache) skipping(b *sequenceBlock) (mayStand, needsCandidates bool) {
	snap := c.Catalog()
	d := snap.Definitions.Get(b.id)
	if d == nil || !d.Sequence.LocalToGroup || !b.definition.SameValues(d.Sequence) {
		return false, false
	}
	column, owner := &catalog.Column{Type: d.Sequence.Type}, d.Sequence.Owner
	if t := snap.TableByOID(owner.Table); t != nil && owner.Column > 0 && owner.Column <= len(t.Columns) {
		column = &t.Columns[owner.Column-1]
	}
	if !d.Sequence.MaySkip(b.state.Last, column) {
		return false, false
	}
	return d.Sequence.AllowsDisorder(), !d.Sequence.AllowsDisorder()
}

// endStanding turns a locked block into an ordinary one.
func (c *Cache) endStanding(b *sequenceBlock) {
	if b.isStanding() {
		b.standing = standingState{}
		b.standingUse.Store(0)
		wakeUp(c.sequences.unused)
	}
}

// maintainStandingBlocks runs until the cache is closed.
func (c *Cache) maintainStandingBlocks() {
	for {
		select {
		case <-c.sequences.standing:
		case <-c.ctx.Done():
			return
		}
		for busy := true; busy && backoff.Sleep(c.ctx, renewalPause); {
			busy = c.renewBlocks()
		}
	}
}

// renewBlocks renews the standing blocks that were used recently, and reports whether there are any.
func (c *Cache) renewBlocks() bool {
	used, since := make(map[*sequenceBlock]int64), c.cfg.Now().Add(-renewalPeriod).UnixNano()
	for _, b := range c.sequences.all() {
		if at := b.standingUse.Load(); at != 0 && at > since {
			used[b] = at
		}
	}
	blocks := slices.SortedFunc(maps.Keys(used), func(a, b *sequenceBlock) int { return cmp.Compare(used[b], used[a]) })
	ctx, cancel := context.WithTimeout(c.ctx, sequenceLease)
	defer cancel()
	var renewing sync.WaitGroup
	for _, b := range blocks[:min(len(blocks), maxRenewedBlocks)] {
		renewing.Go(func() { c.renewBlock(ctx, b) })
	}
	renewing.Wait()
	return len(blocks) > 0
}

// renewBlock extends the lease of a standing block, and refills the block if less than a quarter is left. Callers keep
// taking values during the renewal.
func (c *Cache) renewBlock(ctx context.Context, b *sequenceBlock) {
	if b.lock(ctx) != nil {
		return
	}
	if mayStand, _ := c.skipping(b); !mayStand {
		c.endStanding(b)
	}
	before, definition, asked, count := b.standing, b.definition, c.cfg.Now(), int64(0)
	if b.N < before.size/4 {
		count = before.nextSize(asked, len(c.Catalog().Partitions))
	}
	if b.unlock(); before.size == 0 {
		return
	}
	answer, err := c.fetchSequenceBlock(ctx, &catalog.Definition{OID: b.id, Sequence: &definition}, count, c.sequences.holder)
	if err != nil || b.lock(ctx) != nil {
		return
	}
	defer b.unlock()
	switch {
	case b.standing != before: // a caller has a newer answer, or has reset the sequence
	case answer.Stale || answer.Epoch != b.state.Epoch || answer.N > 0 && answer.Step != definition.Increment:
		c.endStanding(b)
	case answer.N > 0:
		b.add(answer)
		b.standing = standingState{size: count, filled: asked, confirmed: asked}
	default:
		b.standing.confirmed = asked
	}
}
