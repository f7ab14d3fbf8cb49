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

// advisoryLocks are those of a session. It may take a lock several times, for itself and for its transaction;
// the holder has it once.
type advisoryLocks struct {
	holder *advisory.Holder // nil: the session never had any
	// session counts how often a lock was taken for the session; transaction has the number of savepoints that
	// there were when the transaction took it first.
	session     map[advisory.Lock]int
	transaction map[advisory.Lock]int
}

func (l *advisoryLocks) any() bool { return len(l.session)+len(l.transaction) > 0 }

func (l *advisoryLocks) has(lock advisory.Lock) bool {
	_, transaction := l.transaction[lock]
	return transaction || l.session[lock] > 0
}

// advisoryLock is pg_advisory_lock and its kin. A transaction that is executed again keeps its locks, and takes those of
// transactions once more; others must not be counted twice. It takes no new one behind a savepoint, which may be gone.
func (s *Session) advisoryLock(function string, args []datum.Datum) (datum.Datum, error) {
	if s.backend.deps.Locks == nil && !strings.HasSuffix(function, "_unlock_all") {
		return datum.Datum{}, pgerror.NotSupported("function %s here", function)
	}
	ofTransaction := strings.Contains(function, "_xact_")
	if !ofTransaction {
		if err := s.once(); err != nil {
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
	case s.tx.replaying && !s.tx.nested:
		level = 0
	case s.tx.replaying && !has:
		return datum.Datum{}, errToldOtherwise
	case !has:
		level = len(s.tx.savepoints)
	}
	try := strings.HasPrefix(function, "pg_try_")
	granted, err := s.takeAdvisory(lock, try)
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

// keyOfLock is the key that one number, or two, stand for.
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

// shareOf is the role whose share of what all sessions have the session takes from; 0: it may take all, as superusers do.
func (s *Session) shareOf() object.RoleID {
	if role := s.known().RoleByID(s.login); role != nil && !role.Superuser {
		return role.ID
	}
	return 0
}

// takeAdvisory has the session hold a lock.
func (s *Session) takeAdvisory(lock advisory.Lock, try bool) (granted bool, err error) {
	l := &s.advisory
	if l.has(lock) {
		return true, nil
	}
	if l.holder == nil {
		*l = advisoryLocks{
			holder: s.backend.deps.Locks.Open(s.start.PID, s.shareOf()), session: make(map[advisory.Lock]int), transaction: make(map[advisory.Lock]int),
		}
	}
	s.nameTransaction()
	ctx := s.ctx
	if try {
		return l.holder.Try(ctx, lock)
	}
	if most := s.now.settings.LockTimeout; most > 0 {
		var stop context.CancelFunc
		ctx, stop = context.WithTimeoutCause(ctx, most, execute.ErrLockTimeout)
		defer stop()
	}
	err = l.holder.Lock(ctx, lock)
	return err == nil, err
}

// nameTransaction tells those who wait for the session's advisory locks which transaction it is in.
func (s *Session) nameTransaction() {
	if s.advisory.holder != nil && s.tx.work != nil {
		s.advisory.holder.InTransaction(s.tx.work.ID())
	}
}

// advisoryUnlock is pg_advisory_unlock: it takes one pg_advisory_lock back.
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

// unlockSession gives up the locks of the session. Those of its transaction stay.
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

// unlockTransaction gives up what the transaction has locked since there were so many savepoints.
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

// keepAdvisory has the locks that were taken since a savepoint belong to what is around it.
func (s *Session) keepAdvisory(savepoints int) {
	for lock, level := range s.advisory.transaction {
		s.advisory.transaction[lock] = min(level, savepoints)
	}
}
