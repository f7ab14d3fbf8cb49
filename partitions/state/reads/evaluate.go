package reads

import (
	"context"
	"errors"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/resource/memory"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/internal/testhooks/inject"
	"github.com/ssmr/ssmr/partitions/state/indexes"
	"github.com/ssmr/ssmr/partitions/state/objects"
	"github.com/ssmr/ssmr/partitions/state/writes"
)

// WriteEvaluation computes the effects of a Write without applying them. Pin fixes the state under the leader's
// lease, Run computes the result, and Close releases the state. It is not safe for concurrent use.
type WriteEvaluation struct {
	readView
	e *command.EvaluateRequest
	// locked is true if the Write's own transaction holds exclusive locks on its spans.
	locked bool
	// held is charged for the memory of the result rows. taken is the amount that the current attempt has charged.
	held  *memory.Reservation
	taken int64
}

// Evaluate creates an evaluation against the latest state; call Pin next. The result rows are charged to held,
// which the caller must release. If held is nil, memory is unlimited.
func (m *Partition) Evaluate(e *command.EvaluateRequest, held *memory.Reservation) *WriteEvaluation {
	return newWriteEvaluation(readView{m: m, latest: latestState{forWrite: true}}, e, held)
}

// EvaluateLocked is like Evaluate, but ignores write intents in the Write's spans. The Write's own transaction must
// hold exclusive locks on those spans, and must not have changed any objects in them yet.
func (m *Partition) EvaluateLocked(e *command.EvaluateRequest, held *memory.Reservation) *WriteEvaluation {
	q := m.Evaluate(e, held)
	q.locked = true
	return q
}

func newWriteEvaluation(state readView, e *command.EvaluateRequest, held *memory.Reservation) *WriteEvaluation {
	if e.Write == nil {
		e = &command.EvaluateRequest{Write: &command.Write{}, View: e.View} // names no table, so it will be rejected
	}
	return &WriteEvaluation{readView: state, e: e, held: held}
}

// Evaluate is like Partition.Evaluate, but uses the pinned state.
func (p *PinnedState) Evaluate(e *command.EvaluateRequest, held *memory.Reservation) (*WriteEvaluation, error) {
	if err := p.retain(); err != nil {
		return nil, err
	}
	return newWriteEvaluation(p.newReadView(), e, held), nil
}

// Pin fixes the current state for the evaluation. It may be called again before Run. It does nothing for an
// evaluation on a PinnedState.
func (q *WriteEvaluation) Pin() error {
	if q.pinned != nil {
		return nil
	}
	w := q.e.Write
	return q.pin(countPointLookups(w.Targets, w.Spans, q.e.View.Checks), q.hasIntents)
}

func (q *WriteEvaluation) hasIntents(n *latestState) bool {
	return !q.locked && n.hasIntents(q.e.Write.Targets, q.e.Write.Spans) || n.partHasIntents(q.e.View.Checks)
}

// Close releases the state. It may be called more than once.
func (q *WriteEvaluation) Close() { q.unpin() }

// Run computes the result. On the latest state, a rejection with command.NotArrived means that an object is still
// moving here or has a staged change. The caller should then retry after Events.Arrived. The returned error is
// ctx's error or a storage error.
//
// The effects have the same limits as those of a Write. A Write with Spans that reaches them sets Result.Rest, and
// one with Targets fails with SQLSTATE 54000.
func (q *WriteEvaluation) Run(ctx context.Context) (*command.EvaluateResult, error) {
	return readConsistently(&q.readView, q.hasIntents, func() (*command.EvaluateResult, error) { return q.runOnce(ctx) })
}

func (q *WriteEvaluation) runOnce(ctx context.Context) (*command.EvaluateResult, error) {
	answer := &command.EvaluateResult{Rejection: q.rejection}
	if answer.Rejection != nil {
		return answer, nil
	}
	d := q.m.getWorkspace()
	defer func() {
		d.evaluator.Release()
		d.scratch = scratchBuffer{}
		d.executor = writes.Executor{}
		d.put()
	}()
	err := q.run(ctx, d, answer)
	if err == nil {
		return answer, nil
	}
	if ctx.Err() != nil {
		return nil, ctx.Err()
	}
	if broken, ok := errors.AsType[writes.StorageFailure](err); ok {
		return nil, broken.Err
	}
	return &command.EvaluateResult{Err: pgerror.From(err)}, nil
}

