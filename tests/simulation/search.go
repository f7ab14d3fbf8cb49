package main

import (
	"fmt"
	"io"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/ssmr/ssmr/internal/storage"
)

// storeCache provides an in-memory store for runs. Opening a store costs as much as a run, so consecutive runs
// share one store and use separate spaces in it. It is not safe for concurrent use.
type storeCache struct {
	store *storage.Store
	runs  int
}

// runsPerStore is the maximum number of runs that share a store.
const runsPerStore = 200

// simulate runs a plan on the cached store.
func (s *storeCache) simulate(p *plan, out io.Writer) runResult {
	store, err := s.open()
	if err != nil {
		return runResult{err: err}
	}
	return simulate(p, store, out)
}

// open returns a store for one run.
func (s *storeCache) open() (*storage.Store, error) {
	if s.store != nil && s.runs >= runsPerStore {
		s.close()
	}
	if s.store == nil {
		store, err := storage.Open("simulation", storage.Options{FS: storage.NewMemFS()})
		if err != nil {
			return nil, fmt.Errorf("open a store: %w", err)
		}
		s.store, s.runs = store, 0
	}
	s.runs++
	return s.store, nil
}

func (s *storeCache) close() {
	if s.store != nil {
		_ = s.store.Close()
		s.store = nil
	}
}

// seedSearch runs consecutive seeds until it reaches one of its limits.
type seedSearch struct {
	first       uint64
	count       int       // number of seeds; 0 means no limit
	until       time.Time // zero means no deadline
	maxFailures int       // stop after this many failures
	report      func(p *plan, err error)

	mu     sync.Mutex // guards the fields below
	next   int
	done   int
	failed int
	counts map[string]int
}

// take returns the next seed. more is false once a limit is reached.
func (s *seedSearch) take() (seed uint64, more bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.failed >= s.maxFailures || s.count > 0 && s.next >= s.count || !s.until.IsZero() && time.Now().After(s.until) {
		return 0, false
	}
	s.next++
	return s.first + uint64(s.next-1), true
}

// run runs the seeds concurrently. Each run is independent and depends only on its plan.
func (s *seedSearch) run(parallel int) {
	s.counts = make(map[string]int)
	var all sync.WaitGroup
	for range max(1, parallel) {
		all.Go(func() {
			stores := &storeCache{}
			defer stores.close()
			for {
				seed, more := s.take()
				if !more {
					return
				}
				p := newPlan(seed)
				s.note(p, stores.simulate(p, nil))
			}
		})
	}
	all.Wait()
}

func (s *seedSearch) note(p *plan, o runResult) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.done++
	for k, n := range o.counts {
		s.counts[k] += n
	}
	if o.err == nil {
		return
	}
	if s.failed++; s.failed <= s.maxFailures {
		s.report(p, o.err)
	}
}

func sortedKeys(m map[string]int) []string { return slices.Sorted(maps.Keys(m)) }
