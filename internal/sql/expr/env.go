package expr

import (
	"context"

	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr/sqlfn"
)

// Env is the environment in which expressions are evaluated. It is not safe for concurrent use.
type Env struct {
	// Env is the part of the environment that functions can see: the session, its settings, and the limits on work
	// and memory.
	sqlfn.Env

	Row []datum.Datum
	// Params holds the parameters. Values that are computed from them are cached until Params is another slice. To reuse a
	// slice for other values, call SetParams or LimitWork. Outer parameters may change at any time.
	Params []datum.Datum
	// LazyParam, if not nil, computes a parameter whose index is beyond Params. It may use the Env, but must leave Row and Params
	// as they were.
	LazyParam func(index int) (datum.Datum, error)
	// Cache is charged for the memory that the Env retains across rows, such as the lookup sets built from arrays.
	// That memory is held until LimitWork is called or the Env is discarded. If Cache is nil, the memory is not
	// accounted for.
	Cache MemoryHold
	// Subquery evaluates a Subquery node. args holds the values of its arguments and is valid only during the call.
	// The function may use the Env, because Row and Params are restored afterwards. If Subquery is nil, evaluating
	// a subquery fails.
	Subquery func(e *Subquery, args []datum.Datum) (datum.Datum, error)
	// Routine evaluates a RoutineCall node, under the same rules as Subquery. Only a session provides it.
	Routine func(e *RoutineCall, args []datum.Datum) (datum.Datum, error)
	// TableExpr evaluates an expression for EvalOfTable, as the role that the table's functions must run as.
	TableExpr func(table uint32, e Expr) (datum.Datum, error)

	caseValue        datum.Datum   // operand value of the innermost CASE that has one
	stack            []datum.Datum // arguments of the calls being evaluated
	pending          pendingMemory
	sets             []arraySet                 // cached sets of arrays; see setOf
	searches         map[searchable]*listSearch // see searchOf
	substringPattern string                     // cached LIKE pattern; see isSubstringPattern
}

// LimitWork calls sqlfn.Env.LimitWork. It first drops the cached sets, so that the work charged does not depend on
// earlier evaluations.
func (e *Env) LimitWork(units int64) {
	e.SetParams(e.Params)
	for i := range e.sets {
		e.dropSet(&e.sets[i])
	}
	e.sets = nil
	e.Env.LimitWork(units)
}

// SetParams sets Params, and drops the values that were computed from the previous parameters.
func (e *Env) SetParams(params []datum.Datum) {
	e.Params = params
	if e.searches == nil {
		return
	}
	for _, s := range e.searches {
		e.releaseSearch(s)
	}
	e.searches = nil
}

// MemoryHold accounts for memory, as a *memory.Reservation does. Add reserves bytes, or releases them if bytes is
// negative.
type MemoryHold interface {
	Add(ctx context.Context, bytes int64) error
}
