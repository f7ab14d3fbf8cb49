package storage

import (
	"errors"
	"fmt"
)

// SyncGate is an optional interface of an FS that simulates a slow, stalled or failing disk in virtual time. The files of
// such an FS cannot wait or fail themselves. Pebble would hold its mutexes during the wait, and a goroutine that waits
// for a mutex stops virtual time.
type SyncGate interface {
	// AwaitSync is called outside Pebble for each durable commit. An error fails the store, which can still be closed.
	AwaitSync() error
}

var errSyncRejected = errors.New("could not sync the write-ahead log")

func (s *Store) passSyncGate() error {
	if s.gate == nil {
		return nil
	}
	defer s.waits.end(s.waits.begin())
	if err := s.gate.AwaitSync(); err != nil {
		s.fail(fmt.Errorf("%w: %w", errSyncRejected, err))
	}
	return s.Err()
}
