package ddl

import (
	"context"
	"log/slog"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/resource/throttle"
	"github.com/ssmr/ssmr/internal/sql/lockmode"
	"github.com/ssmr/ssmr/planner/execute/dml"
	"github.com/ssmr/ssmr/planner/execute/routing"
	"github.com/ssmr/ssmr/planner/execute/scans"
	"github.com/ssmr/ssmr/planner/execute/txn"
	"github.com/ssmr/ssmr/planner/plans/plan"
)

// Config configures a Service. All fields are required. execute.Config describes them.
type Config struct {
	Logger *slog.Logger
}

// Dependencies are the services that schema changes call. execute.Dependencies describes them.
type Dependencies struct {
	Txns        *txn.Manager
	Scans       *scans.Service
	DML         *dml.Service
	Catalog     txn.Catalog
	Schema      Schema
	CheckPolicy func(context.Context, catalog.PlacementPolicy) error
	Throttle    *throttle.Throttle
	TableSizes  txn.TableSizes
	// Background runs a task that outlives its statement.
	Background func(task func(context.Context))
}

// Schema executes DDL outside transactions. Each method returns once the oracle has logged the change, all
// partitions have it, and this node's Catalog shows it.
//
// SQLSTATE 40001 means that nothing changed because the table's version is outdated, and the statement is
// replanned. Other SQLSTATEs (42P07, 23502, 23514, ...) are for the client, and also mean that nothing changed. If
// ctx ends or the oracle becomes unreachable, the error is 40003 and the change may still complete.
type Schema interface {
	txn.TransactionalDDL
	// ChangePolicy creates, replaces or drops a placement policy plugin. It fails with 2BP01 if a table uses the
	// policy. ChangePartition replaces the limits of a partition. Neither change has to reach the partitions.
	ChangePolicy(ctx context.Context, change catalog.PlacementPolicyChange) error
	ChangePartition(ctx context.Context, change catalog.PartitionChange) error
	// ChangePlacementGroup atomically replaces the placement of the tables that share placement groups.
	ChangePlacementGroup(ctx context.Context, change catalog.PlacementGroupChange) error
}

// Service executes the schema changes of a node's sessions. It is safe for concurrent use.
type Service struct {
	cfg    Config
	deps   Dependencies
	router *routing.Router
}

// NewService returns a service that sends its requests through router.
func NewService(cfg Config, router *routing.Router, deps Dependencies) *Service {
	return &Service{cfg: cfg, deps: deps, router: router}
}

// Execute executes a schema change as the statement of wr. start is the node's catalog when the statement began.
func (svc *Service) Execute(ctx context.Context, wr *dml.Writer, start *catalog.Snapshot, root plan.Root) error {
	dx := svc.executorOf(wr)
	dx.startCatalog = start
	err := dx.execute(ctx, root)
	if err == nil {
		err = dx.markRewrittenKeys(ctx)
	}
	if err == nil && wr.Tx == nil {
		svc.deps.Txns.Locks.AnnounceSchemaChange(ctx, start)
	}
	return err
}

// SetMovedTo changes the partitions that may have moved rows of t, for the MOVE statement of wr. It neither waits for transactions
// that read or write the table, nor makes them fail. The error is routing.ErrReplan if t is outdated.
func (svc *Service) SetMovedTo(ctx context.Context, wr *dml.Writer, t *catalog.Table, parts []object.PartitionID) error {
	next := *t
	next.Placement.MovedTo = parts
	dx := svc.executorOf(wr)
	dx.startCatalog = svc.deps.Catalog.Catalog()
	_, err := dx.alter(ctx, descriptorChange(t, &next), lockmode.ShareUpdateExclusive)
	return err
}
