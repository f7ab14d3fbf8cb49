// Package notify implements LISTEN and NOTIFY across all nodes of the cluster.
//
// A transaction collects its LISTEN, UNLISTEN and NOTIFY commands in an EventBuffer. After it commits, its node
// sends the notifications to all nodes, in commit order. Each node's Broker queues them for the local sessions that
// listen on the channel:
//
//	listener := broker.Open(pid, database, account, wake)
//	listener.Listen("orders")
//	broker.Send(list)
//	listener.Take(sendToClient)
//
// A listening session either receives each notification exactly once or is terminated. It is terminated if too many
// notifications are queued for it, or if its node was unreachable for so long that the sender dropped some of its database.
package notify
