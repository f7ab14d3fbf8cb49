package execute

import (
	"cmp"
	"context"
	"time"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/memory"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/pgerror"
	"github.com/ssmr/ssmr/planner/execute/operator"
)

// mover has the objects that a search finds moved, in batches. What was moved stays moved, whatever happens
// later.
type mover struct {
	*moveSearch
	results moveResults
	batches map[object.PartitionID]*batch
	waits   bool        // for objects that are locked, as a statement does
	locked  []object.ID // those that were, and stay where they are
	// copying is where groups are going that are being copied. One that is to stay has to be stopped by the oracle.
	copying map[object.ID]object.PartitionID
}

// moveResults hears what became of objects. barred says that it matters that a partition must not get some.
type moveResults interface {
	took(request *catalog.MoveRequest, results []catalog.MoveResult) (barred bool)
}

func newMover(s *moveSearch, results moveResults) *mover {
	mv := &mover{moveSearch: s, results: results, batches: make(map[object.PartitionID]*batch)}
	s.decided = mv.move
	return mv
}

// run moves, and starts the search over when it is interrupted after progress: what was moved is not found
// again.
func (mv *mover) run(ctx context.Context, sum *moveSum) error {
	objects, all, err := mv.resolve(ctx)
	if err != nil {
		return err
	}
	for tries := 0; !all; tries++ {
		before := sum.moved
		if err := mv.search(ctx, objects); err == nil {
			break
		} else if !notExecuted(err) || sum.moved == before && tries >= 3 {
			return err
		}
		mv.asks, mv.asked = nil, 0
		mv.memory.Release()
		clear(mv.batches)
		clear(mv.groups)
	}
	return mv.flushAll(ctx)
}

// move moves an object, if it is not where it should be.
func (mv *mover) move(ctx context.Context, c candidate, to object.PartitionID, by catalog.Origin) error {
	switch {
	case to == 0:
		return nil
	case c.from == to && !mv.repins() && cmp.Or(mv.copying[c.id], to) == to:
		mv.results.took(&catalog.MoveRequest{IDs: []object.ID{c.id}, Bytes: []int64{c.bytes}}, []catalog.MoveResult{catalog.AlreadyThere})
		return nil
	}
	return mv.add(ctx, c, to, by)
}

// batch is objects that are moved to one partition together, at the wish of one.
type batch struct {
	by      catalog.Origin // without a Reason
	ids     []object.ID
	reasons []string
	bytes   []int64
	idBytes int
}

// add puts an object in its destination's batch.
func (mv *mover) add(ctx context.Context, c candidate, to object.PartitionID, by catalog.Origin) error {
	reason := by.Reason
	by.Reason = ""
	b := mv.batches[to]
	switch {
	case b == nil:
		b = &batch{by: by}
		mv.batches[to] = b
	case b.by != by: // a fall-back has chosen some
		if err := mv.flush(ctx, to); err != nil {
			return err
		}
		b.by = by
	}
	b.ids, b.idBytes = append(b.ids, c.id), b.idBytes+len(c.id)
	if mv.to == 0 {
		b.reasons, b.bytes = append(b.reasons, reason), append(b.bytes, c.bytes)
	}
	size := int64(MaxMoveBatch)
	if rate := mv.e.settings.MoveRate; rate > 0 {
		size = min(size, rate)
	}
	if int64(len(b.ids)) < size && b.idBytes < moveBytes {
		return nil
	}
	return mv.flush(ctx, to)
}

func (mv *mover) flushAll(ctx context.Context) error {
	for i := range mv.snap.Partitions {
		if err := mv.flush(ctx, mv.snap.Partitions[i].ID); err != nil {
			return err
		}
	}
	return nil
}

