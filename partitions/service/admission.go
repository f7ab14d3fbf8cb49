package service

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/lib/sleeplock"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/replication"
	"github.com/ssmr/ssmr/internal/testhooks/crashpoint"
	"github.com/ssmr/ssmr/internal/transport"
	"github.com/ssmr/ssmr/partitions/rpc"
	"github.com/ssmr/ssmr/partitions/state"
)

// logAdmission is the single point through which the leader proposes commands to a Raft group's log. Commands pass
// through it one at a time, in log order. It therefore knows which commands are in flight, and can tell an
// evaluation on the leader about concurrent writes (see readSet). If no evaluation is running, the overhead is two
// short list operations per command.
type logAdmission struct {
	crashPoints crashpoint.Hook

	mu            sleeplock.Mutex // guards the fields below; held while a command is enqueued in the Raft group
	first         uint64          // sequence number of inFlight[head]
	head          int
	inFlight      []admittedCommand // commands from the oldest unfinished one onward
	readSets      []*readSet
	latchCount    uint64 // number of latches taken so far; gives each latch its age
	smallCommands uint64 // number of admitted commands for which isSmall is true

	pacer stepPacer
}

// admittedCommand is a command that has been proposed to the log.
type admittedCommand struct {
	partition object.PartitionID
	body      command.Body // owned by the waiting sender; nil after detach, then use writes
	writes    writeSet
	lockOwner object.TransactionID // transaction whose row locks the command depends on; zero if none
	ended     bool
}

// admittedEntry is a handle to the commands of one Raft proposal.
type admittedEntry struct {
	a        *logAdmission
	number   uint64 // sequence number of the first command
	commands int
	proposal replication.Proposal
	began    time.Time // set only for a step of a large transaction
}

