package state

import (
	"encoding/binary"
	"slices"

	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/partitions/state/locks"
	"github.com/ssmr/ssmr/partitions/state/stored"
)

// enqueue has a command wait, under the lock that it met.
func (x *entry) enqueue(c *command.Command, raw []byte) (any, error) {
	l := &x.m.locks
	if !l.Room(c.Body, len(raw)) {
		return refuse(c.Body, command.Busy), nil
	}
	// What the command refers to is valid in this call only.
	kept, err := command.DecodeCommand(slices.Clone(raw))
	if err != nil {
		return nil, err
	}
	t := locks.Ticket{Index: x.index, Number: x.tickets}
	x.tickets++
	l.Enter(t, kept, len(raw))
	x.key = stored.AppendQueueKey(x.key[:0], t)
	x.batch.Set(x.key, raw)
	x.m.counters.queued.Add(1)
	return x.m.pendings.of(c.ID, kept.Body), nil
}

// endWait ends the waiting of a command with its outcome.
func (x *entry) endWait(w *locks.Waiter, outcome any) {
	x.m.locks.Leave(w)
	x.key = stored.AppendQueueKey(x.key[:0], w.Ticket)
	x.batch.Delete(x.key)
	if x.m.outcomes.Awaits(w.ID) {
		x.m.outcomes.Answer(w.ID, x.encoded(outcome))
	}
	x.m.finished = append(x.m.finished, finished{w.ID, outcome})
}

// finished is a command that waited and was executed, to be told when it is committed.
type finished struct {
	id      object.CommandID
	outcome any
}

// sweepQueue executes what may be executed since locks were given up or commands have left the queue.
func (x *entry) sweepQueue() error {
	for w := x.m.locks.Next(); w != nil; w = x.m.locks.Next() {
		x.begin()
		x.granted = true
		outcome, err := x.execute(w.Body, w.ID)
		x.granted = false
		if err != nil {
			return err
		}
		x.endWait(w, outcome)
	}
	return nil
}

// refuseWaiting takes the commands of transactions that are aborted out of the queue.
func (x *entry) refuseWaiting(aborted func(object.TransactionID) bool) {
	for _, w := range x.m.locks.Waiters() {
		if !w.Transaction.IsZero() && aborted(w.Transaction) {
			x.endWait(w, refuse(w.Body, command.Aborted))
		}
	}
}

// withdraw takes a command out of the queue.
func (x *entry) withdraw(b *command.Withdraw, by object.CommandID) *command.Result {
	w := x.m.locks.Waiter(b.Command)
	switch {
	case by.Node != b.Command.Node:
		return &command.Result{}
	case w == nil:
		if !b.Waiting {
			x.prevent(b.Command)
		}
		return &command.Result{}
	}
	x.endWait(w, refuse(w.Body, command.Withdrawn))
	return &command.Result{Affected: 1}
}

// prevent has a command refused as Withdrawn that has not been executed: it may be on its way.
func (x *entry) prevent(id object.CommandID) {
	if o := &x.m.outcomes; o.Awaits(id) && !o.Has(id) {
		o.Answer(id, x.encoded(&command.Result{Refusal: &command.Refusal{Reason: command.Withdrawn}}))
	}
}

// loadWaiter takes a command of the queue that is stored, in order.
func (m *Machine) loadWaiter(key, value []byte) error {
	if len(key) != 12 {
		return stored.Corrupt("key of the queue")
	}
	c, err := command.DecodeCommand(slices.Clone(value))
	if err != nil {
		return err
	}
	m.locks.Enter(locks.Ticket{Index: binary.BigEndian.Uint64(key), Number: binary.BigEndian.Uint32(key[8:])}, c, len(value))
	m.pendings.of(c.ID, c.Body)
	return nil
}
