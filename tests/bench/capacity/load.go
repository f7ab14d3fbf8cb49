package main

import (
	"math"
	"math/rand/v2"
	"sync"
	"sync/atomic"
)

// load describes the requests of saturating clients. Each client sends its next request as soon as the previous one is answered.
type load struct {
	app      application
	requests []string // each request has one of these kinds
	clients  int
	tenants  int
	// skew is 1 for equal tenants. The first n of all tenants get (n/tenants)^(1/skew) of the requests.
	skew     float64
	gateways int
	// leaders has the gateway of each tenant. If it is nil, each request goes to a random gateway.
	leaders []int
}

// runningLoad counts the requests of a load.
type runningLoad struct {
	served, failed atomic.Int64
	firstError     atomic.Pointer[error]
	stopping       atomic.Bool
	clients        sync.WaitGroup
}

func (l load) start() *runningLoad {
	r := new(runningLoad)
	for range l.clients {
		r.clients.Go(func() {
			for !r.stopping.Load() {
				if err := l.send(); err != nil {
					r.failed.Add(1)
					r.firstError.CompareAndSwap(nil, &err)
				} else {
					r.served.Add(1)
				}
			}
		})
	}
	return r
}

func (l load) send() error {
	tenant, gateway := int(math.Pow(rand.Float64(), l.skew)*float64(l.tenants)), rand.IntN(l.gateways)
	if l.leaders != nil {
		gateway = l.leaders[tenant]
	}
	return l.app.serve(l.requests[rand.IntN(len(l.requests))], tenant, gateway)
}

// stop waits for the requests in flight, and returns the first error of any request.
func (r *runningLoad) stop() error {
	r.stopping.Store(true)
	r.clients.Wait()
	if err := r.firstError.Load(); err != nil {
		return *err
	}
	return nil
}
