package locking

import (
	"errors"

	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/planner/execute/routing"
	"github.com/ssmr/ssmr/planner/plans/plan"
)

// ModeOf returns the mode to request for a scan's lock. A transaction that validates its reads does not use
// command.LockOnly, because it assumes that a locked key cannot be inserted (see FullyLockedPartitions).
func (l *Rows) ModeOf(lock *plan.Lock) command.RowLockMode {
	if lock.Implied || lock.Mode == command.ForKeyShare || l.state.Serializable {
		return lock.Mode
	}
	return lock.Mode | command.LockOnly
}

// IfExists adapts the wait policy of a statement that ignores absent rows, so that it does not wait for an uncommitted
// write of a row that does not match. A serializable transaction block does wait, because that write would otherwise make it fail.
func (l *Rows) IfExists(wait command.LockWaitPolicy) command.LockWaitPolicy {
	if wait == command.LockWaits && (!l.state.Serializable || l.state.SingleStatement()) {
		return command.LockWaitsIfExists
	}
	return wait
}

// WouldWait reports whether err is the answer to a request with the policy command.LockFails.
func WouldWait(err error) bool {
	e := pgerror.As(err)
	return e != nil && e.Code == pgerror.LockNotAvailable && !errors.Is(err, routing.ErrLockTimeout)
}
