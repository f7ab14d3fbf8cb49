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

// methodAlive is answered by a node that serves clients. On the wire: append only.
const methodAlive uint16 = 0x0305

// askPeers is how often the other nodes are asked whether they are there.
const askPeers = time.Second

// watchPeers has the log say when another node, or a replica on it, is gone for some time, and
// when it is back: the cluster goes on without it, and stands one failure less.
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
	n.onClose("log of nodes", func() error { stop(); running.Wait(); return nil })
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
			_, visit := n.formation.visit(ctx, node) // it may know that this node has been replaced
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

// contacts returns, for each group that this node leads and another one has a replica of, when
// that was last heard of; the zero time for never.
func (n *Node) contacts(node object.NodeID) map[object.GroupID]time.Time {
	out := make(map[object.GroupID]time.Time)
	for _, g := range n.host.Groups() {
		if !g.IsLeader() {
			continue
		}
		for _, r := range g.Members() { // one that replaces another comes behind it
			if r.Node == node {
				out[g.ID()] = r.Contact
			}
		}
	}
	return out
}

// peerLog logs that a node, or replicas on it, have been silent for as long as leaderless, and
// that they are back.
type peerLog struct {
	log     *slog.Logger
	heard   time.Time                    // when the node last answered
	back    time.Time                    // when it began to answer again
	gone    bool                         // as was logged
	met     bool                         // since this node has started
	leading map[object.GroupID]time.Time // since when this node leads groups that the peer is in
	last    map[object.GroupID]time.Time // the contacts of the previous call to replicas
	silent  []object.GroupID             // replicas that were logged as silent
}

// node takes whether the node has answered.
func (p *peerLog) node(now time.Time, answers bool) {
	switch {
	case answers:
		if p.gone {
			p.log.Info("node answers again", "silence", now.Sub(p.heard).Round(time.Second))
			p.gone, p.back = false, now
		}
		p.heard = now
	case !p.gone && now.Sub(p.heard) >= leaderless:
		p.log.Warn("node does not answer", "silence", now.Sub(p.heard).Round(time.Second))
		p.gone = true
	}
}

// replicas takes when each of the peer's replicas was last heard of. While the node itself does
// not answer they are not worth a line.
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
		p.log.Warn("replicas do not answer, though their node does", "groups", lost)
	}
	if len(found) > 0 {
		slices.Sort(found)
		p.log.Info("replicas answer again", "groups", found)
	}
}
