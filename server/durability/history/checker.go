package history

import (
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/format"
	"github.com/ssmr/ssmr/internal/lib/backoff"
	"github.com/ssmr/ssmr/internal/lib/broadcast"
	"github.com/ssmr/ssmr/internal/lib/sleeplock"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/replication"
	"github.com/ssmr/ssmr/internal/storage"
	"github.com/ssmr/ssmr/server/durability/datadir"
	"github.com/ssmr/ssmr/server/node/rpc"
)

const (
	// A node advances its position once per exchangeInterval, and sends it to the peers with which it shares a Raft group.
	// The other peers get it only once per slowExchangeInterval.
	exchangeInterval     = 250 * time.Millisecond
	slowExchangeInterval = 2 * time.Second
	// maxPromptWrites is the number of peers' positions per exchangeInterval that are synced at once. Further ones share the
	// next write, unless they announce a new start.
	maxPromptWrites = 3
	exchangeTimeout = 2 * time.Second
	// finalExchangeTimeout bounds how long a node that shuts down waits for its peers.
	finalExchangeTimeout = 300 * time.Millisecond
	maxRecordedStarts    = 256

	// Names of the records in the log store.
	StartsRecord    = "starts"    // []Position: the final position of each earlier start, oldest first
	PositionsRecord = "positions" // map[object.NodeID]Position: this node's position, and the newest seen of each peer
)

// Position is a point in the history of a node's log store.
type Position struct {
	DataDirID   string `json:"folder"`      // datadir.Identity.DataDirID
	Incarnation uint64 `json:"incarnation"` // datadir.Identity.Incarnation
	// Token is generated randomly at each start. If two copies of a data directory are both started, they count
	// through the same incarnation numbers, and only the tokens tell them apart.
	Token string `json:"token"`
	// Progress counts changes to the Raft logs within one incarnation. It is incremented periodically, if
	// the logs have changed since the last increment.
	Progress uint64 `json:"progress"`
}

// Message is both the request and the reply of rpc.MethodHistory.
type Message struct {
	// Seen is the newest position that the sender has stored for the receiver.
	Seen Position `json:"seen"`
	// Own is the sender's current position. Storing it overwrites the receiver's previous record of the sender,
	// which is the evidence that could show the sender to be outdated. The sender therefore omits Own until it has
	// received that record in the Seen field of a message and checked it against its own history. A request without
	// Own also makes the receiver advance and sync its positions.
	Own *Position `json:"own,omitempty"`
}

// Config contains the parts of a node that a Checker uses.
type Config struct {
	Dir   *datadir.Dir
	Store *storage.Store // the log store
	Peers *rpc.Peers
	// Fail stops the node. It receives a datadir.DamageError.
	Fail   func(error)
	Logger *slog.Logger
}

// Catalog is the node's view of the oracle. See oracle.Cache.
type Catalog interface {
	Catalog() *catalog.Snapshot
}

// Checker exchanges positions with the node's peers. It is safe for concurrent use.
type Checker struct {
	cfg  Config
	self object.NodeID

	host     atomic.Pointer[replication.Host] // nil until SetHost
	catalog  atomic.Pointer[Catalog]          // nil until ReplicasStarted
	admitted sync.Map                         // object.NodeID -> bool

	mu        sleeplock.Mutex // guards the fields below, and orders the writes of PositionsRecord
	starts    []Position
	positions map[object.NodeID]Position
	logsAt    uint64                     // the result of inspectLogs at the last change of Progress
	peerSeen  map[object.NodeID]Position // for each peer that was checked, its last Seen
	neighbors map[object.NodeID]bool     // the nodes that share a Raft group with this one
	changes   int                        // of peers' positions in this exchangeInterval
	unsynced  bool                       // positions is newer than PositionsRecord
	advanced  broadcast.Signal           // woken once per exchangeInterval, unless all peers have this node's position
}

