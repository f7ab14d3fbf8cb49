package planner

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/ssmr/ssmr/internal/datum"
	"github.com/ssmr/ssmr/internal/expr"
	"github.com/ssmr/ssmr/internal/pgerror"
	"github.com/ssmr/ssmr/internal/session"
	"github.com/ssmr/ssmr/planner/ast"
	"github.com/ssmr/ssmr/planner/execute"
	"github.com/ssmr/ssmr/planner/plan"
)

// result is a statement in execution: rows are pulled from it.
type result interface {
	Next(ctx context.Context) (row []datum.Datum, ok bool, err error)
	// Tag is the command tag after the last row; rows counts those since the last
	// time that rows were asked for.
	Tag(rows int64) string
	Close()
}

// kept is the result of a statement that the session itself executes.
type kept struct {
	tag  string
	rows [][]datum.Datum
	// width is how many columns of the rows are given out; 0: all.
	width int
}

// Next gives out the next row.
func (k *kept) Next(context.Context) ([]datum.Datum, bool, error) {
	if len(k.rows) == 0 {
		return nil, false, nil
	}
	row := k.rows[0]
	k.rows = k.rows[1:]
	if k.width > 0 {
		row = row[:k.width]
	}
	return row, true, nil
}

// Tag is the command tag.
func (k *kept) Tag(int64) string { return k.tag }

// Close drops the rows.
func (k *kept) Close() { k.rows = nil }

// running is a statement in execution that is planned anew, and started again,
// when that is needed and nothing of it was seen.
type running struct {
	s       *Session
	st      *statement
	params  []datum.Datum
	columns []session.Column
	result  result
	plan    *plan.Plan // nil for a statement that the session executes itself
	// execution is the newest one of a plan, for what it has asked.
	execution *execute.Execution
	tries     int
	since     time.Time     // of the first start
	effects   effects       // of the newest start
	given     bool          // a row was given out
	count     int64         // rows that next has returned
	at        []datum.Datum // the last of them; nil: it stands on none
	// joined says that it is part of a transaction of several statements; sum is of the rows
	// that were given out then, in their order if they are sorted; replayed says that it
	// is executed again.
	joined, sorted, replayed bool
	sum                      uint64
	encoded                  []byte

	peeked bool // the first row, or the end, was looked at and not given out
	row    []datum.Datum
	more   bool

	input *copyInput // of COPY FROM
	// partly says that it is a part of another statement; see fill. Types are those of params then.
	partly bool
	types  []datum.Type
}

// A statement is started again as often as it takes while it is younger than
// restartTime, and maxRestarts times in any case where the schema changes under it. Of a circle that it waits in
// it is told after maxCircles times: others may wait for what its session has for longer, an advisory lock.
const (
	maxRestarts = 16
	maxCircles  = 8
	restartTime = time.Minute
)

// start begins to execute the statement. What it changes is changed when start
// returns.
func (r *running) start(ctx context.Context) error {
	if r.since.IsZero() {
		r.since = r.s.backend.deps.Clock.Now()
	}
	for {
		err := r.startOnce(ctx)
		if err == nil {
			return nil
		}
		if err = r.again(ctx, err); err != nil {
			return err
		}
	}
}

