package move

import (
	"cmp"
	"context"
	"log/slog"
	"slices"
	"time"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/resource/memory"
	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/planner/execute/operator"
	"github.com/ssmr/ssmr/planner/execute/routing"
	"github.com/ssmr/ssmr/planner/plans/plan"
	"github.com/ssmr/ssmr/planner/sysviews/status"
)

// Config holds the limits of a Service. All fields are required.
type Config struct {
	// RelocateQueue limits the number of updated objects that are waiting for relocation.
	RelocateQueue int
	Logger        *slog.Logger
	Now           func() time.Time
}

// Dependencies are the components that a Service calls. All but MoveToNode are required, and all must be safe for concurrent use.
type Dependencies struct {
	Router    *routing.Router
	Catalog   Catalog
	Directory routing.Directory
	Mover     Mover
	Policies  Policies
	// MoveToNode gives a placement group a partition that a node leads, and waits until its rows are there.
	MoveToNode func(ctx context.Context, group object.ID, node object.NodeID) error
	// ChangeEntries atomically replaces catalog entries. It fails with 40001 if one of them has changed.
	ChangeEntries func(context.Context, catalog.EntryChange) error
	// Background returns the statement under which one batch of updated objects is relocated.
	Background func(context.Context) *Statement
}

// Catalog is the node's copy of the oracle's catalog.
type Catalog interface {
	Catalog() *catalog.Snapshot
	// Refresh waits until Catalog is at least as new as the oracle's catalog was when Refresh was called.
	Refresh(ctx context.Context) error
}

// Mover moves objects between partitions.
type Mover interface {
	// Move moves up to MaxBatch objects. It waits until all possible moves are done, and returns one result per
	// object in request order. If ctx ends earlier, the error is 40003 and moves that the oracle has logged
	// continue. A MoveUnknown result means that the object's move failed and may be retried.
	Move(ctx context.Context, request catalog.MoveRequest) ([]catalog.MoveResult, error)
}

// MaxBatch is the maximum number of ids in one MoveRequest.
const MaxBatch = 512

// Policies calls the placement policies of tables.
type Policies interface {
	// Place chooses a partition for each object of a table that is not static. It is called once per statement. The
	// result is already checked: each partition exists and may receive the object (catalog.PlacementRules,
	// catalog.PartitionLimits). If the policy gives no valid answer, the table's fallback policy is used. Place
	// applies its own timeout. It fails with 55000 if no partition may receive the objects.
	Place(ctx context.Context, request routing.PlacementRequest) (routing.PlacementResult, error)
	// RelocateColumns returns the indexes of the columns whose update requires asking the table's policy again. It
	// is usually nil. Every update calls it, so it must not block.
	RelocateColumns(t *catalog.Table) []int
	// Relocate asks the policy where updated objects belong. The request has Current and Bytes set, and Rows holds
	// the updated rows. If the policy fails, the objects stay in place.
	Relocate(ctx context.Context, request routing.PlacementRequest) (routing.PlacementResult, error)
	// Allowed checks that a partition may receive objects of a table with about the given total size. If not, it
	// returns a 55000 error with the reason.
	Allowed(t *catalog.Table, p object.PartitionID, bytes int64) error
}

// Statement is the context in which one MOVE runs.
type Statement struct {
	Source      Source
	Env         *expr.Env // evaluates the keys and the destination
	Stats       *routing.Stats
	Memory      *memory.Account // nil means no limit
	User        string          // recorded in the placement history
	Hint        string          // passed to placement policies
	Rate        int64           // objects per second; 0 means no limit
	LockTimeout time.Duration   // 0 means no limit
	// SetMovedTo changes catalog.Placement.MovedTo. It is called only for tables with catalog.AutoPolicy.
	SetMovedTo func(ctx context.Context, t *catalog.Table, parts []object.PartitionID) error
}

// Source reads the rows that a MOVE selects.
type Source interface {
	// ReadForMove returns the rows of m's pushed-down expression. Each row has an extra last column with its current
	// partition. Key ranges need not be searched in the partition except, which may be 0. Rows that are read by key are
	// charged to the reservation held.
	ReadForMove(m *plan.Move, objects plan.ResolvedKeys, except object.PartitionID, held *memory.Reservation) (operator.Rows, error)
	// ReleaseSnapshot makes later reads see the latest state, instead of the snapshot of the statement's subqueries.
	ReleaseSnapshot()
}

