package operator

import (
	"context"

	"github.com/ssmr/ssmr/internal/datum"
	"github.com/ssmr/ssmr/internal/expr"
	"github.com/ssmr/ssmr/planner/plan"
)

// lateralMatcher implements joinMatcher for plan.Apply. It reruns the right side for each left row.
type lateralMatcher struct {
	run    *Runtime
	plan   *plan.Apply
	memory Memory // charged for the left row and params

	right  Rows // right side for the current left row, or nil
	params []datum.Datum
}

func (r *Runtime) openApply(s *plan.Apply) (Rows, error) {
	left, err := r.Open(s.Left)
	if err != nil {
		return nil, err
	}
	return r.openLoop(left, s.Kind, s.Left, s.Right, s.Cond, &lateralMatcher{run: r, plan: s, memory: r.Memory("The join")})
}

func (a *lateralMatcher) begin(ctx context.Context, left []datum.Datum) error {
	a.close()
	if err := a.memory.Reserve(ctx, RowBytes(left)); err != nil {
		return err
	}
	env, made := a.run.Env, a.run.valueBytes()
	params, err := a.run.cloneParams(&a.memory)
	if err != nil {
		return err
	}
	for _, b := range a.plan.Bind {
		env.Row = left
		if params[b.Param], err = b.Value.Eval(env); err != nil {
			return err
		}
		if _, given := b.Value.(*expr.Column); !given {
			if err := a.memory.Reserve(ctx, params[b.Param].MemoryBytes()); err != nil {
				return err
			}
		}
	}
	a.run.releaseValuesTo(made)
	a.params = params
	defer a.run.useParams(a.run.useParams(params))
	a.right, err = a.run.Open(a.plan.Right)
	return err
}

func (a *lateralMatcher) next(ctx context.Context) ([]datum.Datum, bool, error) {
	defer a.run.useParams(a.run.useParams(a.params))
	return a.right.Next(ctx)
}

func (a *lateralMatcher) close() {
	if a.right != nil {
		a.right.Close()
		a.right = nil
	}
	a.params = nil
	a.memory.Release()
}

// useParams sets the parameters that expressions see and returns the previous ones.
func (r *Runtime) useParams(params []datum.Datum) (before []datum.Datum) {
	before, r.Env.Params = r.Env.Params, params
	return before
}
