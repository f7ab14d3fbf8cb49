// Package locality decides when the leader of a Raft group transfers its leadership. The first rule that applies wins:
//
//  1. A node that is draining or being decommissioned gives up its leadership, and never receives any. A node to which
//     the others cannot connect gives it up too.
//  2. Leadership moves to the node to which MOVE ... TO NODE has pinned it.
//  3. Leadership moves to a node that sends most of the commands, and stays there while that lasts. A node that is
//     reserved for a placement group is exempt.
//  4. Leadership returns to the preferred leader, which the allocator chooses to spread the load.
//
// If a Raft group's clients are on another node than its leader, every command needs an extra network hop. Raft
// groups with different leaders also cannot share messages or disk syncs. A leader that receives most commands from
// one other node therefore transfers leadership to that node.
//
// Each node has one Balancer. The caller registers its Raft groups with Add, records every request in the Counters
// that Add returns, and calls Tick once a second.
//
// The leader counts every read on its own node. For follower reads it sees only the followers' batched freshness
// checks. The counts are therefore biased toward keeping the current leader.
package locality
