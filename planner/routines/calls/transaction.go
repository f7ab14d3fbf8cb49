package calls

import (
	"cmp"
	"context"

	"github.com/ssmr/ssmr/internal/sql/pgerror"
)

// EndTransaction implements routine.Host.
func (h *routineHost) EndTransaction(ctx context.Context, commit, chain bool) error {
	if err := h.checkTransactionEnd(commit); err != nil {
		return err
	}
	h.steps.Yield()
	return h.note(h.stack.Runner.EndTransaction(ctx, commit, chain))
}

func (h *routineHost) checkTransactionEnd(commit bool) error {
	const invalidTransactionTermination = "2D000"
	switch {
	case !h.nonAtomic:
		return pgerror.New(invalidTransactionTermination, "invalid transaction termination")
	case len(h.stack.Tx.Savepoints) == 0:
		return nil
	case commit:
		return pgerror.New(invalidTransactionTermination, "cannot commit while a subtransaction is active")
	}
	return pgerror.New(invalidTransactionTermination, "cannot roll back while a subtransaction is active")
}

// subtransaction names the savepoints of exception blocks. The NUL byte prevents clients from using the same name.
const subtransaction = "\x00block"

// inSubtransaction calls body. If body fails, its writes, settings, notifications and transaction-level locks are
// rolled back. It must be called within a routine.
func (cs *Stack) inSubtransaction(body func() error) error {
	if err := cs.Tx.Savepoint(subtransaction); err != nil {
		return err
	}
	failed := body()
	if failed != nil {
		if err := cs.Runner.RollbackTo(subtransaction); err != nil {
			return err
		}
	}
	return cmp.Or(cs.Runner.ReleaseSavepoint(subtransaction), failed)
}
