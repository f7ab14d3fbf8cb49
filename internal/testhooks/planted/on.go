//go:build planted

package planted

import "os"

var chosen = Bug(os.Getenv("FAULT_PLANT"))

// Is reports whether FAULT_PLANT selects bug.
func Is(bug Bug) bool { return bug == chosen }

// Configure reads FAULT_PLANT again, for nodes that run in a test's process. None may be running.
func Configure() { chosen = Bug(os.Getenv("FAULT_PLANT")) }
