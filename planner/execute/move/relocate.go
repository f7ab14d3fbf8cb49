package move

import (
	"context"
	"errors"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/lib/backoff"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/planner/execute/routing"
	"github.com/ssmr/ssmr/planner/plans/plan"
)

// relocator is a background worker that asks placement policies about updated objects, and moves those that now
// belong in another partition.
type relocator struct {
	svc  *Service
	stop context.CancelFunc
	done chan struct{} // closed when the worker exits; nil until it starts
	wake chan struct{}
	// copying maps a placement group to its destination if the group is still being moved and one of its rows is in
	// the queue. Only the worker accesses it.
	copying map[object.ID]object.PartitionID

	mu     sync.Mutex // guards stop, done and the fields below
	closed bool
	queued map[object.ID]struct{}
	bytes  int                // total size of the queued ids
	ready  []queuedRelocation // objects that are due, in arrival order
	later  []queuedRelocation // objects to retry, sorted by due time
	// budgetFreeAt holds a time for each table with a move budget: the time at which the budget will have covered
	// the moves that are already queued and will allow one more.
	budgetFreeAt map[object.TableID]time.Time

	asked, moved, deferred, dropped atomic.Int64
}

// queuedRelocation is an object that is waiting for its placement policy to be asked.
type queuedRelocation struct {
	id       object.ID
	delay    backoff.Exponential
	failures int
	due      time.Time
}

// relocationResult is the outcome of relocating one object, with the object's destination and size.
type relocationResult struct {
	result catalog.MoveResult
	to     object.PartitionID
	bytes  int64
}

// relocationResults collects the outcomes of a relocation batch by directory id.
type relocationResults map[object.ID]relocationResult

func (r relocationResults) record(request *catalog.MoveRequest, results []catalog.MoveResult) (barred bool) {
	for i, result := range results[:min(len(request.IDs), len(results))] {
		r[request.IDs[i]] = relocationResult{result, request.To, request.Bytes[i]}
	}
	return false
}

const (
	// maxRelocateBytes limits the total size of the queued ids.
	maxRelocateBytes = 4 << 20
	// maxRelocateFailures is the number of failed moves after which an object is dropped from the queue.
	maxRelocateFailures = 16
	firstRelocatePause  = 100 * time.Millisecond
	// relocateTick is the granularity of retry times, which groups retries into batches.
	relocateTick = 50 * time.Millisecond
	// maxRelocatePause is the longest pause between two attempts, unless a quarter of the table's cool-down is
	// longer.
	maxRelocatePause = 30 * time.Second
)

func newRelocator(svc *Service) *relocator {
	return &relocator{svc: svc, wake: make(chan struct{}, 1), queued: make(map[object.ID]struct{}),
		budgetFreeAt: make(map[object.TableID]time.Time), copying: make(map[object.ID]object.PartitionID)}
}

