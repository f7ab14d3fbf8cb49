package execute

// Failed returns the error that every operation except Rollback now returns, or nil if the transaction has not
// failed.
func (t *Transaction) Failed() error { return t.failed }

// MaxLocks exports maxLocks for tests.
const MaxLocks = maxLocks

// LimitHintLoads sets the size up to which a table's hints are loaded in the background. 0 disables that.
func (x *Executor) LimitHintLoads(bytes int64) { x.hints.maxLoadBytes = bytes }

// AwaitBackground waits for the background tasks that have been started.
func (x *Executor) AwaitBackground() { x.background.running.Wait() }
