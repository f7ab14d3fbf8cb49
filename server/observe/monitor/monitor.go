package monitor

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/catalog/occupancy"
	"github.com/ssmr/ssmr/internal/changelog"
	"github.com/ssmr/ssmr/internal/format"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/replication"
	"github.com/ssmr/ssmr/oracle/state"
	partitionrpc "github.com/ssmr/ssmr/partitions/rpc"
	"github.com/ssmr/ssmr/planner/sysviews/status"
	"github.com/ssmr/ssmr/plugins/placement"
	"github.com/ssmr/ssmr/server/cluster/formation"
	"github.com/ssmr/ssmr/server/durability/diskspace"
	"github.com/ssmr/ssmr/server/node/rpc"
)

const (
	// maxLoadAge is the age at which the load statistics for placement policies are refreshed.
	maxLoadAge = 2 * time.Second
	// loadRefreshWait limits how long a statement waits for fresh load statistics.
	loadRefreshWait = 100 * time.Millisecond
)

// Dependencies are the parts of a node that a Monitor uses.
type Dependencies struct {
	Peers        *rpc.Peers
	Host         *replication.Host
	View         View
	Catalog      Catalog
	Oracle       Oracle
	Partitions   Partitions
	Introducer   Introducer
	Replacements Replacements
	Disks        *diskspace.Cluster
	Started      time.Time // of this node
}

// View looks up partitions in the node's catalog. See clusterview.View.
type View interface {
	Cluster() *catalog.Cluster
	PartitionIDs() []object.PartitionID
	RaftGroupOf(object.PartitionID) (object.RaftGroupID, bool)
}

// Catalog provides the catalog and the directory. See oracle.Cache.
type Catalog interface {
	Catalog() *catalog.Snapshot
	CacheStats() catalog.CacheStats
	Moves(context.Context) ([]catalog.Move, error)
	ChangeLogStatus(context.Context) (changelog.Status, error)
	Locate(context.Context, []object.ID) ([]catalog.LocationInfo, error)
	Places(context.Context, []object.ID) ([]catalog.PlacementEvent, error)
}

// Oracle calls a method on the oracle's leader. See oracle.Client.
type Oracle interface {
	Call(ctx context.Context, method uint16, req []byte) ([]byte, error)
	BackupStatus() state.BackupStatus
}

// Partitions asks the leaders of partitions. See partitions.Client.
type Partitions interface {
	Status(context.Context, object.PartitionID, ...object.TableID) (partitionrpc.Status, error)
	Transactions(context.Context, []object.PartitionID) []partitionrpc.Transaction
	Locks(context.Context, []object.PartitionID) []partitionrpc.Lock
	PlacementGroupSizes(context.Context, object.PartitionID, []object.ID) ([]*partitionrpc.Size, error)
	ListPlacementGroups(context.Context, object.PartitionID, []object.TableID, object.ID) (partitionrpc.GroupPage, error)
}

// Introducer asks a peer to describe itself. See formation.Formation.
type Introducer interface {
	IntroduceTo(context.Context, object.NodeID) (formation.Introduction, error)
}

// Replacements knows the progress of replaced nodes. See formation.Replacer.
type Replacements interface {
	IsRebuilding(context.Context, *catalog.Cluster) bool
}

// Monitor implements status.Source. It is safe for concurrent use.
type Monitor struct {
	Replacements
	occupancy occupancy.Tracker
	deps      Dependencies

	ctx     context.Context
	stop    context.CancelFunc
	running sync.WaitGroup

	mu         sync.Mutex // guards the fields below
	load       []placement.Partition
	loadTaken  time.Time
	refreshing chan struct{} // closed when the running refresh ends; nil if there is none
}

// New returns the monitor of a node.
func New(deps Dependencies) *Monitor {
	m := &Monitor{Replacements: deps.Replacements, deps: deps}
	m.ctx, m.stop = context.WithCancel(context.Background())
	return m
}

// Close waits for the monitor's background work.
func (m *Monitor) Close() error {
	m.stop()
	m.running.Wait()
	return nil
}

// Self returns the name of this node.
func (m *Monitor) Self() object.NodeID { return m.deps.Peers.Self() }

// CacheStats returns the statistics of this node's location cache.
func (m *Monitor) CacheStats() catalog.CacheStats { return m.deps.Catalog.CacheStats() }

// Moves returns the moves that the oracle has on record.
func (m *Monitor) Moves(ctx context.Context) ([]catalog.Move, error) {
	return m.deps.Catalog.Moves(ctx)
}

// ChangeLog returns the status of the change log.
func (m *Monitor) ChangeLog(ctx context.Context) (changelog.Status, error) {
	return m.deps.Catalog.ChangeLogStatus(ctx)
}

// partitionStatuses requests the status of each partition in all from its leader. An element is nil if the leader does
// not respond.
func (m *Monitor) partitionStatuses(ctx context.Context, all []catalog.Partition, tables ...object.TableID) []*partitionrpc.Status {
	out := make([]*partitionrpc.Status, len(all))
	ctx, cancel := context.WithTimeout(ctx, rpc.QueryTimeout)
	defer cancel()
	var calls sync.WaitGroup
	for i, p := range all {
		calls.Go(func() {
			if s, err := m.deps.Partitions.Status(ctx, p.ID, tables...); err == nil {
				out[i] = &s
			}
		})
	}
	calls.Wait()
	return out
}

