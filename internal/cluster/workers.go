package cluster

import (
	"sync"
	"sync/atomic"
)

// maxIdleWorkers bounds the goroutines that wait for the calls of one connection.
const maxIdleWorkers = 32

// workers runs each function on a goroutine of its own, and uses these again: to grow the stack of each new one took
// 3 to 5 % of a cluster's processor time. run and close belong to one goroutine.
type workers struct {
	work    chan func() // to those that are idle
	idle    atomic.Int32
	running sync.WaitGroup
}

// run starts f without waiting.
func (w *workers) run(f func()) {
	select {
	case w.work <- f:
	default:
		w.running.Add(1)
		go w.serve(f) // a closure would keep f, and its request, as long as the goroutine
	}
}

func (w *workers) serve(f func()) {
	defer w.running.Done()
	for f != nil {
		f()
		if f = nil; w.idle.Add(1) <= maxIdleWorkers {
			f = <-w.work
		}
		w.idle.Add(-1)
	}
}

// close returns when all functions have.
func (w *workers) close() {
	close(w.work)
	w.running.Wait()
}