// propose enqueues a command after all previously admitted ones. It waits while a latch blocks the command. After
// an error, the command is not in the log and never will be. term is the argument of checkTerm, and cost is the value of
// state.Machine.Cost.
func (a *logAdmission) propose(ctx context.Context, g raftGroupHandle, term uint64, p object.PartitionID, encoded []byte, body command.Body, cost time.Duration) (admittedEntry, error) {
	a.passProposal(ctx, crashpoint.Hook.Before, body)
	var began time.Time
	if isStep(body, cost) {
		if err := a.awaitStep(ctx, body); err != nil {
			return admittedEntry{}, err
		}
		began = time.Now()
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	if len(a.readSets) > 0 {
		if err := a.awaitLatches(ctx, noAge, []rpc.Command{{Partition: p, Body: body}}); err != nil {
			return admittedEntry{}, err
		}
	}
	if err := checkTerm(g, term); err != nil {
		return admittedEntry{}, err
	}
	proposal, err := g.Enqueue(term, encoded, cost)
	if err != nil {
		return admittedEntry{}, err
	}
	return admittedEntry{a, a.track(p, body), 1, proposal, began}, nil
}

// anyTerm is the argument of checkTerm for a command that holds no row locks.
const anyTerm = replication.CurrentTerm

// checkTerm fails unless this node leads in the term in which a command got its row locks. It must follow all waits of the
// command. A new term discards the locks of commands, even if this node leads again.
func checkTerm(g raftGroupHandle, term uint64) error {
	if term == anyTerm {
		return nil
	}
	if role := g.Role(); !role.Leading || role.Term != term {
		return &transport.NotLeader{Leader: role.Leader}
	}
	return nil
}

// proposeSingleEntry is like propose, for commands that execute atomically in one log entry. The commands argument
// is used to wait for latches and to track the commands while they are in flight. The addressed argument holds
// the log entry's contents: the same commands, optionally preceded by a command for the oracle.
func (a *logAdmission) proposeSingleEntry(ctx context.Context, g raftGroupHandle, term uint64, commands []rpc.Command, addressed []replication.AddressedCommand, cost time.Duration) (admittedEntry, error) {
	a.passProposal(ctx, crashpoint.Hook.Before, commands[0].Body)
	a.mu.Lock()
	defer a.mu.Unlock()
	if err := a.awaitLatches(ctx, noAge, commands); err != nil {
		return admittedEntry{}, err
	}
	return a.enqueueSingleEntry(g, term, commands, addressed, cost)
}

// proposeEvaluated is like proposeSingleEntry, for one or more commands that were evaluated on the leader. If any
// of the read sets has changed since the evaluation, it proposes nothing and returns false.
func (a *logAdmission) proposeEvaluated(ctx context.Context, g raftGroupHandle, term uint64, commands []rpc.Command, cost time.Duration, reads []*readSet) (e admittedEntry, ok bool, err error) {
	a.passProposal(ctx, crashpoint.Hook.Before, commands[0].Body)
	addressed := make([]replication.AddressedCommand, len(commands))
	for i, c := range commands {
		addressed[i] = replication.AddressedCommand{To: c.Partition.Machine(), Command: c.Encoded}
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	age := noAge
	for _, s := range reads {
		if s.latched != nil {
			age = min(age, s.age)
		}
	}
	if err := a.awaitLatches(ctx, age, commands); err != nil {
		return admittedEntry{}, false, err
	}
	for _, s := range reads {
		if s.allChanged || len(s.changed) > 0 {
			return admittedEntry{}, false, nil
		}
	}
	e, err = a.enqueueSingleEntry(g, term, commands, addressed, cost)
	return e, err == nil, err
}

// enqueueSingleEntry enqueues commands that execute atomically in one log entry. The caller holds a.mu.
func (a *logAdmission) enqueueSingleEntry(g raftGroupHandle, term uint64, commands []rpc.Command, addressed []replication.AddressedCommand, cost time.Duration) (admittedEntry, error) {
	if err := checkTerm(g, term); err != nil {
		return admittedEntry{}, err
	}
	proposal, err := g.EnqueueSingleEntry(term, addressed, cost)
	if err != nil {
		return admittedEntry{}, err
	}
	e := admittedEntry{a: a, commands: len(commands), proposal: proposal}
	for i, c := range commands {
		if n := a.track(c.Partition, c.Body); i == 0 {
			e.number = n
		}
	}
	return e, nil
}

// track records a command as in flight and returns its sequence number. The caller holds a.mu.
func (a *logAdmission) track(p object.PartitionID, body command.Body) uint64 {
	if len(a.inFlight) == cap(a.inFlight) && a.head > len(a.inFlight)/2 {
		n := copy(a.inFlight, a.inFlight[a.head:])
		clear(a.inFlight[n:])
		a.inFlight, a.head = a.inFlight[:n], 0
	}
	n := a.first + uint64(len(a.inFlight)-a.head)
	c := admittedCommand{partition: p, body: body}
	if b, ok := body.(*command.Prepare); ok && b.Grant != (command.LockGrant{}) {
		c.lockOwner = b.Owner
	}
	a.inFlight = append(a.inFlight, c)
	if isSmall(body) {
		a.smallCommands++
	}
	if len(a.readSets) > 0 {
		w := writeSetOf(body)
		for _, s := range a.readSets {
			s.recordWrite(n, p, &w)
		}
	}
	return n
}

// trackQueued records as in flight a command that is already in a state machine's lock queue.
func (a *logAdmission) trackQueued(partition object.PartitionID, p *state.PendingCommand) {
	a.mu.Lock()
	e := admittedEntry{a: a, number: a.track(partition, p.Body()), commands: 1}
	a.mu.Unlock()
	e.finishAfter(p)
}

// hasLockDependent reports whether an in-flight command depends on the row locks of owner.
func (a *logAdmission) hasLockDependent(owner object.TransactionID) bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	return slices.ContainsFunc(a.inFlight[a.head:], func(c admittedCommand) bool { return c.lockOwner == owner })
}

// finish removes commands from the in-flight list, once they have an outcome or can no longer get one.
func (a *logAdmission) finish(number uint64, commands int) {
	a.mu.Lock()
	defer a.mu.Unlock()
	for n := number; n < number+uint64(commands); n++ {
		a.inFlight[a.head+int(n-a.first)] = admittedCommand{ended: true}
		for _, s := range a.readSets {
			s.commandFinished(n)
		}
	}
	for a.head < len(a.inFlight) && a.inFlight[a.head].ended {
		a.head++
		a.first++
	}
	if a.head == len(a.inFlight) {
		a.inFlight, a.head = a.inFlight[:0], 0
	}
}

// result waits for the outcome of the proposal. If a single command has to wait in the state machine's lock queue,
// the outcome is a *state.PendingCommand, and the caller must call finishAfter. If ctx ends while the proposal is in flight,
// the error is an *inFlightError.
func (e admittedEntry) result(ctx context.Context) (any, error) {
	outcome, err := e.proposal.Result(ctx)
	e.passCrashPoint(ctx)
	if !e.began.IsZero() {
		e.a.pacer.recordDuration(time.Since(e.began))
	}
	switch _, waits := outcome.(*state.PendingCommand); {
	case waits:
	case errors.Is(err, replication.ErrUndecided):
		e.detach()
		finished := make(chan struct{})
		err = &inFlightError{err, finished}
		go func() { // exits at the latest when the replica stops
			defer close(finished)
			outcome, _ := e.proposal.Result(context.Background())
			if pending, waits := outcome.(*state.PendingCommand); waits {
				<-pending.Done()
			}
			e.finish()
		}()
	default:
		e.finish()
	}
	return outcome, err
}

// inFlightError means that the sender has stopped waiting for commands that may still be applied.
type inFlightError struct {
	error
	finished <-chan struct{} // closed once this leader has applied the commands or no longer can
}

func (e *inFlightError) Unwrap() error { return e.error }

// finishAfter is called when the sender stops waiting for a command in the lock queue. The command may still
// execute later, so it stays in flight until p is done.
func (e admittedEntry) finishAfter(p *state.PendingCommand) {
	select {
	case <-p.Done():
		e.finish()
	default:
		e.detach()
		go func() {
			<-p.Done()
			e.finish()
		}()
	}
}

func (e admittedEntry) finish() { e.a.finish(e.number, e.commands) }

// detach drops the references to the command bodies and keeps only their write sets. The bodies must not be used
// after their sender has stopped waiting.
func (e admittedEntry) detach() {
	e.a.mu.Lock()
	defer e.a.mu.Unlock()
	for i := range e.commands {
		c := &e.a.inFlight[e.a.head+int(e.number-e.a.first)+i]
		c.writes, c.body = writeSetOf(c.body), nil
	}
}

// writeSet lists the objects and key spans that a command may change.
type writeSet struct {
	objects []object.ID
	spans   []command.Span
	all     bool
}

func writeSetOf(body command.Body) (w writeSet) {
	switch b := body.(type) {
	case *command.Write:
		w.add(b)
	case *command.Prepare:
		if b.Bulk.Sparse && b.More { // evaluations do not see its effects before the last command
			break
		}
		for i := range b.Part.Effects {
			if b.Part.Effects[i].Kind != command.EffectNone {
				w.objects = append(w.objects, b.Part.Effects[i].ID)
			}
		}
		for _, part := range b.Part.Writes {
			w.add(part)
		}
		if !b.More {
			w.spans = append(w.spans, b.Bulk.Spans...)
		}
	case *command.Depart:
		if !b.CopyOnly {
			w.objects, w.spans = append(w.objects, b.Objects...), b.Spans
		}
	case *command.Arrive:
		w.spans = b.Spans
		for i := range b.Objects {
			w.objects = append(w.objects, b.Objects[i].ID)
		}
	case *command.InstallTable:
		w.spans = command.TableSpans(b.Table)
	case *command.DropTable:
		w.spans = []command.Span{command.TableSpan(b.Table), command.TableSpan(b.Table.Copies())}
	case *command.TableBatch:
		for _, c := range b.Commands {
			w.spans = append(w.spans, writeSetOf(c).spans...)
		}
	case *command.InstallSlots:
		w.all = true
	case *command.SplitSlots:
		w.all = b.Step == command.SplitSwitch
	}
	return w
}

func (w *writeSet) add(b *command.Write) {
	for i := range b.Targets {
		w.objects = append(w.objects, b.Targets[i].ID)
	}
	w.spans = append(w.spans, b.Spans...)
}
