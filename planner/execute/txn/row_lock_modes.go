package txn

import (
	"errors"

	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/format"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/planner/execute/routing"
	"github.com/ssmr/ssmr/planner/plan"
)

func (l *RowLocks) precise() bool {
	return l.tx.mgr.deps.Catalog.Catalog().Cluster.Has(format.PreciseRowLocks)
}

// ModeOf returns the mode to request for a scan's lock. A transaction that validates its reads does not use
// command.LockOnly, because it assumes that a locked key cannot be inserted (see fullyLockedPartitions).
func (l *RowLocks) ModeOf(lock *plan.Lock) command.RowLockMode {
	if lock.Implied || lock.Mode == command.ForKeyShare || l.tx.ValidatesReads() || !l.precise() {
		return lock.Mode
	}
	return lock.Mode | command.LockOnly
}

// UniqueCheckMode returns the mode in which an INSERT waits for the writers of a key. The caller must release the lock.
func (l *RowLocks) UniqueCheckMode() command.RowLockMode {
	if l.precise() {
		return command.ForUniqueCheck
	}
	return command.ForShare
}

// IfExists adapts the wait policy of a statement that ignores absent rows, so that it does not wait for an uncommitted
// write of a row that does not match. A serializable transaction block does wait, because that write would otherwise make it fail.
func (l *RowLocks) IfExists(wait command.LockWaitPolicy) command.LockWaitPolicy {
	if wait == command.LockWaits && (l.tx.BelowSerializable() || l.tx.SingleStatement()) && l.precise() {
		return command.LockWaitsIfExists
	}
	return wait
}

// WouldWait reports whether err is the answer to a request with the policy command.LockFails.
func WouldWait(err error) bool {
	e := pgerror.As(err)
	return e != nil && e.Code == pgerror.LockNotAvailable && !errors.Is(err, routing.ErrLockTimeout)
}
