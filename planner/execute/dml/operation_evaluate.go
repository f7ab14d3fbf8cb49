package dml

import (
	"context"
	"errors"
	"slices"
	"sync"

	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/resource/memory"
	"github.com/ssmr/ssmr/internal/testhooks/inject"
	"github.com/ssmr/ssmr/planner/execute/projection"
	"github.com/ssmr/ssmr/planner/execute/routing"
	"github.com/ssmr/ssmr/planner/execute/rwset"
	"github.com/ssmr/ssmr/planner/execute/scans"
	"github.com/ssmr/ssmr/planner/execute/txn"
)

// partitionEvaluation is one partition's answer to an Evaluate request: the effects that the write would have
// there.
type partitionEvaluation struct {
	batch routing.Batch
	spans []command.Span // the key ranges that this answer covers
	got   *command.EvaluateResult
	err   error
}

// evaluationState is the state of a write while partitions evaluate it for a transaction.
type evaluationState struct {
	wait   command.LockWaitPolicy // for the locks of a write by id
	direct bool                   // the write may use evaluateDirectly
	// blocksCreates makes the write buffer a delete even for a target that does not exist. No other transaction can
	// then create that object before this transaction ends.
	blocksCreates bool
	// failsOnMoreRows makes the write fail with errNeedsMatches if it cannot lock all matching rows in its ranges.
	failsOnMoreRows bool
	// divisible makes the write fail with errLargeWrite if its effects exceed one batch.
	divisible bool
	// ifAbsent, if not nil, is called if a target does not exist. After an error, nothing is written or locked.
	ifAbsent func() error
	// lockedEarlier means that the statement relies on locks that it has taken on the targets before this write.
	lockedEarlier bool
	// needsSnapshot is set after evaluation against the latest state of the home partition has proved insufficient.
	needsSnapshot bool
	// overlay holds the transaction's writes for key ranges. partialOverlay is set if the latest requests lacked some.
	overlay        *rwset.RangeOverlay
	partialOverlay bool
	overlayAttempt int

	// locks is the lock grant that was valid at the time of the read. It is set only if one call both locked and
	// read the objects.
	locks command.LockGrant
	mu    sync.Mutex         // guards held and bytes
	bytes int64              // size of the answers to the latest requests
	held  memory.Reservation // memory for the answers; the transaction takes it over later
}

// After these errors, nothing was written.
var (
	// errNeedsMatches means that a write by key range must find its rows first, and then write them by id. Either every search
	// has found more rows that were not locked yet, or the table has spilled writes.
	errNeedsMatches = errors.New("dml: the rows must be written by id")
	// errLargeWrite means that a write must be divided into batches.
	errLargeWrite = errors.New("dml: the write is too large for one step")
)

// evaluateInTxn asks partitions to compute the effects of the write and buffers them in the transaction. Nothing
// takes effect before commit.
func (w *writeOperation) evaluateInTxn(ctx context.Context) error {
	if err := w.tx.CheckWritable(w.Table, w.cmd.Kind.String()); err != nil {
		return err
	}
	locked := w.tx.Locks.Count()
	w.evaluation.held.Account, w.evaluation.overlay = w.tx.Memory.Account(), nil
	defer w.evaluation.held.Release()
	for {
		ctx := w.Backoff.Attempt(ctx)
		batches, answers, again, err := w.evaluateOnce(ctx)
		if err != nil && !errors.Is(err, routing.ErrSnapshotTooOld) {
			return err
		}
		if err == nil && !again && w.ranges.spans == nil && w.placer == nil {
			if again, err = w.RecheckUnlocated(ctx); err != nil {
				return err
			}
		}
		if err == nil && !again && w.ranges.spans != nil {
			if again, err = w.lockFound(ctx, answers); err != nil {
				return err
			}
			if again && w.Round >= scans.MaxSearches {
				if err := w.endSearches(ctx, batches); err != nil {
					return err
				}
			}
		}
		if err == nil && !again {
			if err := w.rejectConcurrentUpdates(ctx, answers); err != nil {
				return err
			}
			if w.cmd.Kind == command.Delete {
				again, err = w.lockDeletedCopies(ctx, answers, locked)
			} else {
				again, err = w.lockChangedKeys(ctx, answers, locked)
			}
			if err != nil {
				return err
			}
		}
		if err == nil && !again {
			if err := w.checkAbsent(ctx, answers, locked); err != nil {
				return err
			}
			if err := w.bufferEffects(ctx, batches, answers); err != nil {
				return err
			}
			return w.unlockUnmodified(ctx, locked)
		}
		w.Restart()
		w.evaluation.held.Release()
		if err := w.NextRound(ctx); err != nil {
			return err
		}
	}
}

