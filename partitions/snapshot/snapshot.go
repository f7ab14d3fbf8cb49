package snapshot

import (
	"context"
	"errors"
	"slices"
	"sync"

	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/internal/testhooks/inject"
	"github.com/ssmr/ssmr/internal/transport"
	"github.com/ssmr/ssmr/partitions/rpc"
	"github.com/ssmr/ssmr/partitions/state/reads"
)

// Snapshot is a consistent view of several partitions at one instant. It is safe for concurrent use.
type Snapshot struct {
	src *Source
	*sharedSnapshot
	unreadable map[object.PartitionID][]object.TableID // the tables of undecided changes
	once       sync.Once
	keepAlive  snapshotKeepAlive
}

// snapshotPartition is one partition of a snapshot. It holds the pinned state, plus the prepared transactions and
// outgoing moves whose objects are visible there.
type snapshotPartition struct {
	pinned    *command.PinnedSnapshot
	local     *reads.PinnedState // set instead of pinned.Pin if the snapshot owns a state on this node
	undecided undecidedChanges
	include   []object.TransactionID
	outgoing  []object.LocationVersion
	states    map[object.TransactionID]command.TransactionState // see stateOf
}

// Layout returns the newest partition to which one of the snapshot's partitions had given hash slots, or 0. A snapshot
// of all partitions is incomplete if the caller did not know that partition.
func (s *Snapshot) Layout() (newest object.PartitionID) {
	for _, part := range s.parts {
		newest = max(newest, part.pinned.Layout)
	}
	return newest
}

// Includes reports whether the snapshot covers partition p.
func (s *Snapshot) Includes(p object.PartitionID) bool {
	return s.parts[p] != nil
}

func (s *Snapshot) view(p object.PartitionID, table object.TableID, v *command.StateView) error {
	if p == 1 && inject.Now(inject.SnapshotLost) { // once per scan, however many partitions it reads
		return rpc.PinLostError()
	}
	if s.keepAlive.tooOld() {
		return errSnapshotTooOld()
	}
	if tables := s.unreadable[p]; slices.Contains(tables, table) || len(tables) > 0 && v.Checks != nil {
		return rpc.PinLostError()
	}
	part := s.parts[p]
	if part == nil {
		return pgerror.New(pgerror.InternalError, "partition %d is not part of the snapshot", p)
	}
	v.Pin, v.Include, v.Outgoing = part.pinned.Pin, part.include, part.outgoing
	return nil
}

// ViewOf returns the view with which any node can read partition p of the snapshot, until Close. It returns false if there is
// none, for example because the pinned state is private to this node.
func (s *Snapshot) ViewOf(p object.PartitionID) (v command.StateView, ok bool) {
	if part := s.parts[p]; part == nil || part.local != nil || len(s.unreadable[p]) > 0 {
		return v, false
	}
	err := s.view(p, 0, &v)
	return v, err == nil
}

// Read is like client.Client.Read, but reads from the snapshot. If the pinned state was lost, the error is 40001.
func (s *Snapshot) Read(ctx context.Context, p object.PartitionID, r *command.Read) (*command.ReadChunk, error) {
	q := *r
	q.MaxStaleness = 0
	if err := s.view(p, q.Table, &q.View); err != nil {
		return nil, err
	}
	if here := s.parts[p].local; here != nil {
		return s.src.client.HoldCursor(s.src.local.ReadState(ctx, p, here, &q))
	}
	return s.src.ReadPinned(ctx, p, &q)
}

// ReadPinned is like Snapshot.Read, for a request that has the view from Snapshot.ViewOf.
func (src *Source) ReadPinned(ctx context.Context, p object.PartitionID, q *command.Read) (*command.ReadChunk, error) {
	chunk, err := src.client.At(q.View.Pin.Node).Read(ctx, "", p, q, false) // leadership does not follow such reads, so they have no origin
	return src.client.HoldCursor(chunk, asPinLost(ctx, err))
}

// Evaluate is like client.Client.Evaluate, but uses the snapshot.
func (s *Snapshot) Evaluate(ctx context.Context, p object.PartitionID, e *command.EvaluateRequest) (*command.EvaluateResult, error) {
	q := *e
	if !rpc.IsValidWrite(q.Write) {
		return nil, rpc.ErrMalformed
	}
	if err := s.view(p, q.Write.Table, &q.View); err != nil {
		return nil, err
	}
	if here := s.parts[p].local; here != nil {
		return s.src.local.EvaluateState(ctx, p, here, &q)
	}
	return s.src.EvaluatePinned(ctx, p, &q)
}

// EvaluatePinned is like Snapshot.Evaluate, for a request that has the view from Snapshot.ViewOf.
func (src *Source) EvaluatePinned(ctx context.Context, p object.PartitionID, q *command.EvaluateRequest) (*command.EvaluateResult, error) {
	result, err := src.client.At(q.View.Pin.Node).Evaluate(ctx, p, q, false)
	return result, asPinLost(ctx, err)
}

// asPinLost reports a failed RPC to the node that holds a pinned state as the loss of that state. Errors returned
// by the partition itself are left unchanged.
func asPinLost(ctx context.Context, err error) error {
	if err == nil || ctx.Err() != nil || pgerror.As(err) != nil {
		return err
	}
	if _, ok := errors.AsType[*transport.RemoteError](err); ok {
		return err
	}
	return errors.Join(rpc.PinLostError(), err)
}

// Close releases the snapshot without blocking. Open cursors remain valid.
func (s *Snapshot) Close() {
	s.once.Do(func() {
		s.keepAlive.end()
		if s.users.Add(-1) == 0 {
			s.unpin(s.src)
		}
	})
}

// unpin releases the pinned states on all nodes.
func (s *sharedSnapshot) unpin(src *Source) {
	if s.claim != nil {
		s.claim.Stop()
	}
	for _, part := range s.parts {
		if part.local != nil {
			part.local.Close()
			src.privatePins.Add(-1)
		} else {
			src.unpinLater(part.pinned.Pin)
		}
	}
}
