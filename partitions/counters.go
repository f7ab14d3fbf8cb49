package partitions

import (
	"sync/atomic"
)

// counters holds the client's cumulative statistics.
type counters struct {
	onePartition      atomic.Int64
	severalPartitions atomic.Int64
	oneEntry          atomic.Int64
	conflicts         atomic.Int64
	locked            atomic.Int64
	retries           atomic.Int64
	ordered           atomic.Int64
	unknown           atomic.Int64
	leftBehind        atomic.Int64
	recovered         atomic.Int64
	sessionsEnded     atomic.Int64
	snapshots         atomic.Int64
	snapshotsHeld     atomic.Int64
	snapshotsAgain    atomic.Int64
}

// Counter is a named count of events since the node started.
type Counter struct {
	Name  string
	Value int64
}

// Counters returns this node's counters, always in the same order.
func (c *Client) Counters() []Counter {
	n := &c.counters
	list := []Counter{
		// Writes and transactions on a single partition.
		{"commands_one_partition", n.onePartition.Load()},
		// Transactions that span several partitions.
		{"commands_several_partitions", n.severalPartitions.Load()},
		// Transactions that used a single-entry commit.
		{"commands_one_entry", n.oneEntry.Load()},
		// Transactions that failed validation because their read set had changed.
		{"conflicts", n.conflicts.Load()},
		// No-wait attempts that hit another transaction's lock.
		{"attempts_locked", n.locked.Load()},
		// Attempts that were retried without the SQL client noticing.
		{"attempts_again", n.retries.Load()},
		// Attempts that prepared the partitions one at a time and waited for locks.
		{"attempts_in_order", n.ordered.Load()},
		// Transactions whose outcome was reported to the client as unknown.
		{"outcomes_unknown", n.unknown.Load()},
		// Transactions that this node recovered, as a partition leader, in place of their coordinator.
		{"recoveries", n.recovered.Load()},
		// Sessions whose locks this node released because the session or its node was gone.
		{"locks_ended", n.sessionsEnded.Load()},
		// Snapshots of several partitions, and retries of those snapshots.
		{"snapshots", n.snapshots.Load()},
		{"snapshots_again", n.snapshotsAgain.Load()},
		// Snapshots that withheld writes, because they spanned Raft groups.
		{"snapshots_held", n.snapshotsHeld.Load()},
	}
	if c.service != nil {
		// Commands that waited for locks at a leader on this node.
		list = append(list, Counter{"commands_queued", c.service.queued.Load()})
	}
	return list
}
