package status

import (
	"context"
	"slices"

	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/lockmode"
	"github.com/ssmr/ssmr/planner/sysviews/pgcatalog"
)

// tupleModes maps the mode of a row lock that is being waited for to its mode in pg_locks.
var tupleModes = map[string]lockmode.Mode{
	command.ForKeyShare.String():    lockmode.AccessShare,
	command.ForShare.String():       lockmode.RowShare,
	command.ForNoKeyUpdate.String(): lockmode.Exclusive,
	command.ForUpdate.String():      lockmode.AccessExclusive,
}

// tableMode returns the mode of a table lock. It reports false for a lock in a partition.
func (l *Lock) tableMode() (lockmode.Mode, bool) {
	if l.Partition != 0 {
		return 0, false
	}
	return lockmode.Parse(l.Mode)
}

// Contention returns the locks on tables, transactions and awaited rows for pg_locks. The caller must fill in the PIDs field.
func Contention(ctx context.Context, in Source) (pgcatalog.LockState, error) {
	locks, err := in.Locks(ctx)
	if err != nil {
		return pgcatalog.LockState{}, err
	}
	findTableBlockers(locks)
	c := pgcatalog.LockState{WaitsFor: make(map[object.TransactionID][]object.TransactionID), SessionWaitsFor: make(map[int32][]object.TransactionID)}
	holders := make(map[object.TransactionID]bool)
	for _, l := range locks {
		if l.Granted && l.Partition != 0 {
			holders[l.Transaction] = true
		}
	}
	seen := make(map[pgcatalog.TableLock]bool)
	for _, l := range locks {
		if pid := int32(l.Session); pid != 0 {
			c.SessionWaitsFor[pid] = append(c.SessionWaitsFor[pid], l.WaitsFor...)
		} else if len(l.WaitsFor) > 0 {
			c.WaitsFor[l.Transaction] = append(c.WaitsFor[l.Transaction], l.WaitsFor...)
		}
		for _, lock := range l.asInPostgres(holders) {
			if !seen[lock] {
				seen[lock] = true
				c.Locks = append(c.Locks, lock)
			}
		}
	}
	transactions, err := in.Transactions(ctx)
	for _, t := range transactions {
		if len(t.WaitsFor) > 0 {
			c.WaitsFor[t.Transaction] = append(c.WaitsFor[t.Transaction], t.WaitsFor...)
		}
	}
	return c, err
}

// asInPostgres returns the rows of pg_locks that stand for l. A session that waits for a row holds a lock on the tuple, and waits
// for one transaction at a time. That is preferably one of the holders of row locks, and not another waiter.
func (l *Lock) asInPostgres(holders map[object.TransactionID]bool) (list []pgcatalog.TableLock) {
	heldBy := func(id object.TransactionID) pgcatalog.TableLock {
		return pgcatalog.TableLock{Target: id, Transaction: id, Mode: lockmode.Exclusive.ViewName(), Granted: true}
	}
	lock := pgcatalog.TableLock{Table: l.Table.Original(), Row: l.Partition != 0, Transaction: l.Transaction, PID: int32(l.Session), Granted: l.Granted}
	if mode, ok := l.tableMode(); ok {
		lock.Mode = mode.ViewName()
		return append(list, lock)
	}
	if l.Granted {
		if !l.Transaction.IsZero() {
			list = append(list, heldBy(l.Transaction))
		}
		return list
	}
	at := slices.IndexFunc(l.WaitsFor, func(id object.TransactionID) bool { return holders[id] })
	if at = max(at, 0); at < len(l.WaitsFor) && !l.WaitsFor[at].IsZero() {
		awaited := pgcatalog.TableLock{Target: l.WaitsFor[at], Transaction: l.Transaction, PID: lock.PID, Mode: lockmode.Share.ViewName()}
		list = append(list, awaited, heldBy(awaited.Target)) // the holder's own locks may have been cut from the list
		lock.Granted = true
	}
	if mode, ok := tupleModes[l.Mode]; ok {
		lock.Mode = mode.ViewName()
		list = append(list, lock)
	}
	return list
}

// findTableBlockers sets WaitsFor in the table locks that are not granted. The blockers are the conflicting holders or, if
// there are none, the conflicting waiters that holders block.
func findTableBlockers(locks []Lock) {
	byTable := make(map[object.TableID][]*Lock)
	var waiting []*Lock
	for i := range locks {
		l := &locks[i]
		if _, ok := l.tableMode(); ok {
			if byTable[l.Table] = append(byTable[l.Table], l); !l.Granted {
				waiting = append(waiting, l)
			}
		}
	}
	find := func(w *Lock, counts func(*Lock) bool) {
		wanted, _ := w.tableMode()
		for _, l := range byTable[w.Table] {
			if mode, _ := l.tableMode(); l.Transaction != w.Transaction && mode.Conflicts(wanted) && counts(l) {
				w.WaitsFor = append(w.WaitsFor, l.Transaction)
			}
		}
	}
	ahead := make(map[*Lock]bool)
	for _, w := range waiting {
		find(w, func(l *Lock) bool { return l.Granted })
		mode, _ := w.tableMode()
		ahead[w] = len(w.WaitsFor) > 0 && !mode.IsWeak()
	}
	for _, w := range waiting {
		if len(w.WaitsFor) == 0 {
			find(w, func(l *Lock) bool { return ahead[l] && !slices.Contains(l.WaitsFor, w.Transaction) })
		}
	}
}

// withoutUncontended returns the locks without the weak ones on tables for which no transaction holds or wants another mode.
func withoutUncontended(locks []Lock) []Lock {
	claimed := make(map[object.TableID]bool)
	for _, l := range locks {
		if mode, ok := l.tableMode(); ok && !mode.IsWeak() {
			claimed[l.Table] = true
		}
	}
	return slices.DeleteFunc(slices.Clone(locks), func(l Lock) bool {
		_, ok := l.tableMode()
		return ok && !claimed[l.Table]
	})
}