func (r *running) startOnce(ctx context.Context) error {
	s := r.s
	if u, ok := r.st.tree.(*ast.Unsupported); ok { // it ends a transaction that has failed
		return r.utility(ctx, &plan.Utility{Statement: u})
	}
	if x := explainsPrepared(r.st.tree); x != nil {
		return r.explainPrepared(ctx, x)
	}
	if fills(r.st.tree) && !r.partly {
		return r.fill(ctx)
	}
	_, explains := r.st.tree.(*ast.Explain)
	var began time.Time
	if explains {
		began = s.backend.deps.Clock.Now()
	}
	p, err := s.planFor(ctx, r.st)
	if err != nil {
		s.audit(r.st, nil, err)
		return err
	}
	if u, ok := p.Root.(*plan.Utility); ok {
		return r.utility(ctx, u)
	}
	s.tx.queried = true
	params := r.params
	if r.st.literals != nil {
		params = r.st.literals
	}
	params = s.relabelled(params, p.Params)
	settings := s.now.settings
	if explains {
		copied := *settings
		copied.Planning = r.st.planning + s.backend.deps.Clock.Now().Sub(began)
		settings = &copied
	}
	if p.LocksRows {
		copied := *settings
		copied.Restarts = r.tries + s.tx.replays
		settings = &copied
	}
	if p.Copy != nil && p.Copy.From {
		if settings, err = r.receives(p.Copy, settings); err != nil {
			return err
		}
	}
	if !p.Reads {
		if err := s.checkUnused(p, r.st.tree); err != nil {
			return err
		}
		if err := s.checkNoCursor(p, r.st.tree); err != nil {
			return err
		}
		if err := s.outrunWrites(ctx, p); err != nil {
			return err
		}
	}
	if readsCommitted(s.tx.isolation) && p.ReadsAndWrites() {
		copied := *settings
		copied.ReadCommitted = true
		settings = &copied
	}
	if r.st.cursor && len(p.Tables) > 0 && p.ReadsLate() && lockOf(p) == nil {
		copied := *settings
		copied.SnapshotAtStart = true
		settings = &copied
	}
	s.effects = &r.effects
	x, joined, err := s.execute(ctx, p, params, settings)
	s.effects = nil
	s.audit(r.st, p, err)
	if r.joined = joined; r.joined {
		r.sorted = sorted(p)
	}
	if err == nil {
		s.noteTemporary(p, r.st.tree)
	}
	if err != nil {
		env := &expr.Env{Format: s.now.format, Interrupt: ctx, Reserve: s.reserve, Turns: s.backend.cfg.Turns}
		return r.input.locate(env, shift(err, r.st.offset))
	}
	r.result, r.execution, r.plan, r.columns = x, x, p, p.Columns
	if joined && asksBehindLimit(p) {
		r.result = &page{result: x}
	}
	return nil
}

// relabelled gives the values of enums among parameters the labels that they have now: one may have been renamed since they were read.
func (s *Session) relabelled(params []datum.Datum, types []datum.Type) []datum.Datum {
	for i, t := range types[:min(len(types), len(params))] {
		if !t.OfUser() {
			continue
		}
		if d := s.known().Type(t); d != nil && d.Enum != nil {
			if v, other := d.Enum.Relabel(params[i]); other {
				params = slices.Clone(params)
				params[i] = v
			}
		}
	}
	return params
}

// again prepares for another start if an error asks for it; otherwise it returns
// the error that the client is told.
func (r *running) again(ctx context.Context, err error) error {
	if r.input != nil && r.tries == 0 {
		r.since = r.s.backend.deps.Clock.Now() // the client's time to send rows does not count
	}
	replan := errors.Is(err, execute.ErrReplan)
	if !replan && !errors.Is(err, execute.ErrRestart) {
		return r.afterConflict(ctx, err)
	}
	old := r.s.backend.deps.Clock.Now().Sub(r.since) > restartTime
	if !replan && (old || r.tries >= maxCircles && deadlocked(err)) {
		return err
	}
	if r.result != nil {
		r.result.Close()
		r.result = nil
	}
	if r.tries++; r.tries > maxRestarts && old {
		return pgerror.New(pgerror.SerializationFailure, "a table is being changed again and again").
			WithDetail("The statement did not take effect.").WithHint("Try again.")
	}
	if err := r.takeBackEffects(); err != nil {
		return err
	}
	if r.tries > 1 {
		select {
		case <-time.After(min(time.Duration(r.tries)*time.Millisecond, 100*time.Millisecond)):
		case <-ctx.Done():
			return context.Cause(ctx)
		}
	}
	if replan {
		return r.s.replan(ctx)
	}
	return nil
}

func deadlocked(err error) bool {
	e := pgerror.As(err)
	return e != nil && e.Code == pgerror.DeadlockDetected
}

