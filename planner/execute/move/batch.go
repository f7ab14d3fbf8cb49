package move

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"time"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/resource/memory"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/planner/execute/interrupt"
	"github.com/ssmr/ssmr/planner/execute/operator"
	"github.com/ssmr/ssmr/planner/execute/routing"
)

// batchMover moves the objects that a searcher finds, in batches. Completed moves are not undone by a later
// failure.
type batchMover struct {
	*searcher
	results       resultSink
	batches       map[object.PartitionID]*moveBatch
	waitsForLocks bool        // wait for locked objects, as a MOVE statement does
	locked        []object.ID // objects that were not moved because they were locked
	// copying maps each placement group that is being copied to its destination. If the policy now wants such a
	// group in its current partition, a move request is sent anyway, so that the oracle stops the copy.
	copying map[object.ID]object.PartitionID
}

// resultSink receives the outcome of each move request. record returns true if the caller should fail because
// the destination may not receive some of the objects.
type resultSink interface {
	record(request *catalog.MoveRequest, results []catalog.MoveResult) (barred bool)
}

func newBatchMover(s *searcher, results resultSink) *batchMover {
	mv := &batchMover{searcher: s, results: results, batches: make(map[object.PartitionID]*moveBatch)}
	s.decided = mv.move
	return mv
}

// run finds and moves the objects. It restarts an interrupted search as long as it makes progress; objects that
// were already moved are not found again.
func (mv *batchMover) run(ctx context.Context, sum *summary) error {
	objects, all, err := mv.resolve(ctx)
	if err != nil {
		return err
	}
	for tries := 0; !all; tries++ {
		before := sum.moved
		if err := mv.search(ctx, objects); err == nil {
			break
		} else if !routing.NotExecuted(err) || sum.moved == before && tries >= 3 {
			return err
		}
		mv.pending, mv.pendingBytes = nil, 0
		mv.memory.Release()
		clear(mv.batches)
		clear(mv.groups)
	}
	return mv.flushAll(ctx)
}

// move queues an object for moving, unless it is already at its destination.
func (mv *batchMover) move(ctx context.Context, c moveCandidate, to object.PartitionID, by catalog.PlacementOrigin) error {
	switch {
	case to == 0:
		return nil
	case c.from == to && !mv.changesPins() && cmp.Or(mv.copying[c.id], to) == to:
		mv.results.record(&catalog.MoveRequest{IDs: []object.ID{c.id}, Bytes: []int64{c.bytes}}, []catalog.MoveResult{catalog.AlreadyThere})
		return nil
	}
	return mv.add(ctx, c, to, by)
}

// moveBatch is a set of objects with the same destination and the same requester, moved by one request.
type moveBatch struct {
	by      catalog.PlacementOrigin // the requesting user or policy; Reason is empty
	ids     []object.ID
	reasons []string
	bytes   []int64
	idBytes int
}

// add appends an object to the batch for its destination, and flushes the batch if it is full.
func (mv *batchMover) add(ctx context.Context, c moveCandidate, to object.PartitionID, by catalog.PlacementOrigin) error {
	reason := by.Reason
	by.Reason = ""
	b := mv.batches[to]
	switch {
	case b == nil:
		b = &moveBatch{by: by}
		mv.batches[to] = b
	case b.by != by: // the fallback policy chose some of the destinations
		if err := mv.flush(ctx, to); err != nil {
			return err
		}
		b.by = by
	}
	b.ids, b.idBytes = append(b.ids, c.id), b.idBytes+len(c.id)
	if mv.to == 0 {
		b.reasons, b.bytes = append(b.reasons, reason), append(b.bytes, c.bytes)
	}
	size := int64(MaxBatch)
	if rate := mv.st.Rate; rate > 0 {
		size = min(size, rate)
	}
	if int64(len(b.ids)) < size && b.idBytes < moveBytes {
		return nil
	}
	return mv.flush(ctx, to)
}

func (mv *batchMover) flushAll(ctx context.Context) error {
	for _, to := range slices.Sorted(maps.Keys(mv.batches)) { // a policy may have chosen a partition that mv.snap lacks
		if err := mv.flush(ctx, to); err != nil {
			return err
		}
	}
	return nil
}

