package oracle

import (
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/oracle/state"
)

// movePending is an internal result between Service and Client. It means that the object's move is still in
// progress and the client must ask again.
const movePending catalog.MoveResult = 255

// pendingMoveRequest tracks the progress of a move request while its handler waits.
type pendingMoveRequest struct {
	request *catalog.MoveRequest
	results []catalog.MoveResult
	todo    []int                            // indexes of the ids that are not in a batch yet
	byBatch map[object.LocationVersion][]int // indexes of the ids in each in-flight batch
}

// handleMove records the requested moves in one log entry and waits up to longPollTimeout for them to finish. The
// client may repeat the request for pending ids, because a request joins an in-flight move to the same partition.
func (s *Service) handleMove(ctx context.Context, req []byte) ([]byte, error) {
	request, err := decodeMoveRequest(req)
	if err != nil {
		return nil, err
	}
	if len(request.IDs) > state.MaxMoveObjects {
		return nil, pgerror.New(pgerror.ProgramLimitExceeded, "cannot move more than %d objects at once", state.MaxMoveObjects)
	}
	if !s.machine.HasPartition(request.To) {
		// A node that has just started may not have applied its log yet, so check again with a linearizable read.
		err := s.group.Read(ctx, func() error {
			if !s.machine.HasPartition(request.To) {
				return errNoPartition(request.To)
			}
			return nil
		})
		if err != nil {
			return nil, err
		}
	}
	w := &pendingMoveRequest{
		request: request, results: make([]catalog.MoveResult, len(request.IDs)),
		byBatch: make(map[object.LocationVersion][]int),
	}
	for i := range request.IDs {
		w.results[i] = movePending
		w.todo = append(w.todo, i)
	}
	deadline := time.NewTimer(longPollTimeout)
	defer deadline.Stop()
	for logged := false; ; {
		changed := s.machine.Changed()
		if err := s.proposeMoves(ctx, w); err != nil {
			return nil, afterLogging(err, logged)
		}
		logged = logged || len(w.byBatch) > 0
		w.collectOutcomes(s.machine)
		if len(w.byBatch) == 0 && len(w.todo) == 0 {
			return appendMoveResults(nil, w.results), nil
		}
		if done, err := s.await(ctx, changed, deadline.C); err != nil {
			return nil, afterLogging(err, logged)
		} else if done {
			if err := s.unavailable.blockedError("move", logged, w.partitions(s.machine)); err != nil {
				return nil, err
			}
			w.skipBusy(func(int) bool { return true })
			return appendMoveResults(nil, w.results), nil
		}
	}
}

// partitions returns the source and destination partitions that the request depends on.
func (w *pendingMoveRequest) partitions(m *state.Machine) []object.PartitionID {
	return append([]object.PartitionID{w.request.To}, m.BatchPartitions(maps.Keys(w.byBatch))...)
}

// skipBusy removes the busy ids from w.todo and sets their result to Locked, but only if a placement policy made the
// request. The policy retries them later. Waiting instead would delay its other moves, because a large placement
// group can be busy for minutes.
//
// The busy callback takes an index into w.todo. skipBusy reports whether it removed any id.
func (w *pendingMoveRequest) skipBusy(busy func(n int) bool) bool {
	if !state.RequestedByPolicy(&w.request.Origin) {
		return false
	}
	todo := w.todo
	w.todo = nil
	for n, i := range todo {
		if busy(n) {
			w.results[i] = catalog.Locked
		} else {
			w.todo = append(w.todo, i)
		}
	}
	return len(w.todo) < len(todo)
}

// maxRequestBatches limits the number of batches that one request creates for a source partition, even if that makes
// the batches exceed their target size in bytes. Oversized batches are safe: the objects that do not fit into one
// departure move in a follow-up batch.
const maxRequestBatches = 64

