package client

import (
	"context"
	"math/rand/v2"
	"sync"
	"time"

	"github.com/ssmr/ssmr/internal/lib/backoff"
	"github.com/ssmr/ssmr/internal/observe/waits"
	"github.com/ssmr/ssmr/internal/transport"
)

// Tasks owns the background goroutines of a Client and of the protocols that use it.
type Tasks struct {
	ctx     context.Context
	stop    context.CancelFunc
	mu      sync.RWMutex // keeps goroutines from starting while ctx is canceled
	running sync.WaitGroup
}

// Context returns a context that ends when the client is closed.
func (t *Tasks) Context() context.Context { return t.ctx }

// Go runs f on a goroutine that Client.Close waits for. After Close it does nothing and returns false.
func (t *Tasks) Go(f func()) bool {
	t.mu.RLock()
	defer t.mu.RUnlock()
	if t.ctx.Err() != nil {
		return false
	}
	t.running.Go(f)
	return true
}

func (t *Tasks) close() {
	t.mu.Lock()
	t.stop()
	t.mu.Unlock()
	t.running.Wait()
}

// Bounds of the backoff between the attempts of a commit or a snapshot.
const (
	minRetryBackoff = time.Millisecond
	maxRetryBackoff = 50 * time.Millisecond
)

// Pause backs off before another attempt. It returns false if ctx ends or the client is closed.
func (t *Tasks) Pause(ctx context.Context, delay *backoff.Exponential) bool {
	defer waits.Begin(ctx, waits.Retry).End()
	return t.sleepWithJitter(ctx, delay.Next(minRetryBackoff, maxRetryBackoff)) == nil
}

// sleepWithJitter waits for a random time between half of delay and delay. It fails if ctx ends or the client is
// closed first.
func (t *Tasks) sleepWithJitter(ctx context.Context, delay time.Duration) error {
	timer := time.NewTimer(delay/2 + rand.N(delay/2+1))
	defer timer.Stop()
	select {
	case <-timer.C:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	case <-t.ctx.Done():
		return transport.ErrClosed
	}
}
