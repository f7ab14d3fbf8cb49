package planner

import (
	"slices"
	"strings"

	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/planner/execute/txn"
	"github.com/ssmr/ssmr/planner/settings"
)

// savepoint executes SAVEPOINT. The new savepoint hides any earlier one with the same name.
func (tx *transaction) savepoint(name string) error {
	if !tx.explicit() {
		return errOnlyInTransaction("SAVEPOINT")
	}
	name = strings.Clone(name) // the name outlives the protocol message
	if err := tx.performAndRecord(func(t *txn.Transaction) error { return t.Savepoint(name) }); err != nil {
		return err
	}
	tx.savepoints = append(tx.savepoints, savepoint{name: name, readOnly: tx.modes.readOnly})
	return nil
}

// findSavepoint returns the index of the most recent savepoint with the given name.
func (tx *transaction) findSavepoint(name string) (int, error) {
	for i, p := range slices.Backward(tx.savepoints) {
		if p.name == name {
			return i, nil
		}
	}
	return 0, pgerror.New(pgerror.InvalidSavepoint, "savepoint \"%s\" does not exist", name)
}

// undoAt returns the settings undo log at savepoint depth j. Depth 0 is the transaction itself.
func (tx *transaction) undoAt(j int) *settings.Undo {
	if j == 0 {
		return &tx.undo
	}
	return &tx.savepoints[j-1].undo
}

// releaseSavepoint executes RELEASE. Changes made since the savepoint become part of the enclosing savepoint or
// transaction.
func (s *Session) releaseSavepoint(name string) error {
	if !s.tx.explicit() {
		return errOnlyInTransaction("RELEASE SAVEPOINT")
	}
	i, err := s.tx.findSavepoint(name)
	if err != nil {
		return err
	}
	if err := s.tx.performAndRecord(func(t *txn.Transaction) error { return t.ReleaseSavepoint(name) }); err != nil {
		return err
	}
	for j := len(s.tx.savepoints) - 1; j >= i; j-- {
		s.tx.undoAt(j).Merge(s.tx.savepoints[j].undo)
	}
	s.tx.setReadOnly(s.tx.savepoints[i].readOnly) // unlike other settings, the mode ends with the subtransaction
	s.tx.savepoints = slices.Delete(s.tx.savepoints, i, len(s.tx.savepoints))
	s.advisory.promote(i)
	s.portals.promote(i)
	return nil
}

// rollbackTo executes ROLLBACK TO. The transaction continues from its state at the savepoint, even if it had
// failed.
func (s *Session) rollbackTo(name string) error {
	if !s.tx.explicit() {
		return errOnlyInTransaction("ROLLBACK TO SAVEPOINT")
	}
	i, err := s.tx.findSavepoint(name)
	if err != nil {
		return err
	}
	s.portals.rollBackTo(i)
	if err := s.tx.performAndRecord(func(t *txn.Transaction) error { return t.RollbackTo(name) }); err != nil {
		return err
	}
	for j := len(s.tx.savepoints) - 1; j >= i; j-- {
		s.settings.restore(&s.tx.savepoints[j].undo)
	}
	s.tx.savepoints = slices.Delete(s.tx.savepoints, i+1, len(s.tx.savepoints))
	s.advisory.unlockTransaction(i + 1)
	s.tx.setReadOnly(s.tx.savepoints[i].readOnly)
	if s.tx.aborted() {
		s.tx.step(onRollbackTo)
	}
	return nil
}
