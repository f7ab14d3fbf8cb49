package server

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/ssmr/ssmr/internal/lib/sleeplock"
	"github.com/ssmr/ssmr/internal/storage"
	"github.com/ssmr/ssmr/server/cluster/formation"
	"github.com/ssmr/ssmr/server/durability/datadir"
	"github.com/ssmr/ssmr/server/observe/health"
)

// lifecycle holds a node's first fatal error, and the work that undoes its start.
type lifecycle struct {
	started time.Time
	probes  *health.Probes
	// abortStart cancels the steps of Start if the node fails during startup.
	abortStart context.CancelFunc
	// formation records damaged data. It is set before the stores are opened.
	formation atomic.Pointer[formation.Formation]
	failed    chan error
	failOnce  sleeplock.Once

	closers  []closer
	shutdown sleeplock.Once
	err      error // the result of the shutdown
}

type closer struct {
	what  string
	close func() error
}

// onClose registers f to run at shutdown. The functions run in reverse order of registration.
func (l *lifecycle) onClose(what string, f func() error) {
	l.closers = append(l.closers, closer{what, f})
}

// run runs f on its own goroutine. When the node closes, it cancels f's context and waits for f.
func (l *lifecycle) run(what string, f func(context.Context)) {
	ctx, stop := context.WithCancel(context.Background())
	var running sync.WaitGroup
	running.Go(func() { f(ctx) })
	l.onClose(what, func() error { stop(); running.Wait(); return nil })
}

func (l *lifecycle) closeAll() error {
	var errs []error
	for _, c := range slices.Backward(l.closers) {
		if err := c.close(); err != nil {
			errs = append(errs, fmt.Errorf("could not close %s: %w", c.what, err))
		}
	}
	l.closers = nil
	return errors.Join(errs...)
}

// fail reports a fatal error. Only the first one is kept.
func (l *lifecycle) fail(err error) {
	l.failOnce.Do(func() {
		l.probes.Failed.Store(true)
		if f := l.formation.Load(); f != nil {
			err = f.RecordFault(err)
		}
		l.failed <- err
		l.abortStart()
	})
}

// failedStoreTimeout limits a startup or shutdown step after a store has failed.
const failedStoreTimeout = 8 * time.Second

// runStep runs a startup or shutdown step, and stops waiting for it if a failed store makes it hang.
func (p *storeParts) runStep(step func() error) error {
	failed := func(s *storage.Store) <-chan struct{} {
		if s == nil {
			return nil
		}
		return s.Failed()
	}
	return runWithHangTimeout(step, failed(p.state), failed(p.log))
}

// runWithHangTimeout runs step and waits for it. After a store has failed it waits at most failedStoreTimeout,
// because operations in that store may never return.
func runWithHangTimeout(step func() error, state, logs <-chan struct{}) error {
	done := make(chan error, 1)
	go func() { done <- step() }()
	select {
	case err := <-done:
		return err
	case <-state:
	case <-logs:
	}
	select {
	case err := <-done:
		return err
	case <-time.After(failedStoreTimeout):
		return errors.New("timed out waiting for an operation in a failed store")
	}
}

// storeFailure returns the error that made a store fail. It returns nil if the store is healthy or is not open.
func storeFailure(s *storage.Store) error {
	if s == nil {
		return nil
	}
	return datadir.AsDamage(s.Err())
}
