package state

import (
	"slices"
	"sync/atomic"

	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/partitions/state/locks"
	"github.com/ssmr/ssmr/partitions/state/stored"
)

// TransactionInfo tells of a transaction that holds locks here, waits for some, or is
// committed and not forgotten.
type TransactionInfo struct {
	ID    object.TransactionID
	State command.TransactionState // unknown where it only waits
	// Owner is the session's transaction, whose row locks do not stand in its way.
	Owner        object.TransactionID
	Participants []object.PartitionID
	Objects      int // locked, not counting those in ranges
	Ranges       int // locked
	Staged       int // effects that are not carried out yet
	// Since is the log entry that brought it to its state, or into the queue.
	Since uint64
	// Waiting says that a command of it is in the queue. WaitsFor are the transactions
	// that hold what it waits for, or wait before it, as far as there is room; those that
	// are zero are single commands.
	Waiting  bool
	WaitsFor []object.TransactionID
}

// Counters count since the start.
type Counters struct {
	Prepared  uint64 // Prepares that were a yes, one for each transaction
	Direct    uint64 // those that were executed at once, with one participant
	Committed uint64 // concluded so
	Aborted   uint64 // concluded so, or resolved so
	Conflicts uint64 // Prepares that found something changed
	Locked    uint64 // Prepares that were refused because of a lock
	Queued    uint64 // commands that had to wait
}

type counters struct {
	prepared, direct, committed, aborted, conflicts, locked, queued atomic.Uint64
}

// Counters returns what was counted. It may be called at any time.
func (m *Machine) Counters() Counters {
	c := &m.counters
	return Counters{
		Prepared: c.prepared.Load(), Direct: c.direct.Load(), Committed: c.committed.Load(), Aborted: c.aborted.Load(),
		Conflicts: c.conflicts.Load(), Locked: c.locked.Load(), Queued: c.queued.Load(),
	}
}

// Relied returns the locks that prepared transactions rely on, by their owners: see command.Prepare. They must not be changed.
// It may be called at any time.
func (m *Machine) Relied() map[object.TransactionID][]command.RowLocks {
	l := &m.transactions
	l.mu.Lock()
	defer l.mu.Unlock()
	relied := make(map[object.TransactionID][]command.RowLocks)
	for _, t := range l.byID {
		if len(t.Relied) > 0 {
			relied[t.Owner] = append(relied[t.Owner], t.Relied...)
		}
	}
	return relied
}

// maxWaitsFor bounds what is told of one that waits, maxExplained those of whom
// anything is told: what they wait for is looked up while nothing can be applied.
const (
	maxWaitsFor  = 16
	maxExplained = 256
)

// Transactions lists the transactions in one of the states, or all where none is
// named, ascending by node, incarnation and sequence. One that only waits is unknown.
// Left out are those that are kept although somebody has said to forget them.
// It may be called at any time; it includes what is applied and not yet committed to
// the store.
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
				Objects: len(t.held.Objects), Ranges: len(t.held.Ranges), Staged: t.Staged, Since: t.Since,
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
			t = &TransactionInfo{ID: w.Transaction, Since: w.Ticket.Index}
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

// Locks lists at most limit locks that are held or waited for: first those of objects,
// ascending, then those of ranges. It may be called at any time.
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

// Fences reports whether a descriptor has the partition refuse statements that it has executed until now.
func (m *Machine) Fences(b *command.InstallTable) bool {
	v := m.Published.Load()
	if v == nil || !b.Table.Fenced {
		return false
	}
	t := v.Tables[b.Table.ID]
	return t != nil && t.Desc.Version < b.Table.Version
}
