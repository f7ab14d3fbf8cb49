package reads

import (
	"runtime/debug"

	"github.com/ssmr/ssmr/internal/sql/pgerror"
)

// recoverPanic, when deferred, turns a panic during expression evaluation into a statement error instead of a
// crash. This is safe because requests outside the apply goroutine change no state.
func (m *Partition) recoverPanic(err *error) {
	cause := recover()
	if cause == nil {
		return
	}
	if m.Config.Panicked != nil {
		m.Config.Panicked(cause, debug.Stack())
	}
	*err = pgerror.OpaqueInternal()
}
