//go:build !fault

package crashpoint

// FromEnvironment returns the Hook that follows the control file. Without the build tag fault, it returns nil.
func FromEnvironment() Hook { return nil }
