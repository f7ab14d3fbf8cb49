package pgwire

import (
	"context"
	"time"
)

// Drain rejects new clients with SQLSTATE 57P03, and closes each connection with 57P01 as soon as it is between
// transactions. It closes replication streams at once. It does not wait. The drain lasts until resume is called.
func (s *Server) Drain() (resume func()) {
	s.drains.Add(1)
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, c := range s.conns {
		c.wakeIdle()
		c.endStream()
	}
	return func() { s.drains.Add(-1) }
}

func (s *Server) isDraining() bool { return s.drains.Load() > 0 }

func (s *Server) isClosed() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.closed
}

// TerminateAll cancels all statements and closes all connections with SQLSTATE 57P01. It does not wait.
func (s *Server) TerminateAll() {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, c := range s.conns {
		c.terminate(errShutdown)
	}
}

// Shutdown closes the listeners and drains the connections. Open transactions may finish until ctx is done, and are
// then terminated. Shutdown returns after the last connection has closed, with ctx's error if it had to terminate any.
// It returns ErrStatementStuck if a cancelled statement does not stop.
func (s *Server) Shutdown(ctx context.Context) error {
	s.mu.Lock()
	s.closed = true
	for l := range s.listeners {
		_ = l.Close()
	}
	s.mu.Unlock()
	s.Drain()

	done := make(chan struct{})
	go func() {
		s.serving.Wait()
		close(done)
	}()
	select {
	case <-done:
		return nil
	case <-ctx.Done():
	}
	s.TerminateAll()
	s.cancelBase(errShutdown)
	select {
	case <-done:
		return ctx.Err()
	case <-time.After(s.cancelTimeout):
		return ErrStatementStuck
	}
}
