package state

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/testhooks/inject"
	"github.com/ssmr/ssmr/partitions/state/objects"
	"github.com/ssmr/ssmr/partitions/state/stored"
	"github.com/ssmr/ssmr/partitions/state/writes"
)

// finalize runs the second phase of two-phase commit: it commits, aborts or forgets the listed transactions.
func (x *applyContext) finalize(b *command.Finalize, by object.CommandID) (*command.FinalizeResult, error) {
	l := &x.m.transactions
	answer := &command.FinalizeResult{}
	left := finalizeBudget{writeBudget{maxFinalizeObjects * objectCost, maxFinalizeBytes}, maxFinalizeLocks}
	if b.Objects > 0 {
		left.writeBudget = writeBudget{b.Objects * objectCost, b.Objects * finalizeBytesPerObject}
	}
	for i, id := range b.Commit {
		t := l.byID[id]
		// A commit needs this partition's yes vote, and no node decides to abort after all have given theirs. The reverse check
		// would be wrong: recovery may send an abort after all participants have committed and one has forgotten that.
		if t != nil && t.uncommitted() && t.State != command.TransactionPrepared {
			return nil, fmt.Errorf("%w: transaction %v commits in state %v", errInvariant, id, t.State)
		}
		// The coordinator and a recovering node may both send the decision, so a repetition must do nothing.
		isPrepared := t != nil && t.State == command.TransactionPrepared
		isPartlyApplied := t != nil && !t.uncommitted() && !t.finished()
		if !isPrepared && !isPartlyApplied {
			continue
		}
		undecided := t.uncommitted()
		if undecided && len(b.Timestamps) > 0 && left.hasCapacity() {
			// The commit timestamp replaces that of the vote before the first effect is applied, so that all participants
			// log their changes under the same one.
			x.setTimestamp(t, b.Timestamps[i])
		}
		done, err := x.commit(t, &left)
		if err != nil {
			return nil, err
		}
		// The decision is in the log, so readers need not wait for the remaining entries. They include the unapplied effects
		// instead.
		if !done && undecided && !t.uncommitted() {
			x.m.publishPhase(t)
		}
		if undecided && t.isSparse() {
			x.m.locks.RecheckAll()
		}
		if !done {
			answer.Rest = append(answer.Rest, id)
		}
	}
	for _, id := range b.Abort {
		t := l.byID[id]
		if t == nil || !t.uncommitted() {
			continue
		}
		if err := x.deleteIndexedRows(t, &left.writeBudget); err != nil {
			return nil, err
		}
		if !x.abort(t, &left.locks) {
			answer.Rest = append(answer.Rest, id)
		}
	}
	if len(b.Abort) > 0 {
		gone := make(map[object.TransactionID]bool, len(b.Abort))
		for _, id := range b.Abort {
			gone[id] = true
		}
		// A Prepare that still waits for a lock would otherwise run later, and take locks for an aborted transaction.
		x.rejectWaiting(func(id object.TransactionID) bool { return gone[id] })
	}
	for _, id := range b.Forget {
		x.forgetTransaction(id, by)
	}
	return answer, nil
}

// finished reports whether t has neither staged effects nor locks left.
func (t *transaction) finished() bool { return t.Staged+t.Released == 0 && !t.isSparse() }

// finalizeBudget is the amount that one command.Finalize may still write, and the number of object locks that it
// may still release.
type finalizeBudget struct {
	writeBudget
	locks int
}

// commit applies a transaction's staged effects as far as the budget allows, and reports whether it finished. After
// that, only the transaction's record remains, to answer status requests.
func (x *applyContext) commit(t *transaction, budget *finalizeBudget) (done bool, err error) {
	// The state changes in the log entry that applies the first effect. If the sender crashes before the last one, the
	// record shows that the rest must be applied, and only the unapplied effects are still staged.
	if t.State == command.TransactionPrepared && budget.hasCapacity() {
		x.setTransactionState(t, command.TransactionCommitted)
		x.m.counters.committed.Add(1)
		x.publishBulkLoads(t)
	}
	x.commitTime = t.Timestamp
	if t.large {
		err = x.applyStoredEffects(t, &budget.writeBudget)
	} else {
		err = x.applyCachedEffects(t, &budget.writeBudget)
	}
	if err == nil && !t.uncommitted() {
		err = x.captureBulkLoads(t, &budget.writeBudget)
	}
	if err != nil || t.Staged+len(t.BulkLoads) > 0 || t.uncommitted() {
		x.saveTransaction(t)
		return false, err
	}
	// The locks are released only after the last effect, so no command sees half of the transaction. The record stays until
	// Forget. Another participant may still be prepared, and its recovery would take a missing record for an abort.
	x.dropStaged(t)
	done = !x.releaseSome(t, &budget.locks)
	x.saveTransaction(t)
	return done, nil
}

