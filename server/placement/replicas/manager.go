package replicas

import (
	"context"
	"errors"
	"log/slog"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/lib/sleeplock"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/replication"
)

// syncInterval is how often the replicas are compared with a catalog that has not changed.
const syncInterval = time.Second

// Catalog is the node's view of the oracle. See oracle.Cache.
type Catalog interface {
	Catalog() *catalog.Snapshot
	Changed() <-chan struct{}
	RefreshPlaces(context.Context) error
	UpdateCluster(context.Context, func(*catalog.Snapshot, *catalog.Cluster) error) error
}

// Services are the components that serve the state machines of the node's replicas.
type Services interface {
	// StateMachine is replication.RaftGroupConfig.Machine.
	StateMachine(object.StateMachineID) (replication.StateMachine, error)
	// MayStart reports whether an empty replica of a Raft group may start now. See AwaitsSplit.
	MayStart(*catalog.Snapshot, *catalog.RaftGroup) bool
	// Serve serves the state machines that a catalog assigns to the running replicas. It is idempotent.
	Serve(*catalog.Snapshot) error
	// Withdraw stops serving the state machines of a replica that is about to be deleted.
	Withdraw(*replication.RaftGroup)
	// Quiesce is replication.Target.Quiesce.
	Quiesce(context.Context, object.RaftGroupID) (resume func())
	// Split executes a split on the leader of a Raft group. See replication.RaftGroup.Split.
	Split(context.Context, *replication.RaftGroup, *catalog.RaftGroupSplit) error
}

// Config configures a Manager.
type Config struct {
	Node      object.NodeID
	DataDirID string
	Host      *replication.Host
	Catalog   Catalog
	Services  Services
	Logger    *slog.Logger
	// ReplayOracle is replication.RaftGroupConfig.ReplayCommitted for the oracle. Set it if the node may have to use its
	// replica's catalog without a leader.
	ReplayOracle bool
}

// Manager manages the replicas of one node. Boot must return before Sync or Run is called.
type Manager struct {
	cfg  Config
	wake chan struct{}

	syncing sleeplock.Mutex // held during Sync

	mu      sync.Mutex // guards blocked
	blocked map[object.RaftGroupID]string
}

// NewManager returns a manager that has not started any replica.
func NewManager(cfg Config) *Manager {
	return &Manager{cfg: cfg, wake: make(chan struct{}, 1), blocked: make(map[object.RaftGroupID]string)}
}

// Boot starts the replicas that the node had when it stopped. It also starts a replica of the oracle if record lists one
// for the node, because the oracle may need it to elect a leader. record is the node's stored copy of the cluster
// record, or the record that a new cluster is about to be initialized with.
func (m *Manager) Boot(record *catalog.Cluster) error {
	stored := m.cfg.Host.StoredMembers()
	for _, id := range slices.Sorted(maps.Keys(stored)) {
		if err := m.start(id, stored[id], nil); err != nil {
			return err
		}
	}
	if g := record.RaftGroup(object.OracleRaftGroup); g != nil && m.isMember(record) {
		if r := g.Replica(m.cfg.Node); r != nil {
			if err := m.start(g.ID, MemberID(record, *r), founders(record, g, m.cfg.Node)); err != nil {
				return err
			}
		}
	}
	return m.cfg.Services.Serve(m.cfg.Catalog.Catalog())
}

// isMember reports whether a record describes this data directory, and not an earlier or later one of the node.
func (m *Manager) isMember(c *catalog.Cluster) bool {
	self := c.Node(m.cfg.Node)
	return self != nil && self.DataDirID == m.cfg.DataDirID
}