// afterConflict has what came before the statement in its transaction executed again, where a
// conflict is why it failed, so that it can be started again itself.
func (r *running) afterConflict(ctx context.Context, err error) error {
	if r.replayed || !r.s.replayable(err) {
		return err
	}
	r.stop()
	if err := r.takeBackEffects(); err != nil {
		return err
	}
	return r.s.replay(ctx, err)
}

// peek computes the first row ahead.
func (r *running) peek(ctx context.Context) (err error) {
	r.row, r.more, err = r.pull(ctx)
	r.peeked = err == nil
	return err
}

// next returns the next row; false at the end.
func (r *running) next(ctx context.Context) (row []datum.Datum, ok bool, err error) {
	if r.peeked {
		r.peeked = false
		row, ok = r.row, r.more
	} else {
		row, ok, err = r.pull(ctx)
	}
	if r.at = nil; ok {
		if r.joined && !r.s.tx.fixed {
			if err := r.sumUp(ctx, row); err != nil {
				return nil, false, err
			}
		}
		r.at = row
		r.count++
	}
	return row, ok, err
}

// pull has the next row computed. While none was given out, the statement is
// started again if that is needed.
func (r *running) pull(ctx context.Context) ([]datum.Datum, bool, error) {
	for {
		r.s.effects = &r.effects
		row, ok, err := r.result.Next(ctx)
		r.s.effects = nil
		if err == nil {
			r.given = r.given || ok
			return row, ok, nil
		}
		if r.given {
			return nil, false, shift(err, r.st.offset)
		}
		if err = r.again(ctx, shift(err, r.st.offset)); err != nil {
			return nil, false, err
		}
		columns := r.columns
		if err := r.start(ctx); err != nil {
			return nil, false, err
		}
		if !r.st.simple && !sameResult(columns, r.columns) {
			return nil, false, pgerror.New(pgerror.SerializationFailure, "a table was changed while its rows were read").
				WithDetail("The statement changed nothing.").WithHint("Try again.")
		}
	}
}

func (r *running) close() {
	if x, direct := r.result.(*execute.Execution); direct {
		r.result, r.execution = nil, nil
		x.Free()
	}
	r.stop()
	r.input.release()
	r.input = nil
}

// stop ends the execution, which can be started again.
func (r *running) stop() {
	if r.result != nil {
		r.result.Close()
		r.result = nil
	}
}

// drain gives out rows until the end, or until there were limit of them.
func (r *running) drain(ctx context.Context, limit int64, sink session.Sink) (session.Completion, error) {
	done, err := r.giveOut(ctx, limit, sink)
	if e := pgerror.As(err); e != nil && r.execution != nil && r.execution.TookEffect() {
		err = pgerror.New(pgerror.StatementCompletionUnknown, "the rows of the statement could not be returned: %s", e.Message).
			WithDetail("What it writes has taken effect.")
	}
	return done, err
}

func (r *running) giveOut(ctx context.Context, limit int64, sink session.Sink) (session.Completion, error) {
	if r.plan != nil && r.plan.Copy != nil && !r.plan.Copy.From {
		return r.copyOut(ctx)
	}
	r.s.meter.ctx = r.writing(ctx)
	for n := int64(0); ; n++ {
		if limit > 0 && n == limit && r.columns != nil {
			return session.Completion{Suspended: true}, nil
		}
		row, ok, err := r.next(ctx)
		if err != nil {
			return session.Completion{}, err
		}
		if !ok {
			return session.Completion{Tag: r.result.Tag(n)}, nil
		}
		if r.columns == nil { // MERGE counts its rows
			continue
		}
		if err := sink.Row(row[:len(r.columns)]); err != nil { // a cursor's have keys behind
			return session.Completion{}, err
		}
	}
}

// writing is what ends the writing of the statement's rows. Nothing does where it may have taken effect: its client
// would hear that it was cancelled.
func (r *running) writing(ctx context.Context) context.Context {
	if inner, ok := r.result.(*nested); ok {
		r = &inner.running
	}
	if r.s.tx.block == explicit || r.plan == nil || r.plan.Reads {
		return ctx
	}
	return context.Background()
}
