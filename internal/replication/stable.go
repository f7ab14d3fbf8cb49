package replication

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"sync/atomic"

	"github.com/ssmr/ssmr/internal/lib/sleeplock"
	"github.com/ssmr/ssmr/internal/storage"
	"github.com/ssmr/ssmr/internal/testhooks/planted"
)

// The keys under which hashicorp/raft stores its term and its vote.
var (
	keyCurrentTerm   = []byte("CurrentTerm")
	keyVoteTerm      = []byte("LastVoteTerm")
	keyVoteCandidate = []byte("LastVoteCand")
)

// stableKey returns the log store key for a key of Raft's StableStore, which holds the term and the vote.
func stableKey(key []byte) []byte { return append([]byte{keyStable}, key...) }

// voteRecord serializes the changes of the term and the vote.
type voteRecord struct {
	mu   sleeplock.Mutex
	term []byte // the term of the vote whose candidate Raft is about to store
}

// termFence keeps Raft from entering a new term while it answers a heartbeat outside its main goroutine. If the replica has
// just become a candidate, that heartbeat makes Raft store the heartbeat's term again, which must not undo a newer one.
type termFence struct {
	mu   sleeplock.Mutex // held during a heartbeat, and while term changes; not held during the write of a new term
	term atomic.Uint64   // the highest term that Raft has begun to store since it started
}

// enter is called before Raft stores a term. A heartbeat that stores its own term does not wait for itself.
func (f *termFence) enter(term uint64) {
	if term <= f.term.Load() {
		return
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	f.term.Store(max(term, f.term.Load()))
}

// within calls answer unless Raft has begun to store a later term, and reports whether it did. No later term begins meanwhile.
func (f *termFence) within(term uint64, answer func()) bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.term.Load() > term {
		return false
	}
	f.term.Store(term)
	answer()
	return true
}

// Set stores a value durably, except for the term of a vote. Raft stores the candidate next, and both are written together. A
// crash between two writes would leave a vote for the previous candidate in the new term, which Raft would repeat without
// comparing the logs.
func (s *logStore) Set(key, value []byte) error {
	defer s.pause.around("Set")()
	if err := s.set(key, value); err != nil {
		return s.failReplica(fmt.Sprintf("could not store %s", key), err)
	}
	return nil
}

func (s *logStore) set(key, value []byte) error {
	s.votes.mu.Lock()
	defer s.votes.mu.Unlock()
	s.mu.Lock()
	closed := s.closed
	s.mu.Unlock()
	if closed {
		return ErrStopped
	}
	b := s.space.NewWriteBatch()
	defer b.Close()
	var err error
	switch {
	case planted.Is(planted.TornVote) && !bytes.Equal(key, keyCurrentTerm):
	case bytes.Equal(key, keyVoteTerm):
		s.votes.term = bytes.Clone(value)
		return nil
	case bytes.Equal(key, keyVoteCandidate):
		err = s.checkVote(s.votes.term, value)
		b.Set(stableKey(keyVoteTerm), s.votes.term)
	case bytes.Equal(key, keyCurrentTerm):
		_, err = s.checkTermGrows(key, value)
	}
	if err != nil {
		return err
	}
	b.Set(stableKey(key), value)
	return b.Commit(storage.Sync)
}

// checkTermGrows fails if a term is below the one that is stored under key. It reports whether they are equal.
func (s *logStore) checkTermGrows(key, term []byte) (same bool, err error) {
	stored, _, err := s.space.Get(nil, stableKey(key))
	order := bytes.Compare(term, stored) // both are big-endian
	if err == nil && (order < 0 || len(term) != 8) {
		err = fmt.Errorf("%w: %s would change from %#x to %#x", errInvariant, key, stored, term)
	}
	return order == 0, err
}

// checkVote fails unless a vote is the first of its term, or repeats that vote.
func (s *logStore) checkVote(term, candidate []byte) error {
	same, err := s.checkTermGrows(keyVoteTerm, term)
	if !same || err != nil {
		return err
	}
	first, found, err := s.space.Get(nil, stableKey(keyVoteCandidate))
	if found && !bytes.Equal(first, candidate) {
		return fmt.Errorf("%w: votes for %s and %s in term %#x", errInvariant, first, candidate, term)
	}
	return err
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
	if bytes.Equal(key, keyCurrentTerm) {
		s.fence.enter(value)
	}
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
