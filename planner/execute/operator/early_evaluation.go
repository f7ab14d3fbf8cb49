package operator

import (
	"slices"

	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
)

// executionErrorClasses are the SQLSTATE classes that report the state of the transaction or the cluster: connection exception,
// invalid transaction state, transaction rollback, insufficient resources, operator intervention and system error.
var executionErrorClasses = []string{"08", "25", "40", "53", "57", "58"}

// DependsOnValues reports whether err is the result of evaluating an expression, such as a division by zero, and not a failure
// of the execution. If the expression was evaluated before a row needed it, the statement can continue.
func DependsOnValues(err error) bool {
	e, ok := err.(*pgerror.Error) //nolint:errorlint // a wrapped error asks for a restart
	return ok && !slices.Contains(executionErrorClasses, e.Code[:2]) && e.Code != pgerror.LockNotAvailable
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
