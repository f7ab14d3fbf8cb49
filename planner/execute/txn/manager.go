package txn

import (
	"context"
	"sync/atomic"
	"time"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/planner/execute/routing"
	"github.com/ssmr/ssmr/planner/execute/tablelocks"
	"github.com/ssmr/ssmr/planner/execute/txn/snapshots"
	"github.com/ssmr/ssmr/planner/status"
)

// Config holds the limits of a node's transactions. All fields are required. execute.Config describes them.
type Config struct {
	MaxRounds        int
	Parallelism      int
	TransactionBytes int64
	RowLocks         int
	ReferenceRows    int
	ReferenceBytes   int64
	SnapshotAge      time.Duration
}

// Manager begins the transactions of a node, and holds the state that they share. It is safe for concurrent use.
type Manager struct {
	Snapshots *snapshots.Manager

	cfg        Config
	deps       Dependencies
	router     *routing.Router
	tableLocks tablelocks.Locks
	announced  atomic.Uint64 // a catalog version that all reachable nodes have

	locksLost        atomic.Int64 // transactions that failed because they lost their locks
	locksReclaimed   atomic.Int64 // times that a transaction gave its locks to a new leader
	spills           atomic.Int64 // evictions from read/write sets
	bulkCommits      atomic.Int64 // transactions that have committed spilled writes
	lockEscalations  atomic.Int64 // calls of RowLocks.Escalate that found too many locks
	triggerCalls     atomic.Int64 // calls of trigger functions
	referenceCommits atomic.Int64 // transactions that have written the copies of reference tables
}

// NewManager returns a manager that sends its requests through router.
func NewManager(cfg Config, router *routing.Router, deps Dependencies) *Manager {
	return &Manager{cfg: cfg, deps: deps, router: router, Snapshots: snapshots.NewManager(cfg.SnapshotAge, router, deps.Catalog, deps.Partitions)}
}

// Counters returns the manager's counters since it was created.
func (mgr *Manager) Counters() []status.Counter {
	return []status.Counter{
		{Name: "transactions_locks_lost", Value: mgr.locksLost.Load()},
		{Name: "transactions_locks_reclaimed", Value: mgr.locksReclaimed.Load()},
		{Name: "transaction_spills", Value: mgr.spills.Load()},
		{Name: "bulk_commits", Value: mgr.bulkCommits.Load()},
		{Name: "lock_escalations", Value: mgr.lockEscalations.Load()},
		{Name: "table_lock_waits", Value: mgr.tableLocks.Waits()},
		{Name: "trigger_calls", Value: mgr.triggerCalls.Load()},
		{Name: "reference_commits", Value: mgr.referenceCommits.Load()},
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
