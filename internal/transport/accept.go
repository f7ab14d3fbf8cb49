package transport

import (
	"errors"
	"fmt"
	"log/slog"
	"net"
	"slices"
	"time"

	"github.com/ssmr/ssmr/internal/object"
)

// maxConnections limits the established incoming connections. maxPendingHandshakes limits the incoming connections
// that have not completed the handshake. If maxPendingHandshakes is reached, a new connection evicts the oldest
// pending one, so that connections that send nothing cannot lock out peers.
const (
	maxConnections       = 1024
	maxPendingHandshakes = 256
)

func (t *Transport) accept() {
	slots := make(chan struct{}, maxConnections)
	for {
		conn, err := t.listener.Accept()
		if err != nil {
			if t.ctx.Err() != nil || errors.Is(err, net.ErrClosed) {
				return
			}
			t.cfg.Logger.Warn("could not accept a connection on the cluster port", "error", err)
			time.Sleep(50 * time.Millisecond)
			continue
		}
		if !t.spawn(func() { t.serve(conn, slots) }) {
			_ = conn.Close()
			return
		}
	}
}

// serve performs the handshake on an accepted connection, and then serves its calls or its stream.
func (t *Transport) serve(raw net.Conn, slots chan struct{}) {
	defer raw.Close()
	t.addHandshaking(raw)
	conn, h, stream := t.acceptHandshake(raw)
	t.removeHandshaking(raw)
	if conn == nil {
		return
	}
	select {
	case slots <- struct{}{}:
		defer func() { <-slots }()
	default:
		t.cfg.Logger.Warn("cluster port: too many connections", "from", h.from)
		return
	}
	if h.purpose == purposeVisit {
		t.serveVisit(conn, h.from)
		return
	}
	t.track(conn, h.from)
	defer t.untrack(conn)
	if !t.isPeer(h.from) { // SetPeers has dropped it since the handshake
		return
	}
	if purpose, epoch := splitEpoch(h.purpose); purpose == purposeCalls {
		t.serveCalls(conn, h.from, epoch)
		return
	}
	defer func() {
		if p := recover(); p != nil {
			t.cfg.Logger.Error("stream handler panicked", "stream", h.purpose, "from", h.from, "panic", p)
		}
	}()
	stream(t.ctx, h.from, conn)
}

// addHandshaking registers a connection whose handshake is in progress, so that Close can interrupt it.
func (t *Transport) addHandshaking(conn net.Conn) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.handshaking = append(t.handshaking, conn); len(t.handshaking) > maxPendingHandshakes {
		_ = t.handshaking[0].Close()
		t.handshaking = slices.Delete(t.handshaking, 0, 1)
	}
	if t.closed {
		_ = conn.Close()
	}
}

// removeHandshaking unregisters a connection whose handshake has ended.
func (t *Transport) removeHandshaking(conn net.Conn) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if i := slices.Index(t.handshaking, conn); i >= 0 {
		t.handshaking = slices.Delete(t.handshaking, i, i+1)
	}
}

// acceptHandshake performs the server side of the handshake. It returns a nil connection if the caller is rejected.
func (t *Transport) acceptHandshake(raw net.Conn) (net.Conn, handshakeRequest, StreamHandler) {
	_ = raw.SetDeadline(time.Now().Add(handshakeTimeout))
	conn, err := t.serverTLS(raw)
	if err != nil {
		t.logRejection(slog.LevelWarn, raw, "", err.Error())
		return nil, handshakeRequest{}, nil
	}
	h, err := readHandshake(conn)
	if err != nil {
		_ = writeShortString(conn, err.Error())
		return nil, h, nil
	}
	purpose, epoch := splitEpoch(h.purpose)
	t.mu.RLock()
	stream := t.streams[purpose]
	if epoch != t.epoch {
		stream = nil
	}
	address, stalled := t.addresses[h.from], t.stalled
	t.mu.RUnlock()
	visit := h.purpose == purposeVisit
	identityErr := t.verifyPeerIdentity(conn, h.from, address)

	var rejection string
	level := slog.LevelWarn
	switch {
	case !h.versions.Overlaps(t.acceptedVersions()):
		rejection = t.versionMismatch(h)
	case h.cluster != t.cfg.Cluster:
		rejection = fmt.Sprintf("the called node belongs to cluster %q, but the calling node to %q", t.cfg.Cluster, h.cluster)
	case h.to != t.cfg.Node && (h.to != "" || !visit):
		rejection = fmt.Sprintf("this is node %q, not %q", t.cfg.Node, h.to)
	case identityErr != nil:
		rejection = identityErr.Error()
	case address == "" && !visit:
		rejection = notMemberRejection
		level = slog.LevelDebug // one of the member lists is stale, and a visit will update it
	case stalled && visit: // a joining node takes a rejection as final, but should try another member
		return nil, h, nil
	case stalled:
		rejection, level = stalledRejection, slog.LevelDebug
	case purpose != purposeCalls && !visit && stream == nil:
		rejection = fmt.Sprintf("this node has no handler for stream %q", h.purpose)
		level = slog.LevelDebug // one of the nodes is still starting or is in another epoch, and the caller will retry
	}
	if rejection != "" {
		t.logRejection(level, raw, h.from, rejection)
	}
	if err := writeShortString(conn, rejection); err != nil || rejection != "" {
		return nil, h, nil
	}
	_ = conn.SetDeadline(time.Time{})
	return conn, h, stream
}

// isPeer reports whether a node has an address in the member list.
func (t *Transport) isPeer(node object.NodeID) bool {
	t.mu.RLock()
	defer t.mu.RUnlock()
	return t.addresses[node] != ""
}

func (t *Transport) logRejection(level slog.Level, conn net.Conn, from object.NodeID, reason string) {
	t.cfg.Logger.Log(t.ctx, level, "rejected a connection on the cluster port", "from", from, "address", conn.RemoteAddr().String(), "reason", reason)
}
