package scans

import (
	"context"
	"log/slog"
	"sync/atomic"
	"time"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/observe/workload"
	"github.com/ssmr/ssmr/planner/execute/grouphints"
	"github.com/ssmr/ssmr/planner/execute/routing"
	"github.com/ssmr/ssmr/planner/execute/stmt"
	"github.com/ssmr/ssmr/planner/execute/traffic"
	"github.com/ssmr/ssmr/planner/execute/txn"
	"github.com/ssmr/ssmr/planner/sysviews/status"
)

// Config holds the limits of a node's reads. All fields are required. execute.Config describes them.
type Config struct {
	Parallelism   int
	ChunkBytes    int
	LookUpRows    int
	HintLoadBytes int64
	Logger        *slog.Logger
	Rand          func() uint64
}

// Dependencies are the services that reads call. execute.Dependencies describes them.
type Dependencies struct {
	Txns       *txn.Manager
	Catalog    txn.Catalog
	Directory  Directory
	Partitions txn.Partitions
	Status     status.Source
	Samples    workload.Source
	Now        func() time.Time
	// Background runs a task that outlives its statement.
	Background func(task func(context.Context))
}

// Directory maps objects to partitions, using the node's cache backed by the oracle.
type Directory interface {
	routing.Directory
	// History returns the retained placement history of an object, oldest first. It is empty if the directory has
	// no entry. The read is linearizable.
	History(ctx context.Context, id object.ID) ([]catalog.PlacementEvent, error)
}

// Service holds the state that all reads of a node share. It is safe for concurrent use.
type Service struct {
	cfg     Config
	deps    Dependencies
	router  *routing.Router
	traffic *traffic.Counter
	hints   groupHints

	referenceReads atomic.Int64 // reads and foreign key checks that used a copy of a reference table

	programs, programsDeclined atomic.Int64 // queries that have run as programs, and those that tried to
}

// NewService returns a service that sends its requests through router.
func NewService(cfg Config, router *routing.Router, deps Dependencies) *Service {
	return &Service{cfg: cfg, deps: deps, router: router, traffic: traffic.New(deps.Now), hints: groupHints{
		Cache: grouphints.New(groupHintBytes), rows: grouphints.New(groupHintBytes),
	}}
}

// Counters returns the service's counters since it was created.
func (svc *Service) Counters() []status.Counter {
	return append(svc.hints.counters(),
		status.Counter{Name: "reference_reads", Value: svc.referenceReads.Load()},
		status.Counter{Name: "programs_run", Value: svc.programs.Load()},
		status.Counter{Name: "programs_declined", Value: svc.programsDeclined.Load()},
	)
}

// Traffic returns the counter of the placement groups that this node's statements access most often. Each access of a statement to
// a table counts as one command.
func (svc *Service) Traffic() *traffic.Counter { return svc.traffic }

// Open starts a statement that only reads. The caller must close it.
func (svc *Service) Open(ctx context.Context, spec stmt.Spec) *Scanner {
	sc := new(Scanner)
	sc.Init(ctx, svc, sc, spec)
	return sc
}
