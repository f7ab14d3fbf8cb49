//go:build planted

package planted

import "os"

var chosen = Bug(os.Getenv("FAULT_PLANT"))

// Is reports whether FAULT_PLANT selects bug.
func Is(bug Bug) bool { return bug == chosen }
