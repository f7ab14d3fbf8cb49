package execute

// MaxLocks exports maxLocks for tests.
const MaxLocks = maxLocks

// LimitHintLoads sets the size up to which a table's hints are loaded in the background. 0 disables that.
func (x *Executor) LimitHintLoads(bytes int64) { x.hints.maxLoadBytes = bytes }

// AwaitBackground waits for the background tasks that have been started.
func (x *Executor) AwaitBackground() { x.background.running.Wait() }
