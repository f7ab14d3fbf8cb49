package planner

import (
	"context"

	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/planner/execute/operator"
	"github.com/ssmr/ssmr/planner/plans/plan"
	"github.com/ssmr/ssmr/planner/routines/calls"
	"github.com/ssmr/ssmr/planner/session/portals"
	"github.com/ssmr/ssmr/planner/session/txnblock"
	"github.com/ssmr/ssmr/planner/syntax/ast"
)

// The session runs the bodies of DO and CALL itself, outside any execution or savepoint. If the statement owns its
// transaction, the body can therefore commit.

// do executes DO. In a transaction it is one replay step, like any other statement.
func (r *statementRun) do(ctx context.Context, d *ast.Do) error {
	r.joined = true
	return r.runBody(func(nonAtomic bool) error { return r.s.routines.Do(ctx, d, nonAtomic) })
}

// callProcedure completes a CALL whose execution has computed the arguments.
func (r *statementRun) callProcedure(ctx context.Context) error {
	return r.runBody(func(nonAtomic bool) error {
		args, _, err := r.result.Next(ctx)
		args = operator.Clone(args)
		if r.stop(); err != nil {
			return err
		}
		outputs, err := r.s.routines.CallProcedure(ctx, r.plan.Procedure, args, nonAtomic)
		if err != nil {
			return err
		}
		result := &portals.StaticResult{CommandTag: plan.CallTag}
		if r.result = result; r.columns != nil {
			_, fields := outputs.Record()
			result.Rows = [][]datum.Datum{make([]datum.Datum, len(r.columns))}
			copy(result.Rows[0], fields)
		}
		return nil
	})
}

// runBody runs the body of DO or CALL. A failed body is not undone, so it can run again only in a new transaction.
func (r *statementRun) runBody(body func(nonAtomic bool) error) error {
	return txnblock.AsConflict(r.trackEffects(func() error { return body(r.ownsTxn || r.nonAtomic) }))
}

// errAfterTransactionEnd returns the error of a statement whose transaction has ended while it ran. If the body of a DO or
// CALL has ended it, a conflict must not claim that the statement had no effect.
func (r *statementRun) errAfterTransactionEnd(err error) error {
	err = txnblock.AsConflict(err)
	e := pgerror.As(err)
	_, isDo := r.st.Tree.(*ast.Do)
	hasBody := isDo || r.plan != nil && r.plan.Procedure != nil
	if !hasBody || e == nil || calls.Catchable(err) || e.Code == pgerror.StatementCompletionUnknown {
		return err
	}
	copied := *e
	copied.Detail, copied.Hint = "The transactions that the procedure or DO block committed earlier have taken effect.", ""
	return &copied
}
