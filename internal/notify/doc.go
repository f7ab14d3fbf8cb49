// Package notify carries notifications (LISTEN, NOTIFY) between the sessions of all nodes.
//
// A transaction keeps what it says in Events. When it is committed its node sends that to all nodes, in the order
// of commits, and each node hands it to its sessions that listen:
//
//	listener := channels.Open(pid, database, account, wake)
//	listener.Listen("orders")
//	channels.Send(list)
//	listener.Take(tellClient)
//
// A session gets each notification once, or is ended: it is where it does not take them for too long, and where
// its node was out of reach for so long that some were dropped.
package notify
