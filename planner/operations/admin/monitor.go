package admin

import (
	"context"
	"time"

	"github.com/ssmr/ssmr/internal/coordination/advisory"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/planner/execute"
	"github.com/ssmr/ssmr/planner/operations/publication"
	"github.com/ssmr/ssmr/planner/session/sessionenv"
	"github.com/ssmr/ssmr/planner/session/txnblock"
	"github.com/ssmr/ssmr/planner/sysviews/counters"
	"github.com/ssmr/ssmr/planner/sysviews/pgcatalog"
	"github.com/ssmr/ssmr/planner/sysviews/status"
	"github.com/ssmr/ssmr/planner/sysviews/usage"
)

// ClusterSessions provides access to the sessions of all nodes.
type ClusterSessions interface {
	// Activity returns the current activity of every session. Nodes that do not respond are omitted.
	Activity(ctx context.Context) ([]pgcatalog.Activity, error)
	// Signal cancels the current statement of a session, or terminates the session if end is true. It reports
	// whether the session exists.
	Signal(ctx context.Context, pid uint32, end bool) (exists bool, err error)
	// CancelStatement cancels the statement that Activity has reported, unless its session has begun another one.
	CancelStatement(ctx context.Context, of *pgcatalog.Activity) error
	// RunInBackground calls work with a new process ID, and with a context that ends if that process is signaled.
	RunInBackground(ctx context.Context, work func(ctx context.Context, pid uint32) error) error
}

// Sources holds the node's sources of information about the cluster.
type Sources struct {
	Executor    *execute.Executor
	Clock       execute.Clock
	Usage       *usage.StatementStats
	Locks       *advisory.Manager     // nil if advisory locks are not available
	Peers       ClusterSessions       // nil if sessions cannot be signaled
	Replication *publication.Services // nil if logical replication is not available

	AllActivity  func(context.Context) ([]pgcatalog.Activity, error)                // lists the sessions of all nodes
	CallCounters func(context.Context, counters.Request) ([]counters.Report, error) // sends a request to all nodes
}

// Monitor gives a session access to the rest of the cluster for monitoring. It lists sessions, locks and table
// sizes, and signals other sessions.
type Monitor struct {
	Sources
	Conn     *sessionenv.Connection
	Frame    *sessionenv.Frame
	Tx       *txnblock.Block
	Catalog  *sessionenv.Catalog
	Identity *sessionenv.Identity

	contention cachedLockState
	sizes      statementTableSizes
	counters   statementCounters
}

// ListActivity returns the contents of pg_stat_activity.
func (m *Monitor) ListActivity() ([]pgcatalog.Activity, error) {
	return m.AllActivity(m.Frame.Ctx)
}

// ListLocks returns the advisory locks for pg_locks.
func (m *Monitor) ListLocks() ([]advisory.LockInfo, error) {
	if m.Locks == nil {
		return nil, nil
	}
	return m.Locks.List(m.Frame.Ctx)
}

// cachedLockState caches the cluster's table and row locks for the duration of one statement.
type cachedLockState struct {
	statementTime int64 // start time of the statement
	pgcatalog.LockState
}

// ListContention returns the table and row locks for pg_locks. It queries the cluster only once per statement.
func (m *Monitor) ListContention() (pgcatalog.LockState, error) {
	if m.contention.PIDs != nil && m.contention.statementTime == m.Frame.StatementTime() {
		return m.contention.LockState, nil
	}
	c, err := m.Executor.Contention(m.Frame.Ctx)
	if err != nil {
		return c, err
	}
	sessions, err := m.ListActivity()
	if err != nil {
		return c, err
	}
	c.FindSessions(sessions)
	m.contention = cachedLockState{m.Frame.StatementTime(), c}
	return c, nil
}

// availableLocksTimeout keeps pg_stat_activity usable while the oracle or a partition has no leader.
const availableLocksTimeout = time.Second

// ListAvailableLocks implements pgcatalog.Session.AvailableLocks.
func (m *Monitor) ListAvailableLocks() (entries []advisory.LockInfo, _ []pgcatalog.TableLock) {
	ctx, cancel := context.WithTimeout(m.Frame.Ctx, availableLocksTimeout+4*m.Executor.RoundTrip())
	defer cancel()
	c, _ := m.Executor.Contention(ctx)
	if m.Locks != nil {
		entries, _ = m.Locks.List(ctx)
	}
	return entries, c.Locks
}

// ForgetLocks discards the result that ListContention has cached.
func (m *Monitor) ForgetLocks() { m.contention = cachedLockState{} }

// statementTableSizes caches the table sizes that the partitions reported, for the duration of one statement.
type statementTableSizes struct {
	statementTime int64 // start time of the statement
	size          map[object.TableID]status.Size
}

// TableSize returns the number of objects in a table and their size in bytes. It queries the partitions only once
// per statement.
func (m *Monitor) TableSize(table object.TableID) (objects, bytes int64, err error) {
	if m.sizes.size == nil || m.sizes.statementTime != m.Frame.StatementTime() {
		size, err := m.Executor.TableSizes(m.Frame.Ctx)
		if err != nil {
			return 0, 0, err
		}
		m.sizes = statementTableSizes{m.Frame.StatementTime(), size}
	}
	size := m.sizes.size[table]
	return size.Objects, size.Bytes, nil
}
