package operator

import (
	"context"
	"errors"
	"slices"
	"strings"

	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/planner/plans/plan"
	"github.com/ssmr/ssmr/planner/plans/rule"
)

// lateralMatcher implements joinMatcher for plan.Apply. It reruns the right side for each left row.
type lateralMatcher struct {
	run    *Runtime
	plan   *plan.Apply
	memory Memory // charged for the left row and params

	right  Rows // right side for the current left row, or nil
	params []datum.Datum

	runs     int64 // left rows so far
	fallback fallbackCheck
	batch    *applyBatch // nil unless the plan has BatchRows

	// cache has the right rows for earlier parameters, one after another. It is used only if the plan is Deterministic.
	cache resultCache
	args  []datum.Datum // a buffer for useCache
	// collected has the current right rows so far, for the cache. It is nil if they will not be cached.
	collected      []datum.Datum
	collectedBytes int64
}

// maxCachedLateralBytes limits the right rows of one left row that are cached.
const maxCachedLateralBytes = 16 << 10

func (r *Runtime) openApply(s *plan.Apply) (Rows, error) {
	left, err := r.Open(s.Left)
	if err != nil {
		return nil, err
	}
	matcher := &lateralMatcher{run: r, plan: s, memory: r.Memory("The join")}
	if s.BatchRows > 1 {
		matcher.batch = &applyBatch{matcher: matcher, input: left, memory: r.Memory("The join")}
		left = matcher.batch
	}
	loop, err := r.openLoop(left, s.Kind, s.Left, s.Right, s.Cond, matcher)
	if err != nil || s.Fallback == nil {
		return loop, err
	}
	return &switchingApplyRows{loop: loop, matcher: matcher}, nil
}

// errUseFallback is how a lateralMatcher tells its switchingApplyRows that the fallback must take over, starting with the
// current left row.
var errUseFallback = errors.New("operator: the join must switch to its fallback")

// switchingApplyRows implements a plan.Apply that has a fallback.
type switchingApplyRows struct {
	loop    *loopJoinRows
	matcher *lateralMatcher
	join    Rows // nil before the switch
}

// Next implements Rows.
func (r *switchingApplyRows) Next(ctx context.Context) ([]datum.Datum, bool, error) {
	if r.join == nil {
		row, ok, err := r.loop.Next(ctx)
		if !errors.Is(err, errUseFallback) {
			return row, ok, err
		}
		if b := r.matcher.batch; b != nil {
			b.stopped = true
		}
		rest := Concat(&BufferedRows{Rows: [][]datum.Datum{r.loop.output.row[:r.loop.width]}}, r.loop.left)
		r.loop.left = EmptyRows{}
		if r.join, err = r.loop.run.openJoinOver(r.matcher.plan.Fallback.Stage.(*plan.Join), rest); err != nil {
			return nil, false, err
		}
	}
	return r.join.Next(ctx)
}

// Close implements Rows.
func (r *switchingApplyRows) Close() {
	if r.join != nil {
		r.join.Close()
	}
	r.loop.Close()
}

// Used implements UsageReporter.
func (r *switchingApplyRows) Used() (use plan.StageUsage) {
	if join, ok := r.join.(UsageReporter); ok {
		use = join.Used()
		use.SwitchedAfter = r.matcher.runs
	}
	return use
}

// checkFallback counts a left row, and returns errUseFallback if the fallback has become cheaper.
func (a *lateralMatcher) checkFallback(ctx context.Context) error {
	f := a.plan.Fallback
	if a.runs++; f == nil || a.runs%int64(a.run.firstBatch()) != 0 {
		return nil
	}
	join := f.Stage.(*plan.Join)
	due, err := a.fallback.due(ctx, a.run, f, join.Right, len(join.LeftKeys) > 0, a.runs)
	if due {
		rule.SwitchToFullScan.Record()
		return errUseFallback
	}
	return err
}

