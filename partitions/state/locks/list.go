package locks

import (
	"fmt"
	"slices"

	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
)

// Info describes a lock that is held or waited for.
type Info struct {
	// Span is the locked range, or [ID, ID+"\x00") for an object. Start and End are empty for a lock on the whole
	// partition.
	Span        command.Span
	Object      object.ID // empty for a range lock
	Mode        command.LockMode
	Transaction object.TransactionID // zero for a waiting command outside any transaction
	Waiting     bool
	Since       uint64 // log index at which the command was queued; 0 for a held lock
}

// List returns up to limit locks that are held or waited for: object locks in ascending order, then range locks. It
// may be called at any time.
func (l *Table) List(limit int) []Info {
	l.mu.Lock()
	defer l.mu.Unlock()
	var list []Info
	add := func(i Info) bool {
		if len(list) < limit {
			list = append(list, i)
		}
		return len(list) < limit
	}
	l.objects.ascend("", func(id object.ID, lock *objectLock) bool {
		span := command.ObjectSpan(id)
		for _, h := range lock.holds {
			add(Info{Span: span, Object: id, Mode: h.mode, Transaction: h.by.Transaction})
		}
		for _, w := range lock.waiting {
			add(w.w.info(Info{Span: span, Object: id, Mode: w.mode}))
		}
		return len(list) < limit
	})
	for h := range l.allRanges {
		if !add(Info{Span: h.Span, Mode: h.Mode, Transaction: h.by.Transaction}) {
			break
		}
	}
	for _, w := range l.rangeWaiters {
		if w.lockSet.all {
			add(w.info(Info{Mode: command.LockExclusive}))
		}
		for _, s := range w.lockSet.Ranges {
			add(w.info(Info{Span: s.Span, Mode: s.Mode}))
		}
		if len(list) >= limit {
			break
		}
	}
	return list
}

func (w *Waiter) info(i Info) Info {
	i.Waiting, i.Transaction, i.Since = true, w.Transaction, w.Position.Index
	return i
}

// WaitsFor appends to list the transactions that block w, until list has limit elements. It may be called at any
// time.
func (l *Table) WaitsFor(w *Waiter, list []object.TransactionID, limit int) []object.TransactionID {
	l.mu.Lock()
	defer l.mu.Unlock()
	r := l.observerOf(w)
	l.visitBlockers(&w.lockSet, &r, func(o Blocker) bool {
		if !slices.Contains(list, o.By) {
			list = append(list, o.By)
		}
		return len(list) < limit
	})
	return list
}

// observerOf is like requesterOf for callers outside a log entry, which cannot use HasStaged.
func (l *Table) observerOf(w *Waiter) requester {
	r := l.requesterOf(w)
	r.assumesStaged = true
	return r
}

// Check verifies that every queued command is blocked. This must hold after all commands returned by Next have been
// executed.
func (l *Table) Check() error {
	for _, w := range l.waiters {
		if r := l.observerOf(w); !l.blocked(w, &r) {
			return fmt.Errorf("%T %v is queued but not blocked", w.Body, w.ID)
		}
	}
	return nil
}

// DebugCounts formats the table's counters, so that tests can compare it with a table rebuilt from the store.
func (l *Table) DebugCounts() string {
	return fmt.Sprintf("%d locks held on %d objects, %d intents on %d objects, %d waiters (%d oracle commands, %d may skip the queue, %d with ranges), %d bytes queued",
		l.held, l.objects.len(), l.Intents.Count(), l.Intents.objects.len(), len(l.waiters), l.moves, l.queueSkippers, len(l.rangeWaiters), l.bytes)
}
