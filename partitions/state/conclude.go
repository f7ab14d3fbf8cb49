package state

import (
	"cmp"
	"slices"

	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/partitions/state/stored"
	"github.com/ssmr/ssmr/partitions/state/writes"
)

// conclude ends transactions.
func (x *entry) conclude(b *command.Conclude, by object.CommandID) (*command.Concluded, error) {
	l := &x.m.transactions
	answer := &command.Concluded{}
	left := concludeRoom{room{maxConcludeObjects * objectCost, maxConcludeBytes}, maxConcludeLocks}
	if b.Objects > 0 {
		left.room = room{b.Objects * objectCost, b.Objects * concludeObjectBytes}
	}
	for _, id := range b.Commit {
		t := l.byID[id]
		if t == nil || t.State != command.TransactionPrepared && (t.open() || t.Staged == 0 && t.Released == 0) {
			continue
		}
		done, err := x.commit(t, &left)
		if err != nil {
			return nil, err
		}
		if !done {
			answer.Rest = append(answer.Rest, id)
		}
	}
	for _, id := range b.Abort {
		if t := l.byID[id]; t != nil && t.open() && !x.abort(t, &left.locks) {
			answer.Rest = append(answer.Rest, id)
		}
	}
	if len(b.Abort) > 0 {
		gone := make(map[object.TransactionID]bool, len(b.Abort))
		for _, id := range b.Abort {
			gone[id] = true
		}
		x.refuseWaiting(func(id object.TransactionID) bool { return gone[id] })
	}
	for _, id := range b.Forget {
		x.forgetTransaction(id, by)
	}
	return answer, nil
}

// concludeRoom is what one Conclude may still carry out, and how many objects it may give up.
type concludeRoom struct {
	room
	locks int
}

// commit carries out what a transaction has staged, as far as there is room. It
// reports whether that was all; the transaction is over then, but for the record that
// tells who asks.
func (x *entry) commit(t *transaction, room *concludeRoom) (done bool, err error) {
	if t.State == command.TransactionPrepared && room.left() {
		x.become(t, command.TransactionCommitted)
		x.m.counters.committed.Add(1)
		x.showLoads(t)
	}
	if t.large {
		err = x.carryOutStored(t, &room.room)
	} else {
		err = x.carryOutKept(t, &room.room)
	}
	if err != nil || t.Staged > 0 || t.open() {
		x.store(t)
		return false, err
	}
	x.dropStaged(t)
	done = !x.releaseSome(t, &room.locks)
	x.store(t)
	return done, nil
}

// carryOutKept is for effects that are in memory.
func (x *entry) carryOutKept(t *transaction, room *room) error {
	n := 0
	for n < len(t.effects) && room.left() {
		e := &t.effects[n]
		if err := x.carryOut(e.id, e.Effect, room); err != nil {
			return err
		}
		x.key = append(stored.AppendStagedPrefix(x.key[:0], t.ID), e.id...)
		x.batch.Delete(x.key)
		x.m.transactions.effectBytes -= len(e.Record.Row)
		n++
	}
	t.effects = t.effects[n:]
	x.took(t, n)
	return nil
}

// carryOutStored is for effects that are in the store only.
func (x *entry) carryOutStored(t *transaction, room *room) (err error) {
	prefix := stored.AppendStagedPrefix(nil, t.ID)
	lower := t.next
	if lower == nil {
		lower = prefix
	}
	it, err := x.batch.NewIterator(lower, stored.KeyEnd(prefix))
	if err != nil {
		return err
	}
	var last []byte
	n := 0
	for ok := it.First(); ok && room.left(); ok = it.Next() {
		id := object.ID(it.Key()[len(prefix):])
		e, err := stored.DecodeEffect(it.Value())
		if err == nil {
			err = it.Err()
		}
		switch {
		case err != nil:
		case !t.replaces && x.objects[id] == nil && e.Creates():
			err = x.carryOutNew(id, e, room, t.Staged > maxCachedRows)
		default:
			e.Record.Row = slices.Clone(e.Record.Row)
			err = x.carryOut(id, e, room)
		}
		if err != nil {
			_ = it.Close()
			return err
		}
		last = append(last[:0], it.Key()...)
		n++
	}
	if err := it.Err(); err != nil {
		_ = it.Close()
		return err
	}
	if err := it.Close(); err != nil {
		return err
	}
	if n > 0 {
		t.next = append(last, 0)
		x.batch.DeleteRange(lower, t.next)
	}
	x.took(t, n)
	return nil
}

// took counts effects that were carried out.
func (x *entry) took(t *transaction, n int) {
	x.m.transactions.mu.Lock()
	defer x.m.transactions.mu.Unlock()
	t.Staged -= n
}

