package execute

// Failed returns the error that everything but Rollback fails with; nil where the transaction goes on.
func (t *Transaction) Failed() error { return t.failed }

// MaxLocks is for tests.
const MaxLocks = maxLocks
