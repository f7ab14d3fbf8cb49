//go:build fault

package clocksync

import (
	"fmt"
	"os"
)

// SkewFromEnvironment returns a Config.Skew that reads the file that the environment variable FAULT_CLOCK names. The file
// has the two fields of a Skew, in nanoseconds.
func SkewFromEnvironment() func() Skew {
	return func() (s Skew) {
		text, _ := os.ReadFile(os.Getenv("FAULT_CLOCK")) // a missing or empty file injects nothing
		_, _ = fmt.Sscan(string(text), &s.Wall, &s.Physical)
		return s
	}
}