// New records this start, and checks the data directory against all peers that can be reached.
func New(ctx context.Context, cfg Config) (*Checker, error) {
	c := &Checker{cfg: cfg, self: cfg.Peers.Self(), peerSeen: make(map[object.NodeID]Position)}
	if err := errors.Join(readRecord(cfg.Store, StartsRecord, &c.starts), readRecord(cfg.Store, PositionsRecord, &c.positions)); err != nil {
		return nil, datadir.AsDamage(err)
	}
	if err := skipUsedIncarnations(cfg.Dir, c.positions[c.self].Incarnation); err != nil {
		return nil, err
	}
	id := cfg.Dir.Identity()
	if err := c.recordStart(Position{DataDirID: id.DataDirID, Incarnation: id.Incarnation, Token: rand.Text()}); err != nil {
		return nil, err
	}
	cfg.Peers.Transport.HandleCritical(rpc.MethodHistory, c.handle)
	c.exchangeWithAll(ctx)
	return c, ctx.Err()
}

// Run keeps exchanging positions with all peers until ctx ends.
func (c *Checker) Run(ctx context.Context) {
	var exchanges sync.WaitGroup
	defer exchanges.Wait()
	exchanges.Go(func() { c.cfg.Peers.Members.ForEachPeer(ctx, c.exchangeLoop) })
	for backoff.Sleep(ctx, exchangeInterval) {
		_ = c.advance() // a failed store stops the node
		if !c.peersAreUpToDate() {
			c.advanced.Wake()
		}
	}
}

// SetHost makes this node's position follow the logs of the host's replicas.
func (c *Checker) SetHost(host *replication.Host) { c.host.Store(host) }

// ReplicasStarted says that the host runs the replicas that the catalog lists. It must be called after SetHost.
func (c *Checker) ReplicasStarted(cache Catalog) { c.catalog.Store(&cache) }

// skipUsedIncarnations raises the incarnation above the last one that the log store has recorded. This is needed if
// the identity file is older than the log store. The node would otherwise reuse command IDs, and partitions would
// mistake new commands for duplicates of old ones.
func skipUsedIncarnations(dir *datadir.Dir, used uint64) error {
	if dir.Identity().Incarnation > used {
		return nil
	}
	return dir.Update(func(id *datadir.Identity) { id.Incarnation = used + 1 })
}

// handleOutdatedData is called when a peer has shown that this node's data directory is an old copy. It normally
// fails the node, which then restarts and copies the data from its peers. If that repair would change nothing,
// handleOutdatedData only logs an error and returns nil.
func (c *Checker) handleOutdatedData(peer object.NodeID) error {
	err := fmt.Errorf("data directory %s is outdated: node %s has seen a newer state of it, so it was probably restored from a copy", c.cfg.Dir.Path, peer)
	if c.hasCaughtUpWithCluster(peer) {
		c.cfg.Logger.Error("this node has voted with outdated data, so acknowledged writes may be lost; a node that still has them will stop and say so", "reason", err)
		return nil
	}
	c.cfg.Peers.Transport.SetEpoch("outdated") // no peer may mistake this node for a leader while it stops
	c.cfg.Fail(datadir.DamageError{Err: err})
	return err
}

// hasCaughtUpWithCluster reports whether this node has caught up with the leaders of all its Raft groups, and those belong
// to the same cluster as a peer. A copy from before the cluster grew or changed fails one of these conditions. It may be
// its own majority, follow an oracle that has never heard of the peer, or lack replicas that the node has had since.
func (c *Checker) hasCaughtUpWithCluster(peer object.NodeID) bool {
	if known := c.catalog.Load(); known == nil || (*known).Catalog().Cluster.Node(peer) == nil {
		return false
	}
	groups := c.host.Load().RaftGroups()
	return len(groups) > 0 && !slices.ContainsFunc(groups, func(g *replication.RaftGroup) bool {
		return !g.HasCaughtUp() || !slices.ContainsFunc(g.Members(), func(r replication.Replica) bool { return r.Voter && r.Node != c.self })
	})
}

func readRecord(store *storage.Store, name string, into any) error {
	text, found, err := store.NodeRecord(name)
	if err != nil || !found {
		return err
	}
	if err := format.Unmarshal(text, into); err != nil {
		return fmt.Errorf("%w: record %q: %v", storage.ErrCorrupt, name, err)
	}
	return nil
}