// flush asks the oracle to move a batch, and then sleeps as needed to respect Statement.Rate.
func (mv *batchMover) flush(ctx context.Context, to object.PartitionID) error {
	b := mv.batches[to]
	if b == nil || len(b.ids) == 0 {
		return nil
	}
	ids, request := b.ids, catalog.MoveRequest{To: to, IDs: b.ids, Pin: mv.m.Pin, Origin: b.by, Reasons: b.reasons, Bytes: b.bytes}
	*b = moveBatch{by: b.by}
	if err := operator.CheckCancel(ctx); err != nil {
		return err
	}
	if err := mv.allowed(to, request.Bytes); err != nil {
		return err
	}
	if err := mv.listDestination(ctx); err != nil {
		return err
	}
	start := mv.svc.cfg.Now()
	results, err := mv.svc.deps.Mover.Move(ctx, request)
	barred := mv.results.record(&request, results)
	switch {
	case err != nil && ctx.Err() == nil && pgerror.As(err) == nil:
		mv.svc.cfg.Logger.Warn("could not ask the oracle to move objects", "error", err)
		return pgerror.New(pgerror.StatementCompletionUnknown, "it is unknown whether %d objects were moved", len(ids)).
			WithHint("Try again. Completed moves are not undone.")
	case err != nil:
		return interrupt.Cause(ctx, err)
	case barred:
		return mv.errDestinationRejected(ctx, to, ids)
	}
	for i, r := range results {
		if r == catalog.Locked {
			mv.locked = append(mv.locked, ids[i])
		}
	}
	if mv.waitsForLocks && mv.locked != nil {
		if err := mv.awaitLocked(ctx); err != nil {
			return err
		}
	}
	if rate := mv.st.Rate; rate > 0 {
		due := time.Duration(len(ids)) * time.Second / time.Duration(rate)
		if spent := mv.svc.cfg.Now().Sub(start); spent < due {
			return interrupt.Sleep(ctx, due-spent)
		}
	}
	return nil
}

// lockedRetryInterval is the time between attempts to move locked objects. The oracle does not wait for locks
// itself, because a move in progress blocks DDL on the table, including DDL by the lock holder.
const lockedRetryInterval = 100 * time.Millisecond

// awaitLocked retries the objects that were locked until all have been moved or lock_timeout expires.
func (mv *batchMover) awaitLocked(ctx context.Context) error {
	waiting, stop := routing.WithLockTimeout(ctx, mv.st.LockTimeout)
	defer stop()
	search := *mv.searcher // a copy, because mv's own search is still in progress
	search.pending, search.pendingBytes, search.memory = nil, 0, memory.Reservation{Account: mv.memory.Account}
	defer search.memory.Release()
	again := newBatchMover(&search, mv.results)
	for again.locked, mv.locked = mv.locked, nil; again.locked != nil; mv.notice = again.notice {
		if err := interrupt.Sleep(waiting, lockedRetryInterval); err != nil {
			return interrupt.Cause(ctx, err)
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

// allowed checks that a partition may receive a batch. The check is skipped if a placement policy chose the
// destination, because policy answers are already checked.
func (s *searcher) allowed(to object.PartitionID, bytes []int64) error {
	if s.to == 0 && !s.m.Table.Placement.Static {
		return nil
	}
	sum := int64(0)
	for _, n := range bytes {
		sum += n
	}
	return s.svc.deps.Policies.Allowed(s.m.Table, to, sum)
}

// errDestinationRejected returns the error for a batch that the oracle rejected, because of the region that one of the
// ids requires or because of limits that this node had not seen yet.
func (mv *batchMover) errDestinationRejected(ctx context.Context, to object.PartitionID, ids []object.ID) error {
	if err := mv.svc.deps.Catalog.Refresh(ctx); err != nil {
		return mv.svc.deps.Router.OracleError(ctx, err)
	}
	if err := mv.svc.deps.Policies.Allowed(mv.m.Table, to, 0); err != nil {
		return err
	}
	if mv.partitionsChanged() {
		return routing.ErrReplan
	}
	rejected := pgerror.New(pgerror.ObjectNotInPrerequisiteState, "partition %d cannot accept objects of table %q", to, mv.m.Table.Name)
	snap := mv.svc.deps.Catalog.Catalog()
	t, p := snap.RegionTable(mv.m.Table), snap.Partition(to)
	for _, id := range ids {
		if region := t.RegionOf(id); region != "" && p != nil && region != p.Region() {
			return rejected.WithDetail("The partition is in region %s, but some of the rows require another region.", p.Region())
		}
	}
	return rejected.WithHint("The restriction applied at the time of the move. Try again.")
}