// Leader returns the node that answers as the leader of a partition.
func (m *Monitor) Leader(ctx context.Context, p object.PartitionID) (object.NodeID, error) {
	s, err := m.deps.Partitions.Status(ctx, p)
	return s.Node, err
}

// Partitions returns the status of every partition.
func (m *Monitor) Partitions(ctx context.Context) ([]status.Partition, error) {
	all := m.deps.Catalog.Catalog().Partitions
	statuses := m.partitionStatuses(ctx, all)
	out := make([]status.Partition, len(all))
	for i, p := range all {
		out[i] = status.Partition{Partition: p.ID}
		if s := statuses[i]; s != nil {
			out[i].Known, out[i].Leader, out[i].Applied = true, s.Leader, s.Applied
			out[i].Size, out[i].CommandsPerSecond, out[i].Unbuilt = status.Size(s.Size), s.CommandsPerSecond, s.UnbuiltIndexes
			out[i].TableObjects = make(map[object.TableID]int64, len(s.Tables))
			for id, size := range s.Tables {
				out[i].TableObjects[id] = size.Objects
			}
		}
	}
	return out, nil
}

// TableSizes returns the size of each table, summed over its partitions. It omits a table if one of them does not respond,
// because a partial sum would be misleading. The hidden tables of global indexes are included.
//
// If tables are given, the result has only those, and the work does not depend on the size of the catalog.
func (m *Monitor) TableSizes(ctx context.Context, tables ...object.TableID) (map[object.TableID]status.Size, error) {
	snap := m.deps.Catalog.Catalog()
	var used []object.PartitionID
	var ids []object.TableID
	wanted := snap.Tables.Values()
	if len(tables) == 0 {
		used = m.occupancy.All(snap)
	} else {
		var published []*catalog.Table
		published, ids = publishedTables(snap, tables)
		used = snap.PartitionsOf(slices.DeleteFunc(slices.Clone(published), (*catalog.Table).IsView)...)
		wanted = slices.Values(published)
	}
	if !snap.Cluster.Has(format.LargeCatalogs) {
		ids = nil
	}
	asked := slices.DeleteFunc(slices.Clone(snap.Partitions), func(p catalog.Partition) bool { return !slices.Contains(used, p.ID) })
	statuses := m.partitionStatuses(ctx, asked, ids...) // first, because listing a large catalog may use up the caller's timeout
	out := make(map[object.TableID]status.Size)
	owners := make(map[object.TableID]*catalog.Table) // of the hidden tables
	for t := range wanted {
		out[t.ID] = status.Size{}
		for i := range t.Indexes {
			if id := t.Indexes[i].Entries; id != 0 {
				out[id] = status.Size{}
				owners[id] = t
			}
		}
	}
	for i, s := range statuses {
		if s == nil {
			maps.DeleteFunc(out, func(id object.TableID, _ status.Size) bool {
				return slices.Contains(snap.PartitionsOf(cmp.Or(owners[id], snap.Tables.Get(id))), asked[i].ID)
			})
			continue
		}
		for id, size := range s.Tables {
			if sum, ok := out[id]; ok {
				out[id] = status.Size{Objects: sum.Objects + size.Objects, Bytes: sum.Bytes + size.Bytes}
			}
		}
	}
	return out, nil
}

// publishedTables returns the descriptors that snap has for tables, and their IDs with those of their entry tables.
func publishedTables(snap *catalog.Snapshot, tables []object.TableID) (published []*catalog.Table, ids []object.TableID) {
	for _, table := range tables {
		t := snap.Tables.Get(table)
		if t == nil {
			continue
		}
		published = append(published, t)
		ids = append(ids, t.ID)
		for i := range t.Indexes {
			if id := t.Indexes[i].Entries; id != 0 {
				ids = append(ids, id)
			}
		}
	}
	return published, ids
}

// PartitionLoad returns the size and load of each partition, ordered by ID, for placement policies. Stale
// statistics are refreshed in the background. If they are very stale, as after an idle period, the caller waits
// briefly for the refresh.
func (m *Monitor) PartitionLoad() []placement.Partition {
	m.mu.Lock()
	age := time.Since(m.loadTaken)
	if m.refreshing == nil && age > maxLoadAge && m.ctx.Err() == nil {
		m.refreshing = make(chan struct{})
		m.running.Go(m.refreshLoad)
	}
	refreshing := m.refreshing
	m.mu.Unlock()
	if refreshing != nil && age > 2*maxLoadAge {
		select {
		case <-refreshing:
		case <-time.After(loadRefreshWait):
		}
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.load
}

func (m *Monitor) refreshLoad() {
	all := m.deps.Catalog.Catalog().Partitions
	statuses := m.partitionStatuses(m.ctx, all)
	load := make([]placement.Partition, len(all))
	for i, p := range all {
		load[i] = placement.Partition{ID: uint32(p.ID)}
		if s := statuses[i]; s != nil {
			load[i].Objects, load[i].Bytes, load[i].CommandsPerSecond = s.Size.Objects, s.Size.Bytes, s.CommandsPerSecond
			load[i].Leader = string(s.Leader)
		}
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	m.load, m.loadTaken = load, time.Now()
	close(m.refreshing)
	m.refreshing = nil
}