// checkAbsent implements evaluationState.ifAbsent. since is the number of locks held before the write.
func (w *writeOperation) checkAbsent(ctx context.Context, answers []partitionEvaluation, since int) error {
	if w.evaluation.ifAbsent == nil {
		return nil
	}
	existing := 0
	for _, a := range answers {
		existing += len(a.batch.Items) - len(a.got.Result.Absent)
	}
	if existing == len(w.Items) {
		return nil
	}
	err := w.evaluation.ifAbsent()
	if err != nil {
		_ = w.tx.Locks.UnlockOthers(ctx, since, nil)
	}
	return err
}

// endSearches stops concurrent writers from starving a statement whose searches keep finding new rows. If
// failsOnMoreRows is set, it returns errNeedsMatches. Otherwise, if the statement is the only one in its transaction, it
// locks the statement's entire key ranges, as a single command would.
func (w *writeOperation) endSearches(ctx context.Context, batches []routing.Batch) error {
	switch {
	case w.evaluation.failsOnMoreRows:
		return errNeedsMatches
	case w.tx.SingleStatement():
		return w.tx.Locks.LockRanges(ctx, routing.PartitionsOf(batches), w.ranges.spans, w.cmd.Kind.WriteLock())
	}
	return nil
}

// unlockUnmodified releases the rows that an UPDATE or DELETE locked but did not modify, because the rest of its
// WHERE clause rejected them. since is the number of locks held before the write.
func (w *writeOperation) unlockUnmodified(ctx context.Context, since int) error {
	if w.cmd.Kind == command.Create || w.tx.SingleStatement() {
		return nil
	}
	return w.tx.Locks.UnlockExcept(ctx, since, func(id object.ID) bool { _, own := w.tx.ReadWriteSet().OwnWrite(id); return own })
}

// evaluateOnce asks the partitions to compute the write's effects without applying them. again is true if a
// partition rejected its batch or an object lives elsewhere, so that the caller must retry.
func (w *writeOperation) evaluateOnce(ctx context.Context) (batches []routing.Batch, answers []partitionEvaluation, again bool, err error) {
	if batches, err = w.evaluationBatches(ctx); err != nil {
		return nil, nil, false, err
	}
	if w.evaluation.direct && len(w.Items) == 1 && len(batches) == 1 {
		answers, err = w.evaluateDirectly(ctx, batches[0])
	}
	if answers == nil && err == nil {
		answers, err = w.evaluateWithOverlay(ctx, batches)
	}
	if err != nil {
		return nil, nil, false, err
	}
	for i := range answers {
		a := &answers[i]
		switch {
		case a.err != nil:
			return nil, nil, false, a.err
		case i > 0 && ctx.Err() != nil:
			return nil, nil, false, context.Cause(ctx)
		case a.got.Conflict != nil:
			return nil, nil, false, w.tx.Buffer.FailWithConflict(a.got.Conflict)
		case a.got.Rejection != nil:
			if !w.handleHomeRejection(ctx, a.got.Rejection) {
				w.HandleRejection(a.batch, a.got.Rejection)
			}
			again = true
		case a.got.Result == nil:
			return nil, nil, false, a.got.Err // the partition failed before reading anything
		case len(a.got.Result.Absent) > 0 && w.ranges.spans == nil:
			elsewhere, err := w.HandleAbsent(ctx, a.batch, a.got.Result.Absent)
			if err != nil {
				return nil, nil, false, err
			}
			again = again || elsewhere
		}
	}
	return batches, answers, again, nil
}

