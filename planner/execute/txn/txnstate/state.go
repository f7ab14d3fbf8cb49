// Package txnstate is the bottom layer of a transaction. It has the three things that the transaction's parts share, so that none
// of them needs the transaction itself:
//
//   - State has the read/write set. Any part can fail the transaction through it, and the first failure wins.
//   - Catalogs gives the published catalog, and the one with the transaction's uncommitted changes.
//   - Memory charges the session for the transaction's size.
//
// None of the types is safe for concurrent use.
package txnstate

import (
	"cmp"
	"errors"

	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/planner/execute/routing"
	"github.com/ssmr/ssmr/planner/execute/rwset"
)

// State holds the kind of a transaction, its read/write set and its first failure.
type State struct {
	Serializable      bool // the transaction validates its reads, instead of relying on its locks
	Autocommit        bool // a statement has started the transaction for itself
	Delegated         bool // the transaction runs a statement of another node
	DelegatedRoutines bool // that statement runs routines
	Borrowed          bool // it also continues a transaction of that node, which keeps the locks
	Ended             bool // the transaction has committed or rolled back
	// Set is replaced when the transaction ends, so a part must not keep it.
	Set *rwset.ReadWriteSet
	// InChangeList has the tables whose writes are in the transaction's change list. It is nil until the commit.
	InChangeList map[object.TableID]bool

	failed     error
	conflicted bool
}

// SingleStatement reports whether the transaction is a statement's own and validates its reads.
func (s *State) SingleStatement() bool { return s.Serializable && s.Autocommit }

// Effect is like rwset.TrackedObject.Effect, but gives a write its order.
func (s *State) Effect(o *rwset.TrackedObject, target command.Target, write bool) command.Effect {
	e := o.Effect(target, write)
	switch {
	case e.Kind == command.EffectNone:
	case s.InChangeList[o.ID.Table()]:
		e.Order = command.InChangeList
	default:
		e.Order = o.Order()
	}
	return e
}

// Err returns the error that prevents the transaction from continuing, or nil.
func (s *State) Err() error { return s.failed }

// Fail marks the transaction as failed and returns its first failure. Its locks are held until it is rolled back.
func (s *State) Fail(err error) error {
	if s.failed == nil {
		s.failed = err
		if s.SingleStatement() {
			s.failed = routing.MarkRestartable(err)
		}
	}
	return s.failed
}

// FailOnChangedRead is Fail for a transaction that has read data that has changed since.
func (s *State) FailOnChangedRead(err error) error {
	s.conflicted = s.conflicted || s.failed == nil
	return s.Fail(err)
}

// Conflicted reports whether the first failure came from FailOnChangedRead.
func (s *State) Conflicted() bool { return s.conflicted }

// Recover clears the failure. The caller must remove the reads that have caused it.
func (s *State) Recover() { s.failed, s.conflicted = nil, false }

// CheckIntact fails the transaction if its read/write set is incomplete.
func (s *State) CheckIntact() error {
	err := s.Set.Err()
	if errors.Is(err, rwset.ErrTooManyReads) {
		err = ErrTooLarge("the transaction", s.Set.Max()).
			WithDetail("A serializable transaction must remember the rows whose writes it has rolled back to a savepoint.")
	}
	if err != nil {
		s.failed = cmp.Or(s.failed, err)
	}
	return err
}
