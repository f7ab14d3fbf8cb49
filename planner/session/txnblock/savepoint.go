package txnblock

import (
	"slices"
	"strings"

	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/planner/execute/txn"
	"github.com/ssmr/ssmr/planner/session/settings"
)

// Savepoint is the session-level state of a savepoint. txn.Transaction holds the rest.
type Savepoint struct {
	Name     string
	ReadOnly bool
	Undo     settings.Undo // old values of the parameters set since the savepoint
}

// Savepoint executes SAVEPOINT. The new savepoint hides any earlier one with the same name.
func (tx *Block) Savepoint(name string) error {
	if !tx.Explicit() {
		return ErrOnlyInTransaction("SAVEPOINT")
	}
	name = strings.Clone(name) // the name outlives the protocol message
	if err := tx.PerformAndRecord(func(t *txn.Transaction) error { return t.Savepoint(name) }); err != nil {
		return err
	}
	tx.Savepoints = append(tx.Savepoints, Savepoint{Name: name, ReadOnly: tx.Modes.ReadOnly})
	return nil
}

// FindSavepoint returns the index of the most recent savepoint with the given name.
func (tx *Block) FindSavepoint(name string) (int, error) {
	for i, p := range slices.Backward(tx.Savepoints) {
		if p.Name == name {
			return i, nil
		}
	}
	return 0, pgerror.New(pgerror.InvalidSavepoint, "savepoint \"%s\" does not exist", name)
}

// UndoAt returns the settings undo log at savepoint depth j. Depth 0 is the transaction itself.
func (tx *Block) UndoAt(j int) *settings.Undo {
	if j == 0 {
		return &tx.Undo
	}
	return &tx.Savepoints[j-1].Undo
}