// evaluationBatches returns the requests of the next round.
func (w *writeOperation) evaluationBatches(ctx context.Context) (batches []routing.Batch, err error) {
	switch {
	case w.cmd.Home:
		return []routing.Batch{{Partition: w.ranges.home}}, nil
	case w.ranges.spans != nil:
		return w.allPartitionBatches(), nil
	}
	if err := w.place(ctx); err != nil {
		return nil, err
	}
	if batches, err = w.Batches(ctx, w.single.batch[:], routing.MaxLockTargets()); err != nil {
		return nil, err
	}
	batches = w.splitOversized(batches)
	w.Stats.RecordRound(w.Table, w.Items, batches)
	return batches, nil
}

// directEvaluation holds a direct request. The partition keeps no reference to it.
type directEvaluation struct {
	request command.EvaluateRequest
	write   command.Write
	lock    command.LockRequest
}

var directEvaluationPool = sync.Pool{New: func() any { return new(directEvaluation) }}

// evaluateDirectly is evaluateLocking for one object whose leader is on this node. If both results are nil, the write needs an
// ordinary request. See "Direct execution" in ../DESIGN.md.
func (w *writeOperation) evaluateDirectly(ctx context.Context, batch routing.Batch) (_ []partitionEvaluation, err error) {
	if ctx.Err() != nil || !w.svc.deps.Partitions.LeadsLocally(batch.Partition) {
		return nil, nil
	}
	d := directEvaluationPool.Get().(*directEvaluation)
	defer func() {
		*d = directEvaluation{}
		directEvaluationPool.Put(d)
	}()
	w.single.target[0] = w.target(0)
	d.write = w.cmd
	d.write.Targets = w.single.target[:]
	d.lock = command.LockRequest{Owner: w.tx.Locks.Owner(), Mode: w.cmd.Kind.WriteLock()}
	if d.request.View, err = w.tx.Reads.ViewOf(ctx, batch, d.write.Targets); err != nil {
		return nil, err
	}
	d.request.Write = &d.write
	d.request.View.Lock = &d.lock
	got, grant := w.svc.router.EvaluateDirect(ctx, batch.Partition, &d.request)
	if err := w.tx.Locks.Record(batch, w.Items, d.lock.Mode, grant); err != nil || got == nil {
		return nil, err
	}
	w.evaluation.locks = grant
	w.evaluation.bytes = 0
	return []partitionEvaluation{{batch: batch, got: got}}, w.hold(ctx, got)
}

// maxComputeBytes limits the row bytes in one Evaluate request, so that it fits in a message.
const maxComputeBytes = 4 << 20

// splitOversized splits batches whose rows are too large for one message.
func (w *writeOperation) splitOversized(batches []routing.Batch) []routing.Batch {
	if w.cmd.Kind != command.Create || len(w.Items) == 1 {
		return batches
	}
	out := batches[:0:0]
	for _, batch := range batches {
		from, size := 0, 0
		for n, i := range batch.Items {
			row := len(w.Items[i].Row)
			if n > from && size+row > maxComputeBytes {
				out = append(out, routing.Batch{Partition: batch.Partition, Items: batch.Items[from:n:n], More: true})
				from, size = n, 0
			}
			size += row
		}
		out = append(out, routing.Batch{Partition: batch.Partition, Items: batch.Items[from:], More: batch.More})
	}
	return out
}

