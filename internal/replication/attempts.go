package replication

import (
	"encoding/binary"
	"errors"
	"fmt"
	"os"
	"sync"
	"syscall"

	"github.com/ssmr/ssmr/internal/object"
)

// attemptsMost is how often an entry may end the process, or its replica, while it is executed.
// After that it is not tried again.
const attemptsMost = 2

// Attempts remembers which log entries were being executed when the process ended, or when a
// state machine panicked. It is a small file that is mapped into memory: to note an entry costs
// a store, and what is noted outlasts the process, though not a loss of power.
//
// An entry that has ended two attempts is quarantined: replicas do not skip entries, so the
// replica stops there, and says so, until Retry.
type Attempts struct {
	mu  sync.Mutex // guards the choice of slots
	mem []byte     // slots of slotBytes; each then belongs to its group's applier
}

// A slot: the group's number and one (0: free), the entry that is being executed (0: none), the
// entry that ended the last attempt, how often it did, the last applied entry, and the bitwise
// complement of that entry as a check; 8 bytes each.
const (
	slotBytes                                        = 48
	slotApplied, slotAppliedCheck                    = 32, 40
	slotGroup, slotExecuting, slotSuspect, slotTimes = 0, 8, 16, 24
	attemptsSlots                                    = 2048
)

// Quarantined is an entry that is not tried again.
type Quarantined struct {
	Group object.GroupID
	Entry uint64
	Times uint64 // that it has ended an attempt
}

// OpenAttempts opens or makes the file. It is let go with the end of the process: a replica that
// hangs may still use it.
func OpenAttempts(path string) (*Attempts, error) {
	f, err := os.OpenFile(path, os.O_CREATE|os.O_RDWR, 0o600)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	// It is written as a whole first: a store into a hole fails when the disk is full.
	if info, err := f.Stat(); err != nil {
		return nil, err
	} else if info.Size() != attemptsSlots*slotBytes {
		if _, err := f.WriteAt(make([]byte, attemptsSlots*slotBytes), 0); err != nil {
			return nil, err
		}
	}
	mem, err := syscall.Mmap(int(f.Fd()), 0, attemptsSlots*slotBytes, syscall.PROT_READ|syscall.PROT_WRITE, syscall.MAP_SHARED)
	if err != nil {
		return nil, fmt.Errorf("map %s: %w", path, err)
	}
	return &Attempts{mem: mem}, nil
}

// each calls f for the slots in use.
func (a *Attempts) each(f func(s slot)) {
	for at := 0; at < len(a.mem); at += slotBytes {
		if s := slot(a.mem[at : at+slotBytes]); s.get(slotGroup) != 0 {
			f(s)
		}
	}
}

// Quarantined lists the entries that are not tried again.
func (a *Attempts) Quarantined() (list []Quarantined) {
	a.each(func(s slot) {
		entry, times := s.get(slotSuspect), s.get(slotTimes)
		if executing := s.get(slotExecuting); executing != 0 && executing == entry {
			times++ // the process has ended since
		}
		if times >= attemptsMost {
			list = append(list, Quarantined{Group: object.GroupID(s.get(slotGroup) - 1), Entry: entry, Times: times})
		}
	})
	return list
}

// Retry has all entries tried again, when their replicas are started next.
func (a *Attempts) Retry() {
	a.each(func(s slot) {
		s.set(slotExecuting, 0)
		s.set(slotTimes, 0)
	})
}

// start returns the slot of a group whose replica starts, and counts what has ended the last one.
func (a *Attempts) start(group object.GroupID) (slot, error) {
	if a == nil {
		return make(slot, slotBytes), nil
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	var s slot
	a.each(func(used slot) {
		if used.get(slotGroup) == uint64(group)+1 {
			s = used
		}
	})
	for at := 0; s == nil && at < len(a.mem); at += slotBytes {
		if free := slot(a.mem[at : at+slotBytes]); free.get(slotGroup) == 0 {
			free.set(slotGroup, uint64(group)+1)
			s = free
		}
	}
	if s == nil {
		return nil, errors.New("the node has replicas of too many groups")
	}
	if executing := s.get(slotExecuting); executing != 0 {
		if executing != s.get(slotSuspect) {
			s.set(slotSuspect, executing)
			s.set(slotTimes, 0)
		}
		s.set(slotTimes, s.get(slotTimes)+1)
		s.set(slotExecuting, 0)
	}
	return s, nil
}

// slot is what is noted of one group. Each number is written at once: a process that ends
// leaves the old one or the new one.
type slot []byte

func (s slot) get(at int) uint64    { return binary.LittleEndian.Uint64(s[at:]) }
func (s slot) set(at int, v uint64) { binary.LittleEndian.PutUint64(s[at:], v) }

// begin notes that an entry is being executed; an error says that it is not to be.
func (s slot) begin(entry uint64) error {
	if times := s.get(slotTimes); times >= attemptsMost && entry == s.get(slotSuspect) {
		return &quarantinedError{entry: entry, times: times}
	}
	s.set(slotExecuting, entry)
	return nil
}

// end notes that the entry has not ended anything.
func (s slot) end() { s.set(slotExecuting, 0) }

// setApplied notes the last applied entry, so that the next process knows it to be committed.
func (s slot) setApplied(entry uint64) {
	s.set(slotApplied, entry)
	s.set(slotAppliedCheck, ^entry)
}

// applied returns the entry that setApplied noted, or zero if there is none or the slot is damaged.
func (s slot) applied() uint64 {
	if entry := s.get(slotApplied); entry == ^s.get(slotAppliedCheck) {
		return entry
	}
	return 0
}

// quarantinedError stops a replica before an entry.
type quarantinedError struct{ entry, times uint64 }

func (e *quarantinedError) Error() string {
	return fmt.Sprintf("it has ended %d attempts to execute it, and is not tried again: install a version that can execute it, "+
		"run \"ssmr-server quarantine retry\" with the configuration of this node, and start it again", e.times)
}
