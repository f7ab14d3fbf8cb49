package dml

import (
	"context"
	"sync/atomic"

	"github.com/ssmr/ssmr/planner/execute/move"
	"github.com/ssmr/ssmr/planner/execute/routing"
	"github.com/ssmr/ssmr/planner/execute/scans"
	"github.com/ssmr/ssmr/planner/execute/stmt"
	"github.com/ssmr/ssmr/planner/execute/txn"
	"github.com/ssmr/ssmr/planner/sysviews/status"
)

// Config holds the limits of a node's writes. All fields are required. execute.Config describes them.
type Config struct {
	Parallelism      int
	TransactionBytes int64
	ReferenceRows    int
}

// Dependencies are the services that writes call. execute.Dependencies describes them.
type Dependencies struct {
	Txns          *txn.Manager
	Scans         *scans.Service
	Moves         *move.Service
	Catalog       routing.Catalog
	Directory     routing.Directory
	Partitions    txn.Partitions
	Policies      move.Policies
	AtomicCreator AtomicCreator
	TableSizes    txn.TableSizes
}

// Service holds the state that all writes of a node share. It is safe for concurrent use.
type Service struct {
	cfg    Config
	deps   Dependencies
	router *routing.Router

	regroupedRows atomic.Int64 // rows of following tables that statements have moved to another placement group
	localKeys     localKeyCounters
	claimsWritten atomic.Int64
	claimsRemoved atomic.Int64
}

// NewService returns a service that sends its requests through router.
func NewService(cfg Config, router *routing.Router, deps Dependencies) *Service {
	return &Service{cfg: cfg, deps: deps, router: router}
}

// Counters returns the service's counters since it was created.
func (svc *Service) Counters() []status.Counter {
	return append(svc.localKeys.list(),
		status.Counter{Name: "rows_regrouped", Value: svc.regroupedRows.Load()},
		status.Counter{Name: "claims_written", Value: svc.claimsWritten.Load()},
		status.Counter{Name: "claims_removed", Value: svc.claimsRemoved.Load()},
	)
}

// Open starts a statement. The caller must close it.
func (svc *Service) Open(ctx context.Context, spec stmt.Spec) *Writer {
	wr := new(Writer)
	wr.Init(ctx, svc, spec)
	return wr
}
