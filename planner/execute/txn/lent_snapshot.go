package txn

import (
	"context"
	"time"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/planner/execute/delegation"
)

// pinnedSnapshot is implemented by a routing.Snapshot that other nodes can read. See partitions.Snapshot.ViewOf.
type pinnedSnapshot interface {
	ViewOf(p object.PartitionID) (command.StateView, bool)
}

// Lend describes the part of a transaction's snapshot that is in partition p. It returns nil if only this node can read that part,
// or if the catalog has changed since the snapshot, so that the delegate would lack the older descriptors.
func (s *Snapshot) Lend(p object.PartitionID, catalogVersion uint64) *delegation.Snapshot {
	pinned, ok := s.Snapshot.(pinnedSnapshot)
	if !ok || s.earlier.Version != catalogVersion {
		return nil
	}
	view, ok := pinned.ViewOf(p)
	if !ok {
		return nil
	}
	return &delegation.Snapshot{Pin: view.Pin, Include: view.Include, Outgoing: view.Outgoing}
}

// BorrowSnapshot makes a new REPEATABLE READ transaction read the snapshot that Lend has described on another node. snap must
// have the version that was passed to Lend. A read of another partition than p fails with delegation.ErrUnsuitable.
func (t *Transaction) BorrowSnapshot(snap *catalog.Snapshot, p object.PartitionID, lent *delegation.Snapshot) {
	t.ImportSnapshot(&Snapshot{Snapshot: borrowedSnapshot{t.mgr.deps.Partitions, p, lent}, Partitions: snap.PartitionIDs(), earlier: snap})
}

// borrowedSnapshot implements routing.Snapshot. The session's node keeps the pinned state alive, and releases it.
type borrowedSnapshot struct {
	partitions Partitions
	partition  object.PartitionID
	lent       *delegation.Snapshot
}

func (s borrowedSnapshot) Read(ctx context.Context, p object.PartitionID, r *command.Read) (*command.ReadChunk, error) {
	if p != s.partition {
		return nil, delegation.ErrUnsuitable
	}
	q := *r
	s.fill(&q.View)
	return s.partitions.ReadPinned(ctx, p, &q)
}

func (s borrowedSnapshot) Evaluate(ctx context.Context, p object.PartitionID, e *command.EvaluateRequest) (*command.EvaluateResult, error) {
	if p != s.partition {
		return nil, delegation.ErrUnsuitable
	}
	q := *e
	s.fill(&q.View)
	return s.partitions.EvaluatePinned(ctx, p, &q)
}

func (s borrowedSnapshot) fill(v *command.StateView) {
	v.Pin, v.Include, v.Outgoing = s.lent.Pin, s.lent.Include, s.lent.Outgoing
}

func (borrowedSnapshot) Layout() object.PartitionID { return 0 }
func (borrowedSnapshot) KeepAlive(time.Duration)    {}
func (borrowedSnapshot) Close()                     {}