func writeRecord(store *storage.Store, name string, value any) error {
	text, err := json.Marshal(value)
	if err != nil {
		return err
	}
	return store.SetNodeRecord(name, text)
}

// Forget erases the node's recorded starts and positions. With no history to compare against, the positions
// that peers have seen can no longer mark the data directory as outdated.
func Forget(store *storage.Store) error {
	return errors.Join(writeRecord(store, StartsRecord, []Position{}), writeRecord(store, PositionsRecord, map[object.NodeID]Position{}))
}

// recordStart appends the final position of the node's previous run to the history, and stores the given position as
// the current one.
func (c *Checker) recordStart(own Position) error {
	if previous, found := c.positions[c.self]; found {
		c.starts = append(c.starts[max(len(c.starts)+1-maxRecordedStarts, 0):], previous)
		if err := writeRecord(c.cfg.Store, StartsRecord, c.starts); err != nil {
			return err
		}
	}
	return c.storePosition(c.self, own)
}

// storePosition durably stores the position of this node or of a peer. The caller holds mu.
func (c *Checker) storePosition(node object.NodeID, p Position) error {
	if c.positions[node] == p && !c.unsynced {
		return nil
	}
	next := map[object.NodeID]Position{}
	maps.Copy(next, c.positions)
	next[node] = p
	if err := writeRecord(c.cfg.Store, PositionsRecord, next); err != nil {
		return err
	}
	c.positions, c.unsynced = next, false
	return nil
}

// hasForgotten reports whether this node's data directory is an old copy, because a peer has seen the node at a
// position that is not in its history. The last element of history is the current position. The result is false if
// seen belongs to another data directory or is older than the whole history.
func hasForgotten(history []Position, seen Position) bool {
	if seen.DataDirID != history[len(history)-1].DataDirID || seen.Incarnation < history[0].Incarnation {
		return false
	}
	return !slices.ContainsFunc(history, func(p Position) bool { return p.Token == seen.Token && p.Progress >= seen.Progress })
}

// inspectLogs returns a number that changes whenever the log or the term of any of this node's Raft groups changes, and the
// nodes of their members.
func (c *Checker) inspectLogs() (version uint64, members map[object.NodeID]bool) {
	members = make(map[object.NodeID]bool)
	if host := c.host.Load(); host != nil {
		for _, g := range host.RaftGroups() {
			status := g.Status()
			version += status.LastIndex + status.Role.Term<<32
			for _, r := range status.Replicas {
				members[r.Node] = true
			}
		}
	}
	return version, members
}

// advance moves this node's position if its logs have changed, and stores all changed positions in one write.
func (c *Checker) advance() error {
	version, neighbors := c.inspectLogs()
	c.mu.Lock()
	defer c.mu.Unlock()
	own := c.positions[c.self]
	if version != c.logsAt {
		own.Progress++
	}
	if err := c.storePosition(c.self, own); err != nil {
		return err
	}
	c.logsAt, c.neighbors, c.changes = version, neighbors, 0
	return nil
}

// message returns the message for a peer. upToDate is true if the peer already has this node's position.
func (c *Checker) message(peer object.NodeID) (m Message, upToDate bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	own := c.positions[c.self]
	m.Seen = c.positions[peer]
	seen, checked := c.peerSeen[peer]
	if checked {
		m.Own = &own
	}
	return m, seen == own
}

func (c *Checker) peersAreUpToDate() bool {
	return !slices.ContainsFunc(c.cfg.Peers.Members.Peers(), func(peer object.NodeID) bool {
		_, upToDate := c.message(peer)
		return !upToDate
	})
}

// receive checks this node's history against a peer's message, and stores the peer's position.
func (c *Checker) receive(peer object.NodeID, m Message) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	own := c.positions[c.self]
	if _, checked := c.peerSeen[peer]; !checked && hasForgotten(append(slices.Clip(c.starts), own), m.Seen) {
		if err := c.handleOutdatedData(peer); err != nil {
			return err
		}
	}
	c.peerSeen[peer] = m.Seen
	if m.Seen.Token == own.Token {
		c.admitted.Store(peer, true)
	}
	if m.Own == nil || *m.Own == c.positions[peer] {
		return nil
	}
	if c.changes++; c.changes > maxPromptWrites && m.Own.Token == c.positions[peer].Token {
		c.positions[peer], c.unsynced = *m.Own, true
		return nil
	}
	return c.storePosition(peer, *m.Own)
}

