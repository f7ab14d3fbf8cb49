package state

import (
	"slices"
	"sync/atomic"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/hlc"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/partitions/state/locks"
	"github.com/ssmr/ssmr/partitions/state/stored"
)

// TransactionInfo describes a transaction that holds locks here, waits for locks, or is committed but not yet
// forgotten.
type TransactionInfo struct {
	ID    object.TransactionID
	State command.TransactionState // TransactionUnknown if it is only waiting
	// Owner is the session's transaction on whose behalf the described transaction runs. Row locks that Owner holds
	// do not block the described transaction.
	Owner        object.TransactionID
	Participants []object.PartitionID
	Objects      int // locked objects, excluding those in locked ranges
	Ranges       int // locked ranges
	Staged       int // staged effects that are not applied yet
	// Since is the index of the log entry at which the transaction reached its state or was queued.
	Since     uint64
	Timestamp hlc.Timestamp // see command.ResolveResult
	// Waiting is true if one of the transaction's commands is in the lock queue. WaitsFor then lists, up to a
	// limit, the transactions that hold the locks or are ahead in the queue. A zero id stands for a command outside
	// any transaction.
	Waiting  bool
	WaitsFor []object.TransactionID
}

// Counters holds event counts since the machine was created.
type Counters struct {
	Prepared  uint64 // transactions that voted yes and were prepared
	Direct    uint64 // transactions committed in one phase
	Committed uint64 // prepared transactions that were committed
	Aborted   uint64 // transactions aborted by finalization or by recovery
	Conflicts uint64 // Prepares that failed read validation
	Locked    uint64 // Prepares that were rejected because of a lock
	Queued    uint64 // commands that had to wait for a lock
}

type atomicCounters struct {
	prepared, direct, committed, aborted, conflicts, locked, queued atomic.Uint64
}

// Counters returns the current counts. It may be called at any time.
func (m *Machine) Counters() Counters {
	c := &m.counters
	return Counters{
		Prepared: c.prepared.Load(), Direct: c.direct.Load(), Committed: c.committed.Load(), Aborted: c.aborted.Load(),
		Conflicts: c.conflicts.Load(), Locked: c.locked.Load(), Queued: c.queued.Load(),
	}
}

// LockDependencies returns the row locks that prepared transactions depend on, keyed by the lock owner; see
// command.Prepare. The caller must not modify them. It may be called at any time.
func (m *Machine) LockDependencies() map[object.TransactionID][]command.RowLocks {
	l := &m.transactions
	l.mu.Lock()
	defer l.mu.Unlock()
	dependencies := make(map[object.TransactionID][]command.RowLocks)
	for _, t := range l.byID {
		if len(t.LockDependencies) > 0 {
			dependencies[t.Owner] = append(dependencies[t.Owner], t.LockDependencies...)
		}
	}
	return dependencies
}

// maxWaitsFor limits the blockers reported for one waiter, and maxExplained limits the waiters whose blockers are
// reported. The limits are needed because looking up blockers stalls the apply goroutine.
const (
	maxWaitsFor  = 16
	maxExplained = 256
)

// Transactions lists the transactions that are in one of the given states, or all of them if no state is given,
// sorted by node, incarnation and sequence. A transaction that is only waiting has the state TransactionUnknown.
// Records that are marked as forgotten but still retained are omitted. Transactions may be called at any time, and
// includes changes that are applied but not yet committed to the store.
func (m *Machine) Transactions(states ...command.TransactionState) []TransactionInfo {
	wanted := func(s command.TransactionState) bool { return len(states) == 0 || slices.Contains(states, s) }
	l := &m.transactions
	l.mu.Lock()
	defer l.mu.Unlock()
	found := make(map[object.TransactionID]*TransactionInfo)
	for id, t := range l.byID {
		if wanted(t.State) && !t.Forgotten {
			found[id] = &TransactionInfo{
				ID: id, State: t.State, Owner: t.Owner, Participants: t.Participants,
				Objects: len(t.held.Objects), Ranges: len(t.held.Ranges), Staged: t.Staged, Since: t.Since, Timestamp: t.Timestamp,
			}
		}
	}
	explained := 0
	for _, w := range m.locks.Waiters() {
		if w.Transaction.IsZero() {
			continue
		}
		t := found[w.Transaction]
		if t == nil {
			if l.byID[w.Transaction] != nil || !wanted(command.TransactionUnknown) {
				continue
			}
			t = &TransactionInfo{ID: w.Transaction, Since: w.Position.Index}
			if b, ok := w.Body.(*command.Prepare); ok {
				t.Owner, t.Participants = b.Owner, b.Participants
			}
			found[t.ID] = t
		}
		t.Waiting = true
		if explained++; explained <= maxExplained {
			t.WaitsFor = m.locks.WaitsFor(w, t.WaitsFor, maxWaitsFor)
		}
	}
	list := make([]TransactionInfo, 0, len(found))
	for _, t := range found {
		slices.SortFunc(t.WaitsFor, stored.CompareTransactions)
		list = append(list, *t)
	}
	slices.SortFunc(list, func(a, b TransactionInfo) int { return stored.CompareTransactions(a.ID, b.ID) })
	return list
}

// HasWaiters reports whether a command is waiting for a lock. It may be called at any time.
func (m *Machine) HasWaiters() bool {
	m.transactions.mu.Lock()
	defer m.transactions.mu.Unlock()
	return len(m.locks.Waiters()) > 0
}

// Locks lists up to limit locks that are held or waited for: object locks in ascending order, then range locks. It
// may be called at any time.
func (m *Machine) Locks(limit int) []locks.Info {
	l := &m.transactions
	l.mu.Lock()
	defer l.mu.Unlock()
	list := m.locks.List(limit)
	for i := range list {
		if t := l.byID[list[i].Transaction]; t != nil && !list[i].Waiting {
			list[i].Since = t.Since
		}
	}
	return list
}

// Fences reports whether b installs a newer descriptor with Fenced set, which means that a schema change is in
// progress, for a table that the partition already has. The partition then starts to reject all statements on that
// table. A schema change that keeps the table readable does not count.
func (m *Machine) Fences(b *command.InstallTable) bool {
	v := m.PublishedSchema.Load()
	if v == nil || !b.Table.Fenced {
		return false
	}
	t := v.Tables.Get(b.Table.ID)
	return t != nil && t.Desc.Version < b.Table.Version && b.Table.Keeps() == catalog.NoAccess
}

// HasDescriptor reports whether the partition has applied t or a newer version of it.
func (m *Machine) HasDescriptor(t *catalog.Table) bool {
	v := m.PublishedSchema.Load()
	if v == nil {
		return false
	}
	known := v.Tables.Get(t.ID)
	return known != nil && known.Desc.Version >= t.Version
}
