package snapshots

import (
	"context"
	"encoding/binary"
	"hash/fnv"
	"maps"
	"slices"
	"time"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/planner/execute/delegation"
)

// Handle is the serializable form of a snapshot. Any node can read through it while the node that took the snapshot keeps it.
type Handle struct {
	Parts map[object.PartitionID]*delegation.PinnedState `json:"views"`
	// Tables is a digest of the database's descriptors and of the partitions.
	Tables uint64 `json:"tables"`
}

// shareable is implemented by a routing.Snapshot that other nodes can read.
type shareable interface {
	ViewOf(p object.PartitionID) (command.StateView, bool)
}

// PartFor returns the entry of the snapshot's Handle for partition p. It returns nil if only this node can read that partition.
// It also does so unless the snapshot was taken at the reader's catalogVersion, because the reader would lack the older descriptors.
func (s *Snapshot) PartFor(p object.PartitionID, catalogVersion uint64) *delegation.PinnedState {
	pinned, ok := s.Snapshot.(shareable)
	if !ok || s.earlier.Version != catalogVersion {
		return nil
	}
	v, ok := pinned.ViewOf(p)
	if !ok {
		return nil
	}
	return &delegation.PinnedState{Node: v.Pin.Node, Pin: v.Pin.ID, Include: v.Include, Outgoing: v.Outgoing}
}

// handle returns nil if only this node can read the snapshot.
func (s *Snapshot) handle(database object.OID) *Handle {
	h := &Handle{Parts: make(map[object.PartitionID]*delegation.PinnedState), Tables: tablesDigest(s.earlier, database)}
	for _, p := range s.Partitions {
		h.Parts[p] = s.PartFor(p, s.earlier.Version)
		if h.Parts[p] == nil {
			return nil
		}
	}
	return h
}

func tablesDigest(snap *catalog.Snapshot, database object.OID) uint64 {
	snap = snap.ForDatabase(database)
	b := binary.AppendUvarint(binary.AppendUvarint(nil, uint64(database)), uint64(snap.Layout()))
	for _, id := range slices.Sorted(snap.Tables.Keys()) {
		if t := snap.Tables.Get(id); snap.SchemaByID(t.Schema) != nil && !snap.Temporary(t) {
			b = binary.AppendUvarint(binary.AppendUvarint(b, uint64(id)), uint64(t.Version))
		}
	}
	h := fnv.New64a()
	h.Write(b)
	return h.Sum64()
}

// open returns the snapshot of a handle, whose last Release calls done. It fails if the tables have changed, because this node
// lacks their old descriptors.
func (mgr *Manager) open(ctx context.Context, h *Handle, database object.OID, done func()) (*Snapshot, error) {
	// Without the refresh, the digests could differ merely because this node lags behind the exporting one.
	if err := mgr.catalog.Refresh(ctx); err != nil {
		return nil, mgr.router.OracleError(ctx, err)
	}
	snap := mgr.catalog.Catalog()
	if tablesDigest(snap, database) != h.Tables {
		return nil, pgerror.New(pgerror.SerializationFailure, "could not import the snapshot of another node").
			WithDetail("It belongs to another database, or tables or partitions have changed since it was exported.").
			WithHint("Import it on the node that exported it, or create the replication slot again.")
	}
	find := func(p object.PartitionID) (*delegation.PinnedState, bool) { return h.Parts[p], h.Parts[p] != nil }
	return &Snapshot{Snapshot: remote{mgr.partitions, find, done}, Partitions: slices.Sorted(maps.Keys(h.Parts)), earlier: snap, Catalog: snap}, nil
}

// OpenPart returns the snapshot of a result of PartFor. snap must have the version that was passed to PartFor. A read of another
// partition than p fails with delegation.ErrUnsuitable.
func (mgr *Manager) OpenPart(snap *catalog.Snapshot, p object.PartitionID, part *delegation.PinnedState) *Snapshot {
	find := func(asked object.PartitionID) (*delegation.PinnedState, bool) { return part, asked == p }
	return &Snapshot{Snapshot: remote{mgr.partitions, find, func() {}}, Partitions: snap.PartitionIDs(), earlier: snap}
}

// remote implements routing.Snapshot for the pinned states of another node's snapshot.
type remote struct {
	partitions Partitions
	find       func(object.PartitionID) (*delegation.PinnedState, bool)
	done       func()
}

func (s remote) Read(ctx context.Context, p object.PartitionID, r *command.Read) (*command.ReadChunk, error) {
	q := *r
	q.MaxStaleness = 0
	if err := s.fill(p, &q.View); err != nil {
		return nil, err
	}
	return s.partitions.ReadPinned(ctx, p, &q)
}

func (s remote) Evaluate(ctx context.Context, p object.PartitionID, e *command.EvaluateRequest) (*command.EvaluateResult, error) {
	q := *e
	if err := s.fill(p, &q.View); err != nil {
		return nil, err
	}
	return s.partitions.EvaluatePinned(ctx, p, &q)
}

func (s remote) fill(p object.PartitionID, v *command.StateView) error {
	part, ok := s.find(p)
	if !ok {
		return delegation.ErrUnsuitable
	}
	v.Pin = command.SnapshotPin{Node: part.Node, ID: part.Pin}
	v.Include, v.Outgoing = part.Include, part.Outgoing
	return nil
}

func (remote) Layout() object.PartitionID { return 0 }
func (remote) KeepAlive(time.Duration)    {}
func (s remote) Close()                   { s.done() }
