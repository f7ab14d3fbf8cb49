package planner

import (
	"slices"

	"github.com/ssmr/ssmr/planner/execute/txn"
	"github.com/ssmr/ssmr/planner/session/txnblock"
)

// releaseSavepoint executes RELEASE. Changes made since the savepoint become part of the enclosing savepoint or
// transaction.
func (s *Session) releaseSavepoint(name string) error {
	if !s.tx.Explicit() {
		return txnblock.ErrOnlyInTransaction("RELEASE SAVEPOINT")
	}
	i, err := s.tx.FindSavepoint(name)
	if err != nil {
		return err
	}
	if err := s.tx.PerformAndRecord(func(t *txn.Transaction) error { return t.ReleaseSavepoint(name) }); err != nil {
		return err
	}
	for j := len(s.tx.Savepoints) - 1; j >= i; j-- {
		s.tx.UndoAt(j).Merge(s.tx.Savepoints[j].Undo)
	}
	s.tx.SetReadOnly(s.tx.Savepoints[i].ReadOnly) // unlike other settings, the mode ends with the subtransaction
	s.tx.Savepoints = slices.Delete(s.tx.Savepoints, i, len(s.tx.Savepoints))
	s.advisory.Promote(i)
	s.portals.Promote(i)
	return nil
}

// rollbackTo executes ROLLBACK TO. The transaction continues from its state at the savepoint, even if it had
// failed.
func (s *Session) rollbackTo(name string) error {
	if !s.tx.Explicit() {
		return txnblock.ErrOnlyInTransaction("ROLLBACK TO SAVEPOINT")
	}
	i, err := s.tx.FindSavepoint(name)
	if err != nil {
		return err
	}
	s.portals.RollBackTo(i)
	if err := s.tx.PerformAndRecord(func(t *txn.Transaction) error { return t.RollbackTo(name) }); err != nil {
		return err
	}
	for j := len(s.tx.Savepoints) - 1; j >= i; j-- {
		s.settings.Restore(&s.tx.Savepoints[j].Undo)
	}
	s.tx.Savepoints = slices.Delete(s.tx.Savepoints, i+1, len(s.tx.Savepoints))
	s.advisory.UnlockTransaction(i + 1)
	s.tx.SetReadOnly(s.tx.Savepoints[i].ReadOnly)
	if s.tx.Aborted() {
		s.tx.Step(txnblock.OnRollbackTo)
	}
	return nil
}
