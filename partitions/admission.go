package partitions

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/replication"
	"github.com/ssmr/ssmr/partitions/state"
)

// logAdmission is the single point through which the leader proposes commands to a Raft group's log. Commands pass
// through it one at a time, in log order. It therefore knows which commands are in flight, and can tell an
// evaluation on the leader about concurrent writes (see readSet). If no evaluation is running, the overhead is two
// short list operations per command.
type admission struct {
	mu    sync.Mutex // guards the fields below; held while a command is enqueued in the Raft group
	first uint64     // sequence number of inFlight[head]
	head  int
	open  []admitted // commands from the oldest unfinished one onward
	reads []*readSet
	aged  uint64 // number of latches taken so far; gives each latch its age
	small uint64 // number of admitted commands for which isSmall is true

	pace pace
}

// admittedCommand is a command that has been proposed to the log.
type admitted struct {
	partition object.PartitionID
	body      command.Body // owned by the waiting sender; nil after detach, then use writes
	writes    writes
	reliant   object.TransactionID // transaction whose row locks the command depends on; zero if none
	ended     bool
}

// admittedEntry is a handle to the commands of one Raft proposal.
type entry struct {
	a        *admission
	number   uint64 // sequence number of the first command
	commands int
	proposal replication.Proposal
	began    time.Time // set only for a step of a large transaction
}

// propose enqueues a command after all previously admitted ones. It waits while a latch blocks the command. After
// an error, the command is not in the log and never will be. cost is the value of state.Machine.Cost.
func (a *admission) enter(ctx context.Context, g group, p object.PartitionID, encoded []byte, body command.Body, cost time.Duration) (entry, error) {
	var began time.Time
	if isStep(body, cost) {
		if err := a.awaitStep(ctx, body); err != nil {
			return entry{}, err
		}
		began = time.Now()
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	if len(a.reads) > 0 {
		if err := a.pass(ctx, noAge, []jointCommand{{partition: p, body: body}}); err != nil {
			return entry{}, err
		}
	}
	proposal, err := g.Enqueue(encoded, cost)
	if err != nil {
		return entry{}, err
	}
	return entry{a, a.note(p, body), 1, proposal, began}, nil
}

// proposeSingleEntry is like propose, for commands that execute atomically in one log entry. addressed holds the
// same commands, optionally preceded by a command for the oracle.
func (a *admission) enterJointly(ctx context.Context, g group, commands []jointCommand, addressed []replication.Addressed, cost time.Duration) (entry, error) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if err := a.pass(ctx, noAge, commands); err != nil {
		return entry{}, err
	}
	return a.put(g, commands, addressed, cost)
}

// proposeEvaluated is like proposeSingleEntry, for one or more commands that were evaluated on the leader. If any
// of the read sets has changed since the evaluation, it proposes nothing and returns false.
func (a *admission) enterEvaluated(ctx context.Context, g group, commands []jointCommand, cost time.Duration, reads []*readSet) (e entry, ok bool, err error) {
	addressed := make([]replication.Addressed, len(commands))
	for i, c := range commands {
		addressed[i] = replication.Addressed{To: c.partition.Machine(), Command: c.encoded}
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	age := noAge
	for _, s := range reads {
		if s.latched != nil {
			age = min(age, s.age)
		}
	}
	if err := a.pass(ctx, age, commands); err != nil {
		return entry{}, false, err
	}
	for _, s := range reads {
		if s.whole || len(s.changed) > 0 {
			return entry{}, false, nil
		}
	}
	e, err = a.put(g, commands, addressed, cost)
	return e, err == nil, err
}

// enqueueSingleEntry enqueues commands that execute atomically in one log entry. The caller holds a.mu.
func (a *admission) put(g group, commands []jointCommand, addressed []replication.Addressed, cost time.Duration) (entry, error) {
	proposal, err := g.EnqueueJointly(addressed, cost)
	if err != nil {
		return entry{}, err
	}
	e := entry{a: a, commands: len(commands), proposal: proposal}
	for i, c := range commands {
		if n := a.note(c.partition, c.body); i == 0 {
			e.number = n
		}
	}
	return e, nil
}

// track records a command as in flight and returns its sequence number. The caller holds a.mu.
func (a *admission) note(p object.PartitionID, body command.Body) uint64 {
	if len(a.open) == cap(a.open) && a.head > len(a.open)/2 {
		n := copy(a.open, a.open[a.head:])
		clear(a.open[n:])
		a.open, a.head = a.open[:n], 0
	}
	n := a.first + uint64(len(a.open)-a.head)
	c := admitted{partition: p, body: body}
	if b, ok := body.(*command.Prepare); ok && b.Grant != (command.LockGrant{}) {
		c.reliant = b.Owner
	}
	a.open = append(a.open, c)
	if isSmall(body) {
		a.small++
	}
	if len(a.reads) > 0 {
		w := writesOf(body)
		for _, s := range a.reads {
			s.note(n, p, &w)
		}
	}
	return n
}

// trackQueued records as in flight a command that is already in a state machine's lock queue.
func (a *admission) inherit(partition object.PartitionID, p *state.Pending) {
	a.mu.Lock()
	e := entry{a: a, number: a.note(partition, p.Body()), commands: 1}
	a.mu.Unlock()
	e.endAfter(p)
}

// hasLockDependent reports whether an in-flight command depends on the row locks of owner.
func (a *admission) relies(owner object.TransactionID) bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	return slices.ContainsFunc(a.open[a.head:], func(c admitted) bool { return c.reliant == owner })
}

