package txn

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
	"github.com/ssmr/ssmr/planner/execute/routing"
)

// SnapshotWith returns a snapshot of all partitions that READ ONLY transactions of a database can import. pin takes the snapshot,
// and is called again if the tables or the partitions have changed meanwhile. The caller must release the result.
func (mgr *Manager) SnapshotWith(ctx context.Context, database object.OID, pin func(context.Context, []object.PartitionID) (routing.Snapshot, error)) (*Snapshot, error) {
	for range maxCatalogSnapshotAttempts {
		before := mgr.deps.Catalog.Catalog()
		mgr.deps.Catalog.AwaitInstalled(ctx)
		s, err := mgr.pinScope(ctx, (*catalog.Snapshot).PartitionIDs, pin)
		if err != nil {
			return nil, routing.ReadError(ctx, err)
		}
		err = mgr.deps.Catalog.Refresh(ctx)
		if s.catalog = mgr.deps.Catalog.Catalog(); err == nil && !changesTables(before, s.catalog, database) {
			s.users.Add(1)
			return s, nil
		}
		if s.Snapshot.Close(); err != nil {
			return nil, mgr.router.OracleError(ctx, err)
		}
	}
	return nil, routing.ErrSchemaChanged()
}

// SharedSnapshot lets another node read a result of SnapshotWith.
type SharedSnapshot struct {
	Views map[object.PartitionID]SharedView `json:"views"`
	// Tables is a digest of the database's descriptors and of the partitions.
	Tables uint64 `json:"tables"`
}

// SharedView names the pinned state of one partition. See command.StateView.
type SharedView struct {
	Node     object.NodeID            `json:"node"`
	Pin      uint64                   `json:"pin"`
	Include  []object.TransactionID   `json:"include,omitempty"`
	Outgoing []object.LocationVersion `json:"outgoing,omitempty"`
}

// Share describes a snapshot of a database for other nodes. It returns nil if only this node can read the snapshot.
func (s *Snapshot) Share(database object.OID) *SharedSnapshot {
	pinned, ok := s.Snapshot.(pinnedSnapshot)
	if !ok || s.catalog == nil {
		return nil
	}
	shared := &SharedSnapshot{Views: make(map[object.PartitionID]SharedView), Tables: tablesDigest(s.earlier, database)}
	for _, p := range s.Partitions {
		v, ok := pinned.ViewOf(p)
		if !ok {
			return nil
		}
		shared.Views[p] = SharedView{Node: v.Pin.Node, Pin: v.Pin.ID, Include: v.Include, Outgoing: v.Outgoing}
	}
	return shared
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

// ImportShared is ImportSnapshot for a snapshot that another node keeps alive. It fails if the tables have changed, because this
// node lacks their old descriptors. Otherwise done is called when the transaction no longer needs the snapshot.
func (t *Transaction) ImportShared(ctx context.Context, shared *SharedSnapshot, done func()) error {
	if err := t.mgr.RefreshCatalog(ctx); err != nil {
		return err
	}
	snap := t.mgr.deps.Catalog.Catalog()
	if tablesDigest(snap, t.opts.Database) != shared.Tables {
		return pgerror.New(pgerror.SerializationFailure, "could not import the snapshot of another node").
			WithDetail("It belongs to another database, or tables or partitions have changed since it was exported.").
			WithHint("Import it on the node that exported it, or create the replication slot again.")
	}
	reads := remoteSnapshot{t.mgr.deps.Partitions, shared.Views, done}
	t.ImportSnapshot(&Snapshot{Snapshot: reads, Partitions: slices.Sorted(maps.Keys(shared.Views)), earlier: snap, catalog: snap})
	return nil
}

// remoteSnapshot implements routing.Snapshot for a SharedSnapshot.
type remoteSnapshot struct {
	partitions Partitions
	views      map[object.PartitionID]SharedView
	done       func()
}

func (s remoteSnapshot) part(p object.PartitionID) borrowedSnapshot {
	v := s.views[p]
	return borrowedSnapshot{s.partitions, p, &delegation.Snapshot{Pin: command.SnapshotPin{Node: v.Node, ID: v.Pin}, Include: v.Include, Outgoing: v.Outgoing}}
}

func (s remoteSnapshot) Read(ctx context.Context, p object.PartitionID, r *command.Read) (*command.ReadChunk, error) {
	q := *r
	q.MaxStaleness = 0
	return s.part(p).Read(ctx, p, &q)
}

func (s remoteSnapshot) Evaluate(ctx context.Context, p object.PartitionID, e *command.EvaluateRequest) (*command.EvaluateResult, error) {
	return s.part(p).Evaluate(ctx, p, e)
}

func (remoteSnapshot) Layout() object.PartitionID { return 0 }
func (remoteSnapshot) KeepAlive(time.Duration)    {}
func (s remoteSnapshot) Close()                   { s.done() }
