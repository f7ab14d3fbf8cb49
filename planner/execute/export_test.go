package execute

// Failed returns the error that every operation except Rollback now returns, or nil if the transaction has not
// failed.
func (t *Transaction) Failed() error { return t.failed }

// MaxLocks exports maxLocks for tests.
const MaxLocks = maxLocks
