package execute

import (
	"runtime/debug"

	"github.com/ssmr/ssmr/internal/pgerror"
)

// recoverPanic, when deferred, turns a panic into an error, so that it ends the statement or background job instead
// of the process. The connection's goroutine recovers its own panics, but much of the work runs on other
// goroutines.
func (x *Executor) recoverPanic(err *error) {
	if cause := recover(); cause != nil {
		x.cfg.Logger.Error("statement execution panicked", "panic", cause, "stack", string(debug.Stack()))
		*err = pgerror.OpaqueInternal()
	}
}
