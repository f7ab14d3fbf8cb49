package planner

import (
	"context"
	"errors"

	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/planner/ast"
	"github.com/ssmr/ssmr/planner/execute/operator"
	"github.com/ssmr/ssmr/planner/execute/routing"
	"github.com/ssmr/ssmr/planner/execute/stmt"
	"github.com/ssmr/ssmr/planner/plan"
)

// The session runs the bodies of DO and CALL itself, outside any execution or savepoint. If the statement owns its
// transaction, the body can therefore commit.

// do executes DO. In a transaction it is one replay step, like any other statement.
func (r *statementRun) do(ctx context.Context, d *ast.Do) error {
	r.joined = true
	return r.runBody(func(nonAtomic bool) error { return r.s.routines.do(ctx, d, nonAtomic) })
}

// callProcedure completes a CALL whose execution has computed the arguments.
func (r *statementRun) callProcedure(ctx context.Context) error {
	calls := &r.s.routines
	return r.runBody(func(nonAtomic bool) error {
		args, _, err := r.result.Next(ctx)
		args = operator.Clone(args)
		if r.stop(); err != nil {
			return err
		}
		c, err := stmt.NewCall(&calls.env, r.s.catalog.current(), r.plan.Procedure, args)
		if err != nil {
			return err
		}
		c.NonAtomic = nonAtomic
		outputs, err := calls.Call(ctx, c)
		if err != nil {
			return err
		}
		result := &staticResult{tag: plan.CallTag}
		if r.result = result; r.columns != nil {
			_, fields := outputs.Record()
			result.rows = [][]datum.Datum{make([]datum.Datum, len(r.columns))}
			copy(result.rows[0], fields)
		}
		return nil
	})
}

// runBody runs the body of DO or CALL. A failed body is not undone, so it can run again only in a new transaction.
func (r *statementRun) runBody(body func(nonAtomic bool) error) error {
	return asConflict(r.trackEffects(func() error { return body(r.ownsTxn || r.nonAtomic) }))
}

// asConflict turns a request to restart a statement into a conflict of its transaction.
func asConflict(err error) error {
	if restart, ok := errors.AsType[*routing.RestartError](err); ok {
		return restart.Cause
	}
	if errors.Is(err, routing.ErrReplan) {
		return routing.ErrSchemaChanged()
	}
	return err
}

// EndTransaction implements routine.Host.
func (h *routineHost) EndTransaction(ctx context.Context, commit, chain bool) (err error) {
	s := h.s
	if err := h.checkTransactionEnd(commit); err != nil {
		return err
	}
	h.steps.Yield()
	if commit {
		// No exception block is active, so an error reaches the client's statement. That statement still has its
		// transaction block, and can be restarted.
		if err := s.commitWrites(ctx); err != nil {
			return h.note(err)
		}
		s.batch.committed = s.batch.executed
	}
	for _, p := range s.portals.byName {
		if p.pinned {
			p.detached, p.savepointDepth = true, -1
		}
	}
	modes := s.tx.modes
	if commit {
		err = s.commit(ctx)
	} else {
		s.rollback()
	}
	s.enterBlock()
	if chain {
		s.tx.modes = modes
	}
	s.tx.replay.disable()
	s.functions.TransactionTime = datum.Micros(s.backend.deps.Clock.Now())
	s.settings.derived.format.Now = s.functions.TransactionTime
	return h.note(err)
}

func (h *routineHost) checkTransactionEnd(commit bool) error {
	const invalidTransactionTermination = "2D000"
	switch {
	case !h.nonAtomic:
		return pgerror.New(invalidTransactionTermination, "invalid transaction termination")
	case len(h.s.tx.savepoints) == 0:
		return nil
	case commit:
		return pgerror.New(invalidTransactionTermination, "cannot commit while a subtransaction is active")
	}
	return pgerror.New(invalidTransactionTermination, "cannot roll back while a subtransaction is active")
}

// errAfterTransactionEnd returns the error of a statement whose transaction has ended while it ran. If the body of a DO or
// CALL has ended it, a conflict must not claim that the statement had no effect.
func (r *statementRun) errAfterTransactionEnd(err error) error {
	err = asConflict(err)
	e := pgerror.As(err)
	_, isDo := r.st.tree.(*ast.Do)
	hasBody := isDo || r.plan != nil && r.plan.Procedure != nil
	if !hasBody || e == nil || catchable(err) || e.Code == pgerror.StatementCompletionUnknown {
		return err
	}
	copied := *e
	copied.Detail, copied.Hint = "The transactions that the procedure or DO block committed earlier have taken effect.", ""
	return &copied
}
