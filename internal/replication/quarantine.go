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

// maxAttempts is the number of times that a log entry may crash the process or its replica before it is
// quarantined.
const maxAttempts = 2

// ApplyAttempts records which log entries were executing when the process died or a state machine panicked. It is a
// small memory-mapped file, so recording an entry costs one memory write. The record survives a process crash, but
// not a power failure.
//
// An entry that has caused two crashes is quarantined. Replicas cannot skip entries, so the replica stops with an
// error at that entry until Retry is called.
type ApplyAttempts struct {
	mu  sync.Mutex // guards slot allocation
	mem []byte     // slots of slotBytes each, owned by their Raft groups' appliers
}

// A slot has six fields of 8 bytes each:
//
//   - the Raft group ID plus one, or 0 if the slot is free
//   - the index of the executing entry, or 0
//   - the index of the entry that caused the last crash
//   - the number of crashes that this entry caused
//   - the applied index
//   - the bitwise complement of the applied index, as a check
const (
	slotBytes                                          = 48
	slotApplied, slotAppliedCheck                      = 32, 40
	slotGroup, slotExecuting, slotSuspect, slotCrashes = 0, 8, 16, 24
	attemptsSlots                                      = 2048
)

// QuarantinedEntry identifies a log entry that is no longer executed because it caused repeated crashes.
type QuarantinedEntry struct {
	Group object.RaftGroupID
	Entry uint64
	Times uint64 // number of crashes
}

// OpenApplyAttempts opens or creates the file. The file stays mapped until the process exits, because a hung
// replica may still write to it.
func OpenApplyAttempts(path string) (*ApplyAttempts, error) {
	f, err := os.OpenFile(path, os.O_CREATE|os.O_RDWR, 0o600)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	// Allocate the whole file first. Writing to a hole through the mapping would fault on a full disk.
	if info, err := f.Stat(); err != nil {
		return nil, err
	} else if info.Size() != attemptsSlots*slotBytes {
		if _, err := f.WriteAt(make([]byte, attemptsSlots*slotBytes), 0); err != nil {
			return nil, err
		}
	}
	mem, err := syscall.Mmap(int(f.Fd()), 0, attemptsSlots*slotBytes, syscall.PROT_READ|syscall.PROT_WRITE, syscall.MAP_SHARED)
	if err != nil {
		return nil, fmt.Errorf("could not map %s: %w", path, err)
	}
	return &ApplyAttempts{mem: mem}, nil
}

// forEachSlot calls f for each slot that is in use.
func (a *ApplyAttempts) forEachSlot(f func(s applyCrashRecord)) {
	for at := 0; at < len(a.mem); at += slotBytes {
		if s := applyCrashRecord(a.mem[at : at+slotBytes]); s.get(slotGroup) != 0 {
			f(s)
		}
	}
}

// Quarantined returns the quarantined log entries.
func (a *ApplyAttempts) Quarantined() (list []QuarantinedEntry) {
	a.forEachSlot(func(s applyCrashRecord) {
		entry, times := s.get(slotSuspect), s.get(slotCrashes)
		if executing := s.get(slotExecuting); executing != 0 && executing == entry {
			times++ // a crash that start has not counted yet
		}
		if times >= maxAttempts {
			list = append(list, QuarantinedEntry{Group: object.RaftGroupID(s.get(slotGroup) - 1), Entry: entry, Times: times})
		}
	})
	return list
}

// Retry lifts all quarantines. The entries are executed again when their replicas next start.
func (a *ApplyAttempts) Retry() {
	a.forEachSlot(func(s applyCrashRecord) {
		s.set(slotExecuting, 0)
		s.set(slotCrashes, 0)
	})
}

// start returns the slot for a replica that is starting. If the previous run died while executing an entry, it
// counts a crash for that entry.
func (a *ApplyAttempts) start(group object.RaftGroupID) (applyCrashRecord, error) {
	if a == nil {
		return make(applyCrashRecord, slotBytes), nil
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	var s applyCrashRecord
	a.forEachSlot(func(used applyCrashRecord) {
		if used.get(slotGroup) == uint64(group)+1 {
			s = used
		}
	})
	for at := 0; s == nil && at < len(a.mem); at += slotBytes {
		if free := applyCrashRecord(a.mem[at : at+slotBytes]); free.get(slotGroup) == 0 {
			free.set(slotGroup, uint64(group)+1)
			s = free
		}
	}
	if s == nil {
		return nil, errors.New("too many Raft groups on this node")
	}
	if executing := s.get(slotExecuting); executing != 0 {
		if executing != s.get(slotSuspect) {
			s.set(slotSuspect, executing)
			s.set(slotCrashes, 0)
		}
		s.set(slotCrashes, s.get(slotCrashes)+1)
		s.set(slotExecuting, 0)
	}
	return s, nil
}

// applyCrashRecord is the record of one Raft group. Each field is written with a single store, so a crash leaves either
// the old or the new value.
type applyCrashRecord []byte

func (s applyCrashRecord) get(at int) uint64    { return binary.LittleEndian.Uint64(s[at:]) }
func (s applyCrashRecord) set(at int, v uint64) { binary.LittleEndian.PutUint64(s[at:], v) }

// begin records that an entry is executing. It returns an error if the entry is quarantined.
func (s applyCrashRecord) begin(entry uint64) error {
	if times := s.get(slotCrashes); times >= maxAttempts && entry == s.get(slotSuspect) {
		return &quarantinedError{entry: entry, times: times}
	}
	s.set(slotExecuting, entry)
	return nil
}

// reset discards everything but the Raft group's ID.
func (s applyCrashRecord) reset() { clear(s[slotExecuting:]) }

// end records that the entry finished without a crash.
func (s applyCrashRecord) end() { s.set(slotExecuting, 0) }

// setApplied records the applied index. After a restart, the record shows that this entry was committed.
func (s applyCrashRecord) setApplied(entry uint64) {
	s.set(slotApplied, entry)
	s.set(slotAppliedCheck, ^entry)
}

// applied returns the index that setApplied recorded, or zero if there is none or the slot is damaged.
func (s applyCrashRecord) applied() uint64 {
	if entry := s.get(slotApplied); entry == ^s.get(slotAppliedCheck) {
		return entry
	}
	return 0
}

// quarantinedError is the error with which a replica stops at a quarantined entry.
type quarantinedError struct{ entry, times uint64 }

func (e *quarantinedError) Error() string {
	return fmt.Sprintf("the entry is quarantined after causing %d crashes; install a version that can execute it, "+
		"run \"ssmr-server quarantine retry\" with this node's configuration, and restart the node", e.times)
}
