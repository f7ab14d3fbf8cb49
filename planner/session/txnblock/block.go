package txnblock

import (
	"context"

	"github.com/ssmr/ssmr/internal/resource/memory"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/planner/execute/txn"
	"github.com/ssmr/ssmr/planner/session/prepared"
	"github.com/ssmr/ssmr/planner/session/settings"
	"github.com/ssmr/ssmr/planner/syntax/ast"
	"github.com/ssmr/ssmr/planner/syntax/dialect"
)

// Block owns the state of a session's current transaction. The session ends it, because
// that also affects settings, portals and locks.
type Block struct {
	Begin func(txn.Options) *txn.Transaction // creates txn

	Machine
	Modes    Modes
	Queried  bool  // a query has run, so the modes are fixed
	MayWrite bool  // a statement that can write or lock rows has started
	Number   int64 // the result of txid_current; 0 until it is needed

	// Txn tracks the reads and writes of the transaction's statements. It is nil until a statement needs it, and
	// stays nil for a statement that runs as its own transaction.
	Txn        *txn.Transaction
	Savepoints []Savepoint   // oldest first
	Undo       settings.Undo // old values of the parameters set outside any savepoint
	Replay     ReplayLog
	endExports []func() // for the snapshots of pg_export_snapshot
}

// New returns a block in which nothing has run. begin creates each txn.Transaction. The replay log is charged to account.
func New(begin func(txn.Options) *txn.Transaction, account *memory.Account) Block {
	return Block{Begin: begin, Replay: ReplayLog{held: memory.Reservation{Account: account}}}
}

// Reset releases the transaction's memory and clears everything but the state machine.
func (tx *Block) Reset() {
	tx.Replay.reset()
	*tx = Block{Begin: tx.Begin, Machine: tx.Machine, Replay: tx.Replay}
}

// Ensure returns the txn.Transaction, and creates it on first use.
func (tx *Block) Ensure() *txn.Transaction {
	if tx.Txn == nil {
		tx.Txn = tx.Begin(tx.Options(tx.Replay.Running))
	}
	return tx.Txn
}

// RejectInBlock fails if the session is in an explicit transaction or a multi-statement simple query. It
// is for statements that must run as their own transaction.
func (tx *Block) RejectInBlock(what string) error {
	if !tx.OutsideBlock() {
		return ErrNotInTransaction(what)
	}
	return nil
}

// RejectIfAborted fails if the transaction is aborted, unless the statement is allowed in an aborted transaction.
func (tx *Block) RejectIfAborted(ctx context.Context, st *prepared.Statement) (err error) {
	if !tx.Aborted() {
		return nil
	}
	if st.Tree == nil {
		if st.Tree, err = dialect.Parse(ctx, st.Text); err != nil {
			return err
		}
	}
	if st.Tree != nil && !ast.ClassOf(st.Tree).EndsAbort {
		return ErrAborted
	}
	return nil
}

// ErrAborted is returned for statements that are not allowed in an aborted transaction.
var ErrAborted = pgerror.New(pgerror.InFailedSQLTransaction, "current transaction is aborted, commands ignored until end of transaction block")

// ErrOnlyInTransaction returns the error for a statement that needs a transaction block.
func ErrOnlyInTransaction(what string) error {
	return pgerror.New(pgerror.NoActiveSQLTransaction, "%s can only be used in transaction blocks", what)
}

// ErrNotInTransaction returns the error for a statement that is not allowed in a transaction block.
func ErrNotInTransaction(what string) *pgerror.Error {
	return pgerror.New(pgerror.ActiveSQLTransaction, "%s cannot run inside a transaction block", what)
}
