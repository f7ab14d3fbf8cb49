package routing

import (
	"context"
	"time"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
)

// Catalog is the node's copy of the oracle's catalog.
type Catalog interface {
	// Catalog returns the node's latest catalog snapshot. It never blocks and never returns nil. The snapshot is
	// empty until the node has heard from the oracle.
	Catalog() *catalog.Snapshot
	// RefreshPlaces waits until the partitions and slots in Catalog are at least as new as the oracle's were when it
	// was called. It does not wait for DDL transactions that are committing, so such a transaction can safely call
	// it.
	RefreshPlaces(ctx context.Context) error
	// AwaitInstalled waits, for a short time at most, until all partitions have the descriptors in Catalog. It
	// returns immediately if the catalog has not changed.
	AwaitInstalled(ctx context.Context)
}

// Directory maps objects to partitions, using the node's cache backed by the oracle.
type Directory interface {
	// Lookup consults only the cache. Every statement calls it, so it must not block or allocate. For a static
	// table, a hit is an object that is away from its home partition, and a miss means that the object is at home
	// as far as this node knows.
	Lookup(id object.ID) (catalog.LocationInfo, bool)
	// Locate returns the location of each id, in order. Cache misses are fetched from the oracle in one call, and
	// the oracle's answers are never older than that call. A zero Location with Cached false is final: the
	// directory had no entry at some point during the call.
	Locate(ctx context.Context, ids []object.ID) ([]catalog.LocationInfo, error)
	// Confirm is like Locate, but bypasses the cache and does a linearizable read on the oracle's leader. It
	// updates the cache with the answers.
	Confirm(ctx context.Context, ids []object.ID) ([]catalog.LocationInfo, error)
	// Assign gives a location to each id that has none; other ids keep their location. It returns the resulting
	// locations in the order of the assignments. It is idempotent and may be retried after an error.
	//
	// SQLSTATE 40001 means that the table is being altered or was dropped, or that a partition may not receive an
	// id because of limits that this node may not know yet. The caller then chooses partitions again with the
	// latest catalog, or replans the statement.
	Assign(ctx context.Context, assignments []catalog.LocationAssignment) ([]object.Location, error)
	// Learn updates the cache with a partition's redirects for objects that it does not own. Zero locations, and
	// versions older than the cached one, are ignored.
	Learn(redirects []command.Redirect)
	// Release reports that a partition has deleted these objects, so that their directory entries can be dropped.
	// It does not block. Ids that do not fit in its queue are discarded, and the oracle's sweep removes their
	// entries eventually.
	Release(ids []object.ID)
}

// Partitions sends commands to partition leaders. Its methods find the leader, and retry until ctx ends while there
// is none. A partition's rejection or failure is part of the result (Rejection, Err). A Go error means that no
// answer was received.
type Partitions interface {
	// Write executes a command at most once per call, even if it has to be resent. An error that wraps SQLSTATE
	// 40001, 55P03 or 57P03 means that the command was not and will not be executed. After any other error the
	// outcome is unknown.
	Write(ctx context.Context, p object.PartitionID, w *command.Write) (*command.Result, error)
	// Read starts a read. If the chunk's Cursor is not zero, there are more rows, and the cursor must be read to
	// the end or closed.
	Read(ctx context.Context, p object.PartitionID, r *command.Read) (*command.ReadChunk, error)
	// Evaluate computes the effects that a Write would have on the latest state, or on the state given by its View.
	// It waits for transactions that have staged changes to the same objects.
	Evaluate(ctx context.Context, p object.PartitionID, e *command.EvaluateRequest) (*command.EvaluateResult, error)
	// ReadDirect answers d if this node leads the partition and need not wait for another transaction. Otherwise it
	// returns false.
	ReadDirect(ctx context.Context, p object.PartitionID, d *command.DirectRead) bool
	// EvaluateDirect is like ReadDirect, for a request that locks one target. The result is nil or has no rejection. The grant
	// is not zero if the lock was granted, whatever the result.
	EvaluateDirect(ctx context.Context, p object.PartitionID, e *command.EvaluateRequest) (*command.EvaluateResult, command.LockGrant)
	// PinLocal pins the latest state of the partition's replica on this node, which the caller must close. It returns nil if there
	// is no such replica, or if it is behind.
	PinLocal(ctx context.Context, p object.PartitionID) command.LocalState
	// Execute executes a *command.InstallTable or *command.BuildIndex. A nil error means that the command was
	// executed.
	Execute(ctx context.Context, p object.PartitionID, body command.Body) (any, error)
	// Snapshot pins the state of the given partitions at one instant during the call. The state includes all writes
	// acknowledged before the call. The snapshot must be closed. It is lost if a node that holds part of it fails,
	// or after an idle timeout, and its methods then fail with 40001. If tables are given, only those may be read.
	Snapshot(ctx context.Context, parts []object.PartitionID, tables ...object.TableID) (Snapshot, error)
	// LeaderSnapshot is like Snapshot, but pins the states on the leaders even if this node has a follower.
	LeaderSnapshot(ctx context.Context, parts []object.PartitionID) (Snapshot, error)
}

// Snapshot is the state of several partitions at one instant. It is safe for concurrent use.
type Snapshot interface {
	// Read and Evaluate are like the methods of Partitions, but use the snapshot's state. They fill in the fields of
	// the request's View that describe pinned states, included transactions and outgoing moves. A cursor that Read
	// returns is continued in the same way as one from Partitions.Read.
	Read(ctx context.Context, p object.PartitionID, r *command.Read) (*command.ReadChunk, error)
	Evaluate(ctx context.Context, p object.PartitionID, e *command.EvaluateRequest) (*command.EvaluateResult, error)
	// Layout returns the newest partition to which one of the snapshot's partitions had given hash slots, or 0.
	Layout() object.PartitionID
	// KeepAlive retains the snapshot until Close even if it is idle, but no longer than the given duration. After that
	// its methods fail with 72000.
	KeepAlive(timeout time.Duration)
	// Close releases the snapshot without waiting. Open cursors remain valid.
	Close()
}
