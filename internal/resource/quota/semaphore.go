package quota

import (
	"context"
	"sync"
)

// Semaphore limits the workers of each owner and of all owners together. An owner's excess requests wait in its own queue, so
// they delay no other owner. It is safe for concurrent use.
type Semaphore struct {
	perOwner int
	slots    chan struct{}

	mu     sync.Mutex // guards owners and ownerQueue.users
	owners map[Owner]*ownerQueue
}

type ownerQueue struct {
	slots chan struct{}
	users int // running and waiting
}

// NewSemaphore returns a Semaphore. total should be a multiple of perOwner.
func NewSemaphore(perOwner, total int) *Semaphore {
	return &Semaphore{perOwner: perOwner, slots: make(chan struct{}, total), owners: make(map[Owner]*ownerQueue)}
}

// Run waits for a slot, and returns the result of work. If ctx ends first, it returns the cause.
func (s *Semaphore) Run(ctx context.Context, owner Owner, work func() error) error {
	own := s.addUsers(owner, 1)
	defer s.addUsers(owner, -1)
	return withSlot(ctx, own.slots, func() error { return withSlot(ctx, s.slots, work) })
}

func (s *Semaphore) addUsers(owner Owner, n int) *ownerQueue {
	s.mu.Lock()
	defer s.mu.Unlock()
	q := s.owners[owner]
	if q == nil {
		q = &ownerQueue{slots: make(chan struct{}, s.perOwner)}
		s.owners[owner] = q
	}
	q.users += n
	if q.users == 0 {
		delete(s.owners, owner)
	}
	return q
}

func withSlot(ctx context.Context, slots chan struct{}, work func() error) error {
	select {
	case slots <- struct{}{}:
		defer func() { <-slots }()
		return work()
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}
