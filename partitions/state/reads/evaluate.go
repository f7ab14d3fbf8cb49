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

// Evaluating is an Evaluate under way: Pin, which runs under the leader's lease,
// fixes the state, Run computes the answer, Close lets the state go. It belongs to
// one goroutine at a time.
type Evaluating struct {
	moment
	e *command.Evaluate
	// locked says that what the Write means is locked for its own transaction alone.
	locked bool
	// held is what the answer's rows are taken from; taken are those of this look.
	held  *memory.Hold
	taken int64
}

// Evaluate makes an Evaluate ready for Pin, of the newest state. The rows of the answer are taken
// from held, which is the caller's to release; nil: no bound.
func (m *Partition) Evaluate(e *command.Evaluate, held *memory.Hold) *Evaluating {
	return newEvaluating(moment{m: m}, e, held)
}

// EvaluateLocked is Evaluate of a Write over spans that are locked for its own transaction
// alone, which has changed nothing in them.
func (m *Partition) EvaluateLocked(e *command.Evaluate, held *memory.Hold) *Evaluating {
	q := m.Evaluate(e, held)
	q.locked = true
	return q
}

func newEvaluating(state moment, e *command.Evaluate, held *memory.Hold) *Evaluating {
	if e.Write == nil {
		e = &command.Evaluate{Write: &command.Write{}, View: e.View} // of no table: it is refused
	}
	return &Evaluating{moment: state, e: e, held: held}
}

// Evaluate is Partition.Evaluate in the pinned state.
func (p *Pinned) Evaluate(e *command.Evaluate, held *memory.Hold) (*Evaluating, error) {
	if err := p.use(); err != nil {
		return nil, err
	}
	return newEvaluating(p.moment(), e, held), nil
}

// Pin fixes the state as it is now. It may be called again, before Run. In a pinned
// state it does nothing.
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

// Close lets the state go. Calling it again is harmless.
func (q *Evaluating) Close() { q.unpin() }

// Run computes the answer. A refusal as Awaited, in the newest state, says that
// an object is on its way or a transaction has staged a change of one: it is to be
// begun again after Events.Arrived. The returned error is that of ctx or of storage.
//
// The effects are bounded as those of a Write are; a Write with Spans that reaches
// the bounds has Result.Rest, one with Targets fails with 54000.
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

// run fills the answer. What fails as a statement fails is an error, and what fails
// otherwise a storageFailure.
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
	_ = q.held.Add(ctx, -q.taken) // of a look that does not count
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
	w.Env.LimitWork(0) // ctx bounds it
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
		return pgerror.New(pgerror.ProgramLimitExceeded, "a statement changes more than %d bytes in one partition", maxSketchBytes)
	}
	answer.Result, answer.Effects, answer.Print = o.Result, on.effects(), on.print.Print(q.index())
	answer.Changes, answer.KeyBytes = q.changes(view), o.Spent.KeyBytes
	return nil
}
