//go:build !fault

package crashpoint

import "context"

// Enabled is true if the build has the tag fault.
const Enabled = false

// Within returns a context whose commands are also steps of a protocol. It returns ctx in this build.
func Within(ctx context.Context, _ Protocol) context.Context { return ctx }

// Before marks the point just before a command is sent or proposed. It does nothing in this build.
func Before(context.Context, any) {}

// After marks the point just after a command was sent or proposed. It does nothing in this build.
func After(context.Context, any) {}

// Before marks the point just before a step that is not a command. It does nothing in this build.
func (Protocol) Before(string) {}

// After marks the point just after a step that is not a command. It does nothing in this build.
func (Protocol) After(string) {}
