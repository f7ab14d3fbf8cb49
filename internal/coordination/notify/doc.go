// Package notify implements LISTEN and NOTIFY across all nodes of the cluster.
//
// A transaction collects its LISTEN, UNLISTEN and NOTIFY commands in an EventBuffer. After it commits, its node
// sends the notifications to all nodes, in commit order. Each node's Broker queues them for the local sessions that
// listen on the channel:
//
//	listener := broker.Open(pid, database, account, wake)
//	listener.Listen("orders")
//	end := broker.BeginCommit(database)
//	broker.Send(list) // after the commit
//	end(false)
//	listener.Take(sendToClient)
//
// A listening session either receives each notification exactly once or is terminated. It is terminated if too many
// notifications are queued for it, if its node was unreachable for so long that the sender dropped some of its database, if a
// node fails that was sending notifications to its database, or if the outcome of such a commit is unknown.
package notify
