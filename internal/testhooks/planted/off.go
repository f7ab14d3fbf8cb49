//go:build !planted

package planted

// Is reports whether a bug is injected. Without the build tag planted, it always returns false.
func Is(Bug) bool { return false }
