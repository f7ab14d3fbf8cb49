package server

import (
	"context"
	"encoding/json"
	"sync"

	"github.com/ssmr/ssmr/internal/format"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/planner/status"
)

// methodLeadership requests the Raft groups that a node leads. Method numbers are part of the wire format, so never
// change them.
const methodLeadership uint16 = 0x034c

// leadership is the response to methodLeadership.
type leadership struct {
	Terms map[object.RaftGroupID]uint64 `json:"terms"`
}

func (n *Node) leadership() leadership {
	l := leadership{Terms: make(map[object.RaftGroupID]uint64)}
	for _, g := range n.host.RaftGroups() {
		if role := g.Role(); role.Leading {
			l.Terms[g.ID()] = role.Term
		}
	}
	return l
}

func (n *Node) handleLeadership(context.Context, object.NodeID, []byte) ([]byte, error) {
	return json.Marshal(n.leadership())
}

// Nodes returns the status of the nodes that respond. It asks each node which Raft groups it leads, because this node's
// own knowledge is stale for Raft groups of which it has no replica.
func (m *clusterMonitor) Nodes(ctx context.Context) (map[object.NodeID]status.Node, error) {
	ctx, cancel := context.WithTimeout(ctx, peerQueryTimeout)
	defer cancel()
	out := map[object.NodeID]status.Node{m.Self(): {Version: Version(), Started: m.node.started, Leads: m.node.leadership().Terms}}
	var mu sync.Mutex // guards out
	var calls sync.WaitGroup
	for _, node := range m.node.nodes() {
		if node == m.Self() {
			continue
		}
		calls.Go(func() {
			if s, err := m.peerStatus(ctx, node); err == nil {
				mu.Lock()
				defer mu.Unlock()
				out[node] = s
			}
		})
	}
	calls.Wait()
	return out, nil
}

func (m *clusterMonitor) peerStatus(ctx context.Context, node object.NodeID) (status.Node, error) {
	other, err := m.node.formation.introduceTo(ctx, node)
	if err != nil {
		return status.Node{}, err
	}
	var l leadership
	if reply, err := m.node.transport.Call(ctx, node, methodLeadership, nil); err == nil { // it fails while the node starts
		if err := format.Unmarshal(reply, &l); err != nil {
			return status.Node{}, err
		}
	}
	return status.Node{Version: other.Release, Started: other.Started, Leads: l.Terms}, nil
}
