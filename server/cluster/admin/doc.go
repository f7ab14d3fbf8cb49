// Package admin executes ALTER CLUSTER, ALTER NODE, MOVE DATABASE and MOVE GROUP ... TO NODE.
//
// A statement only records the operator's intent in the cluster record. The allocator and the leaders of the Raft
// groups then do the work, so it continues if the session or its node fails. [Admin.MovePinnedGroups] moves the rows of
// a placement group. [Admin.GiveNode] records a pin for a placement policy.
//
// Each statement checks and edits the record in one compare-and-swap. Two concurrent decommissions therefore cannot
// both rely on the other's node. Every edit is idempotent, so a statement whose outcome is unknown can be repeated.
//
// The states of a node change as follows. A state survives restarts of the node.
//
//	from \ by         DRAIN      RESUME   DECOMMISSION
//	active            draining   -        decommissioning
//	draining          -          active   decommissioning
//	decommissioning   rejected   active   -
//	removed           rejected   rejected -
//
// No statement turns a decommissioning node into a removed one; see allocator.Removable.
package admin
