//go:build fault

package clocksync

import (
	"context"
	"fmt"
	"os"
	"time"

	"github.com/ssmr/ssmr/internal/lib/backoff"
)

// injectedSkew reads the file that the environment variable FAULT_CLOCK names. It has the two fields of a skew, in nanoseconds.
func injectedSkew() (s skew) {
	text, _ := os.ReadFile(os.Getenv("FAULT_CLOCK")) // a missing or empty file injects nothing
	_, _ = fmt.Sscan(string(text), &s.wall, &s.physical)
	return s
}

// sleep is like backoff.Sleep, but returns early if the injected skew is no longer the applied one.
func sleep(ctx context.Context, d time.Duration, applied skew) bool {
	for end := time.Now().Add(d); backoff.Sleep(ctx, min(time.Until(end), retryInterval)); {
		if !time.Now().Before(end) || injectedSkew() != applied {
			return true
		}
	}
	return false
}