// start starts a replica, unless it is running or has been deleted.
func (m *Manager) start(id object.RaftGroupID, member replication.MemberID, founders []object.NodeID) error {
	if m.cfg.Host.RaftGroup(id) != nil {
		return nil
	}
	_, err := m.cfg.Host.Start(replication.RaftGroupConfig{
		ID: id, Member: member, Peers: founders, Machine: m.cfg.Services.StateMachine,
		ReplayCommitted: id == object.OracleRaftGroup && m.cfg.ReplayOracle,
	})
	if errors.Is(err, replication.ErrDeleted) {
		return nil
	}
	if stored, found := m.cfg.Host.StoredMembers()[id]; err != nil && found && stored.ReplicaID() < member.ReplicaID() {
		return nil // a split has just created an outdated replica, which the next Sync deletes
	}
	return err
}

// Sync deletes and starts replicas according to the node's current catalog. After an error the node must stop.
func (m *Manager) Sync() error {
	m.syncing.Lock()
	defer m.syncing.Unlock()
	snap := m.cfg.Catalog.Catalog()
	c := &snap.Cluster
	if !m.isMember(c) {
		return nil
	}
	// The children start first, because the next step sees only running replicas. It must delete a child that the record has
	// since removed from this node before a newer replica can start.
	if err := m.startChildren(); err != nil {
		return err
	}
	for _, g := range m.cfg.Host.RaftGroups() {
		if isRemoved(c, g.ID(), g.Member()) {
			m.cfg.Services.Withdraw(g)
			if err := m.cfg.Host.Delete(g); err != nil {
				return err
			}
			m.cfg.Logger.Info("deleted a replica that was removed from its Raft group", "group", g.ID())
		}
	}
	for i := range c.RaftGroups {
		g := &c.RaftGroups[i]
		r := g.Replica(m.cfg.Node)
		if r == nil || m.cfg.Host.RaftGroup(g.ID) != nil || !m.cfg.Services.MayStart(snap, g) {
			continue
		}
		if err := m.start(g.ID, MemberID(c, *r), founders(c, g, m.cfg.Node)); err != nil {
			return err
		}
	}
	return m.cfg.Services.Serve(snap)
}

// MemberID returns the Raft member of a replica that a cluster record lists.
func MemberID(c *catalog.Cluster, r catalog.Replica) replication.MemberID {
	node := c.Node(r.Node)
	return replication.NewMemberID(r.Node, node.Generation, node.DataDirID, uint64(r.ID))
}

// isRemoved reports whether a cluster record, which may be stale, proves that a member has been removed.
func isRemoved(c *catalog.Cluster, id object.RaftGroupID, member replication.MemberID) bool {
	g, replica := c.RaftGroup(id), catalog.ReplicaID(member.ReplicaID())
	if g == nil || replica > c.LastReplicaID {
		return false
	}
	listed := g.Replica(member.Node())
	return listed == nil || listed.ID > replica
}

// founders returns the peers with which a node bootstraps a Raft group, or nil if it must wait for a leader.
func founders(c *catalog.Cluster, g *catalog.RaftGroup, self object.NodeID) []object.NodeID {
	if g.Parent != nil || g.Epoch > 1 || c.Node(self).Generation > 1 {
		return nil
	}
	return g.Nodes()
}

// Wake makes Run synchronize the replicas now. Call it if the answer of Services.MayStart may have changed, or after
// starting a replica directly on the host. It does not block.
func (m *Manager) Wake() {
	select {
	case m.wake <- struct{}{}:
	default:
	}
}

// Run follows the catalog and executes the operations of the Raft groups that this node leads. It returns nil when ctx
// ends, or the error of Sync.
func (m *Manager) Run(ctx context.Context) error {
	var workers sync.WaitGroup
	defer workers.Wait()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	ticker := time.NewTicker(syncInterval)
	defer ticker.Stop()
	for known := []*replication.RaftGroup(nil); ; {
		changed := m.cfg.Catalog.Changed()
		if err := m.Sync(); err != nil {
			return err
		}
		running := m.cfg.Host.RaftGroups()
		for _, g := range running {
			if !slices.Contains(known, g) {
				workers.Go(func() { m.watchMembers(ctx, g) })
			}
		}
		known = running
		select {
		case <-changed:
		case <-m.wake:
		case <-ticker.C:
		case <-ctx.Done():
			return nil
		}
	}
}
