package txn

import (
	"context"
	"sync/atomic"
	"time"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/planner/execute/changelist"
	"github.com/ssmr/ssmr/planner/execute/routing"
	"github.com/ssmr/ssmr/planner/execute/txn/deferred"
	"github.com/ssmr/ssmr/planner/execute/txn/keyhistory"
	"github.com/ssmr/ssmr/planner/execute/txn/locking"
	"github.com/ssmr/ssmr/planner/execute/txn/snapshots"
	"github.com/ssmr/ssmr/planner/sysviews/status"
)

// Config holds the limits of a node's transactions. All fields are required. execute.Config describes them.
type Config struct {
	Parallelism      int
	TransactionBytes int64
	RowLocks         int
	ReferenceRows    int
	ReferenceBytes   int64
	SnapshotAge      time.Duration
}

// Manager begins the transactions of a node, and holds the state that they share. It is safe for concurrent use.
type Manager struct {
	Locks      *locking.Manager
	Snapshots  *snapshots.Manager
	KeyChanges *keyhistory.Recent

	cfg      Config
	deps     Dependencies
	router   *routing.Router
	deferred deferred.Node

	latestPublications atomic.Pointer[changelist.Publications]

	open             atomic.Int64 // see Open
	leaked           atomic.Int64 // see Leaked
	spills           atomic.Int64 // evictions from read/write sets
	bulkCommits      atomic.Int64 // transactions that have committed spilled writes
	referenceCommits atomic.Int64 // transactions that have written the copies of reference tables
	changeListBytes  atomic.Int64 // size of the change lists that transactions have tried to commit
}

// NewManager returns a manager that sends its requests through router.
func NewManager(cfg Config, router *routing.Router, deps Dependencies) *Manager {
	mgr := &Manager{cfg: cfg, deps: deps, router: router, KeyChanges: keyhistory.NewRecent()}
	mgr.Locks = locking.NewManager(locking.Config{RowLocks: cfg.RowLocks}, router, locking.Dependencies{
		Catalog: deps.Catalog, RefreshCatalog: mgr.RefreshCatalog, Partitions: deps.Partitions, Await: deps.Await, ClaimTables: deps.ClaimTables, Lease: deps.LockLease,
	})
	mgr.Snapshots = snapshots.NewManager(cfg.SnapshotAge, router, deps.Catalog, deps.Partitions)
	mgr.deferred = deferred.Node{NewBackoff: router.NewBackoff, RefreshCatalog: mgr.RefreshCatalog}
	return mgr
}

// Counters returns the manager's counters since it was created.
func (mgr *Manager) Counters() []status.Counter {
	return []status.Counter{
		{Name: "transactions_locks_lost", Value: mgr.Locks.Lost.Load()},
		{Name: "transactions_locks_reclaimed", Value: mgr.Locks.Reclaimed.Load()},
		{Name: "transaction_spills", Value: mgr.spills.Load()},
		{Name: "bulk_commits", Value: mgr.bulkCommits.Load()},
		{Name: "lock_escalations", Value: mgr.Locks.Escalations.Load()},
		{Name: "table_lock_waits", Value: mgr.Locks.TableWaits()},
		{Name: "trigger_calls", Value: mgr.deferred.TriggerCalls.Load()},
		{Name: "reference_commits", Value: mgr.referenceCommits.Load()},
		{Name: "change_list_bytes", Value: mgr.changeListBytes.Load()},
	}
}

// Catalog returns the catalog that a statement sees in tx, or outside a transaction if tx is nil.
func (mgr *Manager) Catalog(tx *Transaction) *catalog.Snapshot {
	if tx == nil {
		return mgr.deps.Catalog.Catalog()
	}
	return tx.Catalog()
}

// RefreshCatalog calls Catalog.Refresh, and converts its error for the client.
func (mgr *Manager) RefreshCatalog(ctx context.Context) error {
	if err := mgr.deps.Catalog.Refresh(ctx); err != nil {
		return mgr.router.OracleError(ctx, err)
	}
	return nil
}

// RoundTrip returns the network's round trip to the most distant node. Timeouts that cover calls include a multiple of it.
func (mgr *Manager) RoundTrip() time.Duration { return mgr.deps.Partitions.RoundTrip() }
