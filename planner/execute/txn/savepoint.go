package txn

import "github.com/ssmr/ssmr/internal/sql/pgerror"

// maxSavepoints limits the number of savepoints that a transaction can have at one time.
const maxSavepoints = 10000

// Savepoint creates a savepoint, which hides any earlier one with the same name. It fails with 54000 if there are
// too many.
func (t *Transaction) Savepoint(name string) error {
	if t.state.Set.Savepoints() >= maxSavepoints {
		return pgerror.New(pgerror.ProgramLimitExceeded, "a transaction can have at most %d savepoints", maxSavepoints)
	}
	t.mark(name)
	return nil
}

func (t *Transaction) mark(name string) {
	t.state.Set.Savepoint(name)
	t.Locks.Savepoint()
	t.tables.Savepoint()
	t.Deferred.Savepoint()
	t.Triggers.Queue.Savepoint()
	t.Schema.savepoint()
	t.Events.Savepoint()
	t.Keys.Savepoint()
	t.Changes.savepoint()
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
	if !t.state.Set.RollbackTo(name) {
		return errNoSavepoint(name)
	}
	savepoints := t.state.Set.Savepoints()
	t.Locks.RollbackTo(savepoints)
	t.Deferred.RollbackTo(savepoints)
	t.Triggers.Queue.RollbackTo(savepoints)
	t.Schema.rollbackTo(savepoints)
	t.tables.RollbackTo(savepoints)
	t.Events.RollbackTo(savepoints)
	t.Keys.RollbackTo(savepoints)
	t.Changes.rollbackTo(savepoints)
	return nil
}

// ReleaseSavepoint removes the latest savepoint with the given name and all later ones, keeping their writes. It fails
// with 3B001 if the savepoint does not exist.
func (t *Transaction) ReleaseSavepoint(name string) error {
	if !t.state.Set.Release(name) {
		return errNoSavepoint(name)
	}
	savepoints := t.state.Set.Savepoints()
	t.Locks.Release(savepoints)
	t.tables.Release(savepoints)
	t.Deferred.Release(savepoints)
	t.Triggers.Queue.Release(savepoints)
	t.Schema.release(savepoints)
	t.Events.Release(savepoints)
	t.Keys.Release(savepoints)
	t.Changes.release(savepoints)
	return nil
}

func errNoSavepoint(name string) error {
	return pgerror.New("3B001", "savepoint \"%s\" does not exist", name)
}
