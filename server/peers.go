package server

import (
	"context"
	"errors"
	"log/slog"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/ssmr/ssmr/internal/object"
)

// methodAlive is a ping, which a node answers once it serves clients. Method numbers are part of the wire format,
// so never change them.
const methodAlive uint16 = 0x0305

// peerPingInterval is the interval between pings to each peer.
const askPeers = time.Second

// watchPeers logs when a peer or one of its replicas becomes unresponsive, and when it recovers. The cluster keeps
// running without it, but tolerates one failure less.
func (n *Node) watchPeers(context.Context) error {
	n.transport.HandleQuick(methodAlive, func(context.Context, object.NodeID, []byte) ([]byte, error) { return nil, nil })
	ctx, stop := context.WithCancel(context.Background())
	var running sync.WaitGroup
	for _, node := range n.nodes() {
		if node != n.cfg.Node {
			p := &peerLog{log: n.log.With("peer", string(node)), heard: time.Now(), leading: make(map[object.GroupID]time.Time)}
			running.Go(func() { n.watchPeer(ctx, node, p) })
		}
	}
	n.onClose("peer watcher", func() error { stop(); running.Wait(); return nil })
	return nil
}

func (n *Node) watchPeer(ctx context.Context, node object.NodeID, p *peerLog) {
	ticker := time.NewTicker(askPeers)
	defer ticker.Stop()
	for {
		asking, cancel := context.WithTimeout(ctx, 2*askPeers)
		_, err := n.transport.Call(asking, node, methodAlive, nil)
		cancel()
		if ctx.Err() != nil {
			return
		}
		if err == nil && !p.met {
			_, visit := n.formation.visit(ctx, node) // the peer may know that this node has been replaced
			p.met = !errors.Is(visit, errNotMet)
		}
		p.node(time.Now(), err == nil)
		p.replicas(time.Now(), n.contacts(node))
		select {
		case <-ticker.C:
		case <-ctx.Done():
			return
		}
	}
}

// replicaContacts returns the time of the last contact with a peer's replica in each Raft group that this node
// leads. The time is zero if there was no contact.
func (n *Node) contacts(node object.NodeID) map[object.GroupID]time.Time {
	out := make(map[object.GroupID]time.Time)
	for _, g := range n.host.Groups() {
		if !g.IsLeader() {
			continue
		}
		for _, r := range g.Members() { // a replacement is listed after its predecessor, and overrides it
			if r.Node == node {
				out[g.ID()] = r.Contact
			}
		}
	}
	return out
}

// peerHealthLog logs when a peer or its replicas have been unresponsive for outageLogDelay, and when they recover.
type peerLog struct {
	log     *slog.Logger
	heard   time.Time                    // when the peer last responded
	back    time.Time                    // when the peer last recovered
	gone    bool                         // the peer was logged as unresponsive
	met     bool                         // introductions were exchanged since this node started
	leading map[object.GroupID]time.Time // when this node began to lead each Raft group that includes the peer
	last    map[object.GroupID]time.Time // the contacts of the previous call to observeReplicas
	silent  []object.GroupID             // replicas that were logged as unresponsive
}

// observeNode records the result of a ping.
func (p *peerLog) node(now time.Time, answers bool) {
	switch {
	case answers:
		if p.gone {
			p.log.Info("node is responding again", "silence", now.Sub(p.heard).Round(time.Second))
			p.gone, p.back = false, now
		}
		p.heard = now
	case !p.gone && now.Sub(p.heard) >= leaderless:
		p.log.Warn("node is not responding", "silence", now.Sub(p.heard).Round(time.Second))
		p.gone = true
	}
}

// observeReplicas records the last contact with each of the peer's replicas. Unresponsive replicas are not logged
// while the whole peer is unresponsive.
func (p *peerLog) replicas(now time.Time, contacts map[object.GroupID]time.Time) {
	for g := range p.leading {
		if _, leads := contacts[g]; !leads {
			delete(p.leading, g)
		}
	}
	var silent, lost, found []object.GroupID
	for g, contact := range contacts {
		// The time of contact goes back if a new member has replaced the replica. Its silence counts from now.
		if _, known := p.leading[g]; !known || contact.Before(p.last[g]) {
			p.leading[g] = now
		}
		for _, since := range []time.Time{p.leading[g], p.back} {
			if since.After(contact) {
				contact = since
			}
		}
		logged := slices.Contains(p.silent, g)
		switch {
		case now.Sub(contact) >= leaderless && (logged || now.Sub(p.heard) < askPeers):
			silent = append(silent, g)
			if !logged {
				lost = append(lost, g)
			}
		case logged:
			found = append(found, g)
		}
	}
	p.silent, p.last = silent, maps.Clone(contacts)
	if len(lost) > 0 {
		slices.Sort(lost)
		p.log.Warn("replicas are not responding, although their node is", "groups", lost)
	}
	if len(found) > 0 {
		slices.Sort(found)
		p.log.Info("replicas are responding again", "groups", found)
	}
}
