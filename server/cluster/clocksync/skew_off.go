//go:build !fault

package clocksync

// SkewFromEnvironment returns the Config.Skew of a server process. Without the build tag fault, it returns nil.
func SkewFromEnvironment() func() Skew { return nil }
