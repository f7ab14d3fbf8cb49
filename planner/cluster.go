package planner

import (
	"context"
	"slices"
	"time"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/coordination/advisory"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/planner/ast"
	"github.com/ssmr/ssmr/planner/pgcatalog"
	"github.com/ssmr/ssmr/planner/plan"
	"github.com/ssmr/ssmr/planner/status"
)

// ClusterSessions provides access to the sessions of all nodes.
type ClusterSessions interface {
	// Activity returns the current activity of every session. Nodes that do not respond are omitted.
	Activity(ctx context.Context) ([]pgcatalog.Activity, error)
	// Signal cancels the current statement of a session, or terminates the session if end is true. It reports
	// whether the session exists.
	Signal(ctx context.Context, pid uint32, end bool) (exists bool, err error)
}

// Activity returns the current activity of this node's sessions, with passwords redacted from the queries.
func (b *Backend) Activity() []pgcatalog.Activity { return b.activities.List() }

// allActivity returns the activity of the sessions on all nodes.
func (b *Backend) allActivity(ctx context.Context) ([]pgcatalog.Activity, error) {
	if b.deps.Peers == nil {
		return b.Activity(), nil
	}
	return b.deps.Peers.Activity(ctx)
}

// clusterAccess gives a session access to the rest of the cluster for monitoring. It lists sessions, locks and table
// sizes, and signals other sessions.
type clusterAccess struct {
	backend  *Backend
	conn     *connection
	frame    *statementFrame
	tx       *transaction
	catalog  *catalogView
	identity *identity

	contention cachedLockState
	sizes      statementTableSizes
	counters   statementCounters
}

// listActivity returns the contents of pg_stat_activity.
func (cl *clusterAccess) listActivity() ([]pgcatalog.Activity, error) {
	return cl.backend.allActivity(cl.frame.ctx)
}

// listLocks returns the advisory locks for pg_locks.
func (cl *clusterAccess) listLocks() ([]advisory.LockInfo, error) {
	if cl.backend.deps.Locks == nil {
		return nil, nil
	}
	return cl.backend.deps.Locks.List(cl.frame.ctx)
}

// cachedLockState caches the cluster's table and row locks for the duration of one statement.
type cachedLockState struct {
	statementTime int64 // start time of the statement
	pgcatalog.LockState
}

// listContention returns the table and row locks for pg_locks. It queries the cluster only once per statement.
func (cl *clusterAccess) listContention() (pgcatalog.LockState, error) {
	if cl.contention.PIDs != nil && cl.contention.statementTime == cl.frame.statementTime() {
		return cl.contention.LockState, nil
	}
	c, err := cl.backend.deps.Executor.Contention(cl.frame.ctx)
	if err != nil {
		return c, err
	}
	sessions, err := cl.listActivity()
	if err != nil {
		return c, err
	}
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
	cl.contention = cachedLockState{cl.frame.statementTime(), c}
	return c, nil
}

// availableLocksTimeout keeps pg_stat_activity usable while the oracle or a partition has no leader.
const availableLocksTimeout = time.Second

// listAvailableLocks implements pgcatalog.Session.AvailableLocks.
func (cl *clusterAccess) listAvailableLocks() (entries []advisory.LockInfo, _ []pgcatalog.TableLock) {
	ctx, cancel := context.WithTimeout(cl.frame.ctx, availableLocksTimeout+4*cl.backend.deps.Executor.RoundTrip())
	defer cancel()
	c, _ := cl.backend.deps.Executor.Contention(ctx)
	if cl.backend.deps.Locks != nil {
		entries, _ = cl.backend.deps.Locks.List(ctx)
	}
	return entries, c.Locks
}

// forgetLocks discards the result that listContention has cached.
func (cl *clusterAccess) forgetLocks() { cl.contention = cachedLockState{} }

// statementTableSizes caches the table sizes that the partitions reported, for the duration of one statement.
type statementTableSizes struct {
	statementTime int64 // start time of the statement
	size          map[object.TableID]status.Size
}

// tableSize returns the number of objects in a table and their size in bytes. It queries the partitions only once
// per statement.
func (cl *clusterAccess) tableSize(table object.TableID) (objects, bytes int64, err error) {
	if cl.sizes.size == nil || cl.sizes.statementTime != cl.frame.statementTime() {
		size, err := cl.backend.deps.Executor.TableSizes(cl.frame.ctx)
		if err != nil {
			return 0, 0, err
		}
		cl.sizes = statementTableSizes{cl.frame.statementTime(), size}
	}
	size := cl.sizes.size[table]
	return size.Objects, size.Bytes, nil
}

