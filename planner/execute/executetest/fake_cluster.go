package executetest

import (
	"context"
	"maps"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/pgerror"
	"github.com/ssmr/ssmr/internal/rowlocks"
	"github.com/ssmr/ssmr/planner/execute"
	"github.com/ssmr/ssmr/planner/execute/routing"
)

// Hook lets a test intervene in a call. It runs before the steps "lookup", "locate", "confirm", "assign",
// "refresh", "write", "read", "next", "install", "transact", "evaluate", "validate", "snapshot", "lock", "move",
// "place", "replace", "check", "policy" and "found". With the steps "written", "answered", "transacted" and
// "locked", it runs after a call has executed but before it returns. If the hook returns an error, the call returns
// that error instead of its response. The hook runs with no lock held and may run concurrently for different
// partitions.
type Hook func(step string, p object.PartitionID) error

// FakeCluster simulates the oracle, the partitions, and one node's cached catalog and locations.
type FakeCluster struct {
	// Choose is the placement policy for tables without static placement. If it is nil, objects go to their home
	// partitions.
	Choose func(routing.PlacementRequest) ([]object.PartitionID, error)
	// RelocateOn names the columns whose update triggers a call of Rechoose, for tables without static placement.
	// If Rechoose is nil, objects stay.
	RelocateOn []string
	Rechoose   func(routing.PlacementRequest) ([]object.PartitionID, error)
	// Defers reports whether a move that a placement policy requests exceeds the table's move budget.
	Defers func(object.ID) bool
	// ChunkRows is the maximum number of rows in a chunk. 0 means 64.
	ChunkRows int

	stepHook atomic.Pointer[Hook]

	mu          sync.Mutex // guards the fields below
	index       uint64     // the oracle's log index
	catalog     *catalog.Snapshot
	nodeCatalog *catalog.Snapshot // the node's copy of catalog
	lagging     bool              // only Refresh updates nodeCatalog
	directory   map[object.ID]object.Location
	cache       map[object.ID]catalog.LocationInfo
	stats       catalog.CacheStats
	sequences   map[object.OID]catalog.SequencePosition // by catalog.Sequence.State
	partitions  []*partition
	transit     map[object.ID]inTransitObject
	pinned      map[object.ID]bool
	history     map[object.ID][]catalog.PlacementEvent
	moves       []catalog.Move
	released    []object.ID
	delayed     []func() // see DelayInstall
	lastTxn     uint64   // the last transaction sequence number issued
	snapshots   int      // number of open snapshots
	compared    int      // number of object validations

	locks rowlocks.Table
}

// inTransitObject is an object that has departed from one partition and not yet arrived at another.
type inTransitObject struct {
	from, to object.PartitionID
	version  object.LocationVersion
	row      []byte
	revision object.Revision
}

// New returns a fake cluster with the given number of partitions.
func New(partitions int) *FakeCluster {
	w := &FakeCluster{
		directory: make(map[object.ID]object.Location), cache: make(map[object.ID]catalog.LocationInfo),
		sequences: make(map[object.OID]catalog.SequencePosition), transit: make(map[object.ID]inTransitObject), index: 1,
		pinned: make(map[object.ID]bool), history: make(map[object.ID][]catalog.PlacementEvent),
	}
	s := &catalog.Snapshot{Version: 1, Roles: catalog.PredefinedRoles(), Schemas: catalog.SystemSchemas()}
	for i := 1; i <= partitions; i++ {
		id := object.PartitionID(i)
		w.partitions = append(w.partitions, newPartition(id))
		s.Partitions = append(s.Partitions, catalog.Partition{ID: id, Replicas: []object.NodeID{"one"}})
	}
	s.Cluster = catalog.Cluster{
		Revision: 1, Version: 1, Settings: catalog.DefaultClusterSettings(partitions),
		Nodes:      []catalog.Node{{Name: "one", Address: "127.0.0.1:7000", State: catalog.NodeActive, MinVersion: 1, MaxVersion: 1}},
		RaftGroups: []catalog.RaftGroup{{Replicas: []catalog.Replica{{Node: "one", State: catalog.ReplicaActive}}}},
	}
	s.Slots = make([]object.Location, object.NumHashSlots)
	for i := range s.Slots {
		s.Slots[i] = object.Location{Partition: object.PartitionID(i%partitions + 1), Version: 1}
	}
	w.catalog, w.nodeCatalog = s, s
	return w
}

