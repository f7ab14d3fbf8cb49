package execute

import (
	"context"
	"time"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/observe/workload"
	"github.com/ssmr/ssmr/internal/resource/admission"
	"github.com/ssmr/ssmr/internal/resource/throttle"
	"github.com/ssmr/ssmr/planner/execute/ddl"
	"github.com/ssmr/ssmr/planner/execute/dml"
	"github.com/ssmr/ssmr/planner/execute/move"
	"github.com/ssmr/ssmr/planner/execute/scans"
	"github.com/ssmr/ssmr/planner/execute/tablelocks"
	"github.com/ssmr/ssmr/planner/execute/traffic"
	"github.com/ssmr/ssmr/planner/execute/txn"
	"github.com/ssmr/ssmr/planner/plans/plan"
	"github.com/ssmr/ssmr/planner/plans/statistics"
	"github.com/ssmr/ssmr/planner/sysviews/status"
)

// Dependencies are the services that the executor calls. All must be safe for concurrent use, and every method that
// takes a context must return soon after the context ends.
//
// Unless a method says otherwise, an error that wraps a *pgerror.Error is sent to the client with that SQLSTATE.
// Any other error is only logged, and the client gets XX000 (40001 for errors from Directory).
type Dependencies struct {
	Catalog   txn.Catalog
	Directory scans.Directory
	Schema    ddl.Schema
	Mover     move.Mover
	Sequences txn.Sequences
	// BeginTentative returns the sequences for the routines of one delegated statement. It may be nil.
	BeginTentative func() txn.TentativeSequences
	// BeginCatalogTxn starts the catalog transaction that buffers a transaction's DDL. If it is nil, DDL is not
	// allowed in transactions.
	BeginCatalogTxn func(object.TransactionID, object.RoleID) txn.CatalogTxn
	// Await reports that waiter is waiting for the holders of table locks. It returns 40P01 if that
	// completes a deadlock. If it is nil, these deadlocks are not detected.
	Await func(ctx context.Context, waiter object.TransactionID, holders []object.TransactionID) error
	// ClaimTables calls locking.Manager.ClaimTables on all reachable nodes. If it is nil, this is the only node.
	ClaimTables func(context.Context, tablelocks.Claim) []object.TransactionID
	// KeyChangeAge returns the least keyhistory.Recent.Age of the other nodes, or 0 if one does not answer. If it is nil, this is the
	// only node.
	KeyChangeAge func(context.Context, object.OID) time.Duration
	// LockLease is nil if this is the only node.
	LockLease  tablelocks.Lease
	Partitions txn.Partitions
	Policies   PlacementPolicies
	// Delegations lets statements run on the node that has their rows. If it is nil, they all run on this node.
	Delegations Delegations
	// MoveToNode executes MOVE GROUP ... TO NODE; see move.Dependencies. If it is nil, the statement is rejected.
	MoveToNode func(ctx context.Context, group object.ID, node object.NodeID) error
	// GroupSizes measures the placement groups that have a size limit. It may be nil.
	GroupSizes traffic.Measurer
	// TryPolicy compares a changed placement policy with the running one, for EXPLAIN. It may be nil.
	TryPolicy func(context.Context, catalog.PlacementPolicy, *scans.RowSampler) (*plan.PolicyTrial, error)
	// AtomicCreator assigns locations and creates objects in one round trip. If it is nil, that takes two.
	AtomicCreator dml.AtomicCreator
	// Sampler receives the accesses of the transactions that it selects, and Trace those of all transactions. Both
	// may be nil.
	Sampler *workload.Sampler
	Trace   workload.Tracer
	// Samples provides the samples of all nodes, and ResetSamples discards them. Both may be nil.
	Samples      workload.Source
	ResetSamples func(context.Context) error
	// StatisticsPeers exchanges table statistics with the other nodes. If it is nil, this is the only node.
	StatisticsPeers statistics.Peers
	// Status provides the tables of schema ssmr. Nil fields in its results become NULL.
	Status status.Source
	// Leader waits for the leader of a partition, and returns it. If it is nil, ssmr.leader returns NULL.
	Leader func(context.Context, object.PartitionID) (object.NodeID, error)
	// Admission queues new statements during overload. It may be nil.
	Admission *admission.Gate
	// Throttle tells backfills and index builds whether to pause.
	Throttle *throttle.Throttle
	// Clock provides the time for now() and for timeouts. If it is nil, the system clock is used.
	Clock Clock
}

// PlacementPolicies calls the placement policies of tables.
type PlacementPolicies interface {
	move.Policies
	// Check starts the plugin of a new or changed policy alongside the running one, and verifies that it accepts
	// the tables that use the policy. The error is meant for the client.
	Check(ctx context.Context, policy catalog.PlacementPolicy) error
}

// Clock provides the current time.
type Clock interface {
	Now() time.Time
}
