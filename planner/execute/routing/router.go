package routing

import (
	"cmp"
	"context"
	"log/slog"
	"sync/atomic"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/resource/retry"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
)

// Config configures a Router. All fields are required.
type Config struct {
	Logger *slog.Logger
	// Rand is the source of backoff jitter. It must be safe for concurrent use.
	Rand func() uint64
}

// Router sends requests to partitions and retries them. It is safe for concurrent use.
type Router struct {
	cfg        Config
	catalog    Catalog
	directory  Directory
	partitions Partitions
	direct     atomic.Int64 // see DirectRequests
}

// New returns a Router.
func New(cfg Config, c Catalog, d Directory, p Partitions) *Router {
	return &Router{cfg: cfg, catalog: c, directory: d, partitions: p}
}

// HandleRejection handles a rejection that is unrelated to the location of objects. A nil error means that the
// request should be sent again.
func (rt *Router) HandleRejection(ctx context.Context, p object.PartitionID, t *catalog.Table, r *command.Rejection, w *Backoff) error {
	switch r.Reason {
	case command.SchemaOld:
		return ErrReplan
	case command.LayoutOld:
		return cmp.Or(rt.AwaitLayout(ctx, r.Layout), ErrReplan)
	case command.SchemaNew:
		if r.Schema == t.Version {
			return internalError("partition %d rejected version %d of table %q as unknown although it has that version", p, t.Version, t.Name)
		}
		if err := rt.InstallDescriptor(ctx, p, t); err != nil {
			return err
		}
		return w.Pause(ctx, "it has not received the table's descriptor")
	case command.Expired:
		return ErrExpired()
	case command.Locked, command.RowLocked, command.Aborted, command.Cancelled, command.EvaluationStale:
		return w.Pause(ctx, "it is blocked by another transaction")
	case command.NotArrived:
		w.ShouldWait = true
		return w.Next(ctx, retry.Progress, "it is busy")
	case command.Busy:
		return w.Pause(ctx, "it is busy")
	}
	return internalError("partition %d rejected the request with unexpected reason %d", p, r.Reason)
}

// AwaitLayout waits until the node's catalog has the given partition. The source of a slot split knows the new partition
// slightly before the oracle does.
func (rt *Router) AwaitLayout(ctx context.Context, layout object.PartitionID) error {
	w := rt.NewBackoff()
	for first := true; rt.catalog.Catalog().Layout() < layout; first = false {
		if !first {
			if err := w.Pause(ctx, "it is being split"); err != nil {
				return err
			}
		}
		if err := rt.catalog.RefreshPlaces(ctx); err != nil {
			return rt.OracleError(ctx, err)
		}
	}
	return nil
}

// InstallDescriptor sends a table's descriptor to a partition. If it is unknown whether the partition installed the
// descriptor, the error is restartable rather than 40003, because the statement itself has had no effect.
func (rt *Router) InstallDescriptor(ctx context.Context, p object.PartitionID, t *catalog.Table) error {
	_, err := rt.partitions.Execute(ctx, p, command.NewInstallTable(t))
	if pgerror.HasCode(err, pgerror.StatementCompletionUnknown) && ctx.Err() == nil {
		return MarkRestartable(ErrRetryBudgetExhausted("it has not received the table's descriptor"))
	}
	if err != nil {
		return ReadError(ctx, err)
	}
	return nil
}

// MaxArrivalWaits is the number of times that a request is retried while a partition reports that an object has not
// arrived yet. After that, the oracle is asked whether the object is being moved at all.
const MaxArrivalWaits = 6

// Answered reports whether a response should be returned to the caller instead of being retried here. That is the
// case if r is nil or concerns the location of objects. A NotArrived rejection is first retried up to
// MaxArrivalWaits times, unless the request reads a pinned state, which never changes.
func Answered(r *command.Rejection, pinned bool, tries int) bool {
	return r == nil || r.Reason == command.WrongPartition || r.Reason == command.GroupsMoving || r.Reason == command.NotArrived && (pinned || tries > MaxArrivalWaits)
}

// Read sends a read, and retries until it is answered or is rejected because of an object's location. It reads the
// given snapshot, or the latest state if the snapshot is nil. An error that the statement itself raises in the
// partition is returned in the chunk.
func (rt *Router) Read(ctx context.Context, from Snapshot, p object.PartitionID, t *catalog.Table, r *command.Read, stats *Stats) (_ *command.ReadChunk, err error) {
	defer rt.RecoverPanic(&err)
	w := rt.NewBackoff()
	for tries := 1; ; tries++ {
		ctx := w.Attempt(ctx)
		var chunk *command.ReadChunk
		var err error
		if from == nil {
			chunk, err = rt.partitions.Read(ctx, p, r)
		} else {
			chunk, err = from.Read(ctx, p, r)
		}
		switch {
		case err != nil:
			return nil, ReadError(ctx, err)
		case Answered(chunk.Rejection, from != nil, tries):
			stats.RecordChunk(chunk)
			return chunk, nil
		}
		stats.RecordRetry()
		if err := rt.HandleRejection(ctx, p, t, chunk.Rejection, &w); err != nil {
			return nil, err
		}
		if from != nil {
			return nil, ErrSnapshotTooOld
		}
	}
}

