package advisory

import (
	"context"
	"errors"
	"sync"
	"testing"
	"time"

	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/internal/transport"
)

// maxTestLocks is the maximum number of locks in a test cluster.
const maxTestLocks = 100

type handler = func(ctx context.Context, from object.NodeID, req []byte) ([]byte, error)

// testCluster is a set of nodes that call each other in memory. One of them is the leader.
type testCluster struct {
	nodes []object.NodeID
	locks map[object.NodeID]*Manager

	mu       sync.Mutex // guards the fields below
	handlers map[object.NodeID]map[uint16]handler
	leader   object.NodeID
	term     uint64
	down     map[object.NodeID]bool
	ended    map[uint32]bool // sessions that have been terminated
}

type testTransport struct {
	c    *testCluster
	node object.NodeID
}

func (t testTransport) Node() object.NodeID { return t.node }

func (t testTransport) Handle(method uint16, h handler) {
	t.c.mu.Lock()
	defer t.c.mu.Unlock()
	if t.c.handlers[t.node] == nil {
		t.c.handlers[t.node] = make(map[uint16]handler)
	}
	t.c.handlers[t.node][method] = h
}

func (t testTransport) Call(ctx context.Context, to object.NodeID, method uint16, req []byte) ([]byte, error) {
	t.c.mu.Lock()
	h, down := t.c.handlers[to][method], t.c.down[to] || t.c.down[t.node]
	t.c.mu.Unlock()
	if down || h == nil {
		return nil, transport.ErrUnreachable
	}
	return h(ctx, t.node, req)
}

func (c *testCluster) leads(node object.NodeID) (term uint64, leads bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.term, c.leader == node && !c.down[node]
}

func (c *testCluster) elect(node object.NodeID) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.leader, c.term = node, c.term+1
}

func (c *testCluster) setDown(node object.NodeID, down bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.down[node] = down
}

func (c *testCluster) wasEnded(pid uint32) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.ended[pid]
}

// askLeader calls the leader, and retries until it reaches one or ctx ends.
func (t testTransport) askLeader(ctx context.Context, method uint16, req []byte) ([]byte, error) {
	for {
		t.c.mu.Lock()
		leader := t.c.leader
		t.c.mu.Unlock()
		answer, err := t.Call(ctx, leader, method, req)
		if err == nil || !errors.As(err, new(*transport.NotLeader)) && !errors.Is(err, transport.ErrUnreachable) {
			return answer, err
		}
		select {
		case <-time.After(time.Millisecond):
		case <-ctx.Done():
			return nil, ctx.Err()
		}
	}
}

func startCluster(t *testing.T, lease time.Duration, nodes ...object.NodeID) *testCluster {
	t.Helper()
	c := &testCluster{
		nodes: nodes, locks: make(map[object.NodeID]*Manager), handlers: make(map[object.NodeID]map[uint16]handler),
		leader: nodes[0], term: 1, down: make(map[object.NodeID]bool), ended: make(map[uint32]bool),
	}
	for _, node := range nodes {
		network := testTransport{c, node}
		l, err := New(Config{
			Transport: network, Incarnation: 1, Nodes: func() []object.NodeID { return nodes },
			Leads: func() (uint64, bool) { return c.leads(node) },
			Confirm: func(context.Context) error {
				if _, leads := c.leads(node); !leads {
					return &transport.NotLeader{}
				}
				return nil
			},
			AskLeader: network.askLeader, Lease: lease, MaxLocks: maxTestLocks,
			Terminate: func(pid uint32, _ *pgerror.Error) {
				c.mu.Lock()
				defer c.mu.Unlock()
				c.ended[pid] = true
			},
		})
		if err != nil {
			t.Fatal(err)
		}
		c.locks[node] = l
		t.Cleanup(l.Close)
	}
	return c
}
