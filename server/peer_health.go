package server

import (
	"context"
	"errors"
	"log/slog"
	"maps"
	"slices"
	"time"

	"github.com/ssmr/ssmr/internal/object"
)

// methodAlive is a ping, which a node answers with its epoch once it serves clients. Method numbers are part of the
// wire format, so never change them.
const methodAlive uint16 = 0x0305

// peerPingInterval is the interval between pings to each peer.
const peerPingInterval = time.Second

// watchPeers logs when a peer or one of its replicas becomes unresponsive, and when it recovers. The cluster keeps
// running during such an outage, but its fault tolerance is reduced.
func (n *Node) watchPeers(context.Context) error {
	epoch := n.dir.identity().epoch()
	n.transport.HandleInline(methodAlive, func(context.Context, object.NodeID, []byte) ([]byte, error) { return []byte(epoch), nil })
	n.runUntilClosed("peer watchers", func(ctx context.Context) { n.members.ForEachPeer(ctx, n.watchPeer) })
	return nil
}

func (n *Node) watchPeer(ctx context.Context, node object.NodeID) {
	p := &peerHealthLog{log: n.log.With("peer", string(node)), lastResponse: time.Now(), leaderSince: make(map[object.RaftGroupID]time.Time)}
	ticker := time.NewTicker(peerPingInterval)
	defer ticker.Stop()
	for {
		callCtx, cancel := context.WithTimeout(ctx, 2*peerPingInterval)
		epoch, err := n.transport.Call(callCtx, node, methodAlive, nil)
		cancel()
		if ctx.Err() != nil {
			return
		}
		sameEpoch := string(epoch) == n.dir.identity().epoch()
		p.observeNode(time.Now(), err == nil && sameEpoch)
		p.observeReplicas(time.Now(), n.replicaContacts(node))
		if err != nil || !p.introduced || !sameEpoch { // one of the two member lists may be stale
			_, visit := n.formation.introduceTo(ctx, node)
			p.introduced = !errors.Is(visit, errPeerUnreachable)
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
func (n *Node) replicaContacts(node object.NodeID) map[object.RaftGroupID]time.Time {
	out := make(map[object.RaftGroupID]time.Time)
	for _, g := range n.host.RaftGroups() {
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

// peerHealthLog logs when a peer or its replicas have been unresponsive for outageLogDelay, and when they recover.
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
	case !p.loggedDown && now.Sub(p.lastResponse) >= outageLogDelay:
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
		case now.Sub(contact) >= outageLogDelay && (logged || now.Sub(p.lastResponse) < peerPingInterval):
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
