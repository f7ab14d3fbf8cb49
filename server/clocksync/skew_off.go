//go:build !fault

package clocksync

import (
	"context"
	"time"

	"github.com/ssmr/ssmr/internal/lib/backoff"
)

func injectedSkew() skew { return skew{} }

func sleep(ctx context.Context, d time.Duration, _ skew) bool { return backoff.Sleep(ctx, d) }
