package state

import (
	"slices"
	"strings"
	"sync"

	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/hlc"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/storage"
	"github.com/ssmr/ssmr/internal/testhooks/inject"
	"github.com/ssmr/ssmr/partitions/state/locks"
	"github.com/ssmr/ssmr/partitions/state/stored"
)

// transactionTable holds the transactions that have locks here or are committed but not yet forgotten. It is
// rebuilt from the store on startup. The apply goroutine owns it and reads it without locking, but modifies it
// under mu so that other goroutines can list it.
type transactionTable struct {
	mu             sync.Mutex
	byID           map[object.TransactionID]*transaction
	forgotten      []*transaction
	installing     []*transaction // partly applied transactions with sparse locks; only for the apply goroutine
	effectBytes    int            // total size of the effects cached in memory
	maxEffectBytes int            // limit for effectBytes
}

// transaction is the in-memory state of a transaction that has locks here or is committed but not yet forgotten.
type transaction struct {
	stored.Transaction
	held locks.Holder
	// effects caches all staged effects, sorted by id. If large is true, the effects exist only in the store.
	effects []stagedEffect
	large   bool
	// overwrites is true if some staged effects may apply to existing objects.
	overwrites bool
	// mayHaveEntries is false if the transaction has no staged index entries.
	mayHaveEntries bool
	// next is the store key at which the unapplied effects start, or nil if it is unknown. Seeking to it avoids
	// skipping the tombstones of applied effects each time.
	next []byte
	// maxStagedID is the greatest id that has a staged effect, so lookups of greater ids can be skipped. It is not
	// valid if restored is true, which means that the transaction was loaded from the store.
	maxStagedID object.ID
	restored    bool
	// weight is the largest costMultiplier among the objects staged since the replica was opened.
	weight int
	// ingestions holds the file ingestion for each of the transaction's in-place bulk loads, keyed by span.
	ingestions map[command.Span]*storage.Ingestion
}

type stagedEffect struct {
	id object.ID
	stored.Effect
}

// A transaction's staged effects are also cached in memory, up to maxCachedEffects and maxCachedEffectBytes.
// Limits.StagedBytes caps the total for all transactions. The cache affects only performance.
const (
	maxCachedEffects     = 128
	maxCachedEffectBytes = command.MaxRowBytes
)

// maxInlineLockBytes limits the encoded locks that are stored inside the transaction record.
const maxInlineLockBytes = 1 << 10

// uncommitted reports whether t is in any state other than committed.
func (t *transaction) uncommitted() bool { return t.State != command.TransactionCommitted }

func byEffectID(e stagedEffect, id object.ID) int { return strings.Compare(string(e.id), string(id)) }

// effect returns the effect that the transaction has staged for an object. The caller must not modify the row.
func (t *transaction) effect(r *storage.Batch, id object.ID) (e stored.Effect, found bool, err error) {
	if t == nil || t.Staged == 0 || id > t.maxStagedID && !t.restored {
		return e, false, nil
	}
	if !t.large {
		i, found := slices.BinarySearchFunc(t.effects, id, byEffectID)
		if found {
			e = t.effects[i].Effect
		}
		return e, found, nil
	}
	b, found, err := r.Probe(nil, append(stored.AppendStagedPrefix(nil, t.ID), id...))
	if err != nil || !found {
		return e, false, err
	}
	e, err = stored.DecodeEffect(b)
	return e, err == nil, err
}

// stage stores the effect that committing t will have on an object. The parameter again is true if the effect
// replaces one that t staged earlier.
func (x *applyContext) stage(t *transaction, id object.ID, e stored.Effect, again bool) {
	x.key = append(stored.AppendStagedPrefix(x.key[:0], t.ID), id...)
	x.value = stored.AppendEffectHeader(x.value[:0], &e)
	x.batch.SetParts(x.key, x.value, e.Record.Row)
	l := &x.m.transactions
	l.mu.Lock()
	defer l.mu.Unlock()
	if !again {
		t.Staged++
	}
	t.Bytes += len(e.Record.Row)
	t.maxStagedID = max(t.maxStagedID, id)
	t.weight = max(t.weight, costMultiplier(x.m.live.Tables.Get(id.Table()), id))
	l.cacheEffect(t, id, e)
}

// cacheEffect caches an effect in memory. If that would exceed a limit, it evicts all of t's effects and marks t as
// large.
func (l *transactionTable) cacheEffect(t *transaction, id object.ID, e stored.Effect) {
	if t.large {
		return
	}
	i, found := slices.BinarySearchFunc(t.effects, id, byEffectID)
	if !found && len(t.effects) >= inject.Shrink(inject.StagedCache, maxCachedEffects, 2) || t.Bytes > maxCachedEffectBytes || l.effectBytes+len(e.Record.Row) > l.maxEffectBytes {
		l.evictEffects(t)
		t.large = true
		return
	}
	if len(e.Record.Row) < storage.LargeValue { // a large row already has its own allocation
		e.Record.Row = slices.Clone(e.Record.Row)
	}
	if found {
		l.effectBytes += len(e.Record.Row) - len(t.effects[i].Record.Row)
		t.effects[i].Effect = e
		return
	}
	l.effectBytes += len(e.Record.Row)
	t.effects = slices.Insert(t.effects, i, stagedEffect{id, e})
}

