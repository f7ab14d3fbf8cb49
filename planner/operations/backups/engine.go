package backups

import (
	"context"
	"errors"
	"log/slog"
	"syscall"
	"time"

	"github.com/ssmr/ssmr/internal/backup"
	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/changelog"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/internal/testhooks/crashpoint"
	"github.com/ssmr/ssmr/planner/execute"
	"github.com/ssmr/ssmr/planner/execute/routing"
	"github.com/ssmr/ssmr/planner/execute/stmt"
	"github.com/ssmr/ssmr/planner/execute/txn"
	"github.com/ssmr/ssmr/planner/sysviews/pgcatalog"
)

// Config configures an Engine. All fields are required.
type Config struct {
	Cluster string // the cluster's ID, which is recorded in each backup
	// Epoch differs after each recovery of the cluster, so that the changes of two histories never share an archive.
	Epoch string
	// InitialDatabase is the name of the initial database in the summaries of schema changes.
	InitialDatabase string
	Now             func() time.Time
	Logger          *slog.Logger
	// CrashPoints is nil except in tests.
	CrashPoints crashpoint.Hook
}

// Dependencies are the services that an Engine calls. All are required.
type Dependencies struct {
	Executor *execute.Executor
	Oracle   Oracle
	Policies Policies
	Changes  *changelog.Log
	// CheckTable fails if a partition would reject a descriptor. The oracle would try forever to install it.
	CheckTable func(*catalog.Table) error
	// BeginStaging starts the catalog transaction of a restore.
	BeginStaging func() RestoreTxn
	// ClusterBackedUp is called after each successful backup of the whole cluster.
	ClusterBackedUp func(context.Context)
}

// Oracle is the node's view of the oracle.
type Oracle interface {
	Catalog() *catalog.Snapshot
	// Refresh waits until Catalog is at least as new as the oracle's catalog. It also waits for any transaction that is
	// committing a change to the catalog.
	Refresh(ctx context.Context) error
	SequencePosition(ctx context.Context, sequence object.OID) (catalog.SequencePosition, error)
	// SequenceHistory returns the input of changelog.PositionsAt for an interval that the change log retains.
	SequenceHistory(ctx context.Context, q changelog.SequenceRequest) ([]changelog.SequenceVersion, error)
	// ExplicitPlacements scans the directory entries of the table or placement groups that from belongs to. next is the
	// argument for the following call, or "" at the end.
	ExplicitPlacements(ctx context.Context, from object.ID) (list []catalog.ExplicitPlacement, next object.ID, err error)
	// ChooseAvailableSlot returns the hash slot for a new database, in a Raft group that responds if possible. taken lists
	// the slots of other databases that are not in snap yet.
	ChooseAvailableSlot(ctx context.Context, snap *catalog.Snapshot, taken []object.HashSlot) object.HashSlot
	// AddPartitions grows the cluster to at least total partitions. It cannot be undone.
	AddPartitions(ctx context.Context, total int) error
	ChangePartition(ctx context.Context, change catalog.PartitionChange) error
	Move(ctx context.Context, request catalog.MoveRequest) ([]catalog.MoveResult, error)
}

// Policies checks that placement policies are usable in this cluster.
type Policies interface {
	// Check fails if the policy's plugin does not start on this node.
	Check(ctx context.Context, policy catalog.PlacementPolicy) error
}

// RestoreTxn is the catalog transaction of a restore. Each step is built from the latest catalog, and is built again if
// that catalog changes before the step is applied.
type RestoreTxn interface {
	// WaiveQuotas exempts the transaction from the catalog quotas of roles. It must be the first call.
	WaiveQuotas()
	// Reserve returns n unused OIDs in ascending order, and a version for new descriptors.
	Reserve(ctx context.Context, n int) (oids []object.OID, version uint64, err error)
	// ReserveName keeps other transactions from using a name. It waits for a transaction that has reserved it.
	ReserveName(ctx context.Context, name catalog.QualifiedName) error
	// Stage adds schemas with reserved OIDs, or objects in them. The oracle drops them unless Commit succeeds.
	Stage(ctx context.Context, build func(*catalog.Snapshot) (*catalog.StagingStep, error)) error
	// Commit applies the last step. It cannot be canceled.
	Commit(ctx context.Context, build func(*catalog.Snapshot) (*catalog.StagingStep, error)) error
	// Close aborts the transaction unless it has committed.
	Close(ctx context.Context)
}

