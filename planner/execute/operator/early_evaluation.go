package operator

import (
	"context"
	"slices"

	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/planner/plans/plan"
)

// executionErrorClasses are the SQLSTATE classes that report the state of the transaction or the cluster: connection exception,
// invalid transaction state, transaction rollback, insufficient resources, operator intervention and system error.
var executionErrorClasses = []string{"08", "25", "40", "53", "57", "58"}

// DependsOnValues reports whether err is the result of evaluating an expression, such as a division by zero, and not a failure
// of the execution. If the expression was evaluated before a row needed it, the statement can continue.
func DependsOnValues(err error) bool {
	e := pgerror.As(err)
	return e != nil && !slices.Contains(executionErrorClasses, e.Code[:2]) && e.Code != pgerror.LockNotAvailable && e.Code != pgerror.InternalError
}

// EvalAndKeep evaluates an expression that reads no row. Its value stays charged until the execution ends.
func (r *Runtime) EvalAndKeep(x expr.Expr) (datum.Datum, error) {
	before := r.valueBytes()
	v, err := x.Eval(r.Env)
	made := r.valueBytes() - before
	r.releaseValuesTo(before)
	if err == nil && made > 0 {
		err = r.Held.Add(r.Context(), made)
	}
	return v, err
}

// openWhenRead is like Open for an input that is read after another one, or never. Opening a scan computes its keys and lazy
// parameters. If that could have an effect, fail or depend on the other input's effects, it waits for the first call of Next.
func (r *Runtime) openWhenRead(s plan.Stage) (Rows, error) {
	if p := r.Plan; len(p.Subqueries) == 0 && !p.CallsVolatile && !p.Routines.Any() {
		return r.Open(s)
	}
	return &unopenedRows{run: r, stage: s, params: r.Env.Params}, nil
}

// unopenedRows opens a stage when its first row is requested.
type unopenedRows struct {
	run    *Runtime
	stage  plan.Stage
	params []datum.Datum
	rows   Rows // nil until the stage is opened
}

// Next implements Rows.
func (r *unopenedRows) Next(ctx context.Context) ([]datum.Datum, bool, error) {
	if r.rows == nil {
		before := r.run.useParams(r.params)
		rows, err := r.run.Open(r.stage)
		r.run.useParams(before)
		if err != nil {
			return nil, false, err
		}
		r.rows = rows
	}
	return r.rows.Next(ctx)
}

// Close implements Rows.
func (r *unopenedRows) Close() {
	if r.rows != nil {
		r.rows.Close()
	}
	r.rows = EmptyRows{}
}
