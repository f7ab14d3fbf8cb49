package replication

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"runtime/debug"
	"slices"
	"syscall"

	"github.com/hashicorp/raft"

	"github.com/ssmr/ssmr/internal/hlc"
	"github.com/ssmr/ssmr/internal/lib/sleeplock"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/storage"
	"github.com/ssmr/ssmr/internal/testhooks/crashpoint"
	"github.com/ssmr/ssmr/internal/testhooks/planted"
)

// maxApplyBatchBytes is the size at which the storage batch that consecutive log entries share is committed.
const maxApplyBatchBytes = 4 << 20

var keyApplied = []byte("applied") // a key of Space.Meta: index (8), term (8)

// keyReceived is a key of Space.Meta. Its value is the applied index (8 bytes) of the state that was last received
// from another replica. The applied index may be beyond the end of the log only if it equals this value.
var keyReceived = []byte("received")

// applyResult is the response of a log entry's Raft future. It has one result for each proposal in the entry.
type applyResult struct {
	results []any
	err     error
}

// applier implements raft.FSM and runs the Raft group's state machines. All methods except machine are called only
// on Raft's FSM goroutine.
type applier struct {
	g          *RaftGroup
	space      *storage.Space
	newMachine func(object.StateMachineID) (StateMachine, error)

	mu                sleeplock.Mutex // held while entries are applied; guards the fields below
	machines          map[object.StateMachineID]*Machine
	index             uint64 // last entry applied to the batch or committed
	term              uint64
	terms             []byte // the value of keyTerms
	clock             hlc.Counter
	timedReads        []*timedRead
	commands          []AddressedCommand
	sizes             []int      // number of commands in each proposal
	touched           []*Machine // state machines that the current entry addresses
	batch             *storage.Batch
	entries           uint64 // log entries in the batch
	count             uint64 // commands in the batch
	attempt           applyCrashRecord
	remainingCommands int // unexecuted commands of the entry, including the current one
	slow              slowEntryLog
	stopped           error
}

var _ raft.BatchingFSM = (*applier)(nil)

func readApplied(r metaReader) (index, term uint64, err error) {
	value, found, err := r.Meta(keyApplied)
	if err != nil || !found {
		return 0, 0, err
	}
	if len(value) != 16 {
		return 0, 0, fmt.Errorf("%w: applied index has invalid length %d", storage.ErrCorrupt, len(value))
	}
	return binary.BigEndian.Uint64(value), binary.BigEndian.Uint64(value[8:]), nil
}

// open reads the applied index and reloads the state machines that are in use.
func (a *applier) open() (err error) {
	if a.index, a.term, err = readApplied(a.space); err != nil {
		return err
	}
	if a.terms, _, err = a.space.Meta(keyTerms); err != nil {
		return err
	}
	stored, err := readClock(a.space)
	if err != nil {
		return err
	}
	a.clock.Raise(stored)
	a.g.host.clock.Observe(stored)
	if err := a.openSplits(); err != nil {
		return err
	}
	for _, m := range a.machines {
		if err := m.open(); err != nil {
			return err
		}
		m.notifyCommitted(a.index)
	}
	a.g.timestamp.Store(uint64(stored))
	a.g.publishedIndex.Store(a.index)
	a.g.setApplied(a.index)
	return nil
}

// Apply applies one entry.
func (a *applier) Apply(l *raft.Log) any { return a.ApplyBatch([]*raft.Log{l})[0] }

// ApplyBatch applies log entries. Results are delivered only after the writes are committed to the space together
// with the applied index. After a failure, no further entries are applied.
func (a *applier) ApplyBatch(logs []*raft.Log) []any {
	defer a.g.host.cfg.Pause.around("ApplyBatch")()
	results := make([]any, len(logs))
	a.mu.Lock()
	defer a.mu.Unlock()
	var own *inFlightEntry // the entry that this replica proposed, if it is in logs
	var at int
	if a.stopped == nil {
		a.runGuarded(func() error {
			if err := a.g.logs.waitDurable(logs[len(logs)-1].Index); err != nil {
				return err
			}
			own, at = a.g.resolveOwnEntry(logs)
			return a.applyAll(logs, results)
		})
	}
	if a.stopped != nil {
		for i := range results {
			results[i] = &applyResult{err: a.stopped}
		}
	}
	if own != nil {
		own.deliver(results[at])
	}
	return results
}

