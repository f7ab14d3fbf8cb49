// Package locking takes, records and releases the locks of a transaction on the client's node.
//
// Rows has the locks on objects and key ranges, which partition leaders keep in memory (package rowlocks). Tables has the locks
// on tables, sequences and schemas, which the nodes grant (package tablelocks). Tables builds on Rows, because a lock that blocks
// writers also locks the table's key range.
//
//	rows := manager.NewRows(state, lockTimeout, false)
//	tables := locking.NewTables(&rows, catalogs, nil)
//	defer tables.UnlockAll()
//	err := tables.Use(ctx, plan)
//	_, err = rows.LockIDs(ctx, nil, table, ids, nil, command.ForUpdate, command.LockWaits)
//	parts, err = rows.AttachGrants(ctx, parts) // at commit
//
// A leader can lose its locks. Each answer therefore has a lock grant, which stays the same for as long as the transaction's
// locks on that leader last. If a grant changes, or a partition rejects it at commit, the transaction fails with 40001. So it
// does if the lease of its table locks or advisory locks has lapsed, which the leaders also verify.
//
// A nil *Tables stands for a statement outside a transaction. The functions that accept it say so. Rows and Tables must be
// used by one goroutine.
package locking

import (
	"context"
	"sync/atomic"
	"time"

	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/coordination/rowlocks"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/planner/execute/routing"
	"github.com/ssmr/ssmr/planner/execute/tablelocks"
	"github.com/ssmr/ssmr/planner/execute/txn/txnstate"
)

// Config holds the limits of a node's locks. All fields are required. execute.Config describes them.
type Config struct {
	RowLocks int
}

// Dependencies are the services that locks need. execute.Dependencies describes them.
type Dependencies struct {
	Catalog        routing.Catalog
	RefreshCatalog func(context.Context) error
	Partitions     Partitions
	Await          func(ctx context.Context, waiter object.TransactionID, holders []object.TransactionID) error
	ClaimTables    func(context.Context, tablelocks.Claim) []object.TransactionID
	Lease          tablelocks.Lease
}

// Partitions sends lock requests to partition leaders.
type Partitions interface {
	// NewTransaction returns a new id under which a session's transaction takes locks, through Lock or through Read
	// and Evaluate with StateView.Lock. The locks are kept in the memory of the partition leaders.
	NewTransaction() object.TransactionID
	// NewRestartableTransaction is like NewTransaction, for the preferred victim of a deadlock.
	NewRestartableTransaction() object.TransactionID
	// SetReclaimer lets a transaction keep its locks if a leader fails. r is not called after Unlock has returned.
	SetReclaimer(owner object.TransactionID, r rowlocks.Reclaimer)
	// Lock locks objects or key ranges for a transaction. It waits for them until ctx ends.
	Lock(ctx context.Context, p object.PartitionID, l *command.LockRequest) (*command.LockResponse, error)
	// UnlockObjects releases some locks of a running transaction. It waits for a limited time. inFlight means
	// that the release may still happen later, and would then remove these locks even if they were taken again.
	UnlockObjects(p object.PartitionID, owner object.TransactionID, ids []object.ID) (inFlight bool)
	// Unlock releases all locks of a transaction. It does not wait.
	Unlock(owner object.TransactionID)
	// AwaitInstallations waits while one of the partitions is applying a large commit to one of the tables, or until ctx ends.
	AwaitInstallations(ctx context.Context, parts []object.PartitionID, tables []object.TableID)
	// RoundTrip returns the network's round trip to the most distant node.
	RoundTrip() time.Duration
}

// Manager holds the table locks of a node. It is safe for concurrent use.
type Manager struct {
	Lost        atomic.Int64 // transactions that failed because they lost their locks
	Reclaimed   atomic.Int64 // times that a transaction gave its locks to a new leader
	Escalations atomic.Int64 // calls of Rows.Escalate that found too many locks

	cfg        Config
	deps       Dependencies
	router     *routing.Router
	tableLocks tablelocks.Locks
	announced  atomic.Uint64 // a catalog version that all reachable nodes have
}

// NewManager returns a manager that locates objects through router.
func NewManager(cfg Config, router *routing.Router, deps Dependencies) *Manager {
	return &Manager{cfg: cfg, deps: deps, router: router}
}

// TableWaits returns the number of requests that have waited for a table lock.
func (mgr *Manager) TableWaits() int64 { return mgr.tableLocks.Waits() }

// newHolder returns an owner of table locks for a statement outside a transaction. The caller must call UnlockAll.
func (mgr *Manager) newHolder() *Tables {
	rows := mgr.NewRows(new(txnstate.State), 0, false)
	return new(NewTables(&rows, &txnstate.Catalogs{Node: mgr.deps.Catalog}, nil))
}
