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
type readView struct {
	m         *Partition
	schema    *schema.Schema
	rejection *command.Rejection
	snap      *storage.Snapshot
	latest    latestState
	pinned    *PinnedState          // owner of snap; nil if the request has its own snapshot
	metered   storage.MeteredReader // see meter

	exactSchema bool // schema describes exactly the state of the request's own snapshot

	space      *storage.Space // set only for an optimistic read, which has no snapshot
	publishSeq uint64         // Partition.publishSeq when the optimistic read began
	pointCount int            // number of objects that the optimistic read may look up
	lookups    int            // lookups that the optimistic read has made

	optimistic      bool   // the request was first pinned without a snapshot
	firstPublishSeq uint64 // Partition.publishSeq at that first pin
}

// MayBeNewerThanPin reports whether the request may have seen a newer state than the one that was pinned. The
// result is then valid only if this replica is still the leader, because a follower may have applied entries that
// its leader has not yet published.
func (c *readView) MayBeNewerThanPin() bool {
	return c.optimistic && (c.firstPublishSeq%2 != 0 || c.m.publishSeq.Load() != c.firstPublishSeq)
}

// maxOptimisticLookups limits the objects that a request may look up without a snapshot.
const maxOptimisticLookups = 16

// countPointLookups returns the number of objects that a request looks up, or 0 if the request needs a snapshot.
func countPointLookups(targets []command.Target, spans []command.Span, checks *command.TransactionPart) int {
	n := len(targets)
	if checks != nil {
		n += len(checks.Effects)
	}
	if len(spans) > 0 || n > maxOptimisticLookups || checks != nil && len(checks.Ranges) > 0 {
		return 0
	}
	return n
}

// pin fixes the latest state for a request with the given number of point lookups. If the hasIntents callback
// reports that the request must wait, pin sets c.rejection to command.NotArrived instead.
func (c *readView) pin(points int, hasIntents func(*latestState) bool) error {
	c.unpin()
	c.rejection = nil
	space := c.m.ReadSpace.Load()
	if space == nil {
		return storage.ErrClosed
	}
	c.latest.begin(c.m)
	if hasIntents(&c.latest) {
		c.rejection = &command.Rejection{Reason: command.NotArrived}
		return nil
	}
	return c.pinState(space, points)
}

// pinState is the part of pin that follows the check for write intents.
func (c *readView) pinState(space *storage.Space, points int) (err error) {
	seq := c.m.publishSeq.Load()
	if points > 1 && seq%2 != 0 { // a log entry is about to be published
		runtime.Gosched()
		seq = c.m.publishSeq.Load()
	}
	if (points == 1 || points > 1 && seq%2 == 0) && c.latest.hidden != nil && !c.latest.installing {
		c.space, c.publishSeq, c.pointCount, c.lookups, c.latest.index = space, seq, points, 0, c.m.publishedIndex.Load()
		if !c.optimistic {
			c.optimistic, c.firstPublishSeq = true, seq
		}
		c.schema = c.m.PublishedSchema.Load()
		return nil
	}
	if c.snap, err = c.latest.snapshot(space); err != nil {
		return err
	}
	c.snap.ReuseIterators()
	// The snapshot contains everything that was published before it was taken.
	c.schema, err = c.m.schemaOf(c.snap, c.latest.hidden)
	// The schema describes exactly this snapshot if no batch was committed or published in the meantime.
	c.exactSchema = seq%2 == 0 && c.m.publishSeq.Load() == seq
	return err
}

// torn reports whether an optimistic read may have seen more than one state, in which case its result must be
// discarded. A single lookup is always atomic.
func (c *readView) torn() bool {
	switch {
	case c.space == nil:
		return false
	case c.m.PublishedSchema.Load() != c.schema, c.m.hidden.Load() != c.latest.hidden:
		return true
	}
	return c.lookups > 1 && (c.publishSeq%2 != 0 || c.m.publishSeq.Load() != c.publishSeq || c.latest.mayBePartial())
}

// readConsistently reads the pinned state by calling the callback, look. If an optimistic read was torn by a
// concurrent change (see readView.torn), it retries once more optimistically, and then on a snapshot.
func readConsistently[T any](c *readView, hasIntents func(*latestState) bool, look func() (*T, error)) (*T, error) {
	out, err := look()
	for points := c.pointCount; c.torn(); points = 0 {
		if err := c.pin(points, hasIntents); err != nil {
			return nil, err
		}
		out, err = look()
	}
	return out, err
}

func (c *readView) unpin() {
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
func (c *readView) visibleStateOf(v *command.StateView) (stored.VisibleState, error) {
	switch {
	case c.pinned != nil:
		s, err := c.pinned.visibleState(v)
		s.Sizes = c.m
		return c.withCache(s, c.pinned.asOf), err
	case c.space != nil:
		store := objects.Store{Reader: c.space, Cache: &c.m.Cache, Lookups: &c.lookups}
		return stored.VisibleState{LayeredView: objects.LayeredView{Store: store, Hidden: *c.latest.hidden}, PlacementGroups: c.schema.Members, Marked: &c.m.marked}, nil
	case c.snap != nil:
		s, err := c.latest.visibleState(c.snap)
		s.MatchesSchema, s.Sizes = c.exactSchema, c.m
		return c.withCache(s, c.latest.asOf), err
	}
	return stored.VisibleState{}, storage.ErrClosed
}

// withCache lets the state of a snapshot use the object cache. A state with layers does not, because it may also show the
// hidden rows of a bulk load or a move.
func (c *readView) withCache(s stored.VisibleState, asOf objects.Instant) stored.VisibleState {
	if s.HasNoLayers() {
		s.Cache, s.AsOf = &c.m.Cache, asOf
	}
	return s
}

// newValidator returns a validator that checks read sets against s.
func (c *readView) newValidator(ctx context.Context, s stored.VisibleState, w *compute.Evaluator) conflicts.Validator {
	return conflicts.Validator{
		Schema: c.schema, VisibleState: s, Evaluator: w, Ctx: ctx, Touched: s.Stored().LastTouched,
		ExprCache: c.m.ExprCache, Changes: &c.m.Changes, Departures: &c.m.Departures, LookupBytes: c.m.Config.WorkMemBytes,
	}
}

// meter charges the iterators of s to m, so that a seek over many tombstones can be cancelled. s is valid only until
// the next call.
func (c *readView) meter(s *stored.VisibleState, m storage.Meter) {
	c.metered = storage.MeteredReader{Reader: s.Reader, Meter: m}
	s.Reader = &c.metered
}

// index returns the index of a log entry that the state is known to contain.
func (c *readView) index() uint64 {
	if c.pinned != nil {
		return c.pinned.index
	}
	return c.latest.index
}
