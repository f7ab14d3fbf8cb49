package oracle

import "sync"

// broadcast wakes all goroutines that are waiting for a change.
type broadcast struct {
	mu sync.Mutex
	ch chan struct{} // guarded by mu; nil if there are no waiters
}

// wait returns a channel that is closed at the next change. To avoid missing a change, call wait before reading the
// state.
func (b *broadcast) wait() <-chan struct{} {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.ch == nil {
		b.ch = make(chan struct{})
	}
	return b.ch
}

func (b *broadcast) wake() {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.ch != nil {
		close(b.ch)
		b.ch = nil
	}
}
