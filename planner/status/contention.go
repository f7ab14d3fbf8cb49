package status

import (
	"context"

	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/planner/pgcatalog"
)

// Modes of the table-level locks that nodes hold.
const (
	AccessShare     = "ACCESS SHARE"
	AccessExclusive = "ACCESS EXCLUSIVE"
)

// lockNames maps ssmr's lock modes to the mode names in pg_locks. Each mode has up to three names: the table field
// names a lock on a whole table, the intention field names the table lock that a granted row lock implies, and the
// row field names a row lock that is being waited for. Locks that are held only during a commit are omitted.
var lockNames = map[string]struct{ table, intention, row string }{
	AccessShare:                     {table: "AccessShareLock"},
	AccessExclusive:                 {table: "AccessExclusiveLock"},
	command.ForKeyShare.String():    {"RowShareLock", "RowShareLock", "AccessShareLock"},
	command.ForShare.String():       {"ShareLock", "RowShareLock", "RowShareLock"},
	command.ForNoKeyUpdate.String(): {"ExclusiveLock", "RowExclusiveLock", "ExclusiveLock"},
	command.ForUpdate.String():      {"ExclusiveLock", "RowExclusiveLock", "AccessExclusiveLock"},
}

// Contention returns the table and row locks for pg_locks. The caller must fill in the PIDs field.
func Contention(ctx context.Context, in Source) (pgcatalog.LockState, error) {
	c := pgcatalog.LockState{WaitsFor: make(map[object.TransactionID][]object.TransactionID), SessionWaitsFor: make(map[int32][]object.TransactionID)}
	locks, err := in.Locks(ctx)
	if err != nil {
		return c, err
	}
	users := make(map[object.TableID][]object.TransactionID)
	for _, l := range locks {
		if l.Mode == AccessShare {
			users[l.Table] = append(users[l.Table], l.Transaction)
		}
	}
	granted := make(map[pgcatalog.TableLock]bool) // true if granted in all partitions; keys have Granted unset
	for _, l := range locks {
		if l.Mode == AccessExclusive { // granted only if no other transaction uses the table
			l.Granted = true
			for _, user := range users[l.Table] {
				if user != l.Transaction {
					l.Granted, c.WaitsFor[l.Transaction] = false, append(c.WaitsFor[l.Transaction], user)
				}
			}
		}
		if pid := int32(l.Session); pid != 0 {
			c.SessionWaitsFor[pid] = append(c.SessionWaitsFor[pid], l.WaitsFor...)
		}
		if lock, ok := tableLock(l); ok {
			so, seen := granted[lock]
			if granted[lock] = l.Granted && (so || !seen); !seen {
				c.Locks = append(c.Locks, lock)
			}
		}
	}
	for i, lock := range c.Locks {
		c.Locks[i].Granted = granted[lock]
	}
	transactions, err := in.Transactions(ctx)
	for _, t := range transactions {
		if len(t.WaitsFor) > 0 {
			c.WaitsFor[t.Transaction] = append(c.WaitsFor[t.Transaction], t.WaitsFor...)
		}
	}
	return c, err
}

// tableLock converts a lock to its pg_locks form, leaving Granted unset. It reports false if pg_locks omits the
// lock.
func tableLock(l Lock) (pgcatalog.TableLock, bool) {
	names, ok := lockNames[l.Mode]
	lock := pgcatalog.TableLock{Table: l.Table.Original(), Transaction: l.Transaction, PID: int32(l.Session)}
	switch {
	case l.Partition == 0 || l.Span == command.TableSpan(l.Table):
		lock.Mode = names.table
	case l.Granted:
		lock.Mode = names.intention
	default:
		lock.Mode, lock.Row = names.row, true
	}
	return lock, ok
}
