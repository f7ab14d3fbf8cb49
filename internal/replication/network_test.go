package replication

import (
	"context"
	"errors"
	"fmt"
	"net"
	"sync"
	"time"

	"github.com/ssmr/ssmr/internal/hlc"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/transport"
)

// testLatency is the one-way delay of a call. Without it, a loop of calls would stop virtual time.
const testLatency = 100 * time.Microsecond

// testSilence is how long a call waits for a response that was lost.
const testSilence = 3 * time.Second

// testNetwork delivers calls in memory. It can simulate network partitions and suspended nodes. Unlike connections, it
// can also lose or reorder single calls.
type testNetwork struct {
	mu     sync.Mutex // guards the fields below
	nodes  map[object.NodeID]*testNode
	cut    map[[2]object.NodeID]bool
	frozen map[object.NodeID]chan struct{} // closed when the node is thawed
	blocks func(from, to object.NodeID, method uint16) bool
	breaks []int // byte counts after which the next streams break
}

type testNode struct {
	net      *testNetwork
	id       object.NodeID
	clock    hlc.Clock
	mu       sync.Mutex // guards the fields below
	up       bool
	handlers map[uint16]func(context.Context, object.NodeID, []byte) ([]byte, error)
	streams  map[string]func(context.Context, object.NodeID, net.Conn)
}

func newTestNetwork() *testNetwork {
	return &testNetwork{
		nodes: make(map[object.NodeID]*testNode), cut: make(map[[2]object.NodeID]bool),
		frozen: make(map[object.NodeID]chan struct{}),
	}
}

// node creates a node's endpoint, which is up and has no handlers yet.
func (n *testNetwork) node(id object.NodeID) *testNode {
	n.mu.Lock()
	defer n.mu.Unlock()
	node := &testNode{net: n, id: id, up: true,
		handlers: make(map[uint16]func(context.Context, object.NodeID, []byte) ([]byte, error)),
		streams:  make(map[string]func(context.Context, object.NodeID, net.Conn)),
	}
	n.nodes[id] = node
	return node
}

// split disconnects a node from all others if off is true, and reconnects it otherwise.
func (n *testNetwork) split(id object.NodeID, off bool) {
	n.mu.Lock()
	defer n.mu.Unlock()
	for other := range n.nodes {
		n.cut[[2]object.NodeID{id, other}] = off && other != id
		n.cut[[2]object.NodeID{other, id}] = off && other != id
	}
}

// cutCalls makes the calls from one node to another fail, until split reconnects one of them.
func (n *testNetwork) cutCalls(from, to object.NodeID) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.cut[[2]object.NodeID{from, to}] = from != to
}

func (n *testNetwork) isCut(from, to object.NodeID) bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.cut[[2]object.NodeID{from, to}]
}

// freeze delays calls to a node and the responses to its own calls, as socket buffers do while a process is
// suspended. Calling thaw delivers them.
func (n *testNetwork) freeze(id object.NodeID) (thaw func()) {
	c := make(chan struct{})
	n.mu.Lock()
	defer n.mu.Unlock()
	n.frozen[id] = c
	return func() {
		n.mu.Lock()
		defer n.mu.Unlock()
		if n.frozen[id] == c {
			delete(n.frozen, id)
			close(c)
		}
	}
}

// block makes the calls for which f returns true fail as unreachable.
func (n *testNetwork) block(f func(from, to object.NodeID, method uint16) bool) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.blocks = f
}

func (n *testNetwork) reach(from, to object.NodeID, method uint16) (*testNode, error) {
	n.mu.Lock()
	defer n.mu.Unlock()
	node := n.nodes[to]
	if node == nil || n.cut[[2]object.NodeID{from, to}] || (n.blocks != nil && n.blocks(from, to, method)) {
		return nil, fmt.Errorf("%s: %w", to, transport.ErrUnreachable)
	}
	return node, nil
}

// thawed blocks until the node is not frozen.
func (n *testNetwork) thawed(id object.NodeID) {
	n.mu.Lock()
	frozen := n.frozen[id]
	n.mu.Unlock()
	if frozen != nil {
		<-frozen
	}
}

func (n *testNode) Node() object.NodeID { return n.id }

func (n *testNode) HandleCritical(method uint16, h func(context.Context, object.NodeID, []byte) ([]byte, error)) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.handlers[method] = h
}

func (n *testNode) HandleInline(method uint16, h func(context.Context, object.NodeID, []byte) ([]byte, error)) {
	n.HandleCritical(method, h)
}

func (n *testNode) HandleStream(name string, h func(context.Context, object.NodeID, net.Conn)) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.streams[name] = h
}

// down makes the node permanently unreachable.
func (n *testNode) down() {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.up = false
}

func (n *testNode) Call(ctx context.Context, to object.NodeID, method uint16, req []byte) ([]byte, error) {
	node, err := n.net.reach(n.id, to, method)
	if err != nil {
		return nil, err
	}
	node.mu.Lock()
	h, up := node.handlers[method], node.up
	node.mu.Unlock()
	if !up || h == nil {
		return nil, fmt.Errorf("%s: %w", to, transport.ErrUnreachable)
	}
	type answer struct {
		b   []byte
		err error
	}
	done := make(chan answer, 1)
	req = append([]byte(nil), req...)
	go func() {
		time.Sleep(testLatency)
		n.net.thawed(to)
		b, err := h(ctx, n.id, req)
		time.Sleep(testLatency)
		n.net.thawed(n.id)
		if _, cut := n.net.reach(n.id, to, method); cut != nil {
			// The response is lost. The real transport then closes the silent connection, which is all that ends an InstallSnapshot.
			time.Sleep(testSilence)
			b, err = nil, transport.ErrInterrupted
		}
		done <- answer{b, err}
	}()
	select {
	case a := <-done:
		return a.b, a.err
	case <-ctx.Done():
		return nil, fmt.Errorf("%w: %w", transport.ErrInterrupted, ctx.Err())
	}
}

func (n *testNode) DialStream(ctx context.Context, to object.NodeID, name string) (net.Conn, error) {
	node, err := n.net.reach(n.id, to, 0)
	if err != nil {
		return nil, err
	}
	node.mu.Lock()
	h, up := node.streams[name], node.up
	node.mu.Unlock()
	if !up || h == nil {
		return nil, errors.New("no such stream")
	}
	here, exists := net.Pipe()
	go h(context.Background(), n.id, exists)
	n.net.mu.Lock()
	defer n.net.mu.Unlock()
	if len(n.net.breaks) > 0 {
		here = &brokenConn{Conn: here, left: n.net.breaks[0]}
		n.net.breaks = n.net.breaks[1:]
	}
	return here, nil
}

// brokenConn is a connection that fails after a given number of bytes have been read.
type brokenConn struct {
	net.Conn
	left int
}

func (c *brokenConn) Read(b []byte) (int, error) {
	if c.left <= 0 {
		return 0, errors.New("connection reset")
	}
	n, err := c.Conn.Read(b[:min(len(b), c.left)])
	c.left -= n
	return n, err
}

// breakStreams makes each of the next streams fail after the given number of bytes.
func (n *testNetwork) breakStreams(after ...int) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.breaks = after
}

func (n *testNetwork) breaksLeft() int {
	n.mu.Lock()
	defer n.mu.Unlock()
	return len(n.breaks)
}
