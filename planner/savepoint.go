package planner

import (
	"slices"
	"strings"

	"github.com/ssmr/ssmr/internal/pgerror"
	"github.com/ssmr/ssmr/planner/execute"
)

// savepoint executes SAVEPOINT. The new savepoint hides any earlier one with the same name.
func (s *Session) savepoint(name string) error {
	if s.tx.block != explicitBlock {
		return errOnlyInTransaction("SAVEPOINT")
	}
	name = strings.Clone(name) // the name outlives the protocol message
	if err := s.performAndRecord(func(t *execute.Transaction) error { return t.Savepoint(name) }); err != nil {
		return err
	}
	s.tx.savepoints = append(s.tx.savepoints, savepoint{name: name, readOnly: s.tx.readOnly})
	return nil
}

// findSavepoint returns the index of the most recent savepoint with the given name.
func (s *Session) findSavepoint(name string) (int, error) {
	for i, p := range slices.Backward(s.tx.savepoints) {
		if p.name == name {
			return i, nil
		}
	}
	return 0, pgerror.New(pgerror.InvalidSavepoint, "savepoint \"%s\" does not exist", name)
}

// releaseSavepoint executes RELEASE. Changes made since the savepoint become part of the enclosing savepoint or
// transaction.
func (s *Session) releaseSavepoint(name string) error {
	if s.tx.block != explicitBlock {
		return errOnlyInTransaction("RELEASE SAVEPOINT")
	}
	i, err := s.findSavepoint(name)
	if err != nil {
		return err
	}
	if err := s.performAndRecord(func(t *execute.Transaction) error { return t.Release(name) }); err != nil {
		return err
	}
	for j := len(s.tx.savepoints) - 1; j >= i; j-- {
		s.undoAt(j).merge(s.tx.savepoints[j].undo)
	}
	s.tx.savepoints = slices.Delete(s.tx.savepoints, i, len(s.tx.savepoints))
	s.promoteAdvisoryLocks(i)
	for _, p := range s.portals {
		p.savepointDepth = min(p.savepointDepth, i)
	}
	return nil
}

// undoAt returns the settings undo log at savepoint depth j. Depth 0 is the transaction itself.
func (s *Session) undoAt(j int) *settingsUndo {
	if j == 0 {
		return &s.tx.undo
	}
	return &s.tx.savepoints[j-1].undo
}

// rollbackTo executes ROLLBACK TO. The transaction continues from its state at the savepoint, even if it had
// failed.
func (s *Session) rollbackTo(name string) error {
	if s.tx.block != explicitBlock {
		return errOnlyInTransaction("ROLLBACK TO SAVEPOINT")
	}
	i, err := s.findSavepoint(name)
	if err != nil {
		return err
	}
	for _, p := range s.portals {
		switch {
		case p.savepointDepth <= i:
		case p == s.active:
			p.closeAfterExecute = true
		default:
			s.dropPortal(p)
		}
	}
	if err := s.performAndRecord(func(t *execute.Transaction) error { return t.RollbackTo(name) }); err != nil {
		return err
	}
	for j := len(s.tx.savepoints) - 1; j >= i; j-- {
		s.restoreSettings(&s.tx.savepoints[j].undo)
	}
	s.tx.savepoints = slices.Delete(s.tx.savepoints, i+1, len(s.tx.savepoints))
	s.unlockTransaction(i + 1)
	s.setReadOnly(s.tx.savepoints[i].readOnly)
	s.tx.failed = false
	return nil
}