// evictEffects drops a transaction's cached effects from memory.
func (l *transactionTable) evictEffects(t *transaction) {
	for i := range t.effects {
		l.effectBytes -= len(t.effects[i].Record.Row)
	}
	t.effects = nil
}

// saveTransaction writes a transaction's record to the batch.
func (x *applyContext) saveTransaction(t *transaction) {
	x.key = stored.AppendTransactionKey(x.key[:0], stored.PrefixTransactions, t.ID)
	x.value = stored.AppendTransaction(x.value[:0], &t.Transaction)
	x.batch.Set(x.key, x.value)
	x.m.inFlightChanged = true
}

// setTransactionState moves t to state s and clears the row locks that it depended on.
func (x *applyContext) setTransactionState(t *transaction, s command.TransactionState) {
	x.m.transactions.mu.Lock()
	defer x.m.transactions.mu.Unlock()
	t.State = s
	t.Since = x.index
	t.LockDependencies = nil
}

// setTimestamp raises the timestamp of t. All later commands get later timestamps.
func (x *applyContext) setTimestamp(t *transaction, at hlc.Timestamp) {
	x.m.transactions.mu.Lock()
	defer x.m.transactions.mu.Unlock()
	t.Timestamp = max(t.Timestamp, min(at, hlc.Max))
	x.clock.Raise(t.Timestamp)
}

// publishPhase tells readers and writers the state of a transaction that is staged or applied over several log entries.
func (m *Machine) publishPhase(t *transaction) {
	switch t.State {
	case command.TransactionPreparing:
		m.locks.Intents.SetPhase(&t.held, locks.Staging)
	case command.TransactionPrepared:
		m.locks.Intents.SetPhase(&t.held, locks.Deciding)
	case command.TransactionCommitted:
		m.locks.Intents.SetPhase(&t.held, locks.Installing)
		if t.Staged+len(t.BulkLoads) > 0 && t.isSparse() {
			m.transactions.installing = append(m.transactions.installing, t)
		}
	case command.TransactionAborted:
		if len(t.BulkLoads) > 0 { // readers need not wait until the hidden rows are deleted
			m.locks.Intents.SetPhase(&t.held, locks.Staging)
			m.arrivals = true
		}
	}
}

// openTransaction returns the transaction with the given id, creating it in state s if necessary.
func (x *applyContext) openTransaction(id object.TransactionID, s command.TransactionState) *transaction {
	l := &x.m.transactions
	if t := l.byID[id]; t != nil {
		return t
	}
	t := newTransaction(stored.Transaction{ID: id, State: s, Since: x.index})
	x.m.NoteInFlight()
	l.mu.Lock()
	l.byID[id] = t
	l.mu.Unlock()
	return t
}

func newTransaction(record stored.Transaction) *transaction {
	return &transaction{Transaction: record, held: locks.Holder{Transaction: record.ID}}
}

// acquire grants t the locks in f and records them in the store. The caller must save the transaction record.
func (x *applyContext) acquire(t *transaction, f *locks.LockSet) {
	x.newLocks.Reset()
	first := t.held.Count() == 0 && t.LockChunks == 0
	l := &x.m.transactions
	l.mu.Lock()
	x.m.locks.Acquire(&t.held, f, &x.newLocks)
	l.mu.Unlock()
	if len(x.newLocks.Objects)+len(x.newLocks.Ranges) == 0 {
		return
	}
	x.value = stored.AppendLocks(x.value[:0], x.newLocks.Objects, x.newLocks.Ranges)
	if first && len(x.value) <= inject.Shrink(inject.StagedCache, maxInlineLockBytes, 32) {
		t.Locks = slices.Clone(x.value)
		return
	}
	x.key = stored.AppendNumber(stored.AppendTransactionKey(x.key[:0], stored.PrefixLocks, t.ID), t.LockChunks)
	x.batch.Set(x.key, x.value)
	t.LockChunks++
}

// release releases all of t's locks, in memory and in the store. The caller must save or drop the transaction
// record.
func (x *applyContext) release(t *transaction) {
	l := &x.m.transactions
	l.mu.Lock()
	defer l.mu.Unlock()
	x.m.locks.Release(&t.held)
	x.deleteStoredLocks(t)
}

// releaseSome releases up to *budget object locks of a transaction that is fully applied or aborted. It reports
// whether locks remain. The caller must save the transaction record.
func (x *applyContext) releaseSome(t *transaction, budget *int) (left bool) {
	l := &x.m.transactions
	l.mu.Lock()
	defer l.mu.Unlock()
	had := len(t.held.Objects)
	if n := x.m.locks.ReleaseFirst(&t.held, budget); n > 0 {
		t.Released += had - n
		return true
	}
	x.deleteStoredLocks(t)
	return false
}

