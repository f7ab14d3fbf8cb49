package sessionobj

import (
	"maps"
	"slices"
	"strings"

	"github.com/ssmr/ssmr/internal/coordination/advisory"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/observe/waits"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/planner/execute"
	"github.com/ssmr/ssmr/planner/session/sessionenv"
	"github.com/ssmr/ssmr/planner/session/txnblock"
)

// AdvisoryLocks tracks the advisory locks of a session. A session may acquire the same lock several times, at
// session level and at transaction level. AdvisoryLocks counts these acquisitions, and requests the lock from the
// lock manager only once.
type AdvisoryLocks struct {
	Manager  *advisory.Manager // nil if advisory locks are not available
	Executor *execute.Executor
	Conn     *sessionenv.Connection
	Frame    *sessionenv.Frame
	Tx       *txnblock.Block
	Catalog  *sessionenv.Catalog
	Identity *sessionenv.Identity
	Settings *sessionenv.Settings

	holder *advisory.Holder // nil until the session first takes a lock
	// session counts how often each lock was acquired at session level. transaction maps each transaction-level
	// lock to the number of savepoints that existed when it was first acquired.
	session     map[advisory.Lock]int
	transaction map[advisory.Lock]int
}

// HoldsAny reports whether the session holds an advisory lock at either level.
func (l *AdvisoryLocks) HoldsAny() bool { return len(l.session)+len(l.transaction) > 0 }

// Held lists the session's locks in no particular order. A session-level lock appears once for each acquisition.
func (l *AdvisoryLocks) Held() []advisory.Lock {
	held := slices.Collect(maps.Keys(l.transaction))
	for lock, times := range l.session {
		held = append(held, slices.Repeat([]advisory.Lock{lock}, times)...)
	}
	return held
}

func (l *AdvisoryLocks) has(lock advisory.Lock) bool {
	_, transaction := l.transaction[lock]
	return transaction || l.session[lock] > 0
}

// Call implements pg_advisory_lock and the related functions.
//
// A transaction keeps its advisory locks while it is replayed, and the replayed statements may acquire the same
// transaction-level locks again. A session-level lock would be counted twice, so calling a session-level function
// disables replay. A replay fails if a statement that originally ran inside a savepoint asks for a lock that the
// transaction does not hold yet, because that savepoint may no longer exist.
func (l *AdvisoryLocks) Call(function string, args []datum.Datum) (datum.Datum, error) {
	if l.Manager == nil && !strings.HasSuffix(function, "_unlock_all") {
		return datum.Datum{}, pgerror.NotSupported("function %s here", function)
	}
	ofTransaction := strings.Contains(function, "_xact_")
	if !ofTransaction {
		if err := l.Tx.Replay.GuardSideEffect(); err != nil {
			return datum.Datum{}, err
		}
	}
	lock := advisory.Lock{Mode: advisory.Exclusive, Key: keyOfLock(args)}
	lock.Key.Database = l.Catalog.Database
	if strings.HasSuffix(function, "_shared") {
		lock.Mode = advisory.Shared
	}
	switch {
	case strings.HasSuffix(function, "_unlock_all"):
		l.UnlockSession()
		return datum.NewText(""), nil
	case strings.Contains(function, "_unlock"):
		return datum.NewBool(l.Unlock(lock)), nil
	}
	level, has := l.transaction[lock]
	switch {
	case l.Tx.Replay.Running && !l.Tx.Replay.StepInSavepoint:
		level = 0
	case l.Tx.Replay.Running && !has:
		return datum.Datum{}, txnblock.ErrReplayDiverged
	case !has:
		level = len(l.Tx.Savepoints)
	}
	try := strings.HasPrefix(function, "pg_try_")
	granted, err := l.acquire(lock, try)
	switch {
	case err != nil:
		return datum.Datum{}, err
	case !granted:
	case !ofTransaction:
		l.session[lock]++
		l.Frame.Effects.Lock(lock)
	default:
		l.transaction[lock] = level
	}
	if try {
		return datum.NewBool(granted), nil
	}
	return datum.NewText(""), nil
}

