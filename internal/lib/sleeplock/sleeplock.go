// Package sleeplock provides locks that may be held while the holder waits for the network, the disk or a timer.
//
// A goroutine that waits for a sync.Mutex stops the clock of a testing/synctest bubble, so a holder that waits for time to
// pass would never release it. These locks wait on a sync.Cond, which lets the clock advance. Use package sync for all
// locks that guard only computation.
package sleeplock

import (
	"sync"
	"sync/atomic"
)

// Mutex is a mutual exclusion lock. The zero value is unlocked.
//
// As with sync.Mutex, a running goroutine may overtake a waiter that is waking up, which avoids lock convoys. A waiter
// that has been overtaken once receives the lock directly from its holder, so that it does not starve.
type Mutex struct {
	mu         sync.Mutex // guards the fields below
	held       bool
	released   sync.Cond
	overtaken  int // number of goroutines that wait for handedOver
	handedOver sync.Cond
}

// Lock waits until the caller holds m.
func (m *Mutex) Lock() {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.released.L == nil {
		m.released.L, m.handedOver.L = &m.mu, &m.mu
	}
	if m.held {
		m.released.Wait()
	}
	if m.held {
		m.overtaken++
		m.handedOver.Wait()
	}
	m.held = true
}

// Unlock releases m.
func (m *Mutex) Unlock() {
	m.mu.Lock()
	defer m.mu.Unlock()
	switch {
	case !m.held:
		panic("sleeplock: unlock of an unlocked mutex")
	case m.overtaken > 0:
		m.overtaken--
		m.handedOver.Signal()
	default:
		m.held = false
		m.released.Signal()
	}
}

// RWMutex is a reader/writer lock that is granted in the order of the requests. The zero value is unlocked.
type RWMutex struct {
	mu      sync.Mutex // guards the fields below
	changed sync.Cond
	// Each request draws the ticket next, and waits until that is served. A reader passes the turn on at once, and a
	// writer when it unlocks.
	next, serving uint64
	readers       int
}

// awaitTurn draws a ticket and waits until it is served. The caller holds mu.
func (m *RWMutex) awaitTurn() {
	if m.changed.L == nil {
		m.changed.L = &m.mu
	}
	ticket := m.next
	m.next++
	for m.serving != ticket {
		m.changed.Wait()
	}
}

// Lock waits until the caller holds m exclusively.
func (m *RWMutex) Lock() {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.awaitTurn()
	for m.readers > 0 {
		m.changed.Wait()
	}
}

// Unlock undoes Lock.
func (m *RWMutex) Unlock() {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.serving == m.next {
		panic("sleeplock: unlock of an unlocked mutex")
	}
	m.serving++
	m.changed.Broadcast()
}

// RLock waits until the caller holds m, possibly together with other readers.
func (m *RWMutex) RLock() {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.awaitTurn()
	m.readers++
	m.serving++
	m.changed.Broadcast()
}

// RUnlock undoes RLock.
func (m *RWMutex) RUnlock() {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.readers == 0 {
		panic("sleeplock: RUnlock without RLock")
	}
	m.readers--
	if m.readers == 0 {
		m.changed.Broadcast()
	}
}

// Once is like sync.Once, for a function that waits.
type Once struct {
	done atomic.Bool
	mu   Mutex
}

// Do calls f, unless Do has been called before. It returns when the first call has ended.
func (o *Once) Do(f func()) {
	if o.done.Load() {
		return
	}
	o.mu.Lock()
	defer o.mu.Unlock()
	if !o.done.Load() {
		defer o.done.Store(true)
		f()
	}
}