// proposeMoves logs the moves of the ids in w.todo. If any id is busy, no move starts. The exception is a request
// from a placement policy: it skips the ids that are already in another batch and moves the rest.
func (s *Service) proposeMoves(ctx context.Context, w *pendingMoveRequest) error {
	if len(w.todo) == 0 {
		return nil
	}
	todo := w.todo
	wanted := w.request.Subset(todo)
	c := &state.BeginMoves{
		To: w.request.To, IDs: wanted.IDs, At: time.Now().UnixMicro(), BatchSize: s.cfg.MoveBatch,
		Pin: wanted.Pin, Origin: wanted.Origin, Reasons: wanted.Reasons,
	}
	for n, id := range c.IDs {
		if n == 0 || id.Table() != c.IDs[n-1].Table() {
			c.BatchSize = min(c.BatchSize, s.sizes.batch(id.Table(), s.cfg.MoveBatch, s.cfg.MoveBytes))
		}
	}
	c.BatchSize = max(c.BatchSize, (len(c.IDs)+maxRequestBatches-1)/maxRequestBatches)
	charged, err := s.chargeBudgets(&wanted)
	if err != nil {
		return err
	}
	c.OverBudget = len(c.IDs) - len(charged)
	result, err := s.propose(ctx, c)
	if err != nil {
		return err
	}
	answers := result.([]state.BeginMoveResult)
	s.budgets.refund(charged, answers)
	if slices.ContainsFunc(answers, func(a state.BeginMoveResult) bool { return a.Busy }) {
		if w.skipBusy(func(n int) bool { return answers[n].Move != 0 }) {
			return s.proposeMoves(ctx, w)
		}
		return nil
	}
	w.todo = nil
	s.verifyPinnedIDs(ctx, c.IDs, answers)
	for n, answer := range answers {
		i := todo[n]
		if answer.Result != catalog.MoveUnknown {
			w.results[i] = answer.Result
		} else {
			w.byBatch[answer.Move] = append(w.byBatch[answer.Move], i)
		}
	}
	return nil
}

// handleCancelMoves cancels the moves of placement groups that have not left their source yet.
func (s *Service) handleCancelMoves(ctx context.Context, req []byte) ([]byte, error) {
	request, err := decodeMoveRequest(req)
	if err == nil {
		_, err = s.propose(ctx, &state.CancelMoves{To: request.To, IDs: request.IDs})
	}
	return nil, err
}

// verifyPinnedIDs removes the directory entries that were created by pinning objects that do not exist. The oracle
// cannot tell whether an object exists, so it starts a release for every id whose entry a pin has just created. The
// release removes the entry only if the id has no object. If the release fails, the sweeper eventually removes the
// entry.
func (s *Service) verifyPinnedIDs(ctx context.Context, ids []object.ID, answers []state.BeginMoveResult) {
	var c state.BeginReleases
	for n := range answers {
		if answers[n].EntryCreated {
			c.IDs = append(c.IDs, ids[n])
		}
	}
	if len(c.IDs) == 0 {
		return
	}
	if _, err := s.propose(ctx, &c); err != nil {
		s.logger.Debug("could not verify that pinned objects exist", "count", len(c.IDs), "error", err)
	}
}

// chargeBudgets charges the moves of a request to their tables' budgets, in order, and stops at the first exhausted
// budget. It returns one charge per accepted id. Moves are free if no placement policy initiated them or if the
// object is already at the destination.
func (s *Service) chargeBudgets(m *catalog.MoveRequest) ([]budgetCharge, error) {
	charged := make([]budgetCharge, len(m.IDs))
	if !state.RequestedByPolicy(&m.Origin) {
		return charged, nil
	}
	at, _, err := s.machine.Locate(m.IDs)
	if err != nil {
		return nil, err
	}
	for n, id := range m.IDs {
		t := s.machine.Table(id.Table())
		if t == nil || at[n].Partition == m.To {
			continue
		}
		bytes := s.sizes.average(t.ID)
		if m.Bytes != nil {
			bytes = m.Bytes[n]
		}
		var ok bool
		if charged[n], ok = s.budgets.take(t, bytes); !ok {
			return charged[:n], nil
		}
	}
	return charged, nil
}

