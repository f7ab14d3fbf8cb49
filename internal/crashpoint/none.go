//go:build !fault

package crashpoint

// Before marks the point just before a command is sent or a log entry is proposed. It does nothing in this build.
func Before(any) {}

// After marks the point just after a command was sent or a log entry was proposed. It does nothing in this build.
func After(any) {}