// evaluateBatches evaluates the write against the latest state of a single partition, or against a snapshot.
func (w *writeOperation) evaluateBatches(ctx context.Context, batches []routing.Batch) ([]partitionEvaluation, error) {
	if len(batches) == 0 {
		return nil, nil
	}
	w.evaluation.locks, w.evaluation.bytes = command.LockGrant{}, 0
	requests := make([]*command.EvaluateRequest, len(batches))
	for i, batch := range batches {
		if ctx.Err() != nil {
			return nil, context.Cause(ctx)
		}
		var err error
		if requests[i], err = w.request(ctx, batch); err != nil {
			return nil, err
		}
	}
	if w.ranges.spans == nil {
		mode := w.cmd.Kind.WriteLock()
		if len(batches) == 1 {
			return w.evaluateLocking(ctx, batches[0], requests[0], mode)
		}
		if _, err := w.tx.Locks.LockBatches(ctx, w.Items, batches, mode, w.evaluation.wait); err != nil {
			return nil, err
		}
	}
	if w.cmd.Home && !w.evaluation.needsSnapshot {
		if answer, ok := w.evaluateAtHome(ctx, batches[0], requests[0]); ok {
			return []partitionEvaluation{answer}, nil
		}
		w.evaluation.needsSnapshot = true
	}
	from, err := w.svc.router.Snapshot(ctx, routing.PartitionsOf(batches), w.tx.TablesToPin(w.Table)...)
	if err != nil {
		return nil, err
	}
	defer from.Close()
	if len(batches) == 1 {
		answers := w.evaluate(ctx, from, batches[0], requests[0])
		if errors.Is(answers[len(answers)-1].err, errLargeWrite) {
			return nil, errLargeWrite
		}
		return answers, nil
	}
	answers := make([][]partitionEvaluation, len(batches))
	evaluations := routing.NewParallel(w.svc.cfg.Parallelism)
	ctx, stop := context.WithCancelCause(ctx)
	defer stop(nil)
	for i, batch := range batches {
		evaluations.Go(ctx, func(ctx context.Context) {
			answers[i] = w.evaluate(ctx, from, batch, requests[i])
			if errors.Is(answers[i][len(answers[i])-1].err, errLargeWrite) {
				stop(errLargeWrite) // the other partitions may be waiting for each other's memory
			}
		})
	}
	if evaluations.Wait(); errors.Is(context.Cause(ctx), errLargeWrite) {
		return nil, errLargeWrite
	}
	return slices.Concat(answers...), nil
}

// evaluateAtHome evaluates key ranges against the latest state of their home partition. This avoids a snapshot,
// which would have to pin not only the home partition but also the other participants of every transaction prepared
// on it. evaluateAtHome returns false if a snapshot is needed after all, because evaluation takes several calls or
// is blocked by a long transaction.
func (w *writeOperation) evaluateAtHome(ctx context.Context, batch routing.Batch, e *command.EvaluateRequest) (partitionEvaluation, bool) {
	got, err := w.svc.deps.Partitions.Evaluate(ctx, batch.Partition, e)
	switch {
	case err != nil:
		return partitionEvaluation{batch: batch, err: routing.ReadError(ctx, err)}, true
	case got.Rejection != nil && got.Rejection.Reason == command.WrongPartition, got.Conflict != nil:
	case got.Result == nil || len(got.Result.Rest) > 0:
		return partitionEvaluation{}, false
	}
	if err := w.hold(ctx, got); err != nil {
		return partitionEvaluation{batch: batch, err: err}, true
	}
	return partitionEvaluation{batch: batch, spans: e.Write.Spans, got: got}, true
}

// evaluateLocking locks the target objects and evaluates the write in one call.
func (w *writeOperation) evaluateLocking(ctx context.Context, batch routing.Batch, e *command.EvaluateRequest, mode command.RowLockMode) ([]partitionEvaluation, error) {
	e.View.Lock = w.tx.Locks.Request(mode, w.evaluation.wait)
	ctx, stop := routing.WithLockTimeout(ctx, w.lockTimeout)
	defer stop()
	answers := w.evaluate(ctx, nil, batch, e)
	got := answers[0].got
	if got == nil {
		return answers, nil
	}
	if got.Err != nil && got.Grant == (command.LockGrant{}) {
		return nil, got.Err // nothing was locked or read
	}
	w.evaluation.locks = got.Grant
	return answers, w.tx.Locks.Record(batch, w.Items, mode, got.Grant)
}

