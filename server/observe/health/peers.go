package health

import (
	"context"
	"errors"
	"log/slog"
	"maps"
	"slices"
	"time"

	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/replication"
	"github.com/ssmr/ssmr/server/cluster/formation"
	"github.com/ssmr/ssmr/server/durability/datadir"
	"github.com/ssmr/ssmr/server/node/rpc"
)

// peerPingInterval is the interval between pings to each peer.
const peerPingInterval = time.Second

// Introducer exchanges member lists with a peer. See formation.Formation.
type Introducer interface {
	IntroduceTo(context.Context, object.NodeID) (formation.Introduction, error)
}

// PeerObserver receives the result of each ping. See clusterview.View.
type PeerObserver interface {
	ObservePeer(node object.NodeID, answered bool)
}

// PeerWatcher logs when a peer or one of its replicas becomes unresponsive, and when it recovers. The cluster keeps
// running during such an outage, but its fault tolerance is reduced. It also detects that the peers cannot reach this node.
type PeerWatcher struct {
	peers      *rpc.Peers
	dir        *datadir.Dir
	host       *replication.Host
	introducer Introducer
	observer   PeerObserver
	inbound    *inboundMonitor
	log        *slog.Logger
}

// NewPeerWatcher starts answering the pings of other nodes. It keeps probes.Unreachable up to date.
func NewPeerWatcher(peers *rpc.Peers, dir *datadir.Dir, host *replication.Host, introducer Introducer, observer PeerObserver, probes *Probes, log *slog.Logger) *PeerWatcher {
	epoch := dir.Identity().Epoch()
	inbound := newInboundMonitor(&probes.Unreachable, log)
	peers.Transport.HandleInline(rpc.MethodAlive, func(context.Context, object.NodeID, []byte) ([]byte, error) {
		inbound.pingReceived()
		return []byte(epoch), nil
	})
	return &PeerWatcher{peers: peers, dir: dir, host: host, introducer: introducer, observer: observer, inbound: inbound, log: log}
}

// Run pings all peers until ctx ends.
func (w *PeerWatcher) Run(ctx context.Context) { w.peers.Members.ForEachPeer(ctx, w.watchPeer) }

func (w *PeerWatcher) watchPeer(ctx context.Context, node object.NodeID) {
	p := &peerHealthLog{log: w.log.With("peer", string(node)), lastResponse: time.Now(), leaderSince: make(map[object.RaftGroupID]time.Time)}
	ticker := time.NewTicker(peerPingInterval)
	defer ticker.Stop()
	defer w.inbound.forget(node)
	for {
		callCtx, cancel := context.WithTimeout(ctx, 2*peerPingInterval)
		epoch, err := w.peers.Transport.Call(callCtx, node, rpc.MethodAlive, nil)
		cancel()
		if ctx.Err() != nil {
			return
		}
		sameEpoch := string(epoch) == w.dir.Identity().Epoch()
		answered := err == nil && sameEpoch
		p.observeNode(time.Now(), answered)
		w.inbound.pingSent(node, answered)
		w.observer.ObservePeer(node, answered)
		p.observeReplicas(time.Now(), w.replicaContacts(node))
		if err != nil || !p.introduced || !sameEpoch { // one of the two member lists may be stale
			_, visit := w.introducer.IntroduceTo(ctx, node)
			p.introduced = !errors.Is(visit, formation.ErrPeerUnreachable)
		}
		select {
		case <-ticker.C:
		case <-ctx.Done():
			return
		}
	}
}

// replicaContacts returns the time of the last contact with a peer's replica in each Raft group that this node
// leads. The time is zero if there was no contact.
func (w *PeerWatcher) replicaContacts(node object.NodeID) map[object.RaftGroupID]time.Time {
	out := make(map[object.RaftGroupID]time.Time)
	for _, g := range w.host.RaftGroups() {
		if !g.IsLeader() {
			continue
		}
		for _, r := range g.Members() { // a replacement is listed after its predecessor, and overrides it
			if r.Node == node {
				out[g.ID()] = r.LastContact
			}
		}
	}
	return out
}

// peerHealthLog logs when a peer or its replicas have been unresponsive for OutageLogDelay, and when they recover.
type peerHealthLog struct {
	log          *slog.Logger
	lastResponse time.Time                        // when the peer last responded
	recoveredAt  time.Time                        // when the peer last recovered
	loggedDown   bool                             // the peer was logged as unresponsive
	introduced   bool                             // the last attempt to exchange introductions has succeeded
	leaderSince  map[object.RaftGroupID]time.Time // when this node began to lead each Raft group that includes the peer
	lastContacts map[object.RaftGroupID]time.Time // the contacts of the previous call to observeReplicas
	silent       []object.RaftGroupID             // replicas that were logged as unresponsive
}

// observeNode records the result of a ping.
func (p *peerHealthLog) observeNode(now time.Time, answers bool) {
	switch {
	case answers:
		if p.loggedDown {
			p.log.Info("node is responding again", "silence", now.Sub(p.lastResponse).Round(time.Second))
			p.loggedDown, p.recoveredAt = false, now
		}
		p.lastResponse = now
	case !p.loggedDown && now.Sub(p.lastResponse) >= OutageLogDelay:
		p.log.Warn("node is not responding", "silence", now.Sub(p.lastResponse).Round(time.Second))
		p.loggedDown = true
	}
}

// observeReplicas records the last contact with each of the peer's replicas. Unresponsive replicas are not logged
// while the whole peer is unresponsive.
func (p *peerHealthLog) observeReplicas(now time.Time, contacts map[object.RaftGroupID]time.Time) {
	for g := range p.leaderSince {
		if _, leads := contacts[g]; !leads {
			delete(p.leaderSince, g)
		}
	}
	var silent, lost, found []object.RaftGroupID
	for g, contact := range contacts {
		// The last contact time moves backwards if a new member has replaced the replica. In that case, as when this
		// node has just become the leader, measure the replica's silence from now.
		if _, known := p.leaderSince[g]; !known || contact.Before(p.lastContacts[g]) {
			p.leaderSince[g] = now
		}
		for _, since := range []time.Time{p.leaderSince[g], p.recoveredAt} {
			if since.After(contact) {
				contact = since
			}
		}
		logged := slices.Contains(p.silent, g)
		switch {
		case now.Sub(contact) >= OutageLogDelay && (logged || now.Sub(p.lastResponse) < peerPingInterval):
			silent = append(silent, g)
			if !logged {
				lost = append(lost, g)
			}
		case logged:
			found = append(found, g)
		}
	}
	p.silent, p.lastContacts = silent, maps.Clone(contacts)
	if len(lost) > 0 {
		slices.Sort(lost)
		p.log.Warn("replicas are not responding, although their node is", "groups", lost)
	}
	if len(found) > 0 {
		slices.Sort(found)
		p.log.Info("replicas are responding again", "groups", found)
	}
}