// finish removes commands from the in-flight list, once they have an outcome or can no longer get one.
func (a *admission) end(number uint64, commands int) {
	a.mu.Lock()
	defer a.mu.Unlock()
	for n := number; n < number+uint64(commands); n++ {
		a.open[a.head+int(n-a.first)] = admitted{ended: true}
		for _, s := range a.reads {
			s.end(n)
		}
	}
	for a.head < len(a.open) && a.open[a.head].ended {
		a.head++
		a.first++
	}
	if a.head == len(a.open) {
		a.open, a.head = a.open[:0], 0
	}
}

// result waits for the outcome of the proposal. If a single command has to wait in the state machine's lock queue,
// the outcome is a *state.Pending, and the caller must call finishAfter.
func (e entry) result(ctx context.Context) (any, error) {
	outcome, err := e.proposal.Result(ctx)
	if !e.began.IsZero() {
		e.a.pace.took(time.Since(e.began))
	}
	switch _, waits := outcome.(*state.Pending); {
	case waits:
	case errors.Is(err, replication.ErrUndecided):
		e.leave()
		go func() { // exits at the latest when the replica stops
			outcome, _ := e.proposal.Result(context.Background())
			if pending, waits := outcome.(*state.Pending); waits {
				<-pending.Done()
			}
			e.end()
		}()
	default:
		e.end()
	}
	return outcome, err
}

// finishAfter is called when the sender stops waiting for a command in the lock queue. The command may still
// execute later, so it stays in flight until p is done.
func (e entry) endAfter(p *state.Pending) {
	select {
	case <-p.Done():
		e.end()
	default:
		e.leave()
		go func() {
			<-p.Done()
			e.end()
		}()
	}
}

func (e entry) end() { e.a.end(e.number, e.commands) }

// detach drops the references to the command bodies and keeps only their write sets. The bodies must not be used
// after their sender has stopped waiting.
func (e entry) leave() {
	e.a.mu.Lock()
	defer e.a.mu.Unlock()
	for i := range e.commands {
		c := &e.a.open[e.a.head+int(e.number-e.a.first)+i]
		c.writes, c.body = writesOf(c.body), nil
	}
}

// writeSet lists the objects and key spans that a command may change.
type writes struct {
	objects []object.ID
	spans   []command.Span
	all     bool
}

func writesOf(body command.Body) (w writes) {
	switch b := body.(type) {
	case *command.Write:
		w.add(b)
	case *command.Prepare:
		for i := range b.Part.Effects {
			if b.Part.Effects[i].Kind != command.EffectNone {
				w.objects = append(w.objects, b.Part.Effects[i].ID)
			}
		}
		for _, part := range b.Part.Writes {
			w.add(part)
		}
		if !b.More {
			w.spans = append(w.spans, b.Loaded...)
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
		w.spans = []command.Span{command.TableSpan(b.Table.ID)}
	case *command.DropTable:
		w.spans = []command.Span{command.TableSpan(b.Table)}
	case *command.InstallSlots:
		w.all = true
	}
	return w
}

func (w *writes) add(b *command.Write) {
	for i := range b.Targets {
		w.objects = append(w.objects, b.Targets[i].ID)
	}
	w.spans = append(w.spans, b.Spans...)
}
