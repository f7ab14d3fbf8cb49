// Package coordination groups the packages through which concurrent sessions wait for and notify each other.
//
//	advisory  the sessions and leases of advisory locks
//	deadlock  the detection of deadlocks that span nodes
//	notify    LISTEN and NOTIFY
//	rowlocks  the lock table of a leader
package coordination
