package stmt

import (
	"slices"

	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/planner/execute/operator"
	"github.com/ssmr/ssmr/planner/plans/plan"
)

// The lazy parameters of a plan are never part of Env.Params, so no expression can read one that has not been computed.
// An expression on the coordinator computes them through Env.LazyParam. A partition cannot call back, so ParamsOf computes
// those of a pushed-down expression before it is sent.
//
// That is earlier than a row needs them. The planner therefore pushes down no subquery that has an effect, unless it supplies
// a key (see expr.Subquery.OnDemand), and an error is kept instead of raised. The partition gets an expr.Placeholder for the
// value, and fails only if a row reads it. ToClient then reports the kept error.

// lazyParam is the state of an element of plan.Plan.LazyParams.
type lazyParam struct {
	computed bool
	// settingsVersion is that of the session after the computation. A later change of a setting outdates the value.
	settingsVersion uint64
	value           datum.Datum // a placeholder if err is set
	err             error
	placeholderErr  error // the error of a partition that reads the placeholder
}

// ReserveOuterParams extends the client's parameters by those that the plan's operators set. It is idempotent.
func (st *Statement) ReserveOuterParams() {
	if missing := st.Plan.FirstLazyParam - len(st.Env.Params); missing > 0 && missing == len(st.Plan.OuterParams) {
		st.Env.Params = slices.Concat(st.Env.Params, make([]datum.Datum, missing))
	}
}

// ParamsOf returns the parameters that a partition needs to evaluate p.
func (st *Statement) ParamsOf(p *plan.PushdownExpr) ([]datum.Datum, error) {
	if len(p.LazyParams) == 0 {
		return st.Env.Params, nil
	}
	first := st.Plan.FirstLazyParam
	params := make([]datum.Datum, first+p.LazyParams[len(p.LazyParams)-1]+1)
	copy(params, st.Env.Params)
	for _, i := range p.LazyParams {
		param, err := st.computeLazyParam(i)
		if err != nil {
			return nil, err
		}
		params[first+i] = param.value
	}
	return params, nil
}

// ComputeLazyParams computes the lazy parameters of p ahead of ParamsOf.
func (st *Statement) ComputeLazyParams(p *plan.PushdownExpr) error {
	for _, i := range p.LazyParams {
		if _, err := st.computeLazyParam(i); err != nil {
			return err
		}
	}
	return nil
}

// FreezeLazyParams keeps the lazy parameters that are known from being computed again after a change of a setting.
func (st *Statement) FreezeLazyParams() { st.frozenParams = true }

// readLazyParam implements expr.Env.LazyParam.
func (st *Statement) readLazyParam(index int) (datum.Datum, error) {
	i := index - st.Plan.FirstLazyParam
	if i < 0 || i >= len(st.Plan.LazyParams) {
		return datum.Null, expr.NoSuchParam(index)
	}
	param, err := st.computeLazyParam(i)
	switch {
	case err != nil:
		return datum.Null, err
	case param.err != nil:
		return datum.Null, param.err
	}
	return param.value, nil
}

// computeLazyParam computes a lazy parameter, unless it is known. It returns only the errors that cannot be kept.
func (st *Statement) computeLazyParam(i int) (*lazyParam, error) {
	if st.lazyParams == nil {
		st.lazyParams = make([]lazyParam, len(st.Plan.LazyParams))
	}
	param, x := &st.lazyParams[i], st.Plan.LazyParams[i]
	if param.computed && (st.frozenParams || param.settingsVersion == st.settingsVersion()) {
		return param, nil
	}
	value, err := st.Run.EvalAndKeep(x)
	err = st.keptError(err) // the subquery's scans may have read the placeholder of another parameter
	// The partial effects of a subquery that has failed are undone only if the statement fails too.
	if err != nil && (!operator.DependsOnValues(err) || st.Tx.Err() != nil || st.Plan.HasEffect(x)) {
		return nil, err
	}
	*param = lazyParam{computed: true, settingsVersion: st.settingsVersion(), value: value, err: err}
	if err != nil {
		param.value, param.placeholderErr = expr.Placeholder(x.Type(), len(st.failedParams))
		st.failedParams = append(st.failedParams, *param)
	}
	return param, nil
}

func (st *Statement) settingsVersion() uint64 {
	if s := st.Settings.Session; s != nil && s.SettingsVersion != nil {
		return s.SettingsVersion()
	}
	return 0
}

// keptError returns the error of a lazy parameter if err says that a partition has read its placeholder, and otherwise err.
func (st *Statement) keptError(err error) error {
	failed := pgerror.As(err)
	if failed == nil {
		return err
	}
	for i := range st.failedParams {
		if param := &st.failedParams[i]; failed.Error() == param.placeholderErr.Error() {
			return param.err
		}
	}
	return err
}
