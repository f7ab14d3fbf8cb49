package transport

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"sync"
	"time"

	"github.com/ssmr/ssmr/internal/format"
	"github.com/ssmr/ssmr/internal/hlc"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/observe/waits"
	"github.com/ssmr/ssmr/internal/resource/memory"
	"github.com/ssmr/ssmr/internal/security/certs"
	"github.com/ssmr/ssmr/internal/testhooks/inject"
)

// Config identifies this node and its peers.
type Config struct {
	Node    object.NodeID
	Cluster string // nodes of other clusters are rejected
	// Peers is the initial argument of Transport.SetPeers.
	Peers map[object.NodeID]string
	// Certificates authenticate this node and its peers. If it is nil, connections are neither authenticated nor
	// encrypted.
	Certificates *certs.Reloader
	// Memory is the budget that large requests and responses are charged to while they are handled. If it is nil,
	// there is no limit.
	Memory *memory.Budget
	Logger *slog.Logger // nil disables logging
	// MinVersion is a format version that peers must support; see Transport.RequireVersion.
	MinVersion int
	// CrossEpochMethods lists the methods that are served to callers in any epoch; see Transport.SetEpoch.
	CrossEpochMethods []uint16
	// GuestMethods lists the methods that are served to visitors, in any epoch; see Transport.Visit.
	GuestMethods []uint16
	// Dial opens a connection to another node, like net.Dialer.DialContext. If it is nil, the transport uses TCP.
	Dial func(ctx context.Context, network, address string) (net.Conn, error)
}

// StreamHandler serves a stream that a peer opened. It owns the connection.
type StreamHandler func(ctx context.Context, from object.NodeID, conn net.Conn)

// Transport manages all connections between a node and its peers.
type Transport struct {
	cfg      Config
	listener net.Listener
	ctx      context.Context
	stop     context.CancelFunc
	running  sync.WaitGroup
	gate     *certs.HandshakeLimiter // throttles incoming TLS handshakes
	clock    hlc.Clock

	mu      sync.RWMutex // guards the fields below
	methods map[uint16]registeredMethod
	streams map[string]StreamHandler
	peers   map[object.NodeID]*peerClient
	// addresses is the argument of the last SetPeers.
	addresses map[object.NodeID]string
	open      map[net.Conn]object.NodeID
	// handshaking lists the accepted connections that have not completed the handshake, oldest first.
	handshaking []net.Conn
	epoch       string
	closed      bool
	stalled     bool         // see SetStalled
	versions    format.Range // see RequireVersion
}

// Listen starts serving peers on listener, and takes ownership of it.
func Listen(listener net.Listener, cfg Config) (*Transport, error) {
	if cfg.Node == "" {
		return nil, errors.New("cluster: node id is missing")
	}
	cfg.Logger = cmp.Or(cfg.Logger, slog.New(slog.DiscardHandler))
	if cfg.Dial == nil {
		cfg.Dial = new(net.Dialer).DialContext
	}
	ctx, stop := context.WithCancel(context.Background())
	t := &Transport{
		cfg: cfg, listener: listener, ctx: ctx, stop: stop, gate: certs.NewHandshakeLimiter(), versions: format.Supported(),
		methods: make(map[uint16]registeredMethod),
		streams: make(map[string]StreamHandler),
		open:    make(map[net.Conn]object.NodeID),
	}
	t.streams[streamRelay] = t.serveRelay
	t.SetPeers(cfg.Peers)
	t.RequireVersion(cfg.MinVersion)
	t.running.Go(t.accept)
	return t, nil
}