// collectOutcomes copies the outcomes of finished batches into w and tracks their follow-up batches. If the outcome
// of a batch is no longer kept, its ids return to w.todo.
func (w *pendingMoveRequest) collectOutcomes(m *state.Machine) {
	// The loop terminates because each follow-up batch is newer than its predecessor.
	for moves := slices.Collect(maps.Keys(w.byBatch)); len(moves) > 0; moves = moves[1:] {
		move := moves[0]
		indexes := w.byBatch[move]
		f, inFlight := m.BatchOutcome(move)
		if len(indexes) == 0 || inFlight {
			continue
		}
		delete(w.byBatch, move)
		if f == nil {
			w.todo = append(w.todo, indexes...)
			continue
		}
		w.recordOutcomes(f, indexes)
		moves = append(moves, f.Next)
	}
	slices.Sort(w.todo) // restore request order
}

// recordOutcomes records the outcomes of a finished batch for the ids at the given indexes.
func (w *pendingMoveRequest) recordOutcomes(f *state.FinishedMove, indexes []int) {
	outcomes := make(map[object.ID]state.MoveOutcome, len(f.IDs))
	for i, id := range f.IDs {
		outcomes[id] = f.Outcomes[i]
	}
	inBackground := state.RequestedByPolicy(&w.request.Origin) && slices.Contains(f.Outcomes, state.OutcomeCopying) // a policy does not wait for a copy, or for ids queued behind it
	for _, i := range indexes {
		outcome := outcomes[w.request.IDs[i]]
		if inBackground && (outcome == state.OutcomeCopying || outcome == state.OutcomeNextBatch) {
			w.results[i] = catalog.MoveInProgress
			continue
		}
		switch outcome {
		case state.OutcomeDeparted, state.OutcomeSwitched:
			w.results[i] = catalog.Moved
		case state.OutcomeCancelled:
			w.results[i] = catalog.MoveCancelled
		case state.OutcomeLocked:
			w.results[i] = catalog.Locked
		case state.OutcomeDeferred:
			w.todo = append(w.todo, i)
		case state.OutcomeNextBatch, state.OutcomeCopying:
			w.byBatch[f.Next] = append(w.byBatch[f.Next], i)
		default:
			w.results[i] = catalog.NotFound
		}
	}
}

// rowSizes tracks the row sizes of tables, so that move batches come close to their target size.
type rowSizes struct {
	mu     sync.Mutex
	tables map[object.TableID]rowSize // guarded by mu
}

type rowSize struct {
	average, largest float64
}

// initialBatchSize is the number of objects per batch while a table's row size is unknown.
const initialBatchSize = 16

// maxTrackedTables limits the number of tables for which row sizes and move budgets are kept.
const maxTrackedTables = 1024

func (r *rowSizes) batch(table object.TableID, maxRows, bytes int) int {
	r.mu.Lock()
	size, ok := r.tables[table]
	r.mu.Unlock()
	if !ok {
		return max(1, min(initialBatchSize, maxRows))
	}
	n := min(float64(bytes)/size.average, 8*float64(bytes)/size.largest)
	return max(1, min(maxRows, int(n)))
}

// average returns the average row size of a table, or 0 if it is unknown.
func (r *rowSizes) average(table object.TableID) int64 {
	r.mu.Lock()
	defer r.mu.Unlock()
	return int64(r.tables[table].average)
}

// observe updates a table's row size estimates from the rows of a batch.
func (r *rowSizes) observe(table object.TableID, rows [][]byte) {
	total, largest := 0, 0
	for _, row := range rows {
		total += len(row)
		largest = max(largest, len(row))
	}
	if len(rows) == 0 || total == 0 {
		return
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.tables == nil || len(r.tables) >= maxTrackedTables {
		r.tables = make(map[object.TableID]rowSize)
	}
	average := float64(total) / float64(len(rows))
	size, ok := r.tables[table]
	if !ok {
		size.average = average
	}
	size.average += (average - size.average) / 4
	size.largest = max(float64(largest), size.largest*0.95)
	r.tables[table] = size
}
