package pgcatalog

import (
	"cmp"
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/coordination/advisory"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/datum"
)

// TableLock is a lock that a transaction holds or waits for, on a table, on one of its rows or on a transaction.
type TableLock struct {
	Table object.TableID
	// Row is true for a lock on a row of the table.
	Row         bool
	Mode        string // PostgreSQL's name for the lock mode
	Transaction object.TransactionID
	PID         int32 // the session, or 0 if only LockState.PIDs can tell
	Granted     bool
	// Target is set instead of Table for a lock on a transaction. As in PostgreSQL, a transaction with row locks holds this
	// lock on itself, and a session that waits for one of the rows requests it.
	Target object.TransactionID
}

func (l TableLock) lockType() string {
	switch {
	case !l.Target.IsZero():
		return "transactionid"
	case l.Row:
		return "tuple"
	}
	return "relation"
}

// LockState lists the table and row locks of transactions, and the transactions that each one waits for.
type LockState struct {
	Locks    []TableLock
	WaitsFor map[object.TransactionID][]object.TransactionID
	// SessionWaitsFor is like WaitsFor, by process ID. It includes statements that run without a transaction.
	SessionWaitsFor map[int32][]object.TransactionID
	// PIDs maps transactions to the process IDs of their sessions.
	PIDs map[object.TransactionID]int32
}

// FindSessions fills in c.PIDs.
func (c *LockState) FindSessions(sessions []Activity) {
	c.PIDs = make(map[object.TransactionID]int32)
	for _, a := range sessions {
		if !a.Transaction.IsZero() {
			c.PIDs[a.Transaction] = a.PID
		}
	}
	for _, l := range c.Locks {
		if l.PID != 0 && !l.Transaction.IsZero() {
			c.PIDs[l.Transaction] = l.PID
		}
	}
}

// Blockers returns the sessions whose table or row locks block the session pid, in ascending order.
func (c *LockState) Blockers(pid int32) (pids []int32) {
	others := slices.Clone(c.SessionWaitsFor[pid])
	for waiter, holders := range c.WaitsFor {
		if of, known := c.PIDs[waiter]; known && of == pid {
			others = append(others, holders...)
		}
	}
	for _, other := range others {
		if of, known := c.PIDs[other]; known && of != pid {
			pids = append(pids, of)
		}
	}
	slices.Sort(pids)
	return slices.Compact(pids)
}

// locks returns the advisory, table and row locks of all nodes. If the session's AdvisoryLocks or LockState callback
// is nil, the corresponding result is empty.
func (s *Source) locks() (entries []advisory.LockInfo, c LockState, err error) {
	if s.AdvisoryLocks != nil {
		entries, err = s.AdvisoryLocks()
	}
	if s.LockState != nil && err == nil {
		c, err = s.LockState()
	}
	return entries, c, err
}

// activeState is the Activity.State of a session that is running a statement.
const activeState = "active"

// awaitedLocks returns the locktype for which each blocked session waits, by process ID.
func (s *Source) awaitedLocks(sessions []Activity) map[int32]string {
	active := 0
	for i := range sessions {
		if sessions[i].State == activeState {
			active++
		}
	}
	if active < 2 || s.AvailableLocks == nil { // the caller is one of them
		return nil
	}
	awaited := make(map[int32]string)
	entries, locks := s.AvailableLocks()
	for _, l := range entries {
		if !l.Granted {
			awaited[int32(l.Session.PID)] = "advisory"
		}
	}
	for _, l := range locks {
		if !l.Granted {
			awaited[l.PID] = l.lockType()
		}
	}
	return awaited
}

// pgLocks computes pg_locks. It does not show which rows are locked; ssmr.locks does.
func pgLocks(r *rowEmitter) {
	entries, c, err := r.locks()
	if r.err = err; err != nil {
		return
	}
	for _, l := range entries {
		if !r.advisoryLock(l) {
			return
		}
	}
	for _, l := range c.Locks {
		if !l.Target.IsZero() {
			r.set("transactionid", integer(command.XID(command.ChosenRevision(l.Target))))
			if !r.emitLock(l, cmp.Or(l.PID, c.PIDs[l.Transaction])) {
				return
			}
			continue
		}
		relation := object.OID(l.Table)
		if t := r.Tables.Get(l.Table); t != nil {
			relation = t.OID
		} else if r.Definitions.Get(relation) == nil { // a sequence is locked under its OID
			continue
		}
		if !r.tableLock(relation, l, cmp.Or(l.PID, c.PIDs[l.Transaction])) {
			return
		}
	}
}

