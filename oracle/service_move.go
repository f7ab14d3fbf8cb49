package oracle

import (
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/pgerror"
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
	if len(request.IDs) > maxMoveObjects {
		return nil, pgerror.New(pgerror.ProgramLimitExceeded, "cannot move more than %d objects at once", maxMoveObjects)
	}
	if !s.machine.hasPartition(request.To) {
		// A node that has just started may not have applied its log yet, so check again with a linearizable read.
		err := s.group.Read(ctx, func() error {
			if !s.machine.hasPartition(request.To) {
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
	for {
		changed := s.machine.changed.wait()
		if err := s.proposeMoves(ctx, w); err != nil {
			return nil, err
		}
		s.machine.collectOutcomes(w)
		if len(w.byBatch) == 0 && len(w.todo) == 0 {
			return appendMoveResults(nil, w.results), nil
		}
		if done, err := s.await(ctx, changed, deadline.C); err != nil {
			return nil, err
		} else if done {
			if err := s.unavailable.blockedError("move", len(w.byBatch) > 0, s.machine.partitionsOfMoves(w)); err != nil {
				return nil, err
			}
			w.skipBusy(func(int) bool { return true })
			return appendMoveResults(nil, w.results), nil
		}
	}
}

// skipBusy reports busy ids as Locked if a placement policy made the request, so that the policy retries them
// later. A large placement group can be busy for minutes and would delay the policy's other moves. busy is called
// with each index into todo. The result is true if any id was skipped.
func (w *pendingMoveRequest) skipBusy(busy func(n int) bool) bool {
	if !requestedByPolicy(&w.request.Origin) {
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

// maxRequestBatches limits the batches per request and source, regardless of row size. Objects that do not fit into
// a departure continue in a follow-up batch.
const maxRequestBatches = 64

// proposeMoves logs the moves of all ids in w.todo, or of none if any id is busy. A placement policy's request
// instead proceeds without the ids that are already in another batch.
func (s *Service) proposeMoves(ctx context.Context, w *pendingMoveRequest) error {
	if len(w.todo) == 0 {
		return nil
	}
	todo := w.todo
	wanted := w.request.Subset(todo)
	c := &beginMoves{
		to: w.request.To, ids: wanted.IDs, at: time.Now().UnixMicro(), allOrNothing: true, batchSize: s.cfg.MoveBatch,
		pin: wanted.Pin, origin: wanted.Origin, reasons: wanted.Reasons,
	}
	for n, id := range c.ids {
		if n == 0 || id.Table() != c.ids[n-1].Table() {
			c.batchSize = min(c.batchSize, s.sizes.batch(id.Table(), s.cfg.MoveBatch, s.cfg.MoveBytes))
		}
	}
	c.batchSize = max(c.batchSize, (len(c.ids)+maxRequestBatches-1)/maxRequestBatches)
	paid, err := s.chargeBudgets(&wanted)
	if err != nil {
		return err
	}
	c.overBudget = len(c.ids) - len(paid)
	result, err := s.propose(ctx, c)
	if err != nil {
		return err
	}
	answers := result.([]beginMoveResult)
	s.budgets.refund(paid, answers)
	if slices.ContainsFunc(answers, func(a beginMoveResult) bool { return a.busy }) {
		if w.skipBusy(func(n int) bool { return answers[n].move != 0 }) {
			return s.proposeMoves(ctx, w)
		}
		return nil
	}
	w.todo = nil
	s.verifyPinnedIDs(ctx, c.ids, answers)
	for n, answer := range answers {
		i := todo[n]
		if answer.result != catalog.MoveUnknown {
			w.results[i] = answer.result
		} else {
			w.byBatch[answer.move] = append(w.byBatch[answer.move], i)
		}
	}
	return nil
}

// handleCancelMoves cancels the moves of placement groups that have not left their source yet.
func (s *Service) handleCancelMoves(ctx context.Context, req []byte) ([]byte, error) {
	request, err := decodeMoveRequest(req)
	if err == nil {
		_, err = s.propose(ctx, &cancelMoves{to: request.To, ids: request.IDs})
	}
	return nil, err
}

// verifyPinnedIDs starts a release for the ids whose directory entry was just created by a pin. The release removes
// the entries of ids that have no object. If it fails, the sweeper eventually removes them.
func (s *Service) verifyPinnedIDs(ctx context.Context, ids []object.ID, answers []beginMoveResult) {
	var c beginReleases
	for n := range answers {
		if answers[n].entryCreated {
			c.ids = append(c.ids, ids[n])
		}
	}
	if len(c.ids) == 0 {
		return
	}
	if _, err := s.propose(ctx, &c); err != nil {
		s.logger.Debug("could not verify that pinned objects exist", "count", len(c.ids), "error", err)
	}
}

// chargeBudgets charges the moves of a request to their tables' budgets, in order, and stops at the first exhausted
// budget. It returns one charge per accepted id. Moves are free if no placement policy initiated them or if the
// object is already at the destination.
func (s *Service) chargeBudgets(m *catalog.MoveRequest) ([]budgetCharge, error) {
	paid := make([]budgetCharge, len(m.IDs))
	if !requestedByPolicy(&m.Origin) {
		return paid, nil
	}
	at, _, err := s.machine.locate(m.IDs)
	if err != nil {
		return nil, err
	}
	for n, id := range m.IDs {
		t := s.machine.table(id.Table())
		if t == nil || at[n].Partition == m.To {
			continue
		}
		bytes := s.sizes.average(t.ID)
		if m.Bytes != nil {
			bytes = m.Bytes[n]
		}
		var ok bool
		if paid[n], ok = s.budgets.take(t, bytes); !ok {
			return paid[:n], nil
		}
	}
	return paid, nil
}

// collectOutcomes copies the outcomes of finished batches into w and tracks their follow-up batches. If the outcome
// of a batch is no longer kept, its ids return to w.todo.
func (m *Machine) collectOutcomes(w *pendingMoveRequest) {
	m.mu.RLock()
	defer m.mu.RUnlock()
	// The loop terminates because each follow-up batch is newer than its predecessor.
	for moves := slices.Collect(maps.Keys(w.byBatch)); len(moves) > 0; moves = moves[1:] {
		move := moves[0]
		indexes := w.byBatch[move]
		if b := m.st.batches[move]; len(indexes) == 0 || b != nil && !b.done {
			continue
		}
		delete(w.byBatch, move)
		f := m.outcome(move)
		if f == nil {
			w.todo = append(w.todo, indexes...)
			continue
		}
		w.recordOutcomes(f, indexes)
		moves = append(moves, f.next)
	}
	slices.Sort(w.todo) // restore request order
}

// recordOutcomes records the outcomes of a finished batch for the ids at the given indexes.
func (w *pendingMoveRequest) recordOutcomes(f *finishedMove, indexes []int) {
	fates := make(map[object.ID]moveOutcome, len(f.ids))
	for i, id := range f.ids {
		fates[id] = f.outcomes[i]
	}
	goesOn := requestedByPolicy(&w.request.Origin) && slices.Contains(f.outcomes, outcomeCopying) // a policy does not wait for a copy, or for ids queued behind it
	for _, i := range indexes {
		fate := fates[w.request.IDs[i]]
		if goesOn && (fate == outcomeCopying || fate == outcomeNextBatch) {
			w.results[i] = catalog.MoveInProgress
			continue
		}
		switch fate {
		case outcomeDeparted, outcomeSwitched:
			w.results[i] = catalog.Moved
		case outcomeCancelled:
			w.results[i] = catalog.MoveCancelled
		case outcomeLocked:
			w.results[i] = catalog.Locked
		case outcomeDeferred:
			w.todo = append(w.todo, i)
		case outcomeNextBatch, outcomeCopying:
			w.byBatch[f.next] = append(w.byBatch[f.next], i)
		default:
			w.results[i] = catalog.NotFound
		}
	}
}

// outcome returns the per-object outcomes of a finished batch, or nil if they are no longer kept. The caller must
// hold mu.
func (m *Machine) outcome(move object.LocationVersion) *finishedMove {
	for _, f := range m.finished {
		if f.move == move {
			return f
		}
	}
	return nil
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

func (r *rowSizes) batch(table object.TableID, most, bytes int) int {
	r.mu.Lock()
	size, ok := r.tables[table]
	r.mu.Unlock()
	if !ok {
		return max(1, min(initialBatchSize, most))
	}
	n := min(float64(bytes)/size.average, 8*float64(bytes)/size.largest)
	return max(1, min(most, int(n)))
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
