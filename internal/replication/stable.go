package replication

import (
	"encoding/binary"
	"fmt"

	"github.com/ssmr/ssmr/internal/storage"
)

// stableKey returns the log store key for a key of Raft's StableStore, which holds the term and the vote.

func stableKey(key []byte) []byte { return append([]byte{keyStable}, key...) }

// Set stores a value durably.
func (s *logStore) Set(key, value []byte) error {
	s.mu.Lock()
	closed := s.closed
	s.mu.Unlock()
	err := ErrStopped
	if !closed {
		b := s.space.NewWriteBatch()
		defer b.Close()
		b.Set(stableKey(key), value)
		err = b.Commit(storage.Sync)
	}
	if err != nil {
		return s.failReplica(fmt.Sprintf("could not store %s", key), err)
	}
	return nil
}

// Get reads a value.
func (s *logStore) Get(key []byte) ([]byte, error) {
	value, found, err := s.space.Get(nil, stableKey(key))
	if err != nil {
		return nil, err
	}
	if !found {
		return nil, errNotFound
	}
	return value, nil
}

// SetUint64 stores a number durably.
func (s *logStore) SetUint64(key []byte, value uint64) error {
	return s.Set(key, binary.BigEndian.AppendUint64(nil, value))
}

// GetUint64 reads a number.
func (s *logStore) GetUint64(key []byte) (uint64, error) {
	value, err := s.Get(key)
	if err != nil {
		return 0, err
	}
	if len(value) != 8 {
		return 0, fmt.Errorf("%w: %s has %d bytes", storage.ErrCorrupt, key, len(value))
	}
	return binary.BigEndian.Uint64(value), nil
}
