package server

import (
	"context"
	"crypto/sha256"
	"encoding/binary"

	"github.com/ssmr/ssmr/internal/hlc"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/planner/execute/routing"
	"github.com/ssmr/ssmr/planner/execute/txn/snapshots"
	"github.com/ssmr/ssmr/planner/operations/publication"
	"github.com/ssmr/ssmr/server/node/rpc"
)

// newReplication connects replication slots to the change log, the partitions and the other nodes.
func (n *Node) newReplication() *publication.Services {
	id := sha256.Sum256(n.dir.Identity().ClusterID())
	return &publication.Services{
		Log: n.replicas.changes, Node: n.cfg.Node, SystemID: binary.BigEndian.Uint64(id[:]) >> 1, // some clients parse a signed number
		TimestampSnapshot: n.timestampSnapshot,
		LeaseSnapshot: func(ctx context.Context, node object.NodeID, id string) (*snapshots.Handle, error) {
			if node == n.cfg.Node { // Import has already searched this node's exports
				return nil, nil
			}
			return rpc.Call[*snapshots.Handle](ctx, n.peers, node, rpc.MethodLendSnapshot, id)
		},
	}
}

func (n *Node) timestampSnapshot(ctx context.Context, parts []object.PartitionID) (routing.Snapshot, hlc.Timestamp, error) {
	s, at, err := n.replicas.client.TimestampSnapshot(ctx, parts)
	if err != nil {
		return nil, 0, err
	}
	return s, at, nil
}

// serveSnapshots lets other nodes import the snapshots of this node's new replication slots.
func (n *Node) serveSnapshots() {
	rpc.Serve(n.peers, rpc.MethodLendSnapshot, func(_ context.Context, id string) (*snapshots.Handle, error) {
		return n.sql.executor.Transactions().Snapshots.Lease(id), nil
	})
}
