package state

import (
	"slices"
	"strings"
	"sync"

	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/storage"
	"github.com/ssmr/ssmr/partitions/state/locks"
	"github.com/ssmr/ssmr/partitions/state/stored"
)

// transactions are those that hold locks here, or are committed and not forgotten. They are derived from what is
// stored. The goroutine that applies owns them: it changes them under mu, for those who list them, and reads them
// without.
type transactions struct {
	mu          sync.Mutex
	byID        map[object.TransactionID]*transaction
	forgotten   []*transaction
	effectBytes int // of the effects that are kept in memory
	keptBytes   int // bounds them
}

// transaction is one that holds locks here, or is committed and not forgotten.
type transaction struct {
	stored.Transaction
	held locks.Holder
	// effects are all that is staged, ascending; of a large transaction they are in the
	// store only.
	effects []stagedEffect
	large   bool
	// replaces says that some of them may be of objects that are there.
	replaces bool
	// next is where those in the store begin that are not carried out yet: what comes before is deleted,
	// and would have to be passed over each time. nil: not known.
	next []byte
	// greatest is the greatest id that it has staged, unless it was loaded from the store: what is behind that is not looked for.
	greatest object.ID
	loaded   bool
	// weight is the greatest weightOf what it has staged since the replica was opened.
	weight int
	// ingestions write its loads, by their spans.
	ingestions map[command.Span]*storage.Ingestion
}

type stagedEffect struct {
	id object.ID
	stored.Effect
}

// What a transaction stages is kept in memory beside the store up to keptEffects and
// keptEffectBytes, and for all together up to Limits.StagedBytes. Nothing depends on it
// but time.
const (
	keptEffects     = 128
	keptEffectBytes = command.MaxRowBytes
)

// inlineLocks bounds the locks that are stored with the transaction itself.
const inlineLocks = 1 << 10

// open reports whether it is not committed.
func (t *transaction) open() bool { return t.State != command.TransactionCommitted }

func byEffectID(e stagedEffect, id object.ID) int { return strings.Compare(string(e.id), string(id)) }

// effect looks up what the transaction has staged for an object. The row must not be
// changed.
func (t *transaction) effect(r storage.Reader, id object.ID) (e stored.Effect, found bool, err error) {
	if t == nil || t.Staged == 0 || id > t.greatest && !t.loaded {
		return e, false, nil
	}
	if !t.large {
		i, found := slices.BinarySearchFunc(t.effects, id, byEffectID)
		if found {
			e = t.effects[i].Effect
		}
		return e, found, nil
	}
	b, found, err := r.Get(nil, append(stored.AppendStagedPrefix(nil, t.ID), id...))
	if err != nil || !found {
		return e, false, err
	}
	e, err = stored.DecodeEffect(b)
	return e, err == nil, err
}

// stage writes what the commit of a transaction will do to an object. again says that it
// replaces what the transaction has staged before.
func (x *entry) stage(t *transaction, id object.ID, e stored.Effect, again bool) {
	x.key = append(stored.AppendStagedPrefix(x.key[:0], t.ID), id...)
	x.value = stored.AppendEffectHead(x.value[:0], &e)
	x.batch.SetParts(x.key, x.value, e.Record.Row)
	l := &x.m.transactions
	l.mu.Lock()
	defer l.mu.Unlock()
	if !again {
		t.Staged++
	}
	t.Bytes += len(e.Record.Row)
	t.greatest, t.weight = max(t.greatest, id), max(t.weight, weightOf(x.m.live.Tables[id.Table()], id))
	l.keep(t, id, e)
}