// Dependencies returns executor dependencies that are backed by w.
func (w *FakeCluster) Dependencies() execute.Dependencies {
	return execute.Dependencies{
		Catalog: w, Directory: w, Schema: w, Mover: w, Sequences: w, Partitions: w, Policies: w, Status: statusSource{w},
		BeginCatalogTxn: func(object.TransactionID, object.RoleID) execute.CatalogTxn {
			return &catalogTxn{w: w, own: make(map[object.TableID]*catalog.Table)}
		},
	}
}

// SetHook installs a hook, or removes it if h is nil. It may be called at any time.
func (w *FakeCluster) SetHook(h Hook) {
	if h == nil {
		w.stepHook.Store(nil)
		return
	}
	w.stepHook.Store(&h)
}

func (w *FakeCluster) hook(step string, p object.PartitionID) error {
	if h := w.stepHook.Load(); h != nil {
		return (*h)(step, p)
	}
	return nil
}

func (w *FakeCluster) partition(p object.PartitionID) *partition {
	if int(p) < 1 || int(p) > len(w.partitions) {
		return nil
	}
	return w.partitions[p-1]
}

// Catalog returns the node's copy of the catalog.
func (w *FakeCluster) Catalog() *catalog.Snapshot {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.nodeCatalog
}

// Refresh brings the node's copy of the catalog up to date.
func (w *FakeCluster) Refresh(ctx context.Context) error {
	if err := w.hook("refresh", 0); err != nil {
		return err
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	w.nodeCatalog = w.catalog
	return ctx.Err()
}

// RefreshPlaces is the same as Refresh.
func (w *FakeCluster) RefreshPlaces(ctx context.Context) error { return w.Refresh(ctx) }

// TryRefresh is the same as Refresh, but ignores errors.
func (w *FakeCluster) TryRefresh(ctx context.Context) { _ = w.Refresh(ctx) }

// Current does nothing. Tests control the staleness of the node's catalog with SetCatalogLag.
func (*FakeCluster) Current(context.Context) error { return nil }

// AwaitInstalled installs the descriptors that DelayInstall has withheld.
func (w *FakeCluster) AwaitInstalled(context.Context) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, install := range w.delayed {
		install()
	}
	w.delayed = nil
}

// DelayInstall withholds a descriptor from a partition until AwaitInstalled is called.
func (w *FakeCluster) DelayInstall(p object.PartitionID, t *catalog.Table) {
	w.ForgetDescriptor(p, t.ID)
	w.mu.Lock()
	defer w.mu.Unlock()
	w.delayed = append(w.delayed, func() { w.partition(p).tables[t.ID] = t })
}

// SetCatalogLag stops or resumes automatic updates of the node's copy of the catalog.
func (w *FakeCluster) SetCatalogLag(lag bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.lagging = lag
	if !lag {
		w.nodeCatalog = w.catalog
	}
}

// SetNodeCatalog sets the node's copy of the catalog back to an earlier one, as if another node had made the changes since.
func (w *FakeCluster) SetNodeCatalog(earlier *catalog.Snapshot) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.nodeCatalog = earlier
}

