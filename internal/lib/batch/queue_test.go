package batch

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
)

var (
	errFull   = errors.New("full")
	errClosed = errors.New("closed")
)

// fixture is a Queue that negates numbers. Its batches block until the test releases them.
type fixture struct {
	*Queue[int, int]
	t       *testing.T
	release chan struct{}

	mu      sync.Mutex
	batches [][]int
}

func runWith(t *testing.T, cfg Config[int, int], test func(*fixture)) {
	synctest.Test(t, func(t *testing.T) {
		f := &fixture{t: t, release: make(chan struct{})}
		cfg.Run = func(requests []*Request[int, int]) {
			var values []int
			for _, r := range requests {
				values = append(values, r.Value)
			}
			f.mu.Lock()
			f.batches = append(f.batches, values)
			f.mu.Unlock()
			<-f.release
			for _, r := range requests {
				r.Reply(-r.Value, nil)
			}
		}
		f.Queue = New(cfg)
		test(f)
		close(f.release)
		synctest.Wait()
		if f.inFlight != 0 || f.weight != 0 || len(f.waiting) != 0 {
			t.Errorf("%d batches and %d requests of weight %d are left", f.inFlight, len(f.waiting), f.weight)
		}
	})
}

// submit submits the values in order. Each call of Do must end with want.
func (f *fixture) submit(ctx context.Context, want error, values ...int) {
	for _, v := range values {
		go func() {
			if got, err := f.Do(ctx, v); err != want || err == nil && got != -v {
				f.t.Errorf("request %d returned %d and %v, want error %v", v, got, err, want)
			}
		}()
		synctest.Wait()
	}
}

// finish releases n batches, and then checks the batches that have started so far.
func (f *fixture) finish(n int, want string) {
	f.t.Helper()
	for range n {
		f.release <- struct{}{}
	}
	synctest.Wait()
	if got := fmt.Sprint(f.batches); got != want {
		f.t.Errorf("batches are %s, want %s", got, want)
	}
}

func TestRequestNeverJoinsStartedBatch(t *testing.T) {
	runWith(t, Config[int, int]{}, func(f *fixture) {
		f.submit(f.t.Context(), nil, 1, 2, 3)
		f.finish(0, "[[1]]")
		f.finish(1, "[[1] [2 3]]")
		f.submit(f.t.Context(), nil, 4)
		f.finish(2, "[[1] [2 3] [4]]")
	})
}

func TestResultIsNeverOlderThanRequest(t *testing.T) {
	var clock atomic.Int64
	q := New(Config[int, int64]{Parallel: 2, Run: func(requests []*Request[int, int64]) {
		started := clock.Add(1)
		for _, r := range requests {
			r.Reply(started, nil)
		}
	}})
	var callers sync.WaitGroup
	for range 8 {
		callers.Go(func() {
			for range 500 {
				called := clock.Add(1)
				if started, err := q.Do(t.Context(), 0); err != nil || started < called {
					t.Errorf("request of time %d got the result of time %d: %v", called, started, err)
				}
			}
		})
	}
	callers.Wait()
	q.Close(errClosed)
}

func TestParallel(t *testing.T) {
	runWith(t, Config[int, int]{Parallel: 2}, func(f *fixture) {
		f.submit(f.t.Context(), nil, 1, 2, 3, 4)
		f.finish(0, "[[1] [2]]")
		f.finish(3, "[[1] [2] [3 4]]")
	})
}

func TestFilter(t *testing.T) {
	even := func() func(int) bool { return func(v int) bool { return v%2 == 0 } }
	runWith(t, Config[int, int]{NewFilter: even}, func(f *fixture) {
		f.submit(f.t.Context(), nil, 1, 2, 3, 4, 5)
		f.finish(4, "[[1] [2 4] [3] [5]]")
	})
}

func TestCanceledRequestFreesCapacity(t *testing.T) {
	runWith(t, Config[int, int]{MaxWaiting: 5, Weight: func(v int) int { return v }, ErrFull: errFull}, func(f *fixture) {
		ctx, cancel := context.WithCancel(f.t.Context())
		f.submit(ctx, context.Canceled, 1, 2)
		f.submit(f.t.Context(), nil, 3)
		f.submit(f.t.Context(), errFull, 1)
		cancel()
		synctest.Wait()
		f.submit(f.t.Context(), nil, 1)
		f.finish(2, "[[1] [3 1]]")
	})
}

func TestTryRun(t *testing.T) {
	runWith(t, Config[int, int]{}, func(f *fixture) {
		if !f.TryRun(func() { f.submit(f.t.Context(), nil, 1, 2); f.finish(0, "[]") }) {
			f.t.Error("TryRun failed on an idle queue")
		}
		if f.TryRun(func() {}) {
			f.t.Error("TryRun succeeded during a batch")
		}
		f.finish(1, "[[1 2]]")
	})
}

func TestFailWaiting(t *testing.T) {
	runWith(t, Config[int, int]{}, func(f *fixture) {
		f.submit(f.t.Context(), nil, 1)
		f.submit(f.t.Context(), errFull, 2, 3)
		f.FailWaiting(errFull)
		f.finish(1, "[[1]]")
	})
}

func TestCloseWaitsForEarlierRequests(t *testing.T) {
	runWith(t, Config[int, int]{}, func(f *fixture) {
		f.submit(f.t.Context(), nil, 1, 2)
		var closed atomic.Bool
		go func() { f.Close(errClosed); closed.Store(true) }()
		synctest.Wait()
		f.submit(f.t.Context(), errClosed, 3)
		if f.finish(1, "[[1] [2]]"); closed.Load() {
			f.t.Error("Close returned during a batch")
		}
		if f.finish(1, "[[1] [2]]"); !closed.Load() || f.TryRun(func() {}) {
			f.t.Error("the queue is not closed")
		}
	})
}
