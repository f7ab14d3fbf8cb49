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

// admission is where commands enter the log of a group, on its leader: one after another, in
// the order of the log. So it knows which of them have no outcome yet, and can tell
// whoever computes something beside the log what was let in meanwhile (readSet). While
// nobody does, a command costs two short looks at a list.
type admission struct {
	mu    sync.Mutex // guards what follows; held while a command is put into the group's queue
	first uint64     // the number of open[head]
	head  int
	open  []admitted // from the first that has no outcome on
	reads []*readSet
	aged  uint64 // counts latches
	small uint64 // counts the commands that steps give way to

	pace pace
}

// admitted is a command in the log, or on its way there.
type admitted struct {
	partition object.PartitionID
	body      command.Body // its sender's, who waits for the outcome; nil: writes tells
	writes    writes
	reliant   object.TransactionID // whose locks it relies on; zero: nobody's
	ended     bool
}

// entry is what one proposal has let in.
type entry struct {
	a        *admission
	number   uint64 // of its first command
	commands int
	proposal replication.Proposal
	began    time.Time // of a step of a large transaction; else zero
}

// enter puts a command into the queue, behind all that were let in before. It waits while a
// latch keeps it out. An error says that it is not in the log, and will not be. cost is that of state.Machine.Cost.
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

// enterJointly is enter of commands that are executed jointly. addressed are the same, and
// may have one of the oracle in front.
func (a *admission) enterJointly(ctx context.Context, g group, commands []jointCommand, addressed []replication.Addressed, cost time.Duration) (entry, error) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if err := a.pass(ctx, noAge, commands); err != nil {
		return entry{}, err
	}
	return a.put(g, commands, addressed, cost)
}

// enterEvaluated is enterJointly of commands, or of one, that rest on read sets. Where something of
// these has changed since they were evaluated it reports false, and nothing is let in.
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

// put queues commands that are executed jointly. mu is held.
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

// note adds a command and returns its number. mu is held.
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

// inherit adds a command that is in the queue of a state machine already.
func (a *admission) inherit(partition object.PartitionID, p *state.Pending) {
	a.mu.Lock()
	e := entry{a: a, number: a.note(partition, p.Body()), commands: 1}
	a.mu.Unlock()
	e.endAfter(p)
}

// relies reports whether a command that has no outcome yet relies on the locks of a transaction.
func (a *admission) relies(owner object.TransactionID) bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	return slices.ContainsFunc(a.open[a.head:], func(c admitted) bool { return c.reliant == owner })
}

// end notes that commands have an outcome, or never will.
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

// result waits for the outcome: what Propose returns, or ProposeJointly. A single command
// that waits in the queue of the state machine has none yet: the caller calls endAfter then.
func (e entry) result(ctx context.Context) (any, error) {
	outcome, err := e.proposal.Result(ctx)
	if !e.began.IsZero() {
		e.a.pace.took(time.Since(e.began))
	}
	switch _, waits := outcome.(*state.Pending); {
	case waits:
	case errors.Is(err, replication.ErrUndecided):
		e.leave()
		go func() { // it ends with the replica at the latest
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

// endAfter says that the sender does not wait any more for a command in the queue of the
// state machine, which may be executed later.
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

// leave says that the sender does not wait any more: the bodies are not to be used.
func (e entry) leave() {
	e.a.mu.Lock()
	defer e.a.mu.Unlock()
	for i := range e.commands {
		c := &e.a.open[e.a.head+int(e.number-e.a.first)+i]
		c.writes, c.body = writesOf(c.body), nil
	}
}

// writes are the objects that a command may change.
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
