package server

import (
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/ssmr/ssmr/internal/cluster"
	"github.com/ssmr/ssmr/internal/format"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/replication"
	"github.com/ssmr/ssmr/internal/storage"
	"github.com/ssmr/ssmr/server/membership"
)

// methodWitness exchanges history positions between two nodes. Method numbers are part of the wire format, so never
// change them.
const methodWitness uint16 = 0x030e

const (
	witnessInterval = 250 * time.Millisecond
	// finalWitnessTimeout bounds how long a node that shuts down waits for its peers.
	finalWitnessTimeout = 300 * time.Millisecond
	maxRecordedStarts   = 256

	// Names of the records in the log store.
	startsRecord    = "starts"    // []historyPosition: the final position of each earlier start, oldest first
	positionsRecord = "positions" // map[object.NodeID]historyPosition: this node's position, and the newest seen of each peer
)

// historyPosition is a point in the history of a node's log store.
type historyPosition struct {
	DataDirID   string `json:"folder"`      // nodeIdentity.DataDirID
	Incarnation uint64 `json:"incarnation"` // nodeIdentity.Incarnation
	// Token is generated randomly at each start. If two copies of a data directory are both started, they count
	// through the same incarnation numbers, and only the tokens tell them apart.
	Token string `json:"token"`
	// Progress counts changes to the Raft logs within one incarnation. It is incremented when the position is about
	// to be sent to a peer and the logs have changed since the last increment.
	Progress uint64 `json:"progress"`
}

// witnessMessage is both the request and the reply of methodWitness.
type witnessMessage struct {
	// Seen is the newest position that the sender has stored for the receiver.
	Seen historyPosition `json:"seen"`
	// Own is the sender's current position. Storing it overwrites the receiver's previous record of the sender,
	// which is the evidence that could show the sender to be outdated. The sender therefore omits Own until it has
	// received that record in the Seen field of a message and checked it against its own history.
	Own *historyPosition `json:"own,omitempty"`
}

// historyWitness detects that this node's data directory is an old copy. Every node stores its own historyPosition
// and sends it to its peers, which also store it. If a peer has seen a position that is not in this node's history,
// the node has lost part of that history.
//
// The node exchanges Raft messages with a peer only after that check has passed and the peer has stored a position
// from after the node's latest start.
type historyWitness struct {
	self      object.NodeID
	members   *membership.List
	store     *storage.Store
	transport *cluster.Transport
	// onOutdated is called if a peer has seen a position that this node has forgotten. If it returns nil, the
	// exchange with the peer continues anyway.
	onOutdated func(peer object.NodeID) error

	host            atomic.Pointer[replication.Host] // nil until it is created
	replicasStarted atomic.Bool
	admitted        sync.Map // object.NodeID -> bool

	mu        sync.Mutex // guards the fields below, and orders the writes of positionsRecord
	starts    []historyPosition
	positions map[object.NodeID]historyPosition
	logsAt    uint64                            // logsVersion at the last change of Progress
	peerSeen  map[object.NodeID]historyPosition // for each peer that was checked, its last Seen
}

// openWitness records this start, and checks the data directory against all peers that can be reached.
func (n *Node) openWitness(ctx context.Context) error {
	w := &historyWitness{
		self: n.cfg.Node, members: n.members,
		store: n.logs, transport: n.transport, onOutdated: n.handleOutdatedData, peerSeen: make(map[object.NodeID]historyPosition),
	}
	if err := errors.Join(readRecord(w.store, startsRecord, &w.starts), readRecord(w.store, positionsRecord, &w.positions)); err != nil {
		return asDamage(err)
	}
	if err := n.skipUsedIncarnations(w.positions[w.self].Incarnation); err != nil {
		return err
	}
	if err := w.recordStart(historyPosition{DataDirID: n.dir.identity().DataDirID, Incarnation: n.dir.identity().Incarnation, Token: rand.Text()}); err != nil {
		return err
	}
	n.witness = w
	n.transport.HandleCritical(methodWitness, w.handle)
	w.exchangeWithAll(ctx, introduceTimeout)
	n.runUntilClosed("witness", func(ctx context.Context) { n.members.ForEachPeer(ctx, w.exchangeLoop) })
	return ctx.Err()
}

