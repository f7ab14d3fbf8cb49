package dml

import (
	"context"
	"errors"
	"slices"
	"sync"

	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/resource/memory"
	"github.com/ssmr/ssmr/planner/execute/interrupt"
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
	wait command.LockWaitPolicy // for the locks of a write by id
	// blocksCreates makes the write buffer a delete even for a target that does not exist. No other transaction can
	// then create that object before this transaction ends.
	blocksCreates bool
	// failsOnMoreRows makes the write fail with errMoreRows if it cannot lock all matching rows in its ranges.
	failsOnMoreRows bool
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
	mu    sync.Mutex         // guards held
	held  memory.Reservation // memory for the answers; the transaction takes it over later
}

// errMoreRows means that every search for the rows to write found more rows that were not locked yet. Nothing was
// written.
var errMoreRows = errors.New("dml: new rows keep appearing while others are being locked")

// evaluateInTxn asks partitions to compute the effects of the write and buffers them in the transaction. Nothing
// takes effect before commit.
func (w *writeOperation) evaluateInTxn(ctx context.Context) error {
	if err := w.tx.CheckWritable(w.Table, w.cmd.Kind.String()); err != nil {
		return err
	}
	locked := w.tx.Locks.Count()
	w.evaluation.held.Account, w.evaluation.overlay = w.tx.Memory(), nil
	defer w.evaluation.held.Release()
	for {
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
			if again, err = w.lockChangedKeys(ctx, answers, locked); err != nil {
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
			if err := w.unlockUnmodified(ctx, locked); err != nil {
				return err
			}
			return w.lockDeletedCopies(ctx, answers)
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
// failsOnMoreRows is set, it returns errMoreRows. Otherwise, if the statement is the only one in its transaction, it
// locks the statement's entire key ranges, as a single command would.
func (w *writeOperation) endSearches(ctx context.Context, batches []routing.Batch) error {
	switch {
	case w.evaluation.failsOnMoreRows:
		return errMoreRows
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
	if w.cmd.Home {
		batches = []routing.Batch{{Partition: w.ranges.home}}
	} else if w.ranges.spans != nil {
		batches = w.allPartitionBatches()
	} else {
		if err := w.place(ctx); err != nil {
			return nil, nil, false, err
		}
		if batches, err = w.Batches(ctx, nil, routing.MaxLockTargets); err != nil {
			return nil, nil, false, err
		}
		batches = w.splitOversized(batches)
		w.Stats.RecordRound(w.Table, w.Items, batches)
	}
	if answers, err = w.evaluateWithOverlay(ctx, batches); err != nil {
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
			return nil, nil, false, w.tx.FailWithConflict(a.got.Conflict)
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

// maxComputeBytes limits the row bytes in one Evaluate request, so that it fits in a message.
const maxComputeBytes = 4 << 20

// splitOversized splits batches whose rows are too large for one message.
func (w *writeOperation) splitOversized(batches []routing.Batch) []routing.Batch {
	if w.cmd.Kind != command.Create {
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
	w.evaluation.locks = command.LockGrant{}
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
	if w.ranges.spans == nil && !w.skipsLocks(len(w.Items)) {
		mode := w.cmd.Kind.WriteLock()
		if len(batches) == 1 {
			return w.evaluateLocking(ctx, batches[0], requests[0], mode)
		}
		if _, err := w.tx.Locks.LockBatches(ctx, w.Items, batches, mode, w.evaluation.wait); err != nil {
			return nil, err
		}
	}
	if len(batches) == 1 && w.ranges.spans == nil { // several batches must all see the same snapshot
		return w.evaluate(ctx, nil, batches[0], requests[0]), nil
	}
	if w.cmd.Home && !w.evaluation.needsSnapshot {
		if answer, ok := w.evaluateAtHome(ctx, batches[0], requests[0]); ok {
			return []partitionEvaluation{answer}, nil
		}
		w.evaluation.needsSnapshot = true
	}
	from, err := w.svc.router.Snapshot(ctx, routing.PartitionsOf(batches))
	if err != nil {
		return nil, err
	}
	defer from.Close()
	answers := make([][]partitionEvaluation, len(batches))
	var wait sync.WaitGroup
	slots := make(chan struct{}, w.svc.cfg.Parallelism)
	for i, batch := range batches {
		slots <- struct{}{}
		wait.Add(1)
		go func() {
			defer func() { <-slots; wait.Done() }()
			answers[i] = w.evaluate(ctx, from, batch, requests[i])
		}()
	}
	wait.Wait()
	return slices.Concat(answers...), nil
}

// skipsLocks reports whether count objects are written without locks because of txn.MaxLocks. The delete of a key that foreign
// keys may refer to always takes its locks (see txn.RowLocks.RelyForForeignKey).
func (w *writeOperation) skipsLocks(count int) bool {
	if !w.tx.Locks.ExceedsLimit(count) {
		return false
	}
	rows := w.tx.Catalog().RowTable(w.Table.ID)
	return w.cmd.Kind != command.Delete || rows == nil || len(rows.Referrers) == 0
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
	if answers[0].err != nil {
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
// locked during the search. Those objects may have changed since, so the search must be repeated.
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
	if len(missing.Items) == 0 || w.skipsLocks(len(missing.Items)) {
		return false, nil
	}
	batches, err := missing.Batches(ctx, nil, routing.MaxLockTargets)
	if err == nil {
		_, err = w.tx.Locks.LockBatches(ctx, missing.Items, batches, mode, command.LockWaits)
	}
	return true, err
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
			return append(out, partitionEvaluation{batch: batch, err: a.err}) // drop the answer; there may be no memory for it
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
	return w.evaluation.held.Add(ctx, size)
}

// bufferEffects validates the transaction's earlier reads and then adds the write's effects to the read/write set.
// The reads of a failed write are also recorded, because its error reveals data to the client.
func (w *writeOperation) bufferEffects(ctx context.Context, batches []routing.Batch, answers []partitionEvaluation) error {
	items := make(map[object.ID]*routing.Item, min(len(w.Items), interrupt.MaxPresized))
	for i := range w.Items {
		if err := interrupt.Poll(ctx, i); err != nil {
			return err
		}
		items[w.Items[i].ID] = &w.Items[i]
	}
	for i := range answers {
		if err := w.noteAnswer(ctx, &answers[i], items); err != nil {
			return err
		}
	}
	if err := w.tx.Reads.FinishPointRead(ctx, &w.Tracker, batches, w.evaluation.locks); err != nil {
		return err
	}
	for i := range answers {
		if failure := answers[i].got.Err; failure != nil {
			return failure
		}
	}
	for i := range answers {
		a := &answers[i]
		for n := range a.got.Effects {
			if err := interrupt.Poll(ctx, n); err != nil {
				return err
			}
			e := &a.got.Effects[n]
			if e.Kind == command.EffectNone {
				continue
			}
			if w.updates.enabled && e.Kind == command.EffectPut {
				if old := w.tx.ReadWriteSet().Object(e.ID); old.Revision != 0 || old.Kind == command.EffectPut { // an update, not an insert
					w.tx.ReadWriteSet().MarkForRelocation(e.ID)
				}
			}
			if e.Kind == command.EffectDelete {
				w.tx.KeyHistory().NoteDeleted(w.Table, e.ID)
			}
			w.tx.ReadWriteSet().Write(e.ID, e.Kind, e.Row)
		}
		if w.evaluation.blocksCreates {
			for _, n := range a.got.Result.Absent {
				w.tx.ReadWriteSet().Write(w.Items[a.batch.Items[n]].ID, command.EffectDelete, nil)
			}
		}
		w.Stats.RecordWrite(a.batch, a.got.Result)
		_ = w.evaluation.held.Add(ctx, -projection.Bytes(a.got.Result.Rows)) // w.output accounts for these rows from now on
		if err := w.collectOutput(ctx, a.batch, a.got.Result); err != nil {
			return err
		}
	}
	for i := range w.Items {
		w.Items[i].Done = true
	}
	return w.tx.TakeOver(ctx, &w.evaluation.held)
}

// noteAnswer adds the objects and ranges that a partition read to the transaction's read set.
func (w *writeOperation) noteAnswer(ctx context.Context, a *partitionEvaluation, items map[object.ID]*routing.Item) error {
	if !a.batch.More {
		w.tx.Reads.RecordChanges(a.batch.Partition, &a.got.Changes)
	}
	for n := range a.got.Effects {
		if err := interrupt.Poll(ctx, n); err != nil {
			return err
		}
		e := &a.got.Effects[n]
		it := items[e.ID]
		if it == nil { // found by a range search
			it = &routing.Item{Target: command.Target{ID: e.ID}}
			if _, own := w.tx.ReadWriteSet().OwnWrite(e.ID); own {
				continue
			}
			it.SetLocation(object.Location{Partition: a.batch.Partition, Version: e.Version}, 0, false)
		}
		if err := w.tx.Reads.NoteRead(w.Table, it, e.Revision, command.UsedColumns{}); err != nil {
			return err
		}
	}
	if w.ranges.spans == nil {
		for k, n := range a.got.Result.Absent {
			if err := interrupt.Poll(ctx, k); err != nil {
				return err
			}
			if it := &w.Items[a.batch.Items[n]]; !it.NoLocation {
				if err := w.tx.Reads.NoteRead(w.Table, it, 0, command.UsedColumns{}); err != nil {
					return err
				}
			}
		}
		return nil
	}
	r := &rwset.TrackedRange{Partition: a.batch.Partition, ReadRange: command.ReadRange{
		Table: w.Table.ID, Spans: a.spans, PushdownExpr: w.cmd.PushdownExpr, Context: w.cmd.Context, Fingerprint: a.got.Fingerprint,
		Home: w.cmd.Home, Lookup: w.cmd.Lookup,
	}}
	r.Context.Reseed(uint64(a.batch.Partition))
	if !w.tx.Reads.NoteRange(w.Table, r, true) {
		return w.tx.FailWithConflict(&command.Conflict{Table: w.Table.ID})
	}
	return nil
}

// evaluateWithOverlay calls evaluateBatches until the overlay was sufficient for all answers.
func (w *writeOperation) evaluateWithOverlay(ctx context.Context, batches []routing.Batch) (answers []partitionEvaluation, err error) {
	state := &w.evaluation
	if state.overlay == nil && w.ranges.spans != nil {
		read := command.Read{Spans: w.ranges.spans, Lookup: w.cmd.Lookup, PushdownExpr: w.cmd.PushdownExpr, Limit: -1}
		if state.overlay, err = w.tx.OverlayFor(ctx, w.Table, &read); err != nil {
			return nil, err
		}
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

// lockDeletedCopies locks the copies of the objects that a write to a reference table has deleted. No transaction can
// then refer to them, so the referential actions that follow find all referencing rows.
func (w *writeOperation) lockDeletedCopies(ctx context.Context, answers []partitionEvaluation) error {
	if !w.Table.Placement.Replicated || w.cmd.Kind != command.Delete {
		return nil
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
	_, err := w.tx.Copies.LockCopies(ctx, w.Table, ids, command.LockWaits)
	return err
}
