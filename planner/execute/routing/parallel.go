package routing

import (
	"context"
	"sync"

	"github.com/ssmr/ssmr/internal/lib/fanout"
)

// Parallel runs requests to partitions concurrently. Those that start together share one message per node.
type Parallel struct {
	slots   chan struct{}
	round   fanout.Round
	running sync.WaitGroup
}

// NewParallel returns a Parallel that runs up to limit requests at a time.
func NewParallel(limit int) *Parallel { return &Parallel{slots: make(chan struct{}, limit)} }

// Go starts a request, which must use the context that it is given. Go blocks while the limit is reached.
func (p *Parallel) Go(ctx context.Context, request func(context.Context)) {
	if len(p.slots) == cap(p.slots) {
		p.round.Seal()
	}
	p.slots <- struct{}{}
	member := p.round.Join()
	p.running.Go(func() {
		defer func() { <-p.slots }()
		defer member.Leave()
		request(member.Attach(ctx))
	})
}

// Last runs the last request on the caller's goroutine, and then waits for the others. p may be nil if it is the only one.
func (p *Parallel) Last(ctx context.Context, request func(context.Context)) {
	if p == nil {
		request(ctx)
		return
	}
	member := p.round.Join()
	p.round.Seal()
	request(member.Attach(ctx))
	member.Leave()
	p.running.Wait()
}

// Wait waits for all requests.
func (p *Parallel) Wait() {
	p.round.Seal()
	p.running.Wait()
}
