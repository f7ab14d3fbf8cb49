// Package node groups the parts that give one node its ports, its limits and its access to the other nodes.
//
//	adapters  the oracle's cache and the partitions' client, as dependencies of the executor
//	limits    the division of memory and file descriptors
//	locks     advisory locks and table locks across nodes, and the lease of a node's table locks
//	ports     the listening addresses, the certificates, and the check that no port is exposed without authentication
//	rpc       the method numbers of the server's parts, and the call to all nodes
//	sessions  the client port: logins during and after startup, and the sessions of all nodes
//	version   the program's version
package node
