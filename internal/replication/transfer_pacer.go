package replication

import (
	"context"
	"sync"
	"time"

	"github.com/ssmr/ssmr/internal/lib/backoff"
)

// transferPacer limits the combined rate of a node's state transfers. It is safe for concurrent use.
type transferPacer struct {
	bytesPerSecond int64 // 0 means no limit

	mu   sync.Mutex // guards next
	next time.Time  // when the next frame may be sent
}

// wait blocks until a frame of the given size may be sent. It waits less than streamTimeout even after a huge frame, so
// that the receiver does not give up.
func (p *transferPacer) wait(ctx context.Context, bytes int) error {
	if p.bytesPerSecond == 0 {
		return nil
	}
	p.mu.Lock()
	pause := min(max(time.Until(p.next), 0), streamTimeout/3)
	p.next = time.Now().Add(pause + time.Duration(bytes)*time.Second/time.Duration(p.bytesPerSecond))
	p.mu.Unlock()
	backoff.Sleep(ctx, pause)
	return ctx.Err()
}