func (r *rowEmitter) advisoryLock(l advisory.LockInfo) bool {
	r.set("locktype", text("advisory"))
	r.set("database", integer(catalog.DatabaseOrInitial(l.Lock.Key.Database)))
	r.set("classid", integer(l.Lock.Key.Class))
	r.set("objid", integer(l.Lock.Key.Object))
	r.set("objsubid", integer(1))
	if l.Lock.Key.Pair {
		r.set("objsubid", integer(2))
	}
	r.set("virtualtransaction", text(l.Session.ID.String()))
	r.set("pid", integer(l.Session.PID))
	r.set("mode", text("ExclusiveLock"))
	if l.Lock.Mode == advisory.Shared {
		r.set("mode", text("ShareLock"))
	}
	r.set("granted", datum.NewBool(l.Granted))
	r.set("fastpath", no)
	return r.emit()
}

// tableLock emits the row for a lock, unless the relation belongs to another database.
func (r *rowEmitter) tableLock(relation object.OID, l TableLock, pid int32) bool {
	if r.class(uint32(relation)) == nil {
		return true
	}
	r.set("database", integer(r.DatabaseOID()))
	r.set("relation", integer(relation))
	return r.emitLock(l, pid)
}

// emitLock completes and emits a row whose columns already identify the locked object.
func (r *rowEmitter) emitLock(l TableLock, pid int32) bool {
	r.set("locktype", text(l.lockType()))
	if !l.Transaction.IsZero() {
		r.set("virtualtransaction", text(l.Transaction.String()))
	}
	if pid != 0 {
		r.set("pid", integer(pid))
	}
	r.set("mode", text(l.Mode))
	r.set("granted", datum.NewBool(l.Granted))
	r.set("fastpath", no)
	return r.emit()
}

// blockingPIDs implements pg_blocking_pids.
func blockingPIDs(s *Source, a []datum.Datum) (datum.Datum, error) {
	pids, err := s.blockers(int32(a[0].Int()))
	var list []datum.Datum
	for _, pid := range pids {
		list = append(list, integer(pid))
	}
	return datum.NewArray(datum.Int4, list), err
}

// isBlockedBy implements pg_isolation_test_session_is_blocked, which reports whether one of the listed sessions blocks a
// given session.
func isBlockedBy(s *Source, a []datum.Datum) (datum.Datum, error) {
	pids, err := s.blockers(int32(a[0].Int()))
	return datum.NewBool(slices.ContainsFunc(a[1].Array().Elems, func(pid datum.Datum) bool {
		return !pid.IsNull() && slices.Contains(pids, int32(pid.Int()))
	})), err
}

// blockers returns the sessions that block the session pid, in ascending order.
func (s *Source) blockers(pid int32) ([]int32, error) {
	entries, c, err := s.locks()
	pids := append(advisoryBlockers(entries, pid), c.Blockers(pid)...)
	slices.Sort(pids)
	return slices.Compact(pids), err
}

// advisoryBlockers returns the sessions that hold an advisory lock that the session pid is waiting for.
func advisoryBlockers(entries []advisory.LockInfo, pid int32) (pids []int32) {
	for _, wanted := range entries {
		if wanted.Granted || int32(wanted.Session.PID) != pid {
			continue
		}
		for _, held := range entries {
			shared := held.Lock.Mode == advisory.Shared && wanted.Lock.Mode == advisory.Shared
			if held.Granted && held.Lock.Key == wanted.Lock.Key && held.Session.ID != wanted.Session.ID && !shared {
				pids = append(pids, int32(held.Session.PID))
			}
		}
	}
	return pids
}