// add queues objects for relocation. It does not block. Objects that do not fit in the queue are dropped and
// counted.
func (r *relocator) add(ids []object.ID) {
	if len(ids) == 0 {
		return
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, id := range ids {
		r.put(queuedRelocation{id: id})
	}
	if r.done == nil && !r.closed {
		ctx, stop := context.WithCancel(context.Background())
		r.stop, r.done = stop, make(chan struct{})
		go r.run(ctx, r.done)
	}
	select {
	case r.wake <- struct{}{}:
	default:
	}
}

// put queues one object. The caller must hold mu.
func (r *relocator) put(w queuedRelocation) {
	if _, twice := r.queued[w.id]; twice {
		return
	}
	if r.closed || len(r.queued) >= r.svc.cfg.RelocateQueue || r.bytes >= maxRelocateBytes {
		r.dropped.Add(1)
		return
	}
	r.queued[w.id], r.bytes = struct{}{}, r.bytes+len(w.id)
	if w.due.IsZero() {
		r.ready = append(r.ready, w)
		return
	}
	at, _ := slices.BinarySearchFunc(r.later, w.due, func(o queuedRelocation, due time.Time) int { return o.due.Compare(due) })
	r.later = slices.Insert(r.later, at, w)
}

// close stops the worker and waits for it to exit.
func (r *relocator) close() {
	r.mu.Lock()
	r.closed = true
	done := r.done
	if r.stop != nil {
		r.stop()
	}
	r.mu.Unlock()
	if done != nil {
		<-done
	}
}

// run is the worker's main loop.
func (r *relocator) run(ctx context.Context, done chan struct{}) {
	defer close(done)
	for {
		batch, pause := r.take(time.Now())
		if len(batch) > 0 {
			r.relocate(ctx, batch)
		}
		if len(batch) > 0 && ctx.Err() == nil {
			continue
		}
		timer := time.NewTimer(pause)
		select {
		case <-r.wake:
		case <-timer.C:
		case <-ctx.Done():
			timer.Stop()
			return
		}
		timer.Stop()
	}
}

// take removes a batch of due objects of one table from the queue. If the batch is empty, pause is the time until
// the next object is due.
func (r *relocator) take(now time.Time) (batch []queuedRelocation, pause time.Duration) {
	r.mu.Lock()
	defer r.mu.Unlock()
	due := 0
	for due < len(r.later) && !r.later[due].due.After(now) {
		due++
	}
	r.ready = append(r.ready, r.later[:due]...)
	r.later = slices.Delete(r.later, 0, due)
	n := 0
	for n < len(r.ready) && n < MaxBatch && r.ready[n].id.Table() == r.ready[0].id.Table() {
		delete(r.queued, r.ready[n].id)
		r.bytes -= len(r.ready[n].id)
		n++
	}
	batch = slices.Clone(r.ready[:n])
	r.ready = slices.Delete(r.ready, 0, n)
	pause = time.Hour
	if len(r.later) > 0 {
		pause = r.later[0].due.Sub(now)
	}
	return batch, pause
}

// relocate asks the policy about a batch, moves the objects accordingly, and schedules retries.
func (r *relocator) relocate(ctx context.Context, batch []queuedRelocation) {
	t := r.svc.deps.Catalog.Catalog().Tables.Get(batch[0].id.Table())
	if t == nil || t.Placement.Static { // the table was dropped or altered
		r.mu.Lock()
		delete(r.budgetFreeAt, batch[0].id.Table())
		r.mu.Unlock()
		return
	}
	results := make(relocationResults, len(batch))
	ids := make([]object.ID, len(batch))
	for i := range batch {
		ids[i] = batch[i].id
	}
	slices.Sort(ids)
	err := r.svc.relocateObjects(ctx, t, ids, results)
	if err != nil && ctx.Err() == nil && !errors.Is(err, routing.ErrReplan) && !errors.Is(err, routing.ErrRestart) {
		r.svc.cfg.Logger.Warn("could not relocate objects", "table", t.Name, "error", err)
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, w := range batch {
		id := t.DirectoryID(w.id)
		was, known := results[id]
		switch {
		case known && (was.result == catalog.Moved || was.result == catalog.MoveInProgress):
			if r.copying[id] != was.to { // otherwise this move was already counted
				r.moved.Add(1)
			}
		case known && was.result == catalog.Barred:
			r.dropped.Add(1)
		case known && was.result == catalog.Deferred:
			r.deferred.Add(1)
			r.scheduleRetry(w, t, budgetInterval(&t.Rules.Budget, was.bytes))
		case known && was.result == catalog.Locked:
			r.scheduleRetry(w, t, 0)
		case known && was.result == catalog.MoveUnknown, !known && err != nil:
			if w.failures++; w.failures < maxRelocateFailures {
				r.scheduleRetry(w, t, 0)
			} else {
				r.dropped.Add(1)
			}
		}
	}
	r.followCopies(t, batch, results)
}

// followCopies requeues one row of each placement group that is still being moved, until the move completes. A later
// update may undo the change that caused the move, so the policy has to be asked again. The caller must hold mu.
func (r *relocator) followCopies(t *catalog.Table, batch []queuedRelocation, results relocationResults) {
	for _, w := range batch {
		id := t.DirectoryID(w.id)
		switch was := results[id]; was.result {
		case catalog.MoveUnknown, catalog.Deferred, catalog.Locked:
		case catalog.MoveInProgress:
			r.copying[id] = was.to
			r.scheduleRetry(w, t, 0)
		default:
			delete(r.copying, id)
		}
		delete(results, id)
	}
	if len(r.queued) == 0 { // the rows may have been deleted or dropped from the queue
		clear(r.copying)
	}
}

// scheduleRetry requeues an object with exponential backoff. Objects deferred by the table's move budget are spaced
// out at the rate that the budget allows. The caller must hold mu.
func (r *relocator) scheduleRetry(w queuedRelocation, t *catalog.Table, interval time.Duration) {
	w.due = time.Now().Add(w.delay.Next(firstRelocatePause, max(maxRelocatePause, t.Rules.Budget.Cooldown/4)))
	if interval > 0 {
		if from := r.budgetFreeAt[t.ID]; from.After(w.due) {
			w.due = from
		}
		r.budgetFreeAt[t.ID] = w.due.Add(interval)
	}
	w.due = w.due.Truncate(relocateTick).Add(relocateTick) // round up, so that retries form batches
	r.put(w)
}

// budgetInterval returns the time that a move budget needs to allow one object of the given size.
func budgetInterval(b *catalog.MoveBudget, bytes int64) (interval time.Duration) {
	if b.Moves > 0 {
		interval = time.Second / time.Duration(b.Moves)
	}
	if b.Bytes > 0 {
		interval = max(interval, time.Duration(float64(bytes)/float64(b.Bytes)*float64(time.Second)))
	}
	return interval
}

// relocateObjects reads objects, asks their table's placement policy, and moves them. With placement groups, the
// first row of each group represents the group. The known outcome for each existing directory entry is stored in
// results.
func (svc *Service) relocateObjects(ctx context.Context, t *catalog.Table, ids []object.ID, results relocationResults) (err error) {
	defer svc.deps.Router.RecoverPanic(&err)
	m := &plan.Move{Table: t, Groups: t.Grouped()}
	for i := range t.Columns {
		m.Program.Project = append(m.Program.Project, expr.NewColumn(i, t.Columns[i].Type, t.Columns[i].Name))
	}
	s, err := svc.newSearch(svc.deps.Background(ctx), m)
	if err != nil {
		return err
	}
	s.policy = func(ctx context.Context, request routing.PlacementRequest) (routing.PlacementResult, error) {
		svc.relocator.asked.Add(int64(len(request.Rows)))
		return svc.deps.Policies.Relocate(ctx, request)
	}
	mv := newBatchMover(s, results)
	mv.copying = svc.relocator.copying
	// The objects need not be read at one instant. Reading one partition at a time avoids a snapshot, which would
	// make other requests wait.
	at := make(map[object.PartitionID][]object.ID)
	for _, id := range ids {
		l, _ := svc.deps.Directory.Lookup(id)
		at[l.Partition] = append(at[l.Partition], id)
	}
	for _, p := range slices.Sorted(maps.Keys(at)) {
		if err := mv.gather(ctx, plan.ResolvedKeys{IDs: at[p]}); err != nil {
			return err
		}
	}
	if err := mv.askPolicy(ctx); err != nil {
		return err
	}
	return mv.flushAll(ctx)
}
