package planner

import (
	"cmp"
	"context"
	"errors"

	"github.com/ssmr/ssmr/planner/execute/routing"
	"github.com/ssmr/ssmr/planner/execute/txn"
)

// A statement that runs routines needs a transaction that the session can see, because the statements of the routines
// join it. If the statement is alone in its implicit transaction, it owns that transaction: it commits before it
// returns a row, so after a conflict it can always be restarted. The same applies to a compound statement.

// chooseTransaction is called before each attempt. It begins the statement's own transaction if it needs one.
func (r *statementRun) chooseTransaction(needsTxn bool) {
	s := r.s
	switch {
	case r.ownsTxn && !needsTxn:
		r.endOwnTxn()
	case needsTxn && s.statementIsAlone():
		opts := s.tx.options(r.restarts > 0)
		opts.LosesDeadlocks = txn.ShouldLoseDeadlocks(r.restarts)
		s.tx.txn, r.ownsTxn = s.tx.begin(opts), true
	}
}

// finishOwnTxn commits the statement's own transaction if the attempt has succeeded. err is the attempt's error. A
// conflict becomes a request to restart the statement.
func (r *statementRun) finishOwnTxn(ctx context.Context, err error) error {
	s, txn := r.s, r.s.tx.ensure() // a procedure may have ended the original one
	if errors.Is(err, routing.ErrRestart) && txn.Err() == nil {
		return err // keep the transaction, which may have kept locks for the next attempt
	}
	if err == nil {
		err = r.trackEffects(func() error { return s.commitWrites(ctx) }) // deferred triggers have effects
	}
	if err != nil {
		r.stop()
	} else if r.execution != nil {
		r.execution.MarkCommitted()
	}
	r.endOwnTxn()
	if isConflict(err) && !s.advisory.lost() {
		return routing.RestartOnDeadlock(routing.MarkRestartable(err))
	}
	return err
}

func (r *statementRun) endOwnTxn() {
	if r.s.tx.txn != nil {
		r.s.tx.txn.Rollback()
	}
	r.s.tx.txn, r.ownsTxn, r.joined = nil, false, false
	r.effects.notified = false // the notifications ended with the transaction
}

// subtransaction names the savepoints of exception blocks. The NUL byte prevents clients from using the same name.
const subtransaction = "\x00block"

// inSubtransaction calls body. If body fails, its writes, settings, notifications and transaction-level locks are
// rolled back. It must be called within a routine.
func (s *Session) inSubtransaction(body func() error) error {
	if err := s.tx.savepoint(subtransaction); err != nil {
		return err
	}
	failed := body()
	if failed != nil {
		if err := s.rollbackTo(subtransaction); err != nil {
			return err
		}
	}
	return cmp.Or(s.releaseSavepoint(subtransaction), failed)
}

// options returns the options for the transaction's txn.Transaction. retry is true if it follows a conflict.
func (tx *transaction) options(retry bool) txn.Options {
	return txn.Options{ReadOnly: tx.modes.readOnly, Isolation: tx.isolation(), Replay: retry}
}

func (tx *transaction) isolation() txn.Isolation {
	switch tx.modes.isolation {
	case levelSerializable:
		return txn.Serializable
	case levelRepeatableRead:
		return txn.RepeatableRead
	}
	return txn.ReadCommitted
}
