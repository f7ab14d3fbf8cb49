// Package cluster groups the parts that make nodes members of a cluster, and that change the cluster as a whole.
//
//	admin        ALTER CLUSTER, ALTER NODE and MOVE ... TO NODE, as edits of the cluster record
//	clocksync    the physical time of a node's hybrid logical clock, which is the median of all wall clocks
//	clusterview  a node's local knowledge of the catalog, leaders and outages, and the wait for its first catalog
//	drain        the handover of leadership at shutdown, and the last step of a decommission
//	formation    founding and joining a cluster, replacing a lost node, and rejoining after damage
//	membership   the member list, and the rules for joining, replacing and recovering
//	upgrade      the cluster's format version, and the finalization of upgrades
package cluster