// runGuarded runs f, and stops the replica if f returns an error, panics or exits its goroutine.
func (a *applier) runGuarded(f func() error) {
	ended := errors.New("storage failed during apply")
	err := ended
	defer debug.SetPanicOnFault(debug.SetPanicOnFault(true)) // a write to the memory-mapped crash record faults if the disk is full
	defer func() {
		if p := recover(); p != nil {
			err = fmt.Errorf("state machine panicked: %v\n%s", p, debug.Stack())
			if a.remainingCommands > 0 {
				err = fmt.Errorf("%s: %w", a.describe(a.commands[len(a.commands)-a.remainingCommands:][:1]), err)
			}
		} else if err != nil {
			a.attempt.end() // only crashes count toward quarantine, not ordinary errors
		}
		a.discardBatch()
		if err != nil {
			a.stopped = fmt.Errorf("could not apply log entry %d: %w", a.index, err)
			a.g.fail(a.stopped)
		}
	}()
	err = f()
}

func (a *applier) discardBatch() {
	if a.batch == nil {
		return
	}
	a.batch.Close()
	a.batch = nil
	for _, m := range a.machines {
		m.batch = nil
	}
}

func (a *applier) applyAll(logs []*raft.Log, results []any) error {
	for i, l := range logs {
		if l.Index <= a.index {
			continue // applied before a restart, or included in a state transfer
		}
		out, err := a.applyEntry(l)
		if err != nil {
			return err
		}
		results[i] = &applyResult{results: out}
		if a.batch != nil && a.batch.Bytes() >= maxApplyBatchBytes {
			if err := a.commit(); err != nil {
				return err
			}
		}
	}
	return a.commit()
}

// applyEntry applies an entry to the batch, and returns the results of its proposals.
func (a *applier) applyEntry(l *raft.Log) (out []any, err error) {
	if l.Term < a.term {
		return nil, fmt.Errorf("%w: entry %d of term %d follows one of term %d", errInvariant, l.Index, l.Term, a.term)
	}
	kind := entryKind(l)
	sum := kind == entryChecksum || kind == entryBackgroundChecksum
	var stamp hlc.Timestamp
	switch {
	case kind == entryStamped:
		stamp, _ = cutStamp(l.Data)
		err = a.runTimedReads(stamp)
	case sum: // before the index advances, so that its waiters find the checksum job
		out, err = a.startChecksum(l)
	// The earlier entries are committed first, while the leaving state machines are still open and are notified of the commit.
	case kind == entrySplit:
		err = a.commit()
	}
	if err != nil {
		return nil, err
	}
	if a.batch == nil {
		a.batch = a.space.NewBatch()
	}
	if l.Term != a.term && a.index > 0 {
		a.endTerm()
	}
	a.index, a.term = l.Index, l.Term
	a.entries++
	a.clock.Raise(stamp)
	switch {
	case stamp != 0 && len(l.Data) == stampBytes:
		return []any{nil}, nil
	case sum || l.Type != raft.LogCommand:
		return out, nil
	case kind == entrySplit:
		return a.applySplit(l)
	case kind == entryLeaderNote:
		return a.applyLeaderNote(l)
	}
	return a.execute(l)
}

// execute executes the commands of a log entry and returns the results of its proposals. It records the attempt
// first. The record remains if a command panics or crashes the process.
func (a *applier) execute(l *raft.Log) (out []any, err error) {
	if a.commands, a.sizes, err = decodeCommands(a.commands[:0], a.sizes[:0], l.Data); err != nil {
		return nil, err
	}
	if err := a.attempt.begin(l.Index); err != nil {
		return nil, fmt.Errorf("%s: %w", a.describe(a.commands), err)
	}
	if planted.Is(planted.DeadlyEntry) && bytes.Contains(l.Data, []byte(planted.DeadlyEntry)) {
		_ = syscall.Kill(syscall.Getpid(), syscall.SIGKILL)
	}
	out, err = a.slow.measure(a, l, a.executeAll)
	a.attempt.end()
	a.remainingCommands = 0
	clear(a.commands)
	return out, err
}