// lockFound locks the objects that a range search found. It locks each object in the partition that returned it,
// since the directory cache may not know its location. The boolean result is true if some objects were not yet
// locked during the search and may have changed since, so that the search must be repeated.
func (w *writeOperation) lockFound(ctx context.Context, answers []partitionEvaluation) (again bool, err error) {
	mode, locks := w.cmd.Kind.WriteLock(), &w.tx.Locks
	var missing routing.Tracker
	for i := range answers {
		part := answers[i].batch.Partition
		for n := range answers[i].got.Effects {
			if e := &answers[i].got.Effects[n]; e.Kind != command.EffectNone && !locks.HoldsIn(part, e.ID, mode) {
				missing.Items = append(missing.Items, routing.Item{Target: command.Target{ID: e.ID}, Partition: part})
			}
		}
	}
	if len(missing.Items) == 0 {
		return false, nil
	}
	batches, err := missing.Batches(ctx, nil, routing.MaxLockTargets())
	if err == nil {
		_, err = w.tx.Locks.LockBatches(ctx, missing.Items, batches, mode, command.LockWaits)
	}
	few := len(missing.Items) < inject.Shrink(inject.RequestTargets, minConfirmedRows, 4)
	local := len(batches) == 1 && w.svc.deps.Partitions.LeadsLocally(batches[0].Partition)
	return err != nil || few && !local || !w.stillCurrent(ctx, answers), err
}

// minConfirmedRows is the number of rows from which a search costs much more than the round trip of stillCurrent.
const minConfirmedRows = 256

// stillCurrent reports whether the partitions in which a search has found rows would give the same answers now.
func (w *writeOperation) stillCurrent(ctx context.Context, answers []partitionEvaluation) bool {
	since := make(map[object.PartitionID]uint64)
	for _, a := range answers { // the answers of one partition are from one snapshot
		if len(a.got.Effects) > 0 {
			since[a.batch.Partition] = a.got.Changes.Index
		}
	}
	return w.tx.Reads.TableUnchanged(ctx, w.Table, since)
}

// request builds the Evaluate request for one batch.
func (w *writeOperation) request(ctx context.Context, batch routing.Batch) (*command.EvaluateRequest, error) {
	cmd, err := w.commandFor(ctx, batch)
	if err != nil {
		return nil, err
	}
	e := &command.EvaluateRequest{Write: cmd}
	if w.cmd.Home || w.ranges.spans != nil {
		if e.View, err = w.tx.Reads.RangeView(ctx, batch.Partition, true); err == nil {
			err = w.evaluation.overlay.Fill(ctx, &e.View, batch.Partition, w.cmd.Home, w.evaluation.overlayAttempt)
		}
		w.evaluation.partialOverlay = e.View.MaxMatches > 0
		return e, err
	}
	for n, i := range batch.Items {
		cmd.Targets[n] = w.target(i) // evaluation has no effect, so it may report any object as absent
	}
	e.View, err = w.tx.Reads.ViewOf(ctx, batch, cmd.Targets)
	return e, err
}