// carryOut makes what was staged for an object the partition's state.
func (x *entry) carryOut(id object.ID, e stored.Effect, room *room) error {
	c, err := x.Object(id)
	if err != nil {
		return err
	}
	replaced := c.Record.RowBytes()
	room.take(x.m.live.Tables[id.Table()], len(e.Record.Row), replaced)
	room.cost -= readCost(replaced)
	if e.Present {
		if !c.Present {
			if err := x.found(id, e.Record.Version); err != nil {
				return err
			}
		}
		x.Put(c, e.Record)
	} else {
		x.Remove(c)
	}
	switch {
	case e.Vacant:
		return x.Mark(id, stored.Marker{Kind: stored.Vacant, Version: e.Record.Version})
	case e.Unmark:
		return x.Unmark(id)
	}
	return nil
}

// maxCachedRows is how many of a transaction's new rows the cache is told of. A bulk load would fill it with rows that nobody has asked for.
const maxCachedRows = 1024

// carryOutNew is carryOut for an object that is known not to be there, and has no cell: it needs none.
func (x *entry) carryOutNew(id object.ID, e stored.Effect, room *room, bulk bool) error {
	room.take(x.m.live.Tables[id.Table()], len(e.Record.Row), 0)
	if err := x.found(id, e.Record.Version); err != nil {
		return err
	}
	x.resize(id.Table(), stored.Size{Objects: 1, Bytes: e.Record.Size(id)})
	x.m.Changes.Changed(x.index, id)
	if bulk {
		x.m.Cache.Unseen()
	} else {
		x.m.Cache.Write(id, e.Record, true, false)
	}
	x.writeObject(&writes.Cell{ID: id, Present: true, Record: e.Record})
	return nil
}

// abort ends a transaction that is not committed. One that has locked much gives that up in several entries: it
// reports whether that was all. Until then it is known as aborted.
func (x *entry) abort(t *transaction, locks *int) (done bool) {
	if t.State != command.TransactionAborted {
		x.m.counters.aborted.Add(1)
		x.dropStaged(t)
		x.become(t, command.TransactionAborted)
	}
	if x.releaseSome(t, locks) {
		x.store(t)
		return false
	}
	x.dropTransaction(t)
	return true
}

// forgetTransaction drops a transaction that all participants have concluded. Its
// coordinator may do so at once. Where another has ended it, the coordinator may still
// ask (it may have been stopped all the while, and is to hear that it was committed):
// then it is kept until there is no room, or the coordinator is gone.
func (x *entry) forgetTransaction(id object.TransactionID, by object.CommandID) {
	l := &x.m.transactions
	t := l.byID[id]
	if t == nil || t.open() || t.Staged+t.Released > 0 {
		return
	}
	own := by.Node == id.Node && by.Incarnation >= id.Incarnation
	if own || x.m.outcomes.Restarted(id.Node, id.Incarnation) {
		x.unlist(t)
		x.dropTransaction(t)
		return
	}
	if t.Forgotten {
		return
	}
	x.become(t, command.TransactionCommitted)
	l.mu.Lock()
	t.Forgotten = true
	l.mu.Unlock()
	x.store(t)
	i, _ := slices.BinarySearchFunc(l.forgotten, t, byForgotten)
	l.forgotten = slices.Insert(l.forgotten, i, t)
	if len(l.forgotten) > maxForgotten {
		oldest := l.forgotten[0]
		x.unlist(oldest)
		x.dropTransaction(oldest)
	}
}

// byForgotten orders transactions by when they were said to be forgotten.
func byForgotten(a, b *transaction) int {
	return cmp.Or(cmp.Compare(a.Since, b.Since), stored.CompareTransactions(a.ID, b.ID))
}

func (x *entry) unlist(t *transaction) {
	l := &x.m.transactions
	if !t.Forgotten {
		return
	}
	if i, found := slices.BinarySearchFunc(l.forgotten, t, byForgotten); found {
		l.forgotten = slices.Delete(l.forgotten, i, i+1)
	}
}

// resolve tells what became of a transaction, and sees to it that one that is not
// prepared never will be. The answer is unknown only where there is no room to remember
// that: it is to be asked again.
func (x *entry) resolve(b *command.Resolve) *command.Resolution {
	t := x.m.transactions.byID[b.Transaction]
	if t != nil && (t.State == command.TransactionPrepared || t.State == command.TransactionCommitted) {
		return &command.Resolution{State: t.State}
	}
	if !x.abortFor(b.Transaction) {
		return &command.Resolution{State: command.TransactionUnknown}
	}
	if t != nil {
		locks := maxConcludeLocks
		x.abort(t, &locks) // the rest is for Concludes
	}
	x.refuseWaiting(func(id object.TransactionID) bool { return id == b.Transaction })
	return &command.Resolution{State: command.TransactionAborted}
}