func (a *applier) executeAll(l *raft.Log) ([]any, error) {
	var err error
	out := make([]any, len(a.sizes))
	commands := a.commands
	for i, n := range a.sizes {
		a.remainingCommands = len(commands)
		switch {
		case a.hasMoved(commands[:n]...):
			out[i] = notExecuted{ErrMoved}
		case n == 1:
			err = a.executeOne(l, commands[0], i, out)
		default:
			out[i], err = a.executeSingleEntry(l, commands[:n])
		}
		if err != nil {
			return nil, err
		}
		commands = commands[n:]
	}
	for _, m := range a.touched {
		if err := m.finish(l, out); err != nil {
			return nil, err
		}
	}
	a.touched = a.touched[:0]
	a.count += uint64(len(a.commands))
	return out, nil
}

func (a *applier) executeOne(l *raft.Log, c AddressedCommand, at int, out []any) error {
	m, err := a.machineForEntry(l, c.To)
	if err != nil {
		return err
	}
	return m.execute(c.Command, at, out)
}

// executeSingleEntry runs a single-entry commit. Every state machine evaluates its command, and the commands are
// applied only if all agree. The result is an []any with one element for each command.
func (a *applier) executeSingleEntry(l *raft.Log, commands []AddressedCommand) (any, error) {
	results, all := make([]any, len(commands)), true
	machines := make([]*Machine, len(commands))
	a.clock.Next() // all parts share this timestamp
	for i, c := range commands {
		m, err := a.machineForEntry(l, c.To)
		if err != nil {
			return nil, err
		}
		if m.participant == nil || slices.Contains(machines, m) {
			return nil, fmt.Errorf("%w: state machine %d cannot take part in this single-entry commit", errEntry, c.To)
		}
		result, agreed, err := m.participant.Consider(c.Command, results[:i])
		if err != nil {
			return nil, err
		}
		machines[i], results[i], all = m, result, all && agreed
	}
	for i, m := range machines {
		var err error
		if results[i], err = m.participant.Decide(all, results[:i]); err != nil {
			return nil, err
		}
	}
	return results, nil
}

// machineForEntry returns the state machine with the given ID. On the first call for that state machine in log entry
// l, it also calls Machine.begin.
func (a *applier) machineForEntry(l *raft.Log, id object.StateMachineID) (*Machine, error) {
	m, err := a.machine(id)
	if err == nil && !m.touched {
		m.begin(Entry{Index: l.Index, Term: l.Term, Clock: &a.clock}, a.batch)
		a.touched = append(a.touched, m)
	}
	return m, err
}

// startChecksum starts a checksum of the state as of just before the log entry.
func (a *applier) startChecksum(l *raft.Log) ([]any, error) {
	id, err := decodeChecksum(l.Data)
	if err != nil {
		return nil, err
	}
	if a.hasMoved(AddressedCommand{To: id}) {
		return []any{notExecuted{ErrMoved}}, nil
	}
	if err := a.commit(); err != nil {
		return nil, err
	}
	return []any{a.g.checksums.start(a.space.Part(uint32(id)), l.Index, l.Data[0] == entryBackgroundChecksum)}, nil
}

// machine returns a state machine, creating and opening it on first use. A state machine that has never received a
// command is empty. The caller holds mu.
func (a *applier) machine(id object.StateMachineID) (*Machine, error) {
	if m := a.machines[id]; m != nil {
		return m, nil
	}
	if _, moved := a.g.ChildOf(id); moved {
		return nil, ErrMoved
	}
	sm, err := a.newMachine(id)
	if err != nil {
		return nil, fmt.Errorf("state machine %d: %w", id, err)
	}
	m := &Machine{RaftGroup: a.g, id: id, sm: sm, space: a.space.Part(uint32(id))}
	m.committer, _ = sm.(CommitListener)
	m.participant, _ = sm.(SingleEntryParticipant)
	if err := m.open(); err != nil {
		return nil, err
	}
	if a.batch == nil {
		m.notifyCommitted(a.index)
	}
	a.machines[id] = m
	return m, nil
}