// keyOfLock converts the arguments of an advisory lock function (one bigint or two integers) to a lock key.
func keyOfLock(args []datum.Datum) advisory.Key {
	switch len(args) {
	case 1:
		n := uint64(args[0].Int())
		return advisory.Key{Class: uint32(n >> 32), Object: uint32(n)}
	case 2:
		return advisory.Key{Class: uint32(args[0].Int()), Object: uint32(args[1].Int()), Pair: true}
	}
	return advisory.Key{}
}

// acquire acquires a lock unless the session already holds it. If try is true, it does not wait.
func (l *AdvisoryLocks) acquire(lock advisory.Lock, try bool) (granted bool, err error) {
	if l.has(lock) {
		return true, nil
	}
	if l.holder == nil {
		l.holder = l.Manager.Open(l.Conn.PID, l.Identity.QuotaRole())
		l.session, l.transaction = make(map[advisory.Lock]int), make(map[advisory.Lock]int)
	}
	if l.Tx.Txn != nil {
		l.SetTransaction(l.Tx.Txn.ID())
	}
	if try {
		return l.holder.Try(l.Frame.Ctx, lock)
	}
	ctx, stop := l.Settings.WithLockTimeout(l.Frame.Ctx)
	defer stop()
	defer waits.Begin(ctx, waits.AdvisoryLock).End()
	l.Executor.Transactions().Locks.EndQuery(l.Conn.PID)
	err = l.holder.Lock(ctx, lock)
	return err == nil, err
}

// SetTransaction associates the locks with the session's transaction, so that waiters know which transaction blocks
// them. The zero ID means that no transaction is in progress.
func (l *AdvisoryLocks) SetTransaction(id object.TransactionID) {
	if l.holder != nil {
		l.holder.SetTransaction(id)
	}
}

// Lost reports whether the lock manager has lost a lock that the session believes it holds.
func (l *AdvisoryLocks) Lost() bool { return l.HoldsAny() && !l.holder.LocksIntact() }

// GuardCommit makes the commit of the session's transaction depend on the locks that the session holds now.
func (l *AdvisoryLocks) GuardCommit() error {
	if !l.HoldsAny() {
		return nil
	}
	if l.Lost() {
		return l.Tx.Txn.Locks.FailAsLost()
	}
	l.Tx.Txn.Locks.DependOn(l.holder)
	return nil
}

// Close releases all locks.
func (l *AdvisoryLocks) Close() {
	if l.holder != nil {
		l.holder.Close()
	}
}

// Unlock implements pg_advisory_unlock. It undoes one call of pg_advisory_lock.
func (l *AdvisoryLocks) Unlock(lock advisory.Lock) bool {
	if l.session[lock] == 0 {
		mode := "ExclusiveLock"
		if lock.Mode == advisory.Shared {
			mode = "ShareLock"
		}
		l.Conn.Notice("WARNING", pgerror.Warning, "you don't own a lock of type "+mode)
		return false
	}
	l.Frame.Effects.Unlock(lock, 1)
	l.session[lock]--
	if l.session[lock] == 0 {
		delete(l.session, lock)
		if !l.has(lock) {
			l.holder.Unlock(lock)
		}
	}
	return true
}

// UnlockSession releases all session-level advisory locks. Transaction-level locks remain held.
func (l *AdvisoryLocks) UnlockSession() {
	var left []advisory.Lock
	for lock, times := range l.session {
		l.Frame.Effects.Unlock(lock, times)
		delete(l.session, lock)
		if !l.has(lock) {
			left = append(left, lock)
		}
	}
	if left != nil {
		l.holder.Unlock(left...)
	}
}

// UnlockTransaction releases the transaction-level advisory locks that were acquired at the given savepoint depth
// or deeper.
func (l *AdvisoryLocks) UnlockTransaction(savepoints int) {
	if l.holder == nil {
		return
	}
	var left []advisory.Lock
	for lock, level := range l.transaction {
		if level < savepoints {
			continue
		}
		delete(l.transaction, lock)
		if !l.has(lock) {
			left = append(left, lock)
		}
	}
	if left != nil {
		l.holder.Unlock(left...)
	}
}

// Promote transfers the locks that were acquired inside a released savepoint to the enclosing level.
func (l *AdvisoryLocks) Promote(savepoints int) {
	for lock, level := range l.transaction {
		l.transaction[lock] = min(level, savepoints)
	}
}
