package reads

import (
	"context"
	"errors"

	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/memory"
	"github.com/ssmr/ssmr/internal/pgerror"
	"github.com/ssmr/ssmr/partitions/state/compute"
	"github.com/ssmr/ssmr/partitions/state/indexes"
	"github.com/ssmr/ssmr/partitions/state/writes"
)

// WriteEvaluation computes the effects of a Write without applying them. Pin fixes the state under the leader's
// lease, Run computes the result, and Close releases the state. It is not safe for concurrent use.
type Evaluating struct {
	moment
	e *command.Evaluate
	// locked is true if the Write's own transaction holds exclusive locks on its spans.
	locked bool
	// held is charged for the memory of the result rows. taken is the amount that the current attempt has charged.
	held  *memory.Hold
	taken int64
}

// Evaluate creates an evaluation against the latest state; call Pin next. The result rows are charged to held,
// which the caller must release. If held is nil, memory is unlimited.
func (m *Partition) Evaluate(e *command.Evaluate, held *memory.Hold) *Evaluating {
	return newEvaluating(moment{m: m}, e, held)
}

// EvaluateLocked is like Evaluate for a Write over spans that its own transaction has locked exclusively and has
// not yet changed.
func (m *Partition) EvaluateLocked(e *command.Evaluate, held *memory.Hold) *Evaluating {
	q := m.Evaluate(e, held)
	q.locked = true
	return q
}

func newEvaluating(state moment, e *command.Evaluate, held *memory.Hold) *Evaluating {
	if e.Write == nil {
		e = &command.Evaluate{Write: &command.Write{}, View: e.View} // names no table, so it will be rejected
	}
	return &Evaluating{moment: state, e: e, held: held}
}

// Evaluate is like Partition.Evaluate, but uses the pinned state.
func (p *Pinned) Evaluate(e *command.Evaluate, held *memory.Hold) (*Evaluating, error) {
	if err := p.use(); err != nil {
		return nil, err
	}
	return newEvaluating(p.moment(), e, held), nil
}

// Pin fixes the current state for the evaluation. It may be called again before Run. It does nothing for an
// evaluation on a PinnedState.
func (q *Evaluating) Pin() error {
	if q.pinned != nil {
		return nil
	}
	w := q.e.Write
	return q.pin(points(w.Targets, w.Spans, q.e.View.Checks), q.hasIntents)
}

func (q *Evaluating) hasIntents(n *newest) bool {
	return !q.locked && n.hasIntents(q.e.Write.Targets, q.e.Write.Spans) || n.partHasIntents(q.e.View.Checks)
}

// Close releases the state. It may be called more than once.
func (q *Evaluating) Close() { q.unpin() }

// Run computes the result. On the latest state, a rejection with command.Awaited means that an object is still
// moving here or has a staged change. The caller should then retry after Events.Arrived. The returned error is
// ctx's error or a storage error.
//
// The effects have the same limits as those of a Write. A Write with Spans that reaches them sets Result.Rest, and
// one with Targets fails with SQLSTATE 54000.
func (q *Evaluating) Run(ctx context.Context) (*command.Evaluation, error) {
	return steady(&q.moment, q.hasIntents, func() (*command.Evaluation, error) { return q.look(ctx) })
}

func (q *Evaluating) look(ctx context.Context) (*command.Evaluation, error) {
	answer := &command.Evaluation{Refusal: q.refusal}
	if answer.Refusal != nil {
		return answer, nil
	}
	d := q.m.desk()
	defer func() {
		d.worker.Release()
		d.put()
	}()
	err := q.run(ctx, &d.worker, answer)
	if err == nil {
		return answer, nil
	}
	if ctx.Err() != nil {
		return nil, ctx.Err()
	}
	var broken writes.StorageFailure
	if errors.As(err, &broken) {
		return nil, broken.Err
	}
	return &command.Evaluation{Err: compute.AsError(err)}, nil
}

// run fills in answer. It returns statement errors as they are, and wraps all other errors in
// writes.StorageFailure.
func (q *Evaluating) run(ctx context.Context, w *compute.Worker, answer *command.Evaluation) (err error) {
	defer q.m.caught(&err)
	write, view := q.e.Write, &q.e.View
	t, refusal := q.schema.Planned(write.Table, write.Schema)
	if refusal != nil {
		answer.Refusal = refusal
		return nil
	}
	w.Env.Interrupt = ctx
	if err := overlay(view.Overlay).check(&w.Env, t); err != nil {
		return err
	}
	s, err := q.visibleStateOf(view)
	if err != nil {
		return writes.StorageError(err)
	}
	defer q.gaps(&s, &w.Env)()
	if write.Home && len(write.Spans) > 0 {
		if home, err := q.schema.HasAll(&w.Env, s.Reader, t, write.Spans); err != nil || !home {
			answer.Refusal = &command.Refusal{Reason: command.Elsewhere}
			return writes.StorageError(err)
		}
	}
	if view.Checks != nil {
		c := q.comparison(ctx, s, w)
		vote, err := c.CompareRead(view.Checks)
		if err != nil {
			return writes.StorageError(err)
		}
		if !vote.Yes() {
			answer.Refusal, answer.Err, answer.Conflict = vote.Refusal, vote.Err, vote.Conflict
			return nil
		}
	}
	_ = q.held.Add(ctx, -q.taken) // release the memory of a discarded attempt
	q.taken = 0
	on := newSketch(ctx, s, view.Overlay, q.held)
	defer func() { q.taken = on.counted() }()
	loan, err := q.m.Programs.Borrow(ctx, write.Program)
	if err != nil {
		return err
	}
	defer loan.Return()
	o := new(writes.Writing)
	refusal, failure := o.Begin(write, on, q.schema, q.m.Programs, w)
	if refusal != nil || failure != nil {
		answer.Refusal, answer.Err = refusal, failure
		return nil
	}
	w.Env.LimitWork(0) // no work limit: ctx cancels the evaluation
	w.Env.Interrupt = ctx
	if err := indexes.Narrow(&w.Env, &on.visibleState.State, t, write.Lookup, o.Prog, nil, q.m.Config.GroupBytes); err != nil {
		return writes.StorageError(err)
	}
	on.o, o.Command, o.Spent.Beside = o, sketched, true
	if err := o.Run(); pgerror.As(err) != nil {
		answer.Err, answer.Result = pgerror.As(err), &command.Result{Rest: o.Result.Rest}
		answer.Effects, answer.Print, answer.Changes = on.reads(), on.print.Print(q.index()), q.changes(view)
		return nil
	} else if err != nil {
		return err
	}
	if o.Result.Refusal != nil {
		answer.Refusal = o.Result.Refusal
		return nil
	}
	if on.bytes > maxSketchBytes {
		return pgerror.New(pgerror.ProgramLimitExceeded, "statement changes more than %d bytes in one partition", maxSketchBytes)
	}
	answer.Result, answer.Effects, answer.Print = o.Result, on.effects(), on.print.Print(q.index())
	answer.Changes, answer.KeyBytes = q.changes(view), o.Spent.KeyBytes
	return nil
}