// keep keeps an effect in memory, if there is room.
func (l *transactions) keep(t *transaction, id object.ID, e stored.Effect) {
	if t.large {
		return
	}
	i, found := slices.BinarySearchFunc(t.effects, id, byEffectID)
	if !found && len(t.effects) >= keptEffects || t.Bytes > keptEffectBytes || l.effectBytes+len(e.Record.Row) > l.keptBytes {
		l.letGo(t)
		t.large = true
		return
	}
	if len(e.Record.Row) < storage.LargeValue { // a large one has memory of its own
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

// letGo forgets what is kept in memory of a transaction's effects.
func (l *transactions) letGo(t *transaction) {
	for i := range t.effects {
		l.effectBytes -= len(t.effects[i].Record.Row)
	}
	t.effects = nil
}

// store writes the record of a transaction.
func (x *entry) store(t *transaction) {
	x.key = stored.AppendTransactionKey(x.key[:0], stored.PrefixTransactions, t.ID)
	x.value = stored.AppendTransaction(x.value[:0], &t.Transaction)
	x.batch.Set(x.key, x.value)
	x.m.underwayChanged = true
}

// become brings a transaction to a state, in which it relies on no locks yet.
func (x *entry) become(t *transaction, s command.TransactionState) {
	x.m.transactions.mu.Lock()
	defer x.m.transactions.mu.Unlock()
	t.State, t.Since, t.Relied = s, x.index, nil
}

// open returns the transaction of an id, made if there is none.
func (x *entry) openTransaction(id object.TransactionID, s command.TransactionState) *transaction {
	l := &x.m.transactions
	if t := l.byID[id]; t != nil {
		return t
	}
	t := newTransaction(stored.Transaction{ID: id, State: s, Since: x.index})
	x.m.Begun()
	l.mu.Lock()
	l.byID[id] = t
	l.mu.Unlock()
	return t
}

func newTransaction(record stored.Transaction) *transaction {
	return &transaction{Transaction: record, held: locks.Holder{Transaction: record.ID}}
}

// acquire gives a transaction what is in a footprint, and notes it in the store. The
// caller stores the transaction.
func (x *entry) acquire(t *transaction, f *locks.Footprint) {
	x.fresh.Reset()
	first := t.held.Count() == 0 && t.Chunks == 0
	l := &x.m.transactions
	l.mu.Lock()
	x.m.locks.Acquire(&t.held, f, &x.fresh)
	l.mu.Unlock()
	if len(x.fresh.Objects)+len(x.fresh.Ranges) == 0 {
		return
	}
	x.value = stored.AppendLocks(x.value[:0], x.fresh.Objects, x.fresh.Ranges)
	if first && len(x.value) <= inlineLocks {
		t.Locks = slices.Clone(x.value)
		return
	}
	x.key = stored.AppendNumber(stored.AppendTransactionKey(x.key[:0], stored.PrefixLocks, t.ID), t.Chunks)
	x.batch.Set(x.key, x.value)
	t.Chunks++
}

// release gives up all that a transaction holds, also in the store; the caller stores or
// drops the transaction.
func (x *entry) release(t *transaction) {
	l := &x.m.transactions
	l.mu.Lock()
	defer l.mu.Unlock()
	x.m.locks.Release(&t.held)
	x.released(t)
}

// releaseSome gives up what a transaction holds that is carried out, or aborted: as many objects as there is room
// for. It reports whether something is left; the caller stores the transaction.
func (x *entry) releaseSome(t *transaction, room *int) (left bool) {
	l := &x.m.transactions
	l.mu.Lock()
	defer l.mu.Unlock()
	had := len(t.held.Objects)
	if n := x.m.locks.ReleaseFirst(&t.held, room); n > 0 {
		t.Released += had - n
		return true
	}
	x.released(t)
	return false
}

// released removes from the store what a transaction held.
func (x *entry) released(t *transaction) {
	t.Locks, t.Released = nil, 0
	x.dropChunks(t)
}

// dropChunks removes the locks that are not stored with the transaction itself.
func (x *entry) dropChunks(t *transaction) {
	if t.Chunks > 0 {
		lower := stored.AppendTransactionKey(nil, stored.PrefixLocks, t.ID)
		x.batch.DeleteRange(lower, stored.KeyEnd(lower))
		t.Chunks = 0
	}
}

// dropStaged removes what a transaction has staged.
func (x *entry) dropStaged(t *transaction) {
	x.dropLoads(t)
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
	l.letGo(t)
	t.Staged, t.Bytes, t.large = 0, 0, false
}

// dropTransaction forgets a transaction altogether.
func (x *entry) dropTransaction(t *transaction) {
	x.dropStaged(t)
	x.release(t)
	x.key = stored.AppendTransactionKey(x.key[:0], stored.PrefixTransactions, t.ID)
	x.batch.Delete(x.key)
	x.m.underwayChanged = true
	l := &x.m.transactions
	l.mu.Lock()
	defer l.mu.Unlock()
	delete(l.byID, t.ID)
}

// loadLocks fills what is derived of transactions that are stored.
func (m *Machine) loadLocks(r storage.Reader) error {
	l := &m.transactions
	l.mu.Lock()
	defer l.mu.Unlock()
	l.byID, l.effectBytes, l.forgotten = make(map[object.TransactionID]*transaction), 0, nil
	m.locks.Reset()
	m.aborted = newAborted()
	if err := stored.ReadTransactions(r, func(record *stored.Transaction) error { return m.loadTransaction(r, record) }); err != nil {
		return err
	}
	m.locks.Intents.Committed()
	slices.SortFunc(l.forgotten, byForgotten)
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
	if t.Chunks > 0 {
		lower := stored.AppendTransactionKey(nil, stored.PrefixLocks, t.ID)
		err := stored.ScanRange(r, lower, stored.KeyEnd(lower), func(_, value []byte) error { return m.loadHolds(t, value) })
		if err != nil {
			return err
		}
	}
	if t.Released > len(t.held.Objects) {
		return stored.Corrupt("transaction")
	}
	m.locks.ReleaseObjects(&t.held, t.Released)
	if t.Staged == 0 {
		return nil
	}
	t.replaces, t.loaded = true, true
	if t.Staged > keptEffects || t.Bytes > keptEffectBytes {
		t.large = true
		return nil
	}
	lower := stored.AppendStagedPrefix(nil, t.ID)
	return stored.ScanRange(r, lower, stored.KeyEnd(lower), func(key, value []byte) error {
		e, err := stored.DecodeEffect(slices.Clone(value))
		if err == nil {
			l.keep(t, object.ID(key[len(lower):]), e)
		}
		return err
	})
}

// loadHolds gives a transaction what a record of locks says.
func (m *Machine) loadHolds(t *transaction, b []byte) error {
	held, err := stored.DecodeLocks(b)
	if err == nil {
		m.locks.Acquire(&t.held, &held, new(locks.Footprint))
	}
	return err
}
