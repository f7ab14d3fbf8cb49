package planner

import (
	"strings"

	"github.com/ssmr/ssmr/internal/coordination/advisory"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/observe/waits"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
)

// advisoryLocks tracks the advisory locks of a session. A session may acquire the same lock several times, at
// session level and at transaction level. advisoryLocks counts these acquisitions, and requests the lock from the
// lock manager only once.
type advisoryLocks struct {
	manager  *advisory.Manager // nil if advisory locks are not available
	backend  *Backend
	conn     *connection
	frame    *statementFrame
	tx       *transaction
	catalog  *catalogView
	identity *identity
	settings *sessionSettings

	holder *advisory.Holder // nil until the session first takes a lock
	// session counts how often each lock was acquired at session level. transaction maps each transaction-level
	// lock to the number of savepoints that existed when it was first acquired.
	session     map[advisory.Lock]int
	transaction map[advisory.Lock]int
}

func (l *advisoryLocks) holdsAny() bool { return len(l.session)+len(l.transaction) > 0 }

func (l *advisoryLocks) has(lock advisory.Lock) bool {
	_, transaction := l.transaction[lock]
	return transaction || l.session[lock] > 0
}

// call implements pg_advisory_lock and the related functions.
//
// A transaction keeps its advisory locks while it is replayed, and the replayed statements may acquire the same
// transaction-level locks again. A session-level lock would be counted twice, so calling a session-level function
// disables replay. A replay fails if a statement that originally ran inside a savepoint asks for a lock that the
// transaction does not hold yet, because that savepoint may no longer exist.
func (l *advisoryLocks) call(function string, args []datum.Datum) (datum.Datum, error) {
	if l.manager == nil && !strings.HasSuffix(function, "_unlock_all") {
		return datum.Datum{}, pgerror.NotSupported("function %s here", function)
	}
	ofTransaction := strings.Contains(function, "_xact_")
	if !ofTransaction {
		if err := l.tx.replay.guardSideEffect(); err != nil {
			return datum.Datum{}, err
		}
	}
	lock := advisory.Lock{Mode: advisory.Exclusive, Key: keyOfLock(args)}
	lock.Key.Database = l.catalog.database
	if strings.HasSuffix(function, "_shared") {
		lock.Mode = advisory.Shared
	}
	switch {
	case strings.HasSuffix(function, "_unlock_all"):
		l.unlockSession()
		return datum.NewText(""), nil
	case strings.Contains(function, "_unlock"):
		return datum.NewBool(l.unlock(lock)), nil
	}
	level, has := l.transaction[lock]
	switch {
	case l.tx.replay.running && !l.tx.replay.stepInSavepoint:
		level = 0
	case l.tx.replay.running && !has:
		return datum.Datum{}, errReplayDiverged
	case !has:
		level = len(l.tx.savepoints)
	}
	try := strings.HasPrefix(function, "pg_try_")
	granted, err := l.acquire(lock, try)
	switch {
	case err != nil:
		return datum.Datum{}, err
	case !granted:
	case !ofTransaction:
		l.session[lock]++
		l.frame.effects.lock(lock)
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
func (l *advisoryLocks) acquire(lock advisory.Lock, try bool) (granted bool, err error) {
	if l.has(lock) {
		return true, nil
	}
	if l.holder == nil {
		l.holder = l.manager.Open(l.conn.PID, l.identity.quotaRole())
		l.session, l.transaction = make(map[advisory.Lock]int), make(map[advisory.Lock]int)
	}
	if l.tx.txn != nil {
		l.setTransaction(l.tx.txn.ID())
	}
	if try {
		return l.holder.Try(l.frame.ctx, lock)
	}
	ctx, stop := l.settings.withLockTimeout(l.frame.ctx)
	defer stop()
	defer waits.Begin(ctx, waits.AdvisoryLock).End()
	l.backend.deps.Executor.Transactions().Locks.EndQuery(l.conn.PID)
	err = l.holder.Lock(ctx, lock)
	return err == nil, err
}

// setTransaction associates the locks with the session's transaction, so that waiters know which transaction blocks
// them. The zero ID means that no transaction is in progress.
func (l *advisoryLocks) setTransaction(id object.TransactionID) {
	if l.holder != nil {
		l.holder.SetTransaction(id)
	}
}

// lost reports whether the lock manager has lost a lock that the session believes it holds.
func (l *advisoryLocks) lost() bool { return l.holdsAny() && !l.holder.LocksIntact() }

// close releases all locks.
func (l *advisoryLocks) close() {
	if l.holder != nil {
		l.holder.Close()
	}
}

// unlock implements pg_advisory_unlock. It undoes one call of pg_advisory_lock.
func (l *advisoryLocks) unlock(lock advisory.Lock) bool {
	if l.session[lock] == 0 {
		mode := "ExclusiveLock"
		if lock.Mode == advisory.Shared {
			mode = "ShareLock"
		}
		l.conn.notice("WARNING", pgerror.Warning, "you don't own a lock of type "+mode)
		return false
	}
	l.frame.effects.unlock(lock, 1)
	if l.session[lock]--; l.session[lock] == 0 {
		delete(l.session, lock)
		if !l.has(lock) {
			l.holder.Unlock(lock)
		}
	}
	return true
}

// unlockSession releases all session-level advisory locks. Transaction-level locks remain held.
func (l *advisoryLocks) unlockSession() {
	var left []advisory.Lock
	for lock, times := range l.session {
		l.frame.effects.unlock(lock, times)
		if delete(l.session, lock); !l.has(lock) {
			left = append(left, lock)
		}
	}
	if left != nil {
		l.holder.Unlock(left...)
	}
}

// unlockTransaction releases the transaction-level advisory locks that were acquired at the given savepoint depth
// or deeper.
func (l *advisoryLocks) unlockTransaction(savepoints int) {
	if l.holder == nil {
		return
	}
	var left []advisory.Lock
	for lock, level := range l.transaction {
		if level < savepoints {
			continue
		}
		if delete(l.transaction, lock); !l.has(lock) {
			left = append(left, lock)
		}
	}
	if left != nil {
		l.holder.Unlock(left...)
	}
}

// promote transfers the locks that were acquired inside a released savepoint to the enclosing level.
func (l *advisoryLocks) promote(savepoints int) {
	for lock, level := range l.transaction {
		l.transaction[lock] = min(level, savepoints)
	}
}
