package oracle

import (
	"context"
	"maps"
	"sync"
	"time"

	"github.com/ssmr/ssmr/internal/sql/pgerror"
)

// requesterTimeout is how long the requester of a schema change may be silent before it is considered gone. A live
// requester polls once per longPollTimeout.
const requesterTimeout = 5 * longPollTimeout

// errRequesterGone cancels the work for a schema change whose requester has stopped waiting.
var errRequesterGone = pgerror.New(pgerror.QueryCanceled, "canceling schema change because its client is no longer waiting")

// livenessTracker records when this node last heard from each schema change request or catalog transaction. The
// zero value is ready for use.
type livenessTracker[ID comparable] struct {
	mu       sync.Mutex // guards the fields below
	lastSeen map[ID]time.Time
	swept    time.Time // when expired ids were last removed
}

// recordContact records that id was heard from just now. It removes expired ids only from time to time, because
// a migration adds hundreds of ids per second.
func (s *livenessTracker[ID]) recordContact(id ID) {
	now := time.Now()
	s.mu.Lock()
	defer s.mu.Unlock()
	if now.Sub(s.swept) > requesterTimeout {
		maps.DeleteFunc(s.lastSeen, func(_ ID, heard time.Time) bool { return now.Sub(heard) > 2*requesterTimeout })
		s.swept = now
	}
	if s.lastSeen == nil {
		s.lastSeen = make(map[ID]time.Time)
	}
	s.lastSeen[id] = now
}

func (s *livenessTracker[ID]) sinceLastContact(id ID, since time.Time) time.Duration {
	s.mu.Lock()
	defer s.mu.Unlock()
	if heard := s.lastSeen[id]; heard.After(since) {
		since = heard
	}
	return time.Since(since)
}

// watch returns a context that is cancelled with errRequesterGone when id has been silent for requesterTimeout. The
// caller must call stop when it no longer needs the context.
func (s *livenessTracker[ID]) watch(ctx context.Context, id ID) (_ context.Context, stop func()) {
	ctx, cancel := context.WithCancelCause(ctx)
	go func() {
		tick := time.NewTicker(longPollTimeout)
		defer tick.Stop()
		for since := time.Now(); ; {
			select {
			case <-ctx.Done():
				return
			case <-tick.C:
				if s.sinceLastContact(id, since) > requesterTimeout {
					cancel(errRequesterGone)
				}
			}
		}
	}()
	return ctx, func() { cancel(context.Canceled) }
}