// evaluate sends a request to one partition. For key ranges it repeats the call until the ranges are exhausted.
func (w *writeOperation) evaluate(ctx context.Context, from routing.Snapshot, batch routing.Batch, e *command.EvaluateRequest) []partitionEvaluation {
	var out []partitionEvaluation
	for {
		cmd := e.Write
		a := partitionEvaluation{batch: batch, spans: cmd.Spans}
		if a.got, a.err = w.svc.router.Evaluate(ctx, from, batch.Partition, w.Table, e, w.Stats); a.err == nil {
			a.err = w.hold(ctx, a.got)
		}
		if a.err != nil {
			if a.got != nil { // there may be no memory for the rest of the answer
				a.got = &command.EvaluateResult{Grant: a.got.Grant}
			}
			return append(out, a)
		}
		if a.got.Result == nil || len(a.got.Result.Rest) == 0 {
			return append(out, a)
		}
		rest := *cmd
		rest.Spans = a.got.Result.Rest
		rest.Context.Reseed(0)
		a.spans = scans.SpansBefore(cmd.Spans, rest.Spans[0].Start, false)
		if out = append(out, a); a.got.Err != nil {
			return out
		}
		e = &command.EvaluateRequest{Write: &rest, View: e.View}
		e.View.Checks, e.View.Since = nil, command.ChangeQuery{}
	}
}

// hold charges the memory of an answer before the next one is requested. It is called concurrently for different
// partitions.
func (w *writeOperation) hold(ctx context.Context, got *command.EvaluateResult) error {
	size := int64(len(got.Effects)) * txn.EffectBytes
	for i := range got.Effects {
		size += int64(len(got.Effects[i].ID) + len(got.Effects[i].Row))
	}
	if got.Result != nil {
		size += projection.Bytes(got.Result.Rows)
	}
	w.evaluation.mu.Lock()
	defer w.evaluation.mu.Unlock()
	if w.evaluation.bytes += size; w.evaluation.divisible && (w.evaluation.bytes > w.svc.deps.Txns.BatchBytes() || exceedsLimit(got.Err)) {
		return errLargeWrite
	}
	return w.evaluation.held.Add(ctx, size)
}

// evaluateWithOverlay calls evaluateBatches until the overlay was sufficient for all answers.
func (w *writeOperation) evaluateWithOverlay(ctx context.Context, batches []routing.Batch) (answers []partitionEvaluation, err error) {
	state := &w.evaluation
	if w.ranges.spans != nil && w.tx.Spilled(w.Table) {
		return nil, errNeedsMatches
	}
	if state.overlay == nil && w.ranges.spans != nil {
		read := command.Read{Spans: w.ranges.spans, Lookup: w.cmd.Lookup, PushdownExpr: w.cmd.PushdownExpr, Limit: -1}
		if state.overlay, err = w.tx.ReadWriteSet().OverlayFor(ctx, w.Table, &read); err != nil {
			return nil, err
		}
	}
	if state.overlay != nil {
		state.overlay.SetPartitions(routing.PartitionsOf(batches))
	}
	for state.overlayAttempt = 1; ; state.overlayAttempt++ {
		state.partialOverlay = false
		if answers, err = w.evaluateBatches(ctx, batches); err != nil || !state.partialOverlay {
			return answers, err
		}
		sufficient := true
		for _, a := range answers {
			if a.err == nil && a.got.Rejection == nil && a.got.Conflict == nil && !state.overlay.Accepts(a.batch.Partition, &a.got.Matches) {
				sufficient = false
			}
		}
		if sufficient {
			return answers, nil
		}
		state.held.Release()
	}
}

// lockDeletedCopies locks the copies of the objects that a write to a reference table deletes. No transaction can
// then refer to them, so the referential actions that follow find all referencing rows. For since and again, see
// lockChangedKeys.
func (w *writeOperation) lockDeletedCopies(ctx context.Context, answers []partitionEvaluation, since int) (again bool, _ error) {
	if !w.Table.Placement.Replicated {
		return false, nil
	}
	var ids []object.ID
	for i := range answers {
		for n := range answers[i].got.Effects {
			if e := &answers[i].got.Effects[n]; e.Kind == command.EffectDelete {
				ids = append(ids, e.ID)
			}
		}
	}
	slices.Sort(ids)
	return w.tx.Locks.LockCopies(ctx, w.Table, ids, since, w.Round)
}