// SetPeers replaces the nodes that this node talks to, and closes the connections of those that are gone or have a
// new address. The map contains each node's address, and must not be modified afterwards. A node with an empty address
// is not a peer, but its certificate is still valid only for its own name.
func (t *Transport) SetPeers(addresses map[object.NodeID]string) {
	t.mu.Lock()
	defer t.mu.Unlock()
	peers := make(map[object.NodeID]*peerClient, len(addresses))
	for node, address := range addresses {
		if node == t.cfg.Node || address == "" {
			continue
		}
		if peers[node] = t.peers[node]; address != t.addresses[node] {
			peers[node] = &peerClient{t: t, node: node}
		}
	}
	for conn, node := range t.open {
		if old := t.peers[node]; old != nil && old != peers[node] {
			_ = conn.Close()
		}
	}
	t.peers, t.addresses = peers, addresses
}

// spawn runs f on a goroutine that Close waits for. It reports false after Close.
func (t *Transport) spawn(f func()) bool {
	t.mu.RLock()
	defer t.mu.RUnlock()
	if t.closed {
		return false
	}
	t.running.Go(f)
	return true
}

// Node returns the name of this node.
func (t *Transport) Node() object.NodeID { return t.cfg.Node }

// Addr returns the address that the transport listens on.
func (t *Transport) Addr() net.Addr { return t.listener.Addr() }

// Handle registers the handler of a method. The high byte of the method number identifies the owning package: 0x01
// for partitions, 0x02 for oracle, 0x03 for server and 0x04 for replication. If there is no memory for a large
// request, the caller receives ErrOverloaded.
func (t *Transport) Handle(number uint16, h func(ctx context.Context, from object.NodeID, req []byte) ([]byte, error)) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.methods[number] = registeredMethod{handle: h}
}

// HandleCritical is like Handle, for methods that the cluster needs to stay available. Their requests are never
// rejected for lack of memory.
func (t *Transport) HandleCritical(number uint16, h func(ctx context.Context, from object.NodeID, req []byte) ([]byte, error)) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.methods[number] = registeredMethod{handle: h, critical: true}
}

// HandleInline is like Handle, but runs the handler on the goroutine that reads the caller's connection. The
// handler must not block and must return quickly.
func (t *Transport) HandleInline(number uint16, h func(ctx context.Context, from object.NodeID, req []byte) ([]byte, error)) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.methods[number] = registeredMethod{handle: h, inline: true}
}

// HandleStream registers the handler for streams with the given name.
func (t *Transport) HandleStream(name string, h func(ctx context.Context, from object.NodeID, conn net.Conn)) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.streams[name] = h
}

// Call sends a request to a node and waits for the response. The deadline and cancellation of ctx propagate to the
// handler. The possible errors are:
//
//   - *pgerror.Error, *NotLeader or *RemoteError: returned by the handler.
//   - ErrUnreachable, ErrOverloaded or ErrClosed: the request was not executed.
//   - ErrInterrupted: the request may have been executed.
func (t *Transport) Call(ctx context.Context, to object.NodeID, method uint16, req []byte) ([]byte, error) {
	if to == t.cfg.Node {
		return t.dispatch(ctx, to, method, t.method(method).handle, req)
	}
	t.mu.RLock()
	p, closed := t.peers[to], t.closed
	t.mu.RUnlock()
	if closed {
		return nil, ErrClosed
	}
	if p == nil {
		return nil, fmt.Errorf("node %q is not in the member list: %w", to, ErrUnreachable)
	}
	if inject.Now(inject.ConnectionLost) {
		return nil, ErrInterrupted
	}
	defer waits.BeginCall(ctx).EndCall()
	reply, err := p.call(ctx, method, req)
	if inject.Now(inject.ConnectionLost) {
		return nil, ErrInterrupted
	}
	return reply, err
}

// DialStream opens a stream to the handler that a node has registered under name.
func (t *Transport) DialStream(ctx context.Context, to object.NodeID, name string) (net.Conn, error) {
	conn, err := t.dial(ctx, to, name)
	if err != nil {
		return nil, fmt.Errorf("%s: %w: %v", to, ErrUnreachable, err)
	}
	return &trackedConn{Conn: conn, t: t}, nil
}