// Result describes what a MOVE did.
type Result struct {
	Moved    int64  // objects that changed partition; for LIMIT GROUP, the selected placement groups
	Pinned   int64  // objects that stayed because they are pinned
	Fallback string // why the fallback policy was used; empty if it was not
}

// Service executes a node's MOVE statements and relocates its updated objects. It is safe for concurrent use.
type Service struct {
	cfg       Config
	deps      Dependencies
	relocator *relocator
}

// New returns a Service, which the caller must close.
func New(cfg Config, deps Dependencies) *Service {
	svc := &Service{cfg: cfg, deps: deps}
	svc.relocator = newRelocator(svc)
	return svc
}

// Close stops relocation and waits for it. Queued objects stay in place. Close is idempotent.
func (svc *Service) Close() { svc.relocator.close() }

// Move executes MOVE. Completed moves are not undone by a later failure, and the error's detail counts them.
func (svc *Service) Move(ctx context.Context, st *Statement, m *plan.Move) (Result, error) {
	s, err := svc.newSearch(st, m)
	if err != nil {
		return Result{}, err
	}
	defer s.memory.Release()
	if m.Node != "" {
		return s.moveToNode(ctx)
	}
	if m.Limits != nil {
		return s.limit(ctx, *m.Limits)
	}
	sum := &summary{}
	mv := newBatchMover(s, sum)
	mv.waitsForLocks = true
	err = mv.run(ctx, sum)
	for _, other := range m.Others {
		if s.m = other; err == nil {
			err = mv.run(ctx, sum)
		}
	}
	if err == nil {
		s.unlistPartitions(ctx)
	}
	return Result{Moved: sum.moved, Pinned: sum.pinned, Fallback: s.notice}, sum.finalError(err)
}

// DryRun counts the objects that MOVE ... TO POLICY would move, ordered by source and destination.
func (svc *Service) DryRun(ctx context.Context, st *Statement, m *plan.Move) (planned []plan.PlannedMove, err error) {
	s, err := svc.newSearch(st, m)
	if err != nil {
		return nil, err
	}
	defer s.memory.Release()
	moves := newDryRun(s)
	objects, _, err := s.resolve(ctx)
	if err != nil {
		return nil, err
	}
	if err := s.search(ctx, objects); err != nil {
		return nil, err
	}
	for _, one := range moves {
		planned = append(planned, *one)
	}
	slices.SortFunc(planned, func(a, b plan.PlannedMove) int { return cmp.Or(cmp.Compare(a.From, b.From), cmp.Compare(a.To, b.To)) })
	return planned, nil
}

// CheckDestination checks the destination of MOVE ... TO PARTITION. It returns err if the destination is invalid. If
// the destination is valid but may not receive the table's objects, it returns the reason in barred.
func (svc *Service) CheckDestination(st *Statement, m *plan.Move) (barred *pgerror.Error, err error) {
	s, err := svc.newSearch(st, m)
	if err != nil {
		return nil, err
	}
	return pgerror.As(s.allowed(s.to, nil)), nil
}

// Relocate queues updated objects, so that their placement policy is asked about them again. It does not block.
func (svc *Service) Relocate(ids []object.ID) { svc.relocator.add(ids) }

// TriggersRelocation reports whether an update sets a column that requires asking the table's placement policy
// again.
func (svc *Service) TriggersRelocation(t *catalog.Table, set []command.Assignment) bool {
	if t.Placement.Static {
		return false
	}
	columns := svc.deps.Policies.RelocateColumns(t)
	return len(columns) > 0 && slices.ContainsFunc(set, func(a command.Assignment) bool { return slices.Contains(columns, a.Column) })
}

// Counters returns the relocation counters since the Service was created.
//
//   - replace_asked: updated objects that a placement policy was asked about again.
//   - replace_moved: objects that were moved as a result.
//   - replace_deferred: times that such a move was deferred by the move budget (catalog.MoveBudget).
//   - replace_dropped: objects that stayed in place because the queue was full, the destination rejected them, or
//     their move failed too often.
func (svc *Service) Counters() []status.Counter {
	r := svc.relocator
	return []status.Counter{
		{Name: "replace_asked", Value: r.asked.Load()}, {Name: "replace_moved", Value: r.moved.Load()},
		{Name: "replace_deferred", Value: r.deferred.Load()}, {Name: "replace_dropped", Value: r.dropped.Load()},
	}
}
