// Package broadcast lets any number of goroutines wait for the next change of some state, in a select statement.
package broadcast

import "sync"

// Signal wakes all goroutines that are waiting for a change. The zero value is ready for use.
type Signal struct {
	mu sync.Mutex
	ch chan struct{} // guarded by mu; nil if there are no waiters
}

// Wait returns a channel that is closed at the next change. To avoid missing a change, call Wait before reading the
// state.
func (b *Signal) Wait() <-chan struct{} {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.ch == nil {
		b.ch = make(chan struct{})
	}
	return b.ch
}

// Wake signals a change. It closes the channel that earlier calls of Wait returned, and later calls get a new
// channel.
func (b *Signal) Wake() {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.ch != nil {
		close(b.ch)
		b.ch = nil
	}
}