// bindError returns the error to report if value has failed with err. The join condition that contains the value might
// never have evaluated it, so the fallback decides whether a data exception is real.
func (a *lateralMatcher) bindError(value expr.Expr, err error) error {
	if e := pgerror.As(err); e != nil && a.plan.Fallback != nil && strings.HasPrefix(string(e.Code), "22") && !expr.HasRoutine(value) {
		return errUseFallback
	}
	return err
}

func (a *lateralMatcher) begin(ctx context.Context, left []datum.Datum) error {
	a.closeRight()
	if err := a.checkFallback(ctx); err != nil {
		return err
	}
	if a.batch != nil && a.batch.buffered {
		a.right = &BufferedRows{Rows: slices.Clone(a.batch.matches)}
		return nil
	}
	if err := a.memory.Reserve(ctx, RowBytes(left)); err != nil {
		return err
	}
	return a.openRight(ctx, left)
}

// openRight opens the right side for one left row or, if the plan has BatchRows, for several.
func (a *lateralMatcher) openRight(ctx context.Context, left ...[]datum.Datum) error {
	env, made := a.run.Env, a.run.valueBytes()
	params, err := a.run.cloneParams(&a.memory)
	if err != nil {
		return err
	}
	perRow := len(a.plan.Bind) / max(a.plan.BatchRows, 1)
	for i, b := range a.plan.Bind[:perRow*len(left)] {
		env.Row = left[i/perRow]
		if params[b.Param.Index], err = b.Value.Eval(env); err != nil {
			a.run.releaseValuesTo(made)
			return a.bindError(b.Value, err)
		}
		if _, given := b.Value.(*expr.Column); !given {
			if err := a.memory.Reserve(ctx, params[b.Param.Index].MemoryBytes()); err != nil {
				return err
			}
		}
	}
	a.run.releaseValuesTo(made)
	if a.plan.Deterministic && a.run.Rules.Enabled(rule.CacheResult) && a.useCache(params) {
		return nil
	}
	a.params = params
	defer a.run.useParams(a.run.useParams(params))
	a.right, err = a.run.Open(a.plan.Right)
	return err
}

// useCache reports whether the cache has supplied the right rows. If it has not, next may collect them.
func (a *lateralMatcher) useCache(params []datum.Datum) bool {
	for _, b := range a.plan.Bind {
		a.args = append(a.args, params[b.Param.Index])
	}
	values, known := a.cache.find(a.args)
	clear(a.args)
	a.args = a.args[:0]
	if known {
		a.right = &BufferedRows{Rows: slices.Collect(slices.Chunk(values, a.plan.Right.Width()))}
	} else if a.cache.wantsResult() && a.memory.held.TrySpillable(maxCachedLateralBytes) {
		a.collected, a.collectedBytes = []datum.Datum{}, 0
	}
	return known
}

// collect notes a result of the right side's Next.
func (a *lateralMatcher) collect(row []datum.Datum, ok bool) {
	if !ok {
		a.cache.add(a.run, a.collected...)
		a.collected = nil
		return
	}
	if a.collectedBytes += RowBytes(row); a.collectedBytes > maxCachedLateralBytes {
		a.collected = nil
		return
	}
	a.collected = append(a.collected, row[:a.plan.Right.Width()]...)
}

func (a *lateralMatcher) next(ctx context.Context) ([]datum.Datum, bool, error) {
	if a.params == nil { // the rows are buffered
		return a.right.Next(ctx)
	}
	defer a.run.useParams(a.run.useParams(a.params))
	row, ok, err := a.right.Next(ctx)
	if ok && a.batch != nil {
		a.batch.found++
	}
	if a.collected != nil && err == nil {
		a.collect(row, ok)
	}
	return row, ok, err
}

func (a *lateralMatcher) closeRight() {
	if a.right != nil {
		a.right.Close()
		a.right = nil
	}
	a.params, a.collected = nil, nil
	a.memory.Release()
}

// close implements joinMatcher.
func (a *lateralMatcher) close() {
	a.closeRight()
	a.cache.release()
}

// useParams sets the parameters that expressions see and returns the previous ones.
func (r *Runtime) useParams(params []datum.Datum) (before []datum.Datum) {
	before, r.Env.Params = r.Env.Params, params
	return before
}
