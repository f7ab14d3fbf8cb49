package main

import (
	"context"
	"runtime"
	"sync"
	"sync/atomic"
	"testing"
	"time"
)

// TestProcessorsAreShared: while computations keep all processors there are more threads, and none afterwards.
func TestProcessorsAreShared(t *testing.T) {
	t.Setenv("GOMAXPROCS", "")
	usual := runtime.GOMAXPROCS(0)
	ctx, stop := context.WithCancel(t.Context())
	var all, computing sync.WaitGroup
	defer all.Wait()
	defer stop()
	all.Go(func() { shareProcessors(ctx) })
	var over atomic.Bool
	for range 3 * usual {
		computing.Go(func() {
			for !over.Load() {
			}
		})
	}
	await := func(more bool) {
		for deadline := time.Now().Add(time.Minute); (runtime.GOMAXPROCS(0) > usual) != more; time.Sleep(time.Millisecond) {
			if time.Now().After(deadline) {
				t.Errorf("%d threads, and %d as a rule, where more should be %v", runtime.GOMAXPROCS(0), usual, more)
				return
			}
		}
	}
	await(true)
	over.Store(true)
	computing.Wait()
	await(false)
}