func (c *Checker) handle(_ context.Context, peer object.NodeID, b []byte) ([]byte, error) {
	var m Message
	if err := format.Unmarshal(b, &m); err != nil {
		return nil, err
	}
	if err := c.receive(peer, m); err != nil {
		return nil, err
	}
	if m.Own == nil { // the peer is starting or stopping, so it cannot wait for the next interval
		if err := c.advance(); err != nil {
			return nil, err
		}
	}
	reply, _ := c.message(peer)
	return json.Marshal(reply)
}

// exchange sends this node's current position to a peer, unless the peer already has it. The first contact takes two
// calls, because this node must fetch and check the peer's Seen before it may send its own position.
func (c *Checker) exchange(ctx context.Context, peer object.NodeID, timeout time.Duration) error {
	ctx, cancel := context.WithTimeout(ctx, timeout+2*c.cfg.Peers.Transport.RoundTrip(peer))
	defer cancel()
	for {
		m, upToDate := c.message(peer)
		if upToDate {
			return nil
		}
		reply, err := rpc.Call[Message](ctx, c.cfg.Peers, peer, rpc.MethodHistory, m)
		if err != nil {
			return err
		}
		if err := c.receive(peer, reply); err != nil || m.Own != nil {
			return err
		}
	}
}

// exchangeWithAll runs an exchange with every peer concurrently. It is safe to ignore the errors. A peer that has
// not passed the check gets no Raft messages until a later exchange succeeds. If an exchange showed that this node
// is outdated, handleOutdatedData has already failed the node.
func (c *Checker) exchangeWithAll(ctx context.Context) {
	var calls sync.WaitGroup
	for _, peer := range c.cfg.Peers.Members.Peers() {
		calls.Go(func() { _ = c.exchange(ctx, peer, exchangeTimeout) })
	}
	calls.Wait()
}

func (c *Checker) exchangeLoop(ctx context.Context, peer object.NodeID) {
	var last time.Time
	for {
		select {
		case <-c.advanced.Wait():
		case <-ctx.Done():
			return
		}
		c.mu.Lock()
		neighbor := c.neighbors[peer]
		c.mu.Unlock()
		due := neighbor || c.Admit(peer) != nil || time.Since(last) >= slowExchangeInterval
		if due && c.exchange(ctx, peer, exchangeTimeout) == nil {
			last = time.Now()
		}
	}
}

// PublishFinal exchanges the positions once more before the node stops, and has both sides sync them.
func (c *Checker) PublishFinal() {
	if c.advance() != nil {
		return
	}
	var calls sync.WaitGroup
	for _, peer := range c.cfg.Peers.Members.Peers() {
		calls.Go(func() {
			if c.exchange(context.Background(), peer, finalExchangeTimeout) == nil {
				c.fetchLatest(peer)
			}
		})
	}
	calls.Wait()
	_ = c.advance() // the node stops anyway
}

// fetchLatest tries to get a position of the peer that covers all changes to its logs.
func (c *Checker) fetchLatest(peer object.NodeID) {
	ctx, cancel := context.WithTimeout(context.Background(), finalExchangeTimeout+c.cfg.Peers.Transport.RoundTrip(peer))
	defer cancel()
	m, _ := c.message(peer)
	if reply, err := rpc.Call[Message](ctx, c.cfg.Peers, peer, rpc.MethodHistory, Message{Seen: m.Seen}); err == nil {
		_ = c.receive(peer, reply)
	}
}

var errNotAdmitted = errors.New("the nodes have not yet compared their histories")

// Admit fails until the histories of this node and a peer have been compared. It implements replication.Config.Admit.
func (c *Checker) Admit(peer object.NodeID) error {
	if _, admitted := c.admitted.Load(peer); !admitted {
		return errNotAdmitted
	}
	return nil
}
