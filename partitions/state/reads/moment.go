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

// moment is the state that one call sees: the newest when it was pinned, or that of a
// Pinned.
//
// A snapshot costs more than a look at an object. A call that looks at few sees the newest
// state without one: torn tells at its end whether anything has changed meanwhile, and
// then it looks again, in the end at a snapshot. What it sees so may be newer than what was
// there when it was pinned, as if it had come a little later: see Later.
type moment struct {
	m       *Partition
	schema  *schema.Schema
	refusal *command.Refusal
	snap    *storage.Snapshot
	newest  newest
	pinned  *Pinned // whose the snapshot is; nil where it is the call's own

	space  *storage.Space // without a snapshot; nil otherwise
	turn   uint64         // of the machine, when the call began to look at space
	points int            // that it may look at there
	looks  int            // at space

	loose     bool   // it was pinned without a snapshot, at first
	firstTurn uint64 // of the machine, then
}

// Later reports whether what the call has seen may be newer than what was there when it was pinned. It counts then only if
// the replica still leads: a follower may have applied what its leader does not show yet.
func (c *moment) Later() bool {
	return c.loose && (c.firstTurn%2 != 0 || c.m.turn.Load() != c.firstTurn)
}

// maxPoints bounds the objects that a call looks at without a snapshot.
const maxPoints = 16

// points counts the objects that a call looks at; 0 where it needs a snapshot.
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

// pin fixes the newest state for a call that looks at so many points, unless hasIntents says
// that it has to wait.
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

// fix is pin where nothing has intents.
func (c *moment) fix(space *storage.Space, points int) (err error) {
	turn := c.m.turn.Load()
	if points > 1 && turn%2 != 0 { // an entry is about to be shown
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
	// What was published before the snapshot was taken is in it.
	c.schema = c.m.Published.Load()
	return nil
}

// torn reports whether what was seen may not be of one moment: it does not count then. One
// look sees one moment.
func (c *moment) torn() bool {
	switch {
	case c.space == nil:
		return false
	case c.m.Published.Load() != c.schema, c.m.hidden.Load() != c.newest.hidden:
		return true
	}
	return c.looks > 1 && (c.turn%2 != 0 || c.m.turn.Load() != c.turn || c.newest.partial())
}

// steady computes something of the pinned state, and once more where what was seen was torn;
// where it is again, at a snapshot.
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

// visibleStateOf is what a View means in the state.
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

// comparison compares with what is to be seen in the state.
func (c *moment) comparison(ctx context.Context, s stored.Visible, w *compute.Worker) conflicts.Comparison {
	return conflicts.Comparison{
		Schema: c.schema, VisibleState: s, Worker: w, Ctx: ctx, Touched: s.Stored().LastTouched,
		Programs: c.m.Programs, Changes: &c.m.Changes, Departures: &c.m.Departures, LookupBytes: c.m.Config.GroupBytes,
	}
}

// gaps has a state remember where no objects are, since new ones often come together. The function that it returns ends
// that. The looks spend of m.
func (c *moment) gaps(s *stored.Visible, m storage.Meter) (end func()) {
	if c.space != nil { // it may change, and few are looked for
		return func() {}
	}
	g := &storage.Gaps{Reader: &storage.Metered{Reader: s.Reader, Meter: m}}
	s.Reader = g
	return func() { _ = g.Close() }
}

// index is that of an entry that the state contains.
func (c *moment) index() uint64 {
	if c.pinned != nil {
		return c.pinned.index
	}
	return c.newest.index
}
