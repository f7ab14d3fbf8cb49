package planner

import (
	"context"
	"strings"

	"github.com/ssmr/ssmr/internal/advisory"
	"github.com/ssmr/ssmr/internal/datum"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/pgerror"
	"github.com/ssmr/ssmr/planner/execute"
)

// advisoryLocks tracks the advisory locks of a session. A session may acquire the same lock several times, at
// session level and at transaction level, but holder acquires it only once.
type advisoryLocks struct {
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

// advisoryLock implements pg_advisory_lock and the related functions.
//
// A transaction keeps its advisory locks during a replay, and may acquire transaction-level locks again.
// Session-level locks would be counted twice, so they disable replay. A replay must not acquire a new lock inside a
// savepoint, because the savepoint may no longer exist.
func (s *Session) advisoryLock(function string, args []datum.Datum) (datum.Datum, error) {
	if s.backend.deps.Locks == nil && !strings.HasSuffix(function, "_unlock_all") {
		return datum.Datum{}, pgerror.NotSupported("function %s here", function)
	}
	ofTransaction := strings.Contains(function, "_xact_")
	if !ofTransaction {
		if err := s.guardSideEffect(); err != nil {
			return datum.Datum{}, err
		}
	}
	lock := advisory.Lock{Mode: advisory.Exclusive, Key: keyOfLock(args)}
	lock.Key.Database = s.database
	if strings.HasSuffix(function, "_shared") {
		lock.Mode = advisory.Shared
	}
	switch {
	case strings.HasSuffix(function, "_unlock_all"):
		s.unlockSession()
		return datum.NewText(""), nil
	case strings.Contains(function, "_unlock"):
		return datum.NewBool(s.advisoryUnlock(lock)), nil
	}
	level, has := s.advisory.transaction[lock]
	switch {
	case s.tx.replaying && !s.tx.stepInSavepoint:
		level = 0
	case s.tx.replaying && !has:
		return datum.Datum{}, errReplayDiverged
	case !has:
		level = len(s.tx.savepoints)
	}
	try := strings.HasPrefix(function, "pg_try_")
	granted, err := s.acquireAdvisory(lock, try)
	switch {
	case err != nil:
		return datum.Datum{}, err
	case !granted:
	case !ofTransaction:
		s.advisory.session[lock]++
		s.effects.lock(lock)
	default:
		s.advisory.transaction[lock] = level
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

// quotaRole returns the role whose quota of shared resources the session is charged to. It returns 0 if no quota
// applies, as for superusers.
func (s *Session) quotaRole() object.RoleID {
	if role := s.currentCatalog().RoleByID(s.login); role != nil && !role.Superuser {
		return role.ID
	}
	return 0
}

// acquireAdvisory acquires a lock unless the session already holds it. If try is true, it does not wait.
func (s *Session) acquireAdvisory(lock advisory.Lock, try bool) (granted bool, err error) {
	l := &s.advisory
	if l.has(lock) {
		return true, nil
	}
	if l.holder == nil {
		*l = advisoryLocks{
			holder: s.backend.deps.Locks.Open(s.startup.PID, s.quotaRole()), session: make(map[advisory.Lock]int), transaction: make(map[advisory.Lock]int),
		}
	}
	s.linkAdvisoryToTransaction()
	ctx := s.ctx
	if try {
		return l.holder.Try(ctx, lock)
	}
	if most := s.derived.settings.LockTimeout; most > 0 {
		var stop context.CancelFunc
		ctx, stop = context.WithTimeoutCause(ctx, most, execute.ErrLockTimeout)
		defer stop()
	}
	err = l.holder.Lock(ctx, lock)
	return err == nil, err
}

// linkAdvisoryToTransaction associates the session's advisory locks with its current transaction, so that waiters
// know which transaction blocks them.
func (s *Session) linkAdvisoryToTransaction() {
	if s.advisory.holder != nil && s.tx.txn != nil {
		s.advisory.holder.SetTransaction(s.tx.txn.ID())
	}
}

// advisoryUnlock implements pg_advisory_unlock. It undoes one call of pg_advisory_lock.
func (s *Session) advisoryUnlock(lock advisory.Lock) bool {
	l := &s.advisory
	if l.session[lock] == 0 {
		mode := "ExclusiveLock"
		if lock.Mode == advisory.Shared {
			mode = "ShareLock"
		}
		s.notice("WARNING", pgerror.Warning, "you don't own a lock of type "+mode)
		return false
	}
	s.effects.unlock(lock, 1)
	if l.session[lock]--; l.session[lock] == 0 {
		delete(l.session, lock)
		if !l.has(lock) {
			l.holder.Unlock(lock)
		}
	}
	return true
}

// unlockSession releases all session-level advisory locks. Transaction-level locks remain held.
func (s *Session) unlockSession() {
	l := &s.advisory
	var left []advisory.Lock
	for lock, times := range l.session {
		s.effects.unlock(lock, times)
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
func (s *Session) unlockTransaction(savepoints int) {
	l := &s.advisory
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

// promoteAdvisoryLocks transfers the locks that were acquired inside a released savepoint to the enclosing level.
func (s *Session) promoteAdvisoryLocks(savepoints int) {
	for lock, level := range s.advisory.transaction {
		s.advisory.transaction[lock] = min(level, savepoints)
	}
}