// applyCachedEffects applies the staged effects of a transaction that keeps them in memory.
func (x *applyContext) applyCachedEffects(t *transaction, budget *writeBudget) error {
	n := 0
	for n < len(t.effects) && budget.hasCapacity() {
		e := &t.effects[n]
		if err := x.applyEffect(e.id, e.Effect, budget); err != nil {
			return err
		}
		// The staged effect is deleted in the storage batch that applies it. A restarted replica therefore loads exactly the
		// effects that remain.
		x.key = append(stored.AppendStagedPrefix(x.key[:0], t.ID), e.id...)
		x.batch.Delete(x.key)
		x.m.transactions.effectBytes -= len(e.Record.Row)
		n++
	}
	t.effects = t.effects[n:]
	x.countAppliedEffects(t, n)
	return nil
}

// applyStoredEffects applies the staged effects of a large transaction, which exist only in the store.
func (x *applyContext) applyStoredEffects(t *transaction, budget *writeBudget) (err error) {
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
	for ok := it.First(); ok && budget.hasCapacity(); ok = it.Next() {
		id := object.ID(it.Key()[len(prefix):])
		e, err := stored.DecodeEffect(it.Value())
		if err == nil {
			err = it.Err()
		}
		switch {
		case err != nil:
		case !t.overwrites && x.objects[id] == nil && e.Creates():
			err = x.applyCreateEffect(id, e, budget, t.Staged > maxCachedRows)
		case t.Staged > inject.Shrink(inject.StagedCache, maxCachedRows, 4) && x.mayBypassBuffer(id) && (e.Creates() || !e.Present && !e.Vacant && !e.Unmark):
			err = x.applyUnbufferedEffect(id, e, budget)
		default:
			e.Record.Row = slices.Clone(e.Record.Row)
			err = x.applyEffect(id, e, budget)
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
	x.countAppliedEffects(t, n)
	return nil
}

// countAppliedEffects subtracts n applied effects from t's count of staged effects.
func (x *applyContext) countAppliedEffects(t *transaction, n int) {
	x.m.transactions.mu.Lock()
	defer x.m.transactions.mu.Unlock()
	t.Staged -= n
}

// applyEffect applies one object's staged effect to the partition's state.
func (x *applyContext) applyEffect(id object.ID, e stored.Effect, budget *writeBudget) error {
	if id.Table() == catalog.MessageTableID {
		return x.applyCreateEffect(id, e, budget, false)
	}
	c, err := x.Object(id)
	if err != nil {
		return err
	}
	replaced := c.Record.RowBytes()
	budget.charge(x.m.live.Tables.Get(id.Table()), len(e.Record.Row), replaced)
	budget.cost -= readCost(replaced)
	if err := x.captureEffect(id, c.Record, e, budget); err != nil {
		return err
	}
	if e.Present {
		if !c.Present {
			if err := x.claimPlacementGroup(id, e.Record.Version); err != nil {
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

// maxCachedRows limits how many of a transaction's new rows are added to the object cache. Without it, a bulk load
// would fill the cache with rows that no query has asked for.
const maxCachedRows = 1024

// applyCreateEffect is a faster applyEffect for an object that is known not to exist and is not in the write
// buffer. It writes directly to the batch.
func (x *applyContext) applyCreateEffect(id object.ID, e stored.Effect, budget *writeBudget, bulk bool) error {
	budget.charge(x.m.live.Tables.Get(id.Table()), len(e.Record.Row), 0)
	if id.Table() == catalog.MessageTableID { // a message exists only in the change log
		return x.captureEffect(id, objects.Record{}, e, budget)
	}
	if err := x.claimPlacementGroup(id, e.Record.Version); err != nil {
		return err
	}
	x.adjustSize(id.Table(), stored.Size{Objects: 1, Bytes: e.Record.Size(id)})
	x.m.Changes.Changed(x.index, id)
	if bulk {
		x.m.Cache.NoteUntrackedWrites()
	} else {
		x.m.Cache.Write(id, e.Record, true, false)
	}
	x.writeObject(&writes.BufferedObject{ID: id, Present: true, Record: e.Record})
	return x.captureEffect(id, objects.Record{}, e, budget)
}

// applyUnbufferedEffect is a faster applyEffect for a large transaction. It does not evict other objects from the cache.
// The effect must not change a marker or have a large row, and mayBypassBuffer must be true.
func (x *applyContext) applyUnbufferedEffect(id object.ID, e stored.Effect, budget *writeBudget) error {
	old, found, err := x.peek(id)
	if err != nil {
		return err
	}
	if !found && e.Present {
		return x.applyCreateEffect(id, e, budget, false)
	}
	budget.charge(x.m.live.Tables.Get(id.Table()), len(e.Record.Row), len(old.Row))
	budget.cost -= readCost(len(old.Row))
	if !found {
		return nil
	}
	if err := x.captureEffect(id, old, e, budget); err != nil {
		return err
	}
	c := writes.BufferedObject{ID: id, Present: true, Record: old, OldSize: old.Size(id)}
	c.OldIndexEntries = x.Clone(x.indexEntriesOf(&c))
	growth := stored.Size{Objects: -1, Bytes: -old.Size(id)}
	c.Present, c.Record = e.Present, e.Record
	if e.Present {
		growth = stored.Size{Bytes: e.Record.Size(id) - old.Size(id)}
	}
	x.adjustSize(id.Table(), growth)
	x.m.Changes.Changed(x.index, id)
	x.m.Cache.Write(id, c.Record, c.Present, false)
	x.writeObject(&c)
	return nil
}

// abort aborts an uncommitted transaction and reports whether all its locks were released. A transaction with many
// locks releases them over several log entries, and its record stays in the aborted state until then. The same holds
// while deleteIndexedRows has work left.
func (x *applyContext) abort(t *transaction, locks *int) (done bool) {
	// The first log entry drops the staged effects, but releasing the locks may take more entries. If the sender crashes in
	// between, the aborted record makes the leader's recovery release the rest.
	if t.State != command.TransactionAborted {
		x.m.counters.aborted.Add(1)
		x.dropStaged(t)
		x.setTransactionState(t, command.TransactionAborted)
	}
	// The bulk loads are dropped only after their rows and index entries. Until then, they keep those rows hidden.
	if slices.ContainsFunc(t.BulkLoads, x.hasIndexedRows) {
		x.m.publishPhase(t)
		x.saveTransaction(t)
		return false
	}
	x.dropBulkLoads(t)
	if x.releaseSome(t, locks) {
		x.saveTransaction(t)
		return false
	}
	// Unlike a commit, an abort needs no record. The participant that caused it never votes yes, so recovery reaches the
	// same decision even if a late Prepare succeeds here.
	x.dropTransaction(t)
	return true
}

// forgetTransaction drops the record of a transaction that all participants have committed. If the request comes
// from the coordinator, the record is dropped at once. If it comes from a node that recovered the transaction, the
// coordinator may merely have been paused, and must still be able to learn that the transaction committed. The
// record is then kept until there are more than maxForgotten such records, unless the coordinator has already restarted.
func (x *applyContext) forgetTransaction(id object.TransactionID, by object.CommandID) {
	l := &x.m.transactions
	t := l.byID[id]
	// The record is the only trace of unapplied effects and unreleased locks, so it must outlive them.
	if t == nil || t.uncommitted() || !t.finished() {
		return
	}
	own := by.Node == id.Node && by.Incarnation >= id.Incarnation
	if own || x.m.outcomes.Restarted(id.Node, id.Incarnation) {
		x.removeFromForgotten(t)
		x.dropTransaction(t)
		return
	}
	if t.Forgotten {
		return
	}
	x.setTransactionState(t, command.TransactionCommitted)
	l.mu.Lock()
	t.Forgotten = true
	l.mu.Unlock()
	x.saveTransaction(t)
	i, _ := slices.BinarySearchFunc(l.forgotten, t, compareForgetTime)
	l.forgotten = slices.Insert(l.forgotten, i, t)
	if len(l.forgotten) > maxForgotten {
		oldest := l.forgotten[0]
		x.removeFromForgotten(oldest)
		x.dropTransaction(oldest)
	}
}

// compareForgetTime orders transactions by the log index at which they were marked as forgotten.
func compareForgetTime(a, b *transaction) int {
	return cmp.Or(cmp.Compare(a.Since, b.Since), stored.CompareTransactions(a.ID, b.ID))
}

func (x *applyContext) removeFromForgotten(t *transaction) {
	l := &x.m.transactions
	if !t.Forgotten {
		return
	}
	if i, found := slices.BinarySearchFunc(l.forgotten, t, compareForgetTime); found {
		l.forgotten = slices.Delete(l.forgotten, i, i+1)
	}
}

// resolve returns the status of a transaction. If the transaction is not prepared, resolve ensures that it never
// will be. The status is unknown only if there is no capacity to record the abort, and the caller must then retry.
func (x *applyContext) resolve(b *command.Resolve) *command.ResolveResult {
	t := x.m.transactions.byID[b.Transaction]
	if t != nil && (t.State == command.TransactionPrepared || t.State == command.TransactionCommitted) {
		return &command.ResolveResult{State: t.State, Timestamp: t.Timestamp}
	}
	// The Prepare may still be in flight. Recovery aborts the other participants on this answer, so the answer must be made
	// permanent first. The log orders the two commands, and admit rejects a Prepare that comes second.
	if !x.recordAbort(b.Transaction) {
		return &command.ResolveResult{State: command.TransactionUnknown}
	}
	if t != nil {
		locks := maxFinalizeLocks
		x.abort(t, &locks) // later finalize commands release the remaining locks
	}
	// A Prepare in the lock queue has not voted. It gets its no vote now, instead of when the lock is released.
	x.rejectWaiting(func(id object.TransactionID) bool { return id == b.Transaction })
	return &command.ResolveResult{State: command.TransactionAborted}
}
