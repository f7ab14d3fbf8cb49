package state

import (
	"encoding/binary"
	"slices"

	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/partitions/state/locks"
	"github.com/ssmr/ssmr/partitions/state/stored"
)

// enqueue adds a command that conflicts with a lock to the lock queue.
func (x *applyContext) enqueue(c *command.Command, raw []byte) (any, error) {
	l := &x.m.locks
	if !l.CanEnqueue(c.Body, len(raw)) {
		return rejectCommand(c.Body, command.Busy), nil
	}
	// The command references memory that is valid only during this call, so decode a copy.
	kept, err := command.DecodeCommand(slices.Clone(raw))
	if err != nil {
		return nil, err
	}
	t := locks.QueuePosition{Index: x.index, Number: x.queuedCount}
	x.queuedCount++
	l.Enqueue(t, kept, len(raw))
	x.key = stored.AppendQueueKey(x.key[:0], t)
	x.batch.Set(x.key, raw)
	x.m.counters.queued.Add(1)
	return x.m.pendingCommands.getOrCreate(c.ID, kept.Body), nil
}

// dequeue removes a command from the lock queue and records its outcome.
func (x *applyContext) dequeue(w *locks.Waiter, outcome any) {
	x.m.locks.Dequeue(w)
	x.key = stored.AppendQueueKey(x.key[:0], w.Position)
	x.batch.Delete(x.key)
	if x.m.outcomes.InWindow(w.ID) {
		x.m.outcomes.RememberDeferred(w.ID, x.encodeOutcome(outcome))
	}
	x.m.dequeued = append(x.m.dequeued, dequeuedResult{w.ID, outcome})
}

// dequeuedResult is the outcome of a command that has left the lock queue. It is delivered after the batch is
// committed.
type dequeuedResult struct {
	id      object.CommandID
	outcome any
}

// runUnblockedCommands executes the queued commands that can run now that locks were released or other commands
// have left the queue.
func (x *applyContext) runUnblockedCommands() error {
	for w := x.m.locks.Next(); w != nil; w = x.m.locks.Next() {
		x.begin()
		x.granted = true
		outcome, err := x.execute(w.Body, w.ID)
		x.granted = false
		if err != nil {
			return err
		}
		x.dequeue(w, outcome)
	}
	return x.lockErr
}

// rejectWaiting removes the commands of aborted transactions from the lock queue and rejects them.
func (x *applyContext) rejectWaiting(aborted func(object.TransactionID) bool) {
	for _, w := range x.m.locks.Waiters() {
		if !w.Transaction.IsZero() && aborted(w.Transaction) {
			x.dequeue(w, rejectCommand(w.Body, command.Aborted))
		}
	}
}

// cancelCommand removes a command from the lock queue at its sender's request.
func (x *applyContext) cancelCommand(b *command.CancelCommand, by object.CommandID) *command.Result {
	w := x.m.locks.Waiter(b.Command)
	switch {
	case by.Node != b.Command.Node:
		return &command.Result{}
	case w == nil:
		if !b.OnlyIfWaiting {
			x.cancelInAdvance(b.Command)
		}
		return &command.Result{}
	}
	x.dequeue(w, rejectCommand(w.Body, command.Cancelled))
	return &command.Result{Affected: 1}
}

// cancelInAdvance cancels a command that has not been executed but may still be in flight. It saves a
// command.Cancelled rejection as the command's outcome, so that the command is rejected if it reaches the log later.
func (x *applyContext) cancelInAdvance(id object.CommandID) {
	if o := &x.m.outcomes; o.InWindow(id) && !o.Has(id) {
		o.RememberDeferred(id, x.encodeOutcome(&command.Result{Rejection: &command.Rejection{Reason: command.Cancelled}}))
	}
}

// loadWaiter restores one stored command to the lock queue. It must be called in queue order.
func (m *Machine) loadWaiter(key, value []byte) error {
	if len(key) != 12 {
		return stored.Corrupt("lock queue key")
	}
	c, err := command.DecodeCommand(slices.Clone(value))
	if err != nil {
		return err
	}
	m.locks.Enqueue(locks.QueuePosition{Index: binary.BigEndian.Uint64(key), Number: binary.BigEndian.Uint32(key[8:])}, c, len(value))
	m.pendingCommands.getOrCreate(c.ID, c.Body)
	return nil
}
