package txn

import "github.com/ssmr/ssmr/internal/sql/pgerror"

// maxSavepoints limits the number of savepoints that a transaction can have at one time.
const maxSavepoints = 10000

// Savepoint creates a savepoint, which hides any earlier one with the same name. It fails with 54000 if there are
// too many.
func (t *Transaction) Savepoint(name string) error {
	if t.readWriteSet.Savepoints() >= maxSavepoints {
		return pgerror.New(pgerror.ProgramLimitExceeded, "a transaction can have at most %d savepoints", maxSavepoints)
	}
	t.mark(name)
	return nil
}

func (t *Transaction) mark(name string) {
	t.readWriteSet.Savepoint(name)
	t.Locks.savepoint()
	t.Tables.savepoint()
	t.Deferred.savepoint()
	t.Triggers.deferred.Savepoint()
	t.Schema.savepoint()
	t.events.Savepoint()
	t.keys.savepoint()
}

// WithSavepoint calls write and rolls back its changes if it fails, so that a restarted statement does not see its
// own rows.
func (t *Transaction) WithSavepoint(write func() error) error {
	t.BeginAtomic()
	return t.EndAtomic(write())
}

// internalSavepoint is a name that clients cannot use.
const internalSavepoint = "\x00"

// BeginAtomic is the first half of WithSavepoint.
func (t *Transaction) BeginAtomic() { t.mark(internalSavepoint) }

// EndAtomic is the second half of WithSavepoint. It returns its argument.
func (t *Transaction) EndAtomic(err error) error {
	if err != nil {
		_ = t.RollbackTo(internalSavepoint)
	}
	_ = t.ReleaseSavepoint(internalSavepoint)
	return err
}

// RollbackTo undoes the writes since the latest savepoint with the given name, releases the locks taken since, and
// removes later savepoints. The savepoint itself remains, and so does the read set. It fails with 3B001 if the
// savepoint does not exist.
func (t *Transaction) RollbackTo(name string) error {
	if !t.readWriteSet.RollbackTo(name) {
		return errNoSavepoint(name)
	}
	savepoints := t.readWriteSet.Savepoints()
	t.Locks.rollbackTo(savepoints)
	t.Deferred.rollbackTo(savepoints)
	t.Triggers.deferred.RollbackTo(savepoints)
	t.Schema.rollbackTo(savepoints)
	t.Tables.rollbackTo(savepoints)
	t.events.RollbackTo(savepoints)
	t.keys.rollbackTo(savepoints)
	return nil
}

// ReleaseSavepoint removes the latest savepoint with the given name and all later ones, keeping their writes. It fails
// with 3B001 if the savepoint does not exist.
func (t *Transaction) ReleaseSavepoint(name string) error {
	if !t.readWriteSet.Release(name) {
		return errNoSavepoint(name)
	}
	savepoints := t.readWriteSet.Savepoints()
	t.Locks.release(savepoints)
	t.Tables.release(savepoints)
	t.Deferred.release(savepoints)
	t.Triggers.deferred.Release(savepoints)
	t.Schema.release(savepoints)
	t.events.Release(savepoints)
	t.keys.release(savepoints)
	return nil
}

func errNoSavepoint(name string) error {
	return pgerror.New("3B001", "savepoint \"%s\" does not exist", name)
}
