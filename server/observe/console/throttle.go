package console

import (
	"maps"
	"sync"
	"time"
)

// maxThrottledKeys limits the keys that a throttle tracks. At the limit, it rejects attempts for other keys.
const maxThrottledKeys = 4096

// throttle is a token bucket for each key. It allows burst attempts at once, and then one per interval.
type throttle struct {
	burst    int
	interval time.Duration

	mu     sync.Mutex
	fullAt map[string]time.Time // when each key's bucket is full again; guarded by mu
}

// take counts an attempt and reports whether it is allowed.
func (t *throttle) take(key string, now time.Time) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.fullAt == nil {
		t.fullAt = make(map[string]time.Time)
	}
	fullAt, known := t.fullAt[key]
	if !known && len(t.fullAt) >= maxThrottledKeys {
		maps.DeleteFunc(t.fullAt, func(_ string, at time.Time) bool { return !at.After(now) })
		if len(t.fullAt) >= maxThrottledKeys {
			return false
		}
	}
	debt := max(fullAt.Sub(now), 0) + t.interval
	if debt > time.Duration(t.burst)*t.interval {
		return false
	}
	t.fullAt[key] = now.Add(debt)
	return true
}

// refund undoes a successful call of take.
func (t *throttle) refund(key string) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if at, ok := t.fullAt[key]; ok {
		t.fullAt[key] = at.Add(-t.interval)
	}
}
