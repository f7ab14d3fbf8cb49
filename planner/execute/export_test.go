package execute

import (
	"context"

	"github.com/ssmr/ssmr/planner/execute/stmt"
	"github.com/ssmr/ssmr/planner/execute/txn"
	"github.com/ssmr/ssmr/planner/plans/plan"
)

// AwaitBackground waits for the background tasks that have been started.
func (x *Executor) AwaitBackground() { x.background.running.Wait() }

// ModeOf returns the name of the mode that chooseMode selects. guesses is situation.guessesOneKey.
func (x *Executor) ModeOf(p *plan.Plan, settings *stmt.Settings, tx *txn.Transaction, guesses bool) string {
	wr := x.dml.Open(context.Background(), stmt.Spec{Plan: p, Settings: settings, Tx: tx})
	defer wr.Close()
	s := situationOf(wr)
	s.guessesOneKey = guesses
	return map[mode]string{
		asCommand: "command", ownTxn: "own", ownReadCommittedTxn: "own read committed",
		inTxn: "joins", inTxnWithSavepoint: "savepoint", inTxnLockingLater: "locks later",
	}[chooseMode(p, s)]
}

// WriteAsBatches executes the writes of several plans as if they were the batches of one statement.
func (x *Executor) WriteAsBatches(ctx context.Context, settings *stmt.Settings, tx *txn.Transaction, plans []*plan.Plan) error {
	wr := x.dml.Open(ctx, stmt.Spec{Plan: plans[0], Settings: settings, Tx: tx, Role: stmt.AsCurrentRole})
	defer wr.Close()
	wr.Constraints.ExpectSeveralWrites()
	for _, p := range plans {
		if err := wr.RunRoot(ctx, p.Root); err != nil {
			return err
		}
	}
	return wr.Finish(ctx)
}