// Engine executes the backups and restores of a node. It is safe for concurrent use.
type Engine struct {
	cfg  Config
	deps Dependencies
}

// New returns an Engine. It runs no background work.
func New(cfg Config, deps Dependencies) *Engine { return &Engine{cfg, deps} }

// Session describes the session that runs a statement.
type Session struct {
	User string
	// InitialDatabase is the name of the cluster's initial database.
	InitialDatabase string
	// Settings provides the memory account, the temporary files and the channels for notices and progress.
	Settings *stmt.Settings
	// Begin starts a READ COMMITTED transaction that the statements of user-defined functions join. The caller ends it.
	Begin func() *txn.Transaction
}

// Result summarizes a backup that was written or restored.
type Result struct {
	ID           string
	Tables, Rows int64
	Bytes        int64 // size of the backup's files after compression
}

// progress reports the progress of one statement.
type progress struct {
	report func(pgcatalog.JobProgress)
	now    pgcatalog.JobProgress
}

// begin starts a phase. unit is empty if the phase is not measured.
func (p *progress) begin(phase, unit string, total int64) {
	p.now.Phase, p.now.Unit, p.now.Total = phase, unit, total
	p.set(0)
}

func (p *progress) set(done int64) {
	p.now.Done = done
	p.report(p.now)
}

func (p *progress) add(n int) { p.set(p.now.Done + int64(n)) }

func (p *progress) end() { p.report(pgcatalog.JobProgress{}) }

func openDestination(text string) (*backup.Destination, backup.URL, error) {
	u, err := backup.ParseURL(text)
	if err == nil {
		var dest *backup.Destination
		if dest, err = backup.Open(u); err == nil {
			return dest, u, nil
		}
	}
	return nil, u, pgerror.New(pgerror.InvalidParameterValue, "%v", err)
}

// clientError converts the error of a statement that has had no effect. The result never asks the session to restart
// the statement.
func clientError(ctx context.Context, command string, err error) error {
	switch {
	case ctx.Err() != nil:
		return context.Cause(ctx)
	case routing.Interrupted(err):
		return pgerror.New(pgerror.SerializationFailure, "%s was interrupted by a failure or a concurrent change in the cluster", command).
			WithDetail("%v", err).WithHint("The statement did not take effect and can be retried.")
	case pgerror.As(err) != nil:
		return err
	}
	return storageError(err)
}

// storageError converts an error of package backup.
func storageError(err error) *pgerror.Error {
	code := pgerror.IOError
	switch {
	case errors.Is(err, backup.ErrNotFound):
		code = pgerror.UndefinedFile
	case errors.Is(err, backup.ErrDamaged), errors.Is(err, backup.ErrIncomplete):
		code = pgerror.DataCorrupted
	case errors.Is(err, backup.ErrKey):
		code = pgerror.InvalidParameterValue
	case errors.Is(err, backup.ErrVersion):
		code = pgerror.FeatureNotSupported
	case errors.Is(err, backup.ErrColdStorage):
		code = pgerror.ObjectNotInPrerequisiteState
	case errors.Is(err, syscall.ENOSPC):
		code = pgerror.DiskFull
	}
	return pgerror.New(code, "%v", err)
}

func errNoDatabase(name string) *pgerror.Error {
	return pgerror.New(pgerror.InvalidCatalogName, "database \"%s\" does not exist", name)
}
