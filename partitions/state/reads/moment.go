package reads

import (
	"context"
	"runtime"

	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/storage"
	"github.com/ssmr/ssmr/partitions/state/compute"
	"github.com/ssmr/ssmr/partitions/state/conflicts"
	"github.com/ssmr/ssmr/partitions/state/objects"
	"github.com/ssmr/ssmr/partitions/state/schema"
	"github.com/ssmr/ssmr/partitions/state/stored"
)

// readView is the state that one request sees: either the latest state at the time of pinning, or a PinnedState.
//
// A snapshot costs more than a point lookup, so a request with few lookups reads the latest state optimistically,
// without one. Afterwards, torn reports whether the state changed during the request. If so, the request is
// retried, ultimately on a snapshot. An optimistic read may see a newer state than the pinned one, as if it had
// arrived slightly later; see MayBeNewerThanPin.
type moment struct {
	m       *Partition
	schema  *schema.Schema
	refusal *command.Refusal
	snap    *storage.Snapshot
	newest  newest
	pinned  *Pinned // owner of snap; nil if the request has its own snapshot

	space  *storage.Space // set only for an optimistic read, which has no snapshot
	turn   uint64         // Partition.publishSeq when the optimistic read began
	points int            // number of objects that the optimistic read may look up
	looks  int            // lookups that the optimistic read has made

	loose     bool   // the request was first pinned without a snapshot
	firstTurn uint64 // Partition.publishSeq at that first pin
}

// MayBeNewerThanPin reports whether the request may have seen a newer state than the one that was pinned. The
// result is then valid only if this replica is still the leader, because a follower may have applied entries that
// its leader has not yet published.
func (c *moment) Later() bool {
	return c.loose && (c.firstTurn%2 != 0 || c.m.turn.Load() != c.firstTurn)
}

// maxOptimisticLookups limits the objects that a request may look up without a snapshot.
const maxPoints = 16

// countPointLookups returns the number of objects that a request looks up, or 0 if the request needs a snapshot.
func points(targets []command.Target, spans []command.Span, checks *command.Part) int {
	n := len(targets)
	if checks != nil {
		n += len(checks.Effects)
	}
	if len(spans) > 0 || n > maxPoints || checks != nil && len(checks.Ranges) > 0 {
		return 0
	}
	return n
}

// pin fixes the latest state for a request with the given number of point lookups. If hasIntents reports that the
// request must wait, pin records a rejection instead.
func (c *moment) pin(points int, hasIntents func(*newest) bool) error {
	c.unpin()
	c.refusal = nil
	space := c.m.Reading.Load()
	if space == nil {
		return storage.ErrClosed
	}
	c.newest.begin(c.m)
	if hasIntents(&c.newest) {
		c.refusal = &command.Refusal{Reason: command.Awaited}
		return nil
	}
	return c.fix(space, points)
}

// pinState is the part of pin that follows the check for write intents.
func (c *moment) fix(space *storage.Space, points int) (err error) {
	turn := c.m.turn.Load()
	if points > 1 && turn%2 != 0 { // a log entry is about to be published
		runtime.Gosched()
		turn = c.m.turn.Load()
	}
	if (points == 1 || points > 1 && turn%2 == 0) && c.newest.hidden != nil {
		c.space, c.turn, c.points, c.looks, c.newest.index = space, turn, points, 0, c.m.shown.Load()
		if !c.loose {
			c.loose, c.firstTurn = true, turn
		}
	} else if c.snap, err = c.newest.snapshot(space); err != nil {
		return err
	}
	// The snapshot contains everything that was published before it was taken.
	c.schema = c.m.Published.Load()
	return nil
}

// torn reports whether an optimistic read may have seen more than one state, in which case its result must be
// discarded. A single lookup is always atomic.
func (c *moment) torn() bool {
	switch {
	case c.space == nil:
		return false
	case c.m.Published.Load() != c.schema, c.m.hidden.Load() != c.newest.hidden:
		return true
	}
	return c.looks > 1 && (c.turn%2 != 0 || c.m.turn.Load() != c.turn || c.newest.partial())
}

// readConsistently runs look on the pinned state. If the read was torn, it retries once optimistically and then on
// a snapshot.
func steady[T any](c *moment, hasIntents func(*newest) bool, look func() (*T, error)) (*T, error) {
	out, err := look()
	for points := c.points; c.torn(); points = 0 {
		if err := c.pin(points, hasIntents); err != nil {
			return nil, err
		}
		out, err = look()
	}
	return out, err
}

func (c *moment) unpin() {
	c.space = nil
	switch {
	case c.pinned != nil:
		c.pinned.release()
		c.pinned = nil
	case c.snap != nil:
		_ = c.snap.Close()
	}
	c.snap = nil
}

// visibleStateOf returns the objects that are visible in this read view under the request's options v.
func (c *moment) visibleStateOf(v *command.View) (stored.Visible, error) {
	switch {
	case c.pinned != nil:
		return c.pinned.visibleState(v)
	case c.space != nil:
		store := objects.Store{Reader: c.space, Cache: &c.m.Cache, Looks: &c.looks}
		return stored.Visible{State: objects.State{Store: store, Hidden: *c.newest.hidden}, Groups: c.schema.Members}, nil
	case c.snap != nil:
		return c.newest.visibleState(c.snap)
	}
	return stored.Visible{}, storage.ErrClosed
}

// newValidator returns a validator that checks read sets against s.
func (c *moment) comparison(ctx context.Context, s stored.Visible, w *compute.Worker) conflicts.Comparison {
	return conflicts.Comparison{
		Schema: c.schema, VisibleState: s, Worker: w, Ctx: ctx, Touched: s.Stored().LastTouched,
		Programs: c.m.Programs, Changes: &c.m.Changes, Departures: &c.m.Departures, LookupBytes: c.m.Config.GroupBytes,
	}
}

// cacheEmptyRanges makes s remember key ranges that are known to be empty, because new objects often have adjacent
// keys. Seeks are charged to m. Call the returned function when done.
func (c *moment) gaps(s *stored.Visible, m storage.Meter) (end func()) {
	if c.space != nil { // an optimistic read sees a changing state and makes few lookups
		return func() {}
	}
	g := &storage.Gaps{Reader: &storage.Metered{Reader: s.Reader, Meter: m}}
	s.Reader = g
	return func() { _ = g.Close() }
}

// index returns the index of a log entry that the state is known to contain.
func (c *moment) index() uint64 {
	if c.pinned != nil {
		return c.pinned.index
	}
	return c.newest.index
}
