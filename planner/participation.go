package planner

import (
	"context"

	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/planner/dialect"
	"github.com/ssmr/ssmr/planner/execute"
	"github.com/ssmr/ssmr/planner/execute/stmt"
	"github.com/ssmr/ssmr/planner/plan"
)

// statementIsAlone reports whether the current statement is all that its transaction has to commit.
func (s *Session) statementIsAlone() bool {
	return s.frame.alone && s.tx.txn == nil && !s.tx.explicit()
}

// runsConcurrently reports whether p is an index command that must stay outside the session's transaction, in which it would
// block writers. That transaction then serves only the functions that the index calls. See also stmt.Settings.WaitsAs.
func (s *Session) runsConcurrently(p *plan.Plan) bool {
	return p.ChangesIndexesConcurrently() && s.frame.alone && !s.tx.explicit() && (s.tx.txn == nil || s.tx.txn.Empty())
}

// execute starts a plan. The joined result reports whether the plan runs as part of the session's transaction. A
// statement that is alone in its implicit transaction does not: it runs as a single command that is retried after
// conflicts, so it needs none of the state of a multi-statement transaction.
func (s *Session) execute(ctx context.Context, p *plan.Plan, params []datum.Datum, settings *stmt.Settings) (e *execute.Execution, joined bool, err error) {
	x, lock := s.backend.deps.Executor, lockOf(p)
	if s.tx.modes.readOnly && (!p.ReadOnly || lock != nil) && !s.temporary.writesOnlyTempTables(p) {
		return nil, false, errReadOnly(p, lock)
	}
	// A session that holds advisory locks always uses a transaction. Other sessions may be waiting for those locks,
	// so if this session waits in turn, deadlock detection needs a transaction ID to identify it.
	alone := s.statementIsAlone() && !s.advisory.holdsAny() && !s.temporary.causesOnCommitAction(p)
	s.frame.inStep = false
	switch mode := p.TransactionMode(); {
	case mode == plan.Standalone:
		e, err = s.executeStandalone(ctx, p, params, settings)
		return e, false, err
	case alone, s.runsConcurrently(p):
		e, err = x.Start(ctx, p, params, settings, nil)
		return e, false, err
	case mode == plan.NoTransaction && s.tx.txn != nil && s.tx.txn.ChangesSchema(): // it may read uncommitted catalog changes
		e, err = x.Start(ctx, p, params, settings, s.tx.txn)
		return e, false, err
	case mode == plan.NoTransaction && (readsCommitted(s.tx.modes.isolation) || !p.ReadsCatalog()):
		if s.tx.modes.isolation == levelRepeatableRead && s.tx.explicit() {
			if err := s.tx.ensure().Reads.BeginQuery(ctx); err != nil {
				return nil, false, err
			}
		}
		e, err = x.Start(ctx, p, params, settings, nil)
		return e, false, err
	}
	if p.Root.TransactionMode().ChangesSchema() {
		if err := s.tx.replay.guardSideEffect(); err != nil { // the objects that it claims stay locked until the transaction ends
			return nil, false, err
		}
	}
	s.frame.inStep = true
	e, err = x.Start(ctx, p, params, settings, s.tx.ensure())
	return e, true, err
}

// executeStandalone starts a plan that always runs as its own transaction. It fails in an explicit transaction. In
// an implicit transaction, it first commits the preceding statements.
func (s *Session) executeStandalone(ctx context.Context, p *plan.Plan, params []datum.Datum, settings *stmt.Settings) (*execute.Execution, error) {
	if s.tx.explicit() {
		return nil, errNotInTransaction(p.Tag).WithHint("It is always a transaction of its own.")
	}
	if err := s.commitEarly(ctx); err != nil {
		return nil, err
	}
	e, err := s.backend.deps.Executor.Start(ctx, p, params, settings, nil)
	if err == nil {
		s.batch.committed = s.batch.executed + 1
	}
	return e, err
}

// lockOf returns the row lock that a query takes on the rows it reads, or nil if it takes none.
func lockOf(p *plan.Plan) *plan.Lock {
	q, ok := p.Root.(*plan.Query)
	if !ok {
		return nil
	}
	return p.LockOf(q.Stage)
}

// hasOrderedOutput reports whether a plan returns its rows in an order that the query requested.
func hasOrderedOutput(p *plan.Plan) bool {
	q, ok := p.Root.(*plan.Query)
	if !ok {
		return false
	}
	stage := q.Stage
	for {
		switch s := stage.(type) {
		case *plan.Sort:
			return true
		case *plan.Scan:
			return s.Order != nil
		case *plan.SharedScan:
			stage = p.Shared[s.Number]
			continue
		}
		inputs := plan.Inputs(stage)
		if len(inputs) != 1 {
			return false
		}
		stage = inputs[0]
	}
}

func errReadOnly(p *plan.Plan, lock *plan.Lock) error {
	what := p.Tag
	switch {
	case p.Copy != nil && p.Copy.From:
		what += " FROM"
	case lock != nil && p.Columns != nil:
		what += " " + lock.Mode.String()
	}
	return pgerror.New(pgerror.ReadOnlySQLTransaction, "cannot execute %s in a read-only transaction", what)
}

// executeUnchecked executes a plan without checking privileges or firing triggers.
func (s *Session) executeUnchecked(ctx context.Context, p *plan.Plan) error {
	p.RequiredPrivileges = nil
	settings := *s.settings.derived.execution
	settings.Internal = true
	e, _, err := s.execute(ctx, p, nil, &settings)
	if err != nil {
		return err
	}
	defer e.Close()
	for {
		if _, more, err := e.Next(ctx); err != nil || !more {
			return err
		}
	}
}

// executeInternal executes an internal statement that drops or empties temporary objects. This is allowed in a READ
// ONLY transaction, but a transaction that has started reading from a snapshot cannot drop anything.
func (s *Session) executeInternal(ctx context.Context, text string) error {
	if s.tx.modes.readOnly {
		s.tx.modes.readOnly = false
		defer s.tx.setReadOnly(true)
	}
	tree, err := dialect.Parse(ctx, text)
	if err != nil {
		return err
	}
	p, err := s.planner.bindTo(ctx, &statement{tree: tree}, s.names.snapshot())
	if err != nil {
		return err
	}
	if drop, ok := p.Root.(*plan.Drop); ok {
		drop.Notices = nil // the client did not issue this statement
	}
	return s.executeUnchecked(ctx, p)
}