// skipUsedIncarnations raises the incarnation above the last one that the log store has recorded. This is needed if
// the identity file is older than the log store. The node would otherwise reuse command IDs, and partitions would
// mistake new commands for duplicates of old ones.
func (n *Node) skipUsedIncarnations(used uint64) error {
	if n.dir.identity().Incarnation > used {
		return nil
	}
	return n.dir.updateIdentity(func(id *nodeIdentity) { id.Incarnation = used + 1 })
}

// handleOutdatedData is called when a peer has shown that this node's data directory is an old copy. It normally
// fails the node, which then restarts and copies the data from its peers. If that repair would change nothing,
// handleOutdatedData only logs an error and returns nil.
func (n *Node) handleOutdatedData(peer object.NodeID) error {
	err := fmt.Errorf("data directory %s is outdated: node %s has seen a newer state of it, so it was probably restored from a copy", n.dir.path, peer)
	if n.hasCaughtUpWithCluster(peer) {
		n.log.Error("this node has voted with outdated data, so acknowledged writes may be lost; a node that still has them will stop and say so", "reason", err)
		return nil
	}
	n.transport.SetEpoch("outdated") // no peer may mistake this node for a leader while it stops
	n.fail(damageError{err})
	return err
}

// hasCaughtUpWithCluster reports whether this node has caught up with the leaders of all its Raft groups, and those belong
// to the same cluster as a peer. A copy from before the cluster grew or changed fails one of these conditions. It may be
// its own majority, follow an oracle that has never heard of the peer, or lack replicas that the node has had since.
func (n *Node) hasCaughtUpWithCluster(peer object.NodeID) bool {
	if !n.witness.replicasStarted.Load() || n.clusterRecord().Node(peer) == nil {
		return false
	}
	groups := n.host.RaftGroups()
	return len(groups) > 0 && !slices.ContainsFunc(groups, func(g *replication.RaftGroup) bool {
		return !g.HasCaughtUp() || !slices.ContainsFunc(g.Members(), func(r replication.Replica) bool { return r.Voter && r.Node != n.cfg.Node })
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

// forgetStarts erases the node's recorded starts and positions. With no history to compare against, the positions
// that peers have seen can no longer mark the data directory as outdated.
func forgetStarts(store *storage.Store) error {
	return errors.Join(writeRecord(store, startsRecord, []historyPosition{}), writeRecord(store, positionsRecord, map[object.NodeID]historyPosition{}))
}

// recordStart appends the final position of the node's previous run to the history, and stores the given position as
// the current one.
func (w *historyWitness) recordStart(own historyPosition) error {
	if previous, found := w.positions[w.self]; found {
		w.starts = append(w.starts[max(len(w.starts)+1-maxRecordedStarts, 0):], previous)
		if err := writeRecord(w.store, startsRecord, w.starts); err != nil {
			return err
		}
	}
	return w.storePosition(w.self, own)
}

// storePosition durably stores the position of this node or of a peer. The caller holds mu.
func (w *historyWitness) storePosition(node object.NodeID, p historyPosition) error {
	if w.positions[node] == p {
		return nil
	}
	next := map[object.NodeID]historyPosition{}
	maps.Copy(next, w.positions)
	next[node] = p
	if err := writeRecord(w.store, positionsRecord, next); err != nil {
		return err
	}
	w.positions = next
	return nil
}

// hasForgotten reports whether this node's data directory is an old copy, because a peer has seen the node at a
// position that is not in its history. The last element of history is the current position. The result is false if
// seen belongs to another data directory or is older than the whole history.
func hasForgotten(history []historyPosition, seen historyPosition) bool {
	if seen.DataDirID != history[len(history)-1].DataDirID || seen.Incarnation < history[0].Incarnation {
		return false
	}
	return !slices.ContainsFunc(history, func(p historyPosition) bool { return p.Token == seen.Token && p.Progress >= seen.Progress })
}

// logsVersion returns a number that changes whenever the log or the term of any of this node's Raft groups changes.
func (w *historyWitness) logsVersion() (version uint64) {
	if host := w.host.Load(); host != nil {
		for _, g := range host.RaftGroups() {
			status := g.Status()
			version += status.LastIndex + status.Role.Term<<32
		}
	}
	return version
}

// message advances this node's position if its logs have changed, and returns the message for a peer. upToDate is true if
// the peer already has that position.
func (w *historyWitness) message(peer object.NodeID) (m witnessMessage, upToDate bool, err error) {
	version := w.logsVersion()
	w.mu.Lock()
	defer w.mu.Unlock()
	own := w.positions[w.self]
	if version != w.logsAt {
		own.Progress++
		if err := w.storePosition(w.self, own); err != nil {
			return m, false, err
		}
		w.logsAt = version
	}
	m.Seen = w.positions[peer]
	seen, checked := w.peerSeen[peer]
	if checked {
		m.Own = &own
	}
	return m, seen == own, nil
}

// receive checks this node's history against a peer's message, and stores the peer's position.
func (w *historyWitness) receive(peer object.NodeID, b []byte) error {
	var m witnessMessage
	if err := format.Unmarshal(b, &m); err != nil {
		return err
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	own := w.positions[w.self]
	if _, checked := w.peerSeen[peer]; !checked && hasForgotten(append(slices.Clip(w.starts), own), m.Seen) {
		if err := w.onOutdated(peer); err != nil {
			return err
		}
	}
	w.peerSeen[peer] = m.Seen
	if m.Seen.Token == own.Token {
		w.admitted.Store(peer, true)
	}
	if m.Own == nil {
		return nil
	}
	return w.storePosition(peer, *m.Own)
}

func (w *historyWitness) handle(_ context.Context, peer object.NodeID, b []byte) ([]byte, error) {
	if err := w.receive(peer, b); err != nil {
		return nil, err
	}
	reply, _, err := w.message(peer)
	if err != nil {
		return nil, err
	}
	return json.Marshal(reply)
}

// exchange sends this node's current position to a peer, unless the peer already has it. The first contact takes two
// calls, because this node must fetch and check the peer's Seen before it may send its own position.
func (w *historyWitness) exchange(ctx context.Context, peer object.NodeID, timeout time.Duration) error {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	for {
		m, upToDate, err := w.message(peer)
		if err != nil || upToDate {
			return err
		}
		request, err := json.Marshal(m)
		if err != nil {
			return err
		}
		reply, err := w.transport.Call(ctx, peer, methodWitness, request)
		if err != nil {
			return err
		}
		if err := w.receive(peer, reply); err != nil || m.Own != nil {
			return err
		}
	}
}

// exchangeWithAll runs an exchange with every peer concurrently. It is safe to ignore the errors. A peer that has
// not passed the check gets no Raft messages until a later exchange succeeds. If an exchange showed that this node
// is outdated, onOutdated has already failed the node.
func (w *historyWitness) exchangeWithAll(ctx context.Context, timeout time.Duration) {
	var calls sync.WaitGroup
	for _, peer := range w.members.Peers() {
		calls.Go(func() { _ = w.exchange(ctx, peer, timeout) })
	}
	calls.Wait()
}

func (w *historyWitness) exchangeLoop(ctx context.Context, peer object.NodeID) {
	ticker := time.NewTicker(witnessInterval)
	defer ticker.Stop()
	for {
		select {
		case <-ticker.C:
			_ = w.exchange(ctx, peer, introduceTimeout) // the next tick tries again
		case <-ctx.Done():
			return
		}
	}
}

// publishFinal exchanges the positions once more before the node stops.
func (w *historyWitness) publishFinal() { w.exchangeWithAll(context.Background(), finalWitnessTimeout) }

var errNotAdmitted = errors.New("the nodes have not yet compared their histories")

// admit implements replication.Config.Admit.
func (w *historyWitness) admit(peer object.NodeID) error {
	if _, admitted := w.admitted.Load(peer); !admitted {
		return errNotAdmitted
	}
	return nil
}
