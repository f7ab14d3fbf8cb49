// Package partitions stores objects. It executes commands on them, serves reads, and routes both to the partition's leader.
//
// Each partition is a state machine in a Raft group, which it may share with other partitions. The subpackages have one role each:
//
//   - state is the state machine.
//   - rpc has the calls between nodes, as the interface rpc.Service and its encoding.
//   - locality transfers Raft leadership to the node that sends the most commands, or to the preferred leader.
//   - twophase makes the coordinator's decisions in one attempt at two-phase commit.
//   - service owns a node's replicas, and implements rpc.Service. It admits commands to the log, evaluates them on the
//     leader, and keeps row locks, cursors and pinned states.
//   - client finds leaders, sends commands at most once, reads, takes row locks and delegates statements.
//   - commit executes writes and transactions atomically, and recovers those of lost coordinators.
//   - snapshot pins several partitions at one instant.
//
// Each imports only packages that are listed before it, and the last three do not import service, which tests/imports
// enforces. Client.At returns an rpc.Service for any node. For the client's own node, that is the service itself, and
// nothing is encoded.
//
// This package joins the last three into the Client that the rest of a node uses:
//
//	local, err := service.New(service.Config{}, transport)
//	group, err := host.Start(replication.RaftGroupConfig{ID: 1, Peers: peers, Machine: local.StateMachine})
//	err = local.Open(1, group) // this node's replica of partition 1
//	c, err := partitions.NewClient(client.Config{Incarnation: starts, Replicas: replicas}, transport, local)
//	result, err := c.Write(ctx, 1, &command.Write{...})
//	chunk, err := c.Read(ctx, 1, &command.Read{...})
//	for !chunk.Cursor.IsZero() { chunk, err = c.Next(ctx, 1, chunk.Cursor) }
//
// Open the transport and the replication host before the service, and close them after it.
package partitions