// deleteStoredLocks removes all of t's locks from the store.
func (x *applyContext) deleteStoredLocks(t *transaction) {
	t.Locks, t.Released = nil, 0
	x.deleteLockChunks(t)
}

// deleteLockChunks deletes the lock records that are stored separately from the transaction record.
func (x *applyContext) deleteLockChunks(t *transaction) {
	if t.LockChunks > 0 {
		lower := stored.AppendTransactionKey(nil, stored.PrefixLocks, t.ID)
		x.batch.DeleteRange(lower, stored.KeyEnd(lower))
		t.LockChunks = 0
	}
}

// dropStaged deletes a transaction's staged effects.
func (x *applyContext) dropStaged(t *transaction) {
	x.dropStagedEntries(t)
	if t.large {
		lower := stored.AppendStagedPrefix(nil, t.ID)
		x.batch.DeleteRange(lower, stored.KeyEnd(lower))
	}
	for i := range t.effects {
		x.key = append(stored.AppendStagedPrefix(x.key[:0], t.ID), t.effects[i].id...)
		x.batch.Delete(x.key)
	}
	l := &x.m.transactions
	l.mu.Lock()
	defer l.mu.Unlock()
	l.installing = slices.DeleteFunc(l.installing, func(o *transaction) bool { return o == t })
	l.evictEffects(t)
	t.Staged, t.Bytes, t.large = 0, 0, false
}

// dropTransaction deletes a transaction's record, locks and staged effects.
func (x *applyContext) dropTransaction(t *transaction) {
	x.dropStaged(t)
	x.release(t)
	x.key = stored.AppendTransactionKey(x.key[:0], stored.PrefixTransactions, t.ID)
	x.batch.Delete(x.key)
	x.m.inFlightChanged = true
	l := &x.m.transactions
	l.mu.Lock()
	defer l.mu.Unlock()
	delete(l.byID, t.ID)
}

// loadLocks rebuilds the transaction table, the lock table, the lock queue and the set of aborted transactions from
// the store.
func (m *Machine) loadLocks(r storage.Reader) error {
	l := &m.transactions
	l.mu.Lock()
	defer l.mu.Unlock()
	l.byID, l.effectBytes, l.forgotten, l.installing = make(map[object.TransactionID]*transaction), 0, nil, nil
	m.locks.Reset()
	m.aborted = newAbortedTransactions()
	if err := stored.ReadTransactions(r, func(record *stored.Transaction) error { return m.loadTransaction(r, record) }); err != nil {
		return err
	}
	m.locks.Intents.Committed()
	slices.SortFunc(l.forgotten, compareForgetTime)
	if err := stored.Scan(r, stored.PrefixQueue, m.loadWaiter); err != nil {
		return err
	}
	return m.aborted.load(r)
}

func (m *Machine) loadTransaction(r storage.Reader, record *stored.Transaction) error {
	l := &m.transactions
	t := newTransaction(*record)
	t.Locks = slices.Clone(record.Locks)
	l.byID[t.ID] = t
	if t.Forgotten {
		l.forgotten = append(l.forgotten, t)
	}
	if err := m.loadHolds(t, t.Locks); err != nil {
		return err
	}
	if t.LockChunks > 0 {
		lower := stored.AppendTransactionKey(nil, stored.PrefixLocks, t.ID)
		err := stored.ScanRange(r, lower, stored.KeyEnd(lower), func(_, value []byte) error { return m.loadHolds(t, value) })
		if err != nil {
			return err
		}
	}
	if t.Released > len(t.held.Objects) {
		return stored.Corrupt("transaction")
	}
	// The stored locks are deleted only with the last one, so they include those that earlier log entries have released. Keeping
	// those would block commands that the other replicas execute.
	m.locks.ReleaseObjects(&t.held, t.Released)
	m.publishPhase(t)
	t.mayHaveEntries = !t.finished()
	if t.Staged == 0 {
		return nil
	}
	t.overwrites, t.restored = true, true
	if t.Staged > inject.Shrink(inject.StagedCache, maxCachedEffects, 2) || t.Bytes > maxCachedEffectBytes {
		t.large = true
		return nil
	}
	lower := stored.AppendStagedPrefix(nil, t.ID)
	return stored.ScanRange(r, lower, stored.KeyEnd(lower), func(key, value []byte) error {
		e, err := stored.DecodeEffect(slices.Clone(value))
		if err == nil {
			l.cacheEffect(t, object.ID(key[len(lower):]), e)
		}
		return err
	})
}

// loadHolds grants t the locks in the encoded lock record b.
func (m *Machine) loadHolds(t *transaction, b []byte) error {
	held, err := stored.DecodeLocks(b)
	if err == nil {
		m.locks.Acquire(&t.held, &held, new(locks.LockSet))
	}
	return err
}