// Evaluate is like Read, for an Evaluate request. An error that the statement itself raises in the partition is
// returned in the result.
func (rt *Router) Evaluate(ctx context.Context, from Snapshot, p object.PartitionID, t *catalog.Table, e *command.EvaluateRequest, stats *Stats) (_ *command.EvaluateResult, err error) {
	defer rt.RecoverPanic(&err)
	w := rt.NewBackoff()
	for tries := 1; ; tries++ {
		ctx := w.Attempt(ctx)
		var got *command.EvaluateResult
		var err error
		if from == nil {
			got, err = rt.partitions.Evaluate(ctx, p, e)
		} else {
			got, err = from.Evaluate(ctx, p, e)
		}
		switch {
		case err != nil:
			return nil, ReadError(ctx, err)
		case got.Rejection == nil && got.Result == nil && got.Err == nil && got.Conflict == nil:
			return nil, internalError("partition %d returned an empty evaluation", p)
		case Answered(got.Rejection, from != nil, tries):
			return got, nil
		}
		stats.RecordRetry()
		if err := rt.HandleRejection(ctx, p, t, got.Rejection, &w); err != nil {
			return nil, err
		}
		if from != nil {
			return nil, ErrSnapshotTooOld
		}
	}
}

// Snapshot pins the given partitions. It first waits until they have the current table descriptors, because a
// descriptor cannot be installed in a pinned state, and a query that has returned rows cannot be restarted.
//
// If tables are given, the caller may read only those and their global indexes. The snapshot then does not
// depend on the partitions that take part in changes to other tables.
func (rt *Router) Snapshot(ctx context.Context, parts []object.PartitionID, tables ...*catalog.Table) (Snapshot, error) {
	ids := make([]object.TableID, 0, 2*len(tables))
	for _, t := range tables {
		if t.Grouped() || t.Placement.Replicated { // reads may also visit parents, joined tables or copies
			ids = nil
			break
		}
		ids = append(ids, t.ID)
		for i := range t.Indexes {
			if entries := t.Indexes[i].Entries; entries != 0 {
				ids = append(ids, entries)
			}
		}
	}
	rt.catalog.AwaitInstalled(ctx)
	s, err := rt.partitions.Snapshot(ctx, parts, ids...)
	if err != nil {
		return nil, ReadError(ctx, err)
	}
	return s, nil
}

// WritableSnapshot is Snapshot for a transaction that may write. If it has one partition, the leader pins it, so that statements
// that are delegated there find both the snapshot and the locks.
func (rt *Router) WritableSnapshot(ctx context.Context, parts []object.PartitionID) (Snapshot, error) {
	if len(parts) > 1 {
		return rt.Snapshot(ctx, parts)
	}
	rt.catalog.AwaitInstalled(ctx)
	s, err := rt.partitions.LeaderSnapshot(ctx, parts)
	if err != nil {
		return nil, ReadError(ctx, err)
	}
	return s, nil
}

// Write sends a write, and retries until it is answered or is rejected because of an object's location. It may
// return an error that the statement itself raised in the partition. It returns 40003 if the outcome is unknown, and
// ErrReplan or 40001 if the partition executed nothing.
func (rt *Router) Write(ctx context.Context, p object.PartitionID, t *catalog.Table, w *command.Write, stats *Stats) (*command.Result, error) {
	wait := rt.NewBackoff()
	for tries := 1; ; tries++ {
		result, err := rt.partitions.Write(wait.Attempt(ctx), p, w)
		switch {
		case err != nil:
			return nil, WriteError(ctx, err)
		case result.Err != nil:
			return nil, result.Err
		case Answered(result.Rejection, false, tries):
			return result, nil
		}
		stats.RecordRetry()
		if err := rt.HandleRejection(ctx, p, t, result.Rejection, &wait); err != nil {
			return nil, err
		}
	}
}

// LocatePlacementGroup returns the last known partition of an object's placement group. nowhere is true if the
// group did not exist at some point during the call.
func (rt *Router) LocatePlacementGroup(ctx context.Context, t *catalog.Table, id object.ID) (at object.PartitionID, nowhere bool) {
	if l, ok := rt.directory.Lookup(id); ok {
		return l.Partition, false
	}
	if t.Placement.Static {
		return rt.catalog.Catalog().Home(t, id).Partition, false
	}
	located, err := rt.directory.Locate(ctx, []object.ID{id})
	if err != nil || len(located) != 1 {
		return 0, false
	}
	return located[0].Partition, located[0].Partition == 0 && !located[0].Cached
}

// RefreshGroupLocation updates the directory cache after a placement group was not found at its cached location.
func (rt *Router) RefreshGroupLocation(ctx context.Context, t *catalog.Table, id object.ID) {
	if t.Grouped() {
		_, _ = rt.directory.Confirm(ctx, []object.ID{id}) // on failure the next statement also asks all partitions
	}
}

// TablePartitions returns the partitions that can have rows of t, and the command.Read.Layout for a scan of them. It counts one
// round of requests to them in stats.
func (rt *Router) TablePartitions(t *catalog.Table, stats *Stats) (parts []object.PartitionID, layout object.PartitionID, err error) {
	snap := rt.catalog.Catalog()
	if parts = snap.PartitionsOf(t); len(parts) == 0 {
		return nil, 0, ErrNotFormed()
	}
	stats.RecordPartitions(parts)
	return parts, snap.Layout(), nil
}
