package transport

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/ssmr/ssmr/internal/lib/backoff"
	"github.com/ssmr/ssmr/internal/object"
)

// If a peer cannot be dialed, another member relays the connections to it. The caller opens a stream to that member and sends the
// peer's name. The member dials the peer, answers with an empty string or a reason, and copies bytes both ways. TLS and the
// handshake then run between the two ends. A relay only dials directly, so there is at most one hop.
//
// The search for a relay runs in the background, so that calls to a dead node still fail at once.
const (
	streamRelay = "relay"
	// relayCheckInterval is the time between two probes of the direct link to a relayed peer.
	relayCheckInterval = time.Second
	// relaySearchPause follows a search that has found no relay. A dead node would otherwise cost all others many handshakes.
	relaySearchPause = 3 * time.Second
)

var errRouteChanged = errors.New("the route has changed")

// relayState is the part of a peerClient that chooses the route.
type relayState struct {
	via       atomic.Pointer[object.NodeID] // nil if the peer is dialed directly
	searching atomic.Bool                   // maintainRelay is running
}

// Relayed returns the peers that this node reaches only through another member, in order.
func (t *Transport) Relayed() (nodes []object.NodeID) {
	t.mu.RLock()
	defer t.mu.RUnlock()
	for node, p := range t.peers {
		if p.relay.via.Load() != nil {
			nodes = append(nodes, node)
		}
	}
	slices.Sort(nodes)
	return nodes
}

// dialRouted opens a connection on the current route. If that fails, it starts a search for another one.
func (p *peerClient) dialRouted(ctx context.Context, purpose string) (net.Conn, error) {
	via := p.relay.via.Load()
	open := p.t.dialDirectly
	if via != nil {
		open = p.dialThrough(*via)
	}
	conn, err := p.t.dialOn(ctx, open, p.node, purpose)
	if isLinkFailure(err) && !errors.Is(ctx.Err(), context.Canceled) {
		p.relay.via.CompareAndSwap(via, nil)
		if !p.relay.searching.Swap(true) {
			p.t.spawn(p.maintainRelay)
		}
	}
	return conn, err
}

// isLinkFailure reports whether a dial has failed without an answer from the peer.
func isLinkFailure(err error) bool {
	_, rejected := errors.AsType[*RejectedError](err)
	return err != nil && !rejected
}

// maintainRelay searches for a relay, and keeps it until the direct link works again or the relay fails.
func (p *peerClient) maintainRelay() {
	defer p.relay.searching.Store(false)
	via := p.findRelay()
	if via == "" {
		backoff.Sleep(p.t.ctx, relaySearchPause)
		return
	}
	if !p.reaches(p.t.dialDirectly, relayCheckInterval/4) { // the peer may just have started
		p.t.cfg.Logger.Warn("cannot connect to a peer directly; relaying", "peer", p.node, "via", via)
		p.relay.via.Store(&via)
		// Calls would hang on a connection of the old route, and a probe on the new route would not notice.
		p.closeCalls(errRouteChanged)
	}
	for backoff.Sleep(p.t.ctx, relayCheckInterval) && p.isCurrent() && p.relay.via.Load() != nil {
		if p.reaches(p.t.dialDirectly, dialTimeout) {
			p.t.cfg.Logger.Info("the direct link to a peer works again", "peer", p.node)
			p.relay.via.Store(nil)
			p.closeCalls(errRouteChanged)
			return
		}
	}
}

// findRelay returns the member through which the peer answers first, or "".
func (p *peerClient) findRelay() (found object.NodeID) {
	p.t.mu.RLock()
	members := p.t.peers
	p.t.mu.RUnlock()
	ctx, cancel := context.WithTimeout(p.t.ctx, dialTimeout)
	defer cancel()
	var first sync.Once
	var attempts sync.WaitGroup
	for member := range members {
		if member == p.node {
			continue
		}
		attempts.Go(func() {
			if p.answers(ctx, p.dialThrough(member)) {
				first.Do(func() { found = member })
				cancel()
			}
		})
	}
	attempts.Wait()
	return found
}

// reaches is like answers, with a time limit in addition to the round trips of a handshake.
func (p *peerClient) reaches(open opener, limit time.Duration) bool {
	ctx, cancel := context.WithTimeout(p.t.ctx, limit+4*p.roundTrip.estimate())
	defer cancel()
	return p.answers(ctx, open)
}

// answers reports whether the peer accepts a handshake on a route.
func (p *peerClient) answers(ctx context.Context, open opener) bool {
	conn, err := p.t.dialOn(ctx, open, p.node, purposeCalls)
	if err == nil {
		_ = (&trackedConn{Conn: conn, t: p.t}).Close()
	}
	return err == nil
}

// dialThrough returns the opener that asks a member to connect to the peer.
func (p *peerClient) dialThrough(member object.NodeID) opener {
	return func(ctx context.Context, _ string) (net.Conn, error) {
		stream, err := p.t.dialOn(ctx, p.t.dialDirectly, member, streamRelay)
		if err != nil {
			return nil, fmt.Errorf("relay %s: %v", member, err) // a rejection by the relay is not the peer's
		}
		conn := &relayedConn{Conn: stream, t: p.t}
		defer context.AfterFunc(ctx, func() { _ = conn.Close() })()
		var reason string
		if err = writeShortString(conn, string(p.node)); err == nil {
			reason, err = readShortString(conn)
		}
		if err == nil && reason != "" {
			err = errors.New(reason)
		}
		if err != nil {
			_ = conn.Close()
			return nil, fmt.Errorf("relay %s: %w", member, err)
		}
		return conn, nil
	}
}

// relayedConn is the stream to a relay. It carries another registered connection, which the transport may close under its mutex.
type relayedConn struct {
	net.Conn
	t *Transport
}

// Close closes the stream. It does not wait for the transport's mutex.
func (c *relayedConn) Close() error {
	go c.t.untrack(c.Conn)
	return c.Conn.Close()
}

// serveRelay connects a member to another one. It never dials an address that the caller has chosen.
func (t *Transport) serveRelay(ctx context.Context, _ object.NodeID, caller net.Conn) {
	_ = caller.SetDeadline(time.Now().Add(handshakeTimeout))
	name, err := readShortString(caller)
	if err != nil {
		return
	}
	t.mu.RLock()
	address := t.addresses[object.NodeID(name)]
	t.mu.RUnlock()
	if address == "" {
		_ = writeShortString(caller, fmt.Sprintf("node %q is not in the member list", name))
		return
	}
	ctx, cancel := context.WithTimeout(ctx, dialTimeout)
	defer cancel()
	peer, err := t.dialDirectly(ctx, address)
	if err != nil {
		_ = writeShortString(caller, err.Error())
		return
	}
	t.track(peer, object.NodeID(name))
	defer t.untrack(peer)
	_ = writeShortString(caller, "") // a failure ends the copying too
	_ = caller.SetDeadline(time.Time{})
	forward := func(to, from net.Conn) {
		_, _ = io.Copy(to, from)
		_ = to.Close()
		_ = from.Close()
	}
	var back sync.WaitGroup
	back.Go(func() { forward(caller, peer) })
	forward(peer, caller)
	back.Wait()
}