// commit commits the batch, which makes its writes visible.
func (a *applier) commit() error {
	if a.batch == nil {
		return nil
	}
	return a.commitWith(func() error { return a.batch.Commit(storage.NoSync) })
}

// commitWith is like commit, but calls write to store the batch.
func (a *applier) commitWith(write func() error) error {
	a.batch.SetMeta(keyApplied, appendU64(make([]byte, 0, 16), a.index, a.term))
	storeClock(a.batch, a.clock.Last())
	a.g.host.clock.Observe(a.clock.Last()) // before any reader or client learns of the writes
	a.g.gate.beginCommit()
	a.g.publishedIndex.Store(a.index) // before the writes become readable
	if err := write(); err != nil {
		return err
	}
	a.discardBatch()
	a.attempt.setApplied(a.index)
	for _, m := range a.machines {
		m.notifyCommitted(a.index)
	}
	a.g.timestamp.Store(uint64(a.clock.Last()))
	a.g.entriesApplied.Add(a.entries)
	a.g.commandsApplied.Add(a.count)
	a.entries, a.count = 0, 0
	a.g.setApplied(a.index)
	a.g.gate.endCommit()
	return nil
}

// Snapshot captures the applied index. Persist then makes the state at that index durable.
func (a *applier) Snapshot() (raft.FSMSnapshot, error) {
	defer a.g.host.cfg.Pause.around("Snapshot")()
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.stopped != nil {
		return nil, a.stopped
	}
	return fsmSnapshot{a.g, a.index}, nil
}

type fsmSnapshot struct {
	g     *RaftGroup
	index uint64 // applied index
}

// Persist syncs the state store. It writes nothing to the sink: see
// snapshotStore.
func (s fsmSnapshot) Persist(sink raft.SnapshotSink) error {
	defer s.g.host.cfg.Pause.around("Persist")()
	own, ok := sink.(*snapshotSink)
	if !ok {
		return fmt.Errorf("unexpected snapshot sink type %T", sink)
	}
	own.local, own.state = true, s.index
	return s.g.host.cfg.State.Sync(s.g.ctx)
}

// Release does nothing.
func (s fsmSnapshot) Release() {}

// Restore replaces the content of the space with the state of the replica named in the snapshot token. After a
// failure the old content remains, and Raft retries.
func (a *applier) Restore(r io.ReadCloser) error {
	defer a.g.host.cfg.Pause.around("Restore")()
	defer r.Close()
	if a.stopped != nil {
		return a.stopped
	}
	text, err := io.ReadAll(io.LimitReader(r, tokenBytes+1))
	if err != nil {
		return err
	}
	t, err := decodeToken(text)
	if err != nil {
		return err
	}
	if t.group != a.g.id {
		return fmt.Errorf("snapshot belongs to Raft group %d", t.group)
	}
	if t.index > a.index {
		err = a.fetch(t)
	} else {
		err = a.g.host.cfg.State.Sync(a.g.ctx) // the log that could replay unsynced writes is about to be deleted
	}
	if err != nil {
		return err
	}
	return a.g.snapshots.commitReceived(text, t.index)
}

// fetch receives the state from another replica and switches to it.
func (a *applier) fetch(t snapshotToken) error {
	replacement, err := a.space.Replace()
	if err != nil {
		return err
	}
	defer replacement.Abort()
	if _, err := fetchState(a.g, t, replacement); err != nil {
		return fmt.Errorf("could not fetch state of Raft group %d from %s: %w", t.group, t.node, err)
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	a.runGuarded(func() error {
		a.g.stateSwap.Lock() // reads must not combine new content with old in-memory state
		defer a.g.stateSwap.Unlock()
		a.g.gate.breakHolds()
		a.g.host.cfg.CrashPoints.BeforeStep(crashpoint.ReplicaChange, "ReplaceState")
		if err := replacement.Finish(); err != nil {
			return err
		}
		return a.open()
	})
	a.g.host.cfg.SplitApplied() // the new state may include splits
	return a.stopped
}