// flush has a batch moved, and then waits as long as the rate wants it.
func (mv *mover) flush(ctx context.Context, to object.PartitionID) error {
	b := mv.batches[to]
	if b == nil || len(b.ids) == 0 {
		return nil
	}
	ids, request := b.ids, catalog.MoveRequest{To: to, IDs: b.ids, Pin: mv.m.Pin, Origin: b.by, Reasons: b.reasons, Bytes: b.bytes}
	*b = batch{by: b.by}
	if err := operator.Alive(ctx); err != nil {
		return err
	}
	if err := mv.allowed(to, request.Bytes); err != nil {
		return err
	}
	start := mv.e.x.deps.Clock.Now()
	results, err := mv.e.x.deps.Mover.Move(ctx, request)
	barred := mv.results.took(&request, results)
	switch {
	case err != nil && ctx.Err() == nil && pgerror.As(err) == nil:
		mv.e.x.cfg.Logger.Warn("the oracle could not be asked to move objects", "error", err)
		return pgerror.New(pgerror.StatementCompletionUnknown, "it is unknown whether %d objects were moved", len(ids)).
			WithHint("Try again; what was moved stays moved.")
	case err != nil:
		return interrupted(ctx, err)
	case barred:
		return mv.barred(ctx, to)
	}
	for i, r := range results {
		if r == catalog.Locked {
			mv.locked = append(mv.locked, ids[i])
		}
	}
	if mv.waits && mv.locked != nil {
		if err := mv.awaitLocked(ctx); err != nil {
			return err
		}
	}
	if rate := mv.e.settings.MoveRate; rate > 0 {
		due := time.Duration(len(ids)) * time.Second / time.Duration(rate)
		if spent := mv.e.x.deps.Clock.Now().Sub(start); spent < due {
			return sleep(ctx, due-spent)
		}
	}
	return nil
}

// lockedPause is the time between two requests for objects that are locked. The oracle does not wait for them: a move that it has
// begun keeps their table from being changed, also by the transaction that has the locks.
const lockedPause = 100 * time.Millisecond

// awaitLocked moves the objects that were locked, when they are free.
func (mv *mover) awaitLocked(ctx context.Context) error {
	waiting, stop := lockTime(ctx, mv.e.settings.LockTimeout)
	defer stop()
	search := *mv.moveSearch // mv is in the middle of its own
	search.asks, search.asked, search.memory = nil, 0, memory.Hold{Account: mv.memory.Account}
	defer search.memory.Release()
	again := newMover(&search, mv.results)
	for again.locked, mv.locked = mv.locked, nil; again.locked != nil; mv.notice = again.notice {
		if err := sleep(waiting, lockedPause); err != nil {
			return interrupted(ctx, err)
		}
		ids := again.locked
		again.locked, again.groups = nil, nil
		again.memory.Release()
		if err := again.reconsider(ctx, ids); err != nil {
			return err
		}
		if err := again.flushAll(ctx); err != nil {
			return err
		}
	}
	return nil
}

// allowed asks whether a partition may get a batch, where no policy's answer was checked
// for that.
func (s *moveSearch) allowed(to object.PartitionID, bytes []int64) error {
	if s.to == 0 && !s.m.Table.Placement.Static {
		return nil
	}
	sum := int64(0)
	for _, n := range bytes {
		sum += n
	}
	return s.e.x.deps.Policies.Allowed(s.m.Table, to, sum)
}

// barred is the error of a batch that the oracle has refused: it knows limits that this
// node did not know.
func (mv *mover) barred(ctx context.Context, to object.PartitionID) error {
	if err := mv.e.x.deps.Catalog.Refresh(ctx); err != nil {
		return mv.e.x.unasked(ctx, err)
	}
	if err := mv.e.x.deps.Policies.Allowed(mv.m.Table, to, 0); err != nil {
		return err
	}
	return pgerror.New(pgerror.ObjectNotInPrerequisiteState, "partition %d must not get objects of table %q", to, mv.m.Table.Name).
		WithHint("That was so when they were to be moved; try again.")
}