// trackedConn unregisters itself from the transport when it is closed.
type trackedConn struct {
	net.Conn
	t *Transport
}

// Close closes the connection.
func (c *trackedConn) Close() error {
	c.t.untrack(c.Conn)
	return c.Conn.Close()
}

// dial opens a connection to a peer and registers it. The caller must unregister it with untrack.
func (t *Transport) dial(ctx context.Context, to object.NodeID, purpose string) (net.Conn, error) {
	t.mu.RLock()
	p := t.peers[to]
	t.mu.RUnlock()
	if p == nil {
		return t.dialOn(ctx, t.dialDirectly, to, purpose)
	}
	return p.dialRouted(ctx, purpose)
}

// opener opens a connection to an address on one route, without any handshake with that address.
type opener func(ctx context.Context, address string) (net.Conn, error)

func (t *Transport) dialDirectly(ctx context.Context, address string) (net.Conn, error) {
	return t.cfg.Dial(ctx, "tcp", address)
}

// dialOn is like dial, on the given route.
func (t *Transport) dialOn(ctx context.Context, open opener, to object.NodeID, purpose string) (net.Conn, error) {
	t.mu.RLock()
	address, epoch := t.addresses[to], t.epoch
	t.mu.RUnlock()
	if address == "" {
		return nil, fmt.Errorf("node %q is not in the member list", to)
	}
	conn, err := t.connect(ctx, open, to, address, joinEpoch(purpose, epoch))
	if err != nil {
		return nil, err
	}
	// Register the connection before checking again, so that a concurrent SetEpoch or SetPeers cannot miss it.
	t.track(conn, to)
	t.mu.RLock()
	defer t.mu.RUnlock()
	if t.epoch != epoch || t.addresses[to] != address {
		_ = conn.Close()
	}
	return conn, nil
}

// connect opens a connection and performs the handshakes. If to is empty, any node of the cluster may answer.
func (t *Transport) connect(ctx context.Context, open opener, to object.NodeID, address, purpose string) (net.Conn, error) {
	t.mu.RLock()
	closed, stalled := t.closed, t.stalled
	t.mu.RUnlock()
	switch {
	case closed:
		return nil, ErrClosed
	case stalled:
		return nil, errors.New("the disk of this node has stalled")
	}
	dialCtx, cancel := context.WithTimeout(ctx, dialTimeout)
	defer cancel()
	raw, err := open(dialCtx, address)
	if err != nil {
		return nil, err
	}
	stop := context.AfterFunc(ctx, func() { _ = raw.Close() })
	defer stop()
	_ = raw.SetDeadline(time.Now().Add(handshakeTimeout))
	conn, err := t.clientTLS(raw, to, address)
	if err == nil {
		err = clientHandshake(conn, handshakeRequest{versions: t.acceptedVersions(), cluster: t.cfg.Cluster, from: t.cfg.Node, to: to, purpose: purpose})
	}
	if err != nil {
		_ = raw.Close()
		return nil, cmp.Or(ctx.Err(), err)
	}
	return conn, nil
}

// track registers an open connection, so that Close and SetStalled can close it.
func (t *Transport) track(conn net.Conn, node object.NodeID) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.open[conn] = node
	if t.closed || t.stalled {
		_ = conn.Close()
	}
}

func (t *Transport) untrack(conn net.Conn) {
	t.mu.Lock()
	defer t.mu.Unlock()
	delete(t.open, conn)
}

// Close closes all connections and waits for the handlers. It is idempotent.
func (t *Transport) Close() error {
	t.mu.Lock()
	if t.closed {
		t.mu.Unlock()
		t.running.Wait()
		return nil
	}
	t.closed = true
	for conn := range t.open {
		_ = conn.Close()
	}
	for _, conn := range t.handshaking {
		_ = conn.Close()
	}
	t.mu.Unlock()
	t.stop()
	err := t.listener.Close()
	t.running.Wait()
	return err
}
