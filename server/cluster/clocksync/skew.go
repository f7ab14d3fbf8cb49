package clocksync

import (
	"context"
	"time"

	"github.com/ssmr/ssmr/internal/lib/backoff"
)

// Skew is an error of a node's clocks. It is zero except in fault tests.
type Skew struct {
	Wall     time.Duration // is added to the wall clock, so the median should hide it
	Physical time.Duration // is added to the median
}

func (c *Config) skew() Skew {
	if c.Skew == nil {
		return Skew{}
	}
	return c.Skew()
}

// sleep is like backoff.Sleep, but returns early if the injected skew is no longer the applied one.
func (c *Config) sleep(ctx context.Context, d time.Duration, applied Skew) bool {
	if c.Skew == nil {
		return backoff.Sleep(ctx, d)
	}
	for end := time.Now().Add(d); backoff.Sleep(ctx, min(time.Until(end), retryInterval)); {
		if !time.Now().Before(end) || c.Skew() != applied {
			return true
		}
	}
	return false
}
