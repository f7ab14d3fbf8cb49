//go:build !fault

package inject

// Enabled is true if the build has the tag fault.
const Enabled = false

// Now reports whether the caller must inject an error. It is always false in this build.
func Now(Error) bool { return false }

// Shrink returns the value of a limit, which is always the normal one in this build.
func Shrink[T any](_ Limit, normal, _ T) T { return normal }
