package execute

import (
	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/planner/execute/dml"
	"github.com/ssmr/ssmr/planner/execute/txn"
	"github.com/ssmr/ssmr/planner/plans/plan"
)

// mode says how a statement becomes atomic and gets consistent reads.
type mode uint8

const (
	// asCommand runs the statement without a transaction on this node. A write is one command, or one distributed
	// transaction of a command for each partition. A query reads one instant. An INSERT that turns into a bulk load, and a
	// scan that locks rows, begin a transaction for themselves later.
	asCommand mode = iota
	// ownTxn runs the statement in a transaction that validates its reads. The statement is restarted after a conflict or a
	// deadlock, so its rows are returned only after the commit.
	ownTxn
	// ownReadCommittedTxn does not validate the rows that the statement only read, so concurrent writers cannot starve it.
	// The statement is restarted if it loses its locks or is the victim of a deadlock. Within the transaction, it runs in one
	// of the following modes. Under REPEATABLE READ, it is also restarted if it meets a concurrent update.
	ownReadCommittedTxn
	// inTxn runs the statement in the enclosing transaction. It buffers all of its writes or none.
	inTxn
	// inTxnWithSavepoint is inTxn for a statement in which one step may fail after another has written.
	inTxnWithSavepoint
	// inTxnLockingLater is inTxnWithSavepoint for a statement that reads rows before it locks them. The statement is
	// restarted if they change in between.
	inTxnLockingLater
)

// situation holds the facts, other than the plan, on which the mode of a statement depends.
type situation struct {
	inTxn         bool // the statement has an enclosing transaction
	readCommitted bool // stmt.Settings.Isolation is not txn.Serializable
	stale         bool // stmt.Settings.MaxStaleness allows stale reads
	constrained   bool // the statement's write affects a global index or a foreign key
	needsList     bool // see dml.Writer.NeedsChangeList
	delegated     bool // the statement can commit only through stmt.Settings.DelegatedCommit
	// guessesOneKey is true during an attempt that guesses the placement group of a single key, instead of reading the
	// global index.
	guessesOneKey bool
}

func situationOf(wr *dml.Writer) situation {
	return situation{
		inTxn:     wr.Tx != nil,
		delegated: wr.Settings.IsDelegated(), readCommitted: wr.Settings.Isolation != txn.Serializable, stale: wr.Settings.MaxStaleness != 0,
		constrained: wr.Constraints.AffectedByRoot(wr.Plan.ExecutedPlan().Root) != nil,
		needsList:   wr.NeedsChangeList(),
	}
}

// chooseMode decides how a statement runs.
func chooseMode(p *plan.Plan, s situation) mode {
	root := p.ExecutedPlan().Root
	severalWrites := s.constrained || s.needsList || plan.WritesSubtables(root) || writesReferenceTable(root) || root.TransactionMode() == plan.MultiStepDDL
	switch {
	case s.inTxn && p.LocksRows:
		return inTxnLockingLater
	case s.inTxn && (severalWrites || writesOnNode(root) || p.HasModifyingCTE() || p.Routines.Any()):
		return inTxnWithSavepoint
	case s.inTxn:
		return inTxn
	case s.readCommitted && (p.ReadsAndWrites() || severalWrites && upsertsQuery(root) || mayReturnNewXmin(p)):
		return ownReadCommittedTxn
	case p.ReadsAndWrites() || severalWrites || p.ByGlobalIndex() && !s.stale && !s.guessesOneKey, s.delegated && writesRows(p), mayReturnNewXmin(p):
		return ownTxn
	}
	return asCommand
}

// DependsOnIsolation reports whether stmt.Settings.Isolation affects a statement.
func DependsOnIsolation(p *plan.Plan) bool {
	root := p.ExecutedPlan().Root
	return p.ReadsAndWrites() || upsertsQuery(root) || mayReturnNewXmin(p)
}

// upsertsQuery reports whether a statement is an INSERT ... SELECT ... ON CONFLICT. It may meet more existing rows than a
// serializable transaction can remember.
func upsertsQuery(root plan.Root) bool {
	n, inserts := root.(*plan.Insert)
	return inserts && n.Source != nil && n.Conflict != command.ConflictFails
}

// ignoresSnapshot reports whether a statement neither takes nor reads the snapshot of a REPEATABLE READ transaction. A schema
// change must process the latest rows, and clients use LOCK TABLE to wait for writers before the snapshot is taken.
func ignoresSnapshot(root plan.Root) bool {
	_, locksTable := root.(*plan.LockTable)
	return locksTable || root.TransactionMode().ChangesSchema()
}

// writesOnNode reports whether this node computes the new rows of an update, and may write them in several steps.
func writesOnNode(root plan.Root) bool {
	n, inserts := root.(*plan.Insert)
	_, modifies := root.(*plan.ModifyRows)
	return modifies || inserts && n.Updates != nil
}

// writesReferenceTable reports whether a statement writes a reference table, and therefore needs a transaction.
func writesReferenceTable(root plan.Root) bool {
	switch r := root.(type) {
	case *plan.Insert:
		return r.Table.Placement.Replicated
	case *plan.Modify:
		return r.Table.Placement.Replicated
	case *plan.ModifyRows:
		return r.Table.Placement.Replicated
	}
	return false
}

// mayReturnNewXmin reports whether a statement needs a transaction to choose the revision of its writes. A single command
// would not do: the leader may evaluate it before it has a log index, and the commands of a log entry share a revision.
func mayReturnNewXmin(p *plan.Plan) bool { return p.ReadsXmin && p.Columns != nil && writesRows(p) }