// Lookup returns an object's location from the node's cache.
func (w *FakeCluster) Lookup(id object.ID) (catalog.LocationInfo, bool) {
	if w.hook("lookup", 0) != nil {
		return catalog.LocationInfo{}, false
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	l, ok := w.cache[id]
	if ok {
		w.stats.Hits++
	} else {
		w.stats.Misses++
	}
	return l, ok
}

// Locate returns locations from the node's cache and falls back to the directory on a miss.
func (w *FakeCluster) Locate(ctx context.Context, ids []object.ID) ([]catalog.LocationInfo, error) {
	if err := w.hook("locate", 0); err != nil {
		return nil, err
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	out := make([]catalog.LocationInfo, len(ids))
	for i, id := range ids {
		if l, ok := w.cache[id]; ok {
			out[i] = l
			continue
		}
		out[i] = catalog.LocationInfo{Location: w.directory[id]}
		w.learn(id, out[i].Location, false)
	}
	return out, ctx.Err()
}

// Confirm returns locations from the directory and updates the cache.
func (w *FakeCluster) Confirm(ctx context.Context, ids []object.ID) ([]catalog.LocationInfo, error) {
	if err := w.hook("confirm", 0); err != nil {
		return nil, err
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	out := make([]catalog.LocationInfo, len(ids))
	for i, id := range ids {
		out[i] = catalog.LocationInfo{Location: w.directory[id]}
		if out[i].IsZero() {
			delete(w.cache, id)
		}
		w.learn(id, out[i].Location, false)
	}
	return out, ctx.Err()
}

func (w *FakeCluster) learn(id object.ID, l object.Location, arriving bool) {
	if l.IsZero() || w.cache[id].Version > l.Version {
		return
	}
	w.cache[id] = catalog.LocationInfo{Location: l, Cached: true, Arriving: arriving}
}

// Assign assigns locations to ids and returns them. An id that already has a location keeps it. Assign fails if a
// partition is not allowed for a new id.
func (w *FakeCluster) Assign(ctx context.Context, assignments []catalog.LocationAssignment) ([]object.Location, error) {
	if err := w.hook("assign", 0); err != nil {
		return nil, err
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, a := range assignments {
		if w.directory[a.ID].Partition != 0 {
			continue
		}
		if why, ok := allowed(w.catalog, w.catalog.Tables.Get(a.ID.Table()), a.Partition); !ok {
			return nil, pgerror.New(pgerror.SerializationFailure, "%s", why)
		}
	}
	w.index++
	out := make([]object.Location, len(assignments))
	for i, a := range assignments {
		l, ok := w.directory[a.ID]
		if !ok {
			l = object.Location{Partition: a.Partition, Version: object.LocationVersion(w.index)}
			w.directory[a.ID] = l
			w.recordPlacement(a.ID, 0, a.Partition, a.Origin)
		}
		out[i] = l
		w.learn(a.ID, l, false)
	}
	return out, ctx.Err()
}

// Learn adds the locations in redirects to the cache.
func (w *FakeCluster) Learn(redirects []command.Redirect) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, r := range redirects {
		w.stats.Redirects++
		w.learn(r.ID, r.Location, true)
	}
}

// Release queues ids for removal from the directory by Sweep.
func (w *FakeCluster) Release(ids []object.ID) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.released = append(w.released, ids...)
}

// Sweep removes the directory entries of the released ids that have no object, and returns their number.
func (w *FakeCluster) Sweep() int {
	w.mu.Lock()
	defer w.mu.Unlock()
	n := 0
	for _, id := range w.released {
		l, ok := w.directory[id]
		p := w.partition(l.Partition)
		if !ok || p == nil {
			continue
		}
		if _, exists := p.objects[id]; exists {
			continue
		}
		w.index++
		p.applied++
		p.departed[id] = object.Location{Version: object.LocationVersion(w.index)}
		w.forget(id)
		n++
	}
	w.released = nil
	return n
}

// RaiseVersionFloor makes the partitions forget which ids were released, as real partitions eventually do.
func (w *FakeCluster) RaiseVersionFloor() {
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, p := range w.partitions {
		maps.DeleteFunc(p.departed, func(_ object.ID, l object.Location) bool { return l.Partition == 0 })
	}
}

// SetCached sets an object's location in the node's cache. A zero location evicts the entry.
func (w *FakeCluster) SetCached(id object.ID, l object.Location) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if l.IsZero() {
		delete(w.cache, id)
		return
	}
	w.cache[id] = catalog.LocationInfo{Location: l, Cached: true}
}

// Where returns the partitions that hold the object.
func (w *FakeCluster) Where(id object.ID) []object.PartitionID {
	w.mu.Lock()
	defer w.mu.Unlock()
	var out []object.PartitionID
	for _, p := range w.partitions {
		if _, ok := p.objects[id]; ok {
			out = append(out, p.id)
		}
	}
	return out
}

// Directory returns the directory entry for an id.
func (w *FakeCluster) Directory(id object.ID) object.Location {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.directory[id]
}

// IDs returns the ids of a table's objects in ascending order.
func (w *FakeCluster) IDs(t object.TableID) []object.ID {
	w.mu.Lock()
	defer w.mu.Unlock()
	var out []object.ID
	for _, p := range w.partitions {
		for id := range p.objects {
			if id.Table() == t {
				out = append(out, id)
			}
		}
	}
	slices.Sort(out)
	return out
}