// signal implements pg_cancel_backend and, if end is true, pg_terminate_backend.
func (cl *clusterAccess) signal(pid int32, end bool, wait time.Duration) (bool, error) {
	if cl.backend.deps.Peers == nil {
		return false, pgerror.NotSupported("signals to sessions here")
	}
	if err := cl.tx.replay.guardSideEffect(); err != nil {
		return false, err
	}
	if cl.frame.effects != nil && cl.frame.effects.signalled[sentSignal{pid, end}] {
		return cl.awaitEnd(pid, wait)
	}
	list, err := cl.listActivity()
	if err != nil {
		return false, err
	}
	for i := range list {
		if list[i].PID != pid {
			continue
		}
		if err := cl.checkSignalPrivilege(&list[i], end); err != nil {
			return false, err
		}
		exists, err := cl.backend.deps.Peers.Signal(cl.frame.ctx, uint32(pid), end)
		if exists && err == nil {
			cl.frame.effects.signal(sentSignal{pid, end})
			return cl.awaitEnd(pid, wait)
		}
		if exists || err != nil {
			return exists, err
		}
	}
	cl.conn.sendNotice("WARNING", *pgerror.New(pgerror.Warning, "PID %d is not a PostgreSQL backend process", pid))
	return false, nil
}

// awaitEnd waits up to wait for a session to exit. If wait is not positive, it reports success immediately.
func (cl *clusterAccess) awaitEnd(pid int32, wait time.Duration) (gone bool, err error) {
	if wait <= 0 {
		return true, nil
	}
	const look = 20 * time.Millisecond
	for left := wait; left > 0; left -= look {
		list, err := cl.listActivity()
		if err != nil || !slices.ContainsFunc(list, func(a pgcatalog.Activity) bool { return a.PID == pid }) {
			return err == nil, err
		}
		if err := cl.frame.sleep(look.Seconds()); err != nil {
			return false, err
		}
	}
	cl.conn.sendNotice("WARNING", *pgerror.New(pgerror.Warning, "backend with PID %d did not terminate within %d milliseconds", pid, wait.Milliseconds()))
	return false, nil
}

// checkSignalPrivilege fails if the current role may not signal the target session. Only superusers may signal a
// superuser's session. Other sessions require membership in their role or in pg_signal_backend.
func (cl *clusterAccess) checkSignalPrivilege(to *pgcatalog.Activity, end bool) error {
	actor, role := cl.identity.actor(), cl.catalog.current().Role(to.User)
	if actor.Superuser {
		return nil
	}
	does, what := "cancel", "query"
	done := "whose query is being canceled"
	if end {
		does, what, done = "terminate", "process", "whose process is being terminated"
	}
	switch {
	case role == nil || role.Superuser:
		return pgerror.New(pgerror.InsufficientPrivilege, "must be a superuser to %s superuser %s", does, what)
	case !actor.HasPrivilegesOf(role.ID) && !actor.HasPrivilegesOf(catalog.SignalBackend):
		return pgerror.New(pgerror.InsufficientPrivilege, "must be a member of the role %s or member of pg_signal_backend", done)
	}
	return nil
}

// checkDatabaseUnused fails if the statement drops or renames a database that other sessions are connected to. With
// FORCE, it terminates those sessions instead.
func (cl *clusterAccess) checkDatabaseUnused(p *plan.Plan, tree ast.Statement) error {
	name, force := "", false
	switch t := tree.(type) {
	case *ast.DropDatabase:
		name, force = t.Name.Name, t.Force
	case *ast.AlterDatabase:
		if t.Rename != nil {
			name = t.Name.Name
		}
	}
	if name == "" {
		return nil
	}
	of, denied := cl.catalog.current().DatabaseNamed(name), func(n catalog.RequiredPrivilege) bool { return cl.identity.actor().CheckPrivilege(&n) != nil }
	if of == nil || cl.tx.modes.readOnly || slices.ContainsFunc(p.RequiredPrivileges, denied) { // do not terminate sessions for a statement that will be rejected
		return nil
	}
	if _, drops := tree.(*ast.DropDatabase); drops {
		if err := checkNoActiveSlot(cl.frame.ctx, cl.backend.deps.Replication, of); err != nil {
			return err
		}
	}
	others, err := cl.sessionsIn(of.OID)
	if force {
		for i := 0; i < len(others) && err == nil; i++ {
			_, err = cl.signal(others[i].PID, true, 0)
		}
		return err
	}
	const look = 20 * time.Millisecond
	for left := sessionExitTimeout; left > 0 && len(others) > 0 && err == nil; left -= look {
		if err = cl.frame.sleep(look.Seconds()); err == nil {
			others, err = cl.sessionsIn(of.OID)
		}
	}
	if err == nil && len(others) > 0 {
		return pgerror.New(pgerror.ObjectInUse, "database \"%s\" is being accessed by other users", name).
			WithDetail("There are %d other sessions using the database.", len(others))
	}
	return err
}

// sessionExitTimeout is how long DROP DATABASE and ALTER DATABASE ... RENAME wait for other sessions to exit. Their
// clients may have just disconnected.
const sessionExitTimeout = 2 * time.Second

// sessionsIn returns the sessions on all nodes that are connected to a database.
func (cl *clusterAccess) sessionsIn(database object.OID) ([]pgcatalog.Activity, error) {
	list, err := cl.listActivity()
	return slices.DeleteFunc(list, func(a pgcatalog.Activity) bool { return a.DatabaseOID != database }), err
}
