package stmt

import (
	"errors"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/planner/routines/routine"
	"github.com/ssmr/ssmr/planner/semantics/checked"
)

// RunsRoutines reports whether the statement may run routines in its transaction.
func (st *Statement) RunsRoutines() bool { return st.Tx != nil && st.Plan.Routines.Any() }

// ErrCallsDisabled is the error of a subquery or a routine after DisableCalls.
var ErrCallsDisabled = errors.New("stmt: the statement is only explained")

// DisableCalls makes the subqueries and routines in the statement's expressions fail instead of running.
func (st *Statement) DisableCalls() {
	st.Env.Subquery = func(*expr.Subquery, []datum.Datum) (datum.Datum, error) { return datum.Null, ErrCallsDisabled }
	st.Env.Routine = func(*expr.RoutineCall, []datum.Datum) (datum.Datum, error) { return datum.Null, ErrCallsDisabled }
}

// callRoutine implements expr.Env.Routine.
func (st *Statement) callRoutine(x *expr.RoutineCall, args []datum.Datum) (datum.Datum, error) {
	c, err := st.newCall(x, args)
	if err != nil {
		return datum.Datum{}, err
	}
	return st.Settings.Routines.Call(st.Env.Context(), c)
}

// callRoutineSet implements operator.Runtime.CallSet.
func (st *Statement) callRoutineSet(x *expr.RoutineCall, args []datum.Datum) (routine.Rows, error) {
	c, err := st.newCall(x, args)
	if err != nil {
		return nil, err
	}
	return st.Settings.Routines.CallSet(st.Env.Context(), c)
}

func (st *Statement) newCall(x *expr.RoutineCall, args []datum.Datum) (*routine.Call, error) {
	if err := st.authorizeCall(x); err != nil {
		return nil, err
	}
	return NewCall(&st.Env, st.Catalog(), x, args)
}

// NewCall prepares to call a routine from an expression that env is evaluating.
func NewCall(env *expr.Env, snap *catalog.Snapshot, x *expr.RoutineCall, args []datum.Datum) (*routine.Call, error) {
	c := &routine.Call{Routine: snap.Definitions.Get(object.OID(x.OID)), Args: args, Returns: x.Typ.WithMod(-1), Columns: x.Columns, Collation: x.Collation}
	if c.Routine == nil || c.Routine.Routine == nil {
		return nil, pgerror.New(pgerror.UndefinedFunction, "function with OID %d does not exist", x.OID)
	}
	c.Domains = checked.DecodeCall(x.Domains)
	c.ArgTypes = make([]datum.Type, len(x.Args))
	for i, arg := range x.Args {
		c.ArgTypes[i] = arg.Type().WithMod(-1)
	}
	env.Yield() // the routine asks for time slices of its own
	return c, nil
}
