package status

import (
	"context"

	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/planner/pgcatalog"
)

// The modes of locks that nodes keep on tables as a whole.
const (
	AccessShare     = "ACCESS SHARE"
	AccessExclusive = "ACCESS EXCLUSIVE"
)

// lockNames say what PostgreSQL calls a mode: where all of a table is locked, what who has locked a row has on its
// table, and where a row is waited for. Locks that last for a commit are not here.
var lockNames = map[string]struct{ table, intention, row string }{
	AccessShare:                     {table: "AccessShareLock"},
	AccessExclusive:                 {table: "AccessExclusiveLock"},
	command.ForKeyShare.String():    {"RowShareLock", "RowShareLock", "AccessShareLock"},
	command.ForShare.String():       {"ShareLock", "RowShareLock", "RowShareLock"},
	command.ForNoKeyUpdate.String(): {"ExclusiveLock", "RowExclusiveLock", "ExclusiveLock"},
	command.ForUpdate.String():      {"ExclusiveLock", "RowExclusiveLock", "AccessExclusiveLock"},
}

// Contention finds out what pg_locks tells of tables and rows. It leaves PIDs to the caller.
func Contention(ctx context.Context, in Source) (pgcatalog.Contention, error) {
	c := pgcatalog.Contention{WaitsFor: make(map[object.TransactionID][]object.TransactionID)}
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
	granted := make(map[pgcatalog.TableLock]bool) // in all partitions; by locks without Granted
	for _, l := range locks {
		if l.Mode == AccessExclusive { // a claim is granted when nobody else uses the table
			l.Granted = true
			for _, user := range users[l.Table] {
				if user != l.Transaction {
					l.Granted, c.WaitsFor[l.Transaction] = false, append(c.WaitsFor[l.Transaction], user)
				}
			}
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

// tableLock is a lock as pg_locks has it, but for Granted; false if it is not there.
func tableLock(l Lock) (pgcatalog.TableLock, bool) {
	names, ok := lockNames[l.Mode]
	lock := pgcatalog.TableLock{Table: l.Table, Transaction: l.Transaction}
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
