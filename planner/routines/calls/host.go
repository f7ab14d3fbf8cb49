package calls

import (
	"context"
	"errors"

	"github.com/ssmr/ssmr/internal/resource/memory"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/internal/sql/expr/sqlfn"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/planner/execute/delegation"
	"github.com/ssmr/ssmr/planner/execute/routing"
	"github.com/ssmr/ssmr/planner/routines/routine"
	"github.com/ssmr/ssmr/planner/session/txnblock"
)

// routineHost is one level of a Stack. It implements routine.Host; see also statement.go and types.go.
type routineHost struct {
	stack     *Stack
	caller    *routineHost
	plans     *routineCache
	arguments checkedArguments
	trigger   *routine.TriggerEvent // nil unless a trigger made the call
	collation expr.Collation        // of the arguments
	readOnly  bool                  // the routine is not volatile
	// nonAtomic is true if the routine may end the transaction.
	nonAtomic bool
	depth     int // the number of levels below this one

	// fatal is the first error that the routine must not catch. The routine fails with it whatever its language
	// returns, because the statements around it recognize a restart by the error's identity.
	fatal  error
	held   memory.Reservation // the memory of the variables
	steps  sqlfn.Env          // meters the interpreter's own work
	params []datum.Datum      // reused buffer for Evaluate
}

// note must be called with each error that the session returns to the routine.
func (h *routineHost) note(err error) error {
	if err != nil && h.fatal == nil && !Catchable(err) {
		h.fatal = err
	}
	return err
}

// Catchable reports whether an exception handler may catch an error of the session.
func Catchable(err error) bool {
	e := pgerror.As(err)
	switch {
	case e == nil || errors.Is(err, routing.ErrReplan) || errors.Is(err, routing.ErrRestart):
		return false
	case e.Routine == txnblock.RaisedByUser:
		return true
	}
	return !txnblock.IsConflict(err) && e.Code != pgerror.StatementCompletionUnknown && e.Code != pgerror.CannotConnectNow
}

// exitError returns the error with which the routine ends, given the error that its language returned.
func (h *routineHost) exitError(err error) error {
	if h.fatal != nil {
		return h.fatal
	}
	if e := pgerror.As(err); e != nil && !Catchable(err) {
		raised := *e
		raised.Routine = txnblock.RaisedByUser
		err = &raised
	}
	return withoutPosition(err)
}

// withoutPosition removes the position from an error. The position refers to a statement inside a routine, so it
// would be meaningless to the client.
func withoutPosition(err error) error {
	e := pgerror.As(err)
	if e == nil || e.Position == 0 {
		return err
	}
	copied := *e
	copied.Position = 0
	return &copied
}

// inQuery records the statement of a routine that an error's position refers to. The session parsed prefix + sql, but the
// routine's author wrote only sql.
func inQuery(err error, prefix, sql string) error {
	if e := pgerror.As(err); e != nil && e.Position > len(prefix) && e.InternalQuery == "" {
		e.InternalQuery, e.InternalPosition = sql, e.Position-len(prefix)
	}
	return err
}

// Protect implements routine.Host.
func (h *routineHost) Protect(ctx context.Context, body func() error) (caught *pgerror.Error, err error) {
	started := false
	err = h.stack.inSubtransaction(func() error {
		started = true
		return body()
	})
	caught = pgerror.As(err)
	if caught == nil || !started || h.fatal != nil || ctx.Err() != nil {
		return nil, err
	}
	if h.stack.Settings.Derived.Execution.IsDelegated() && !delegation.IsFaithful(caught) {
		h.fatal = delegation.ErrUnsuitable
		return nil, h.fatal
	}
	return caught, nil
}

// Notice implements routine.Host.
func (h *routineHost) Notice(severity string, notice pgerror.Error) {
	h.stack.Conn.SendNotice(severity, notice)
}

// Setting implements routine.Host.
func (h *routineHost) Setting(name string) string {
	value, _ := h.stack.Settings.Value(name)
	return value
}

// Reserve implements routine.Host.
func (h *routineHost) Reserve(ctx context.Context, bytes int64) error { return h.held.Add(ctx, bytes) }

// stepWork is the work that is charged for one step of an interpreter. See sqlfn.Env.Spend.
const stepWork = 200

// Step implements routine.Host.
func (h *routineHost) Step(ctx context.Context) error {
	if ctx.Err() != nil || h.steps.Spend(stepWork) != nil {
		return context.Cause(ctx)
	}
	return nil
}
