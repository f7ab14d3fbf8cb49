package transport

import (
	"sync"
	"sync/atomic"
)

// maxIdleWorkers limits the idle handler goroutines of one connection.
const maxIdleWorkers = 32

// workerPool runs functions concurrently on reused goroutines. Starting a new goroutine for each call cost 3 to 5%
// of a cluster's CPU time in stack growth. The methods run and close must be called from the same goroutine.
type workerPool struct {
	work    chan func() // passes a function to an idle worker
	idle    atomic.Int32
	running sync.WaitGroup
}

// run starts f without waiting.
func (w *workerPool) run(f func()) {
	select {
	case w.work <- f:
	default:
		w.running.Add(1)
		go w.serve(f) // a closure would keep f and its request alive until the goroutine ends
	}
}

func (w *workerPool) serve(f func()) {
	defer w.running.Done()
	for f != nil {
		f()
		if f = nil; w.idle.Add(1) <= maxIdleWorkers {
			f = <-w.work
		}
		w.idle.Add(-1)
	}
}

// close stops the idle workers and waits for all running functions.
func (w *workerPool) close() {
	close(w.work)
	w.running.Wait()
}