// run fills in answer. It returns statement errors as they are, and wraps all other errors in
// writes.StorageFailure.
func (q *WriteEvaluation) run(ctx context.Context, d *queryWorkspace, answer *command.EvaluateResult) (err error) {
	defer q.m.recoverPanic(&err)
	write, view := q.e.Write, &q.e.View
	w, on, o := &d.evaluator, &d.scratch, &d.executor
	t, rejection := q.schema.TableAtVersion(write.Table, write.Schema, catalog.WriteAccess)
	if rejection != nil {
		answer.Rejection = rejection
		return nil
	}
	w.Env.Interrupt = ctx
	if err := writeOverlay(view.Overlay).check(&w.Env, t); err != nil {
		return err
	}
	s, err := q.visibleStateOf(view)
	if err != nil {
		return writes.StorageError(err)
	}
	q.meter(&s, &w.Env)
	if write.Home && len(write.Spans) > 0 {
		if home, err := q.schema.HoldsAllObjects(&w.Env, s.Reader, t, write.Spans); err != nil || !home {
			answer.Rejection = &command.Rejection{Reason: command.WrongPartition}
			return writes.StorageError(err)
		}
	}
	if view.Checks != nil {
		c := q.newValidator(ctx, s, w)
		vote, err := c.ValidateEarlierReads(view.Checks)
		if err != nil {
			return writes.StorageError(err)
		}
		if !vote.Yes() {
			answer.Rejection, answer.Err, answer.Conflict = vote.Rejection, vote.Err, vote.Conflict
			return nil
		}
	}
	_ = q.held.Add(ctx, -q.taken) // release the memory of a discarded attempt
	q.taken = 0
	*on = scratchBuffer{ctx: ctx, visibleState: s, overlay: view.Overlay, held: q.held}
	on.matches.max = view.MaxMatches
	defer func() { q.taken = on.chargedBytes() }()
	loan, err := q.m.ExprCache.Borrow(ctx, write.PushdownExpr)
	if err != nil {
		return err
	}
	defer loan.Return()
	rejection, failure := o.Begin(write, on, q.schema, q.m.ExprCache, w)
	if rejection != nil || failure != nil {
		answer.Rejection, answer.Err = rejection, failure
		return nil
	}
	o.Revision = write.Context.OwnRevision
	w.Env.LimitWork(0) // no work limit: ctx cancels the evaluation
	w.Env.Interrupt = ctx
	if err := indexes.RestrictScan(&w.Env, &on.visibleState.LayeredView, t, write.Lookup, o.Prog.VolatileFilter, indexes.Options{MaxBytes: q.m.Config.WorkMemBytes}); err != nil {
		return writes.StorageError(err)
	}
	on.o, o.Command, o.Usage.OnLeader = o, scratchCommand, true
	if err := runWrite(o, &on.visibleState.Store); pgerror.As(err) != nil {
		answer.Err, answer.Result = pgerror.As(err), &command.Result{Rest: o.Result.Rest}
		answer.Effects, answer.Fingerprint, answer.Changes = on.readOnlyEffects(), on.fingerprint.Summary(q.index()), q.changes(view)
		answer.Matches = on.matches.list()
		return nil
	} else if err != nil {
		return err
	}
	if o.Result.Rejection != nil {
		answer.Rejection = o.Result.Rejection
		return nil
	}
	if answer.Matches = on.matches.list(); view.MaxMatches > 0 && (!answer.Matches.Complete || len(o.Result.Rest) > 0) {
		*answer = command.EvaluateResult{Result: &command.Result{}}
		return nil
	}
	if on.bytes > maxScratchBytes {
		return pgerror.New(pgerror.ProgramLimitExceeded, "statement changes more than %d bytes in one partition", maxScratchBytes)
	}
	answer.Result, answer.Effects, answer.Fingerprint = o.Result, on.effects(), on.fingerprint.Summary(q.index())
	answer.Changes, answer.KeyBytes = q.changes(view), o.Usage.KeyBytes
	return nil
}

// minSeekingTargets is the number of rows from which an UPDATE or a DELETE uses an objects.SeekingReader.
const minSeekingTargets = 64

// runWrite runs a write that reads its objects from store.
func runWrite(o *writes.Executor, store *objects.Store) error {
	list := o.Write.Targets
	last := len(list) - 1
	isSnapshot := store.Cache == nil || store.AsOf != 0
	if len(list) < inject.Shrink(inject.RequestTargets, minSeekingTargets, 2) || o.Write.Kind == command.Create || !isSnapshot || list[0].ID > list[last].ID {
		return o.Run()
	}
	r, err := objects.NewSeekingReader(store.Reader, command.Span{Start: list[0].ID, End: list[last].ID + "\x00"})
	if err != nil {
		return writes.StorageError(err)
	}
	defer r.Close()
	defer func(before objects.Store) { *store = before }(*store)
	*store = objects.Store{Reader: r}
	return o.Run()
}
