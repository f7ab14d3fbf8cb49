package placement

import (
	"context"
	"time"
)

// Rebalancer is an optional interface of a Policy that moves placement groups according to their traffic.
type Rebalancer interface {
	// Rebalance is called every few seconds, on one node, with the placement groups that are in use. It returns the
	// moves that the policy requests. List the most important moves first, because the table's move budget
	// (move_limit, move_bytes_limit, move_cooldown) may not allow all of them. The next call comes after the server
	// has executed or dropped these moves, except that a large group may still be moving.
	Rebalance(ctx context.Context, balance *Balance) ([]Move, error)
}

// Balance is the input of one Rebalance call. It covers the placement groups that share one group name.
type Balance struct {
	Table *Table // the first table that uses this group name
	// Partitions lists all partitions in ascending order of ID. It is never empty.
	Partitions []Partition
	// Groups lists the placement groups that receive the most commands and those that Samples refer to, busiest
	// first.
	Groups []Group
	// Samples describes recent transactions that accessed these groups, oldest first. Consecutive calls share most
	// of their samples.
	Samples []Sample
	// Status is empty when Rebalance is called. The policy may set it to a sentence that explains its decision,
	// especially if it moves nothing. The view ssmr.rebalancing shows it.
	Status string
}

// Group describes the location, size and traffic of a placement group that is in use.
type Group struct {
	Key []string // values of the Table.Group columns, in PostgreSQL's text format
	// Partition holds the group. For a group in cooldown that is still being copied, it is the destination.
	Partition uint32
	// Objects and Bytes are the group's size across all of its tables. Both are 0 if the size is unknown, for
	// example because the partition has no leader.
	Objects, Bytes int64
	// RowsRead, RowsWritten and ExecutionTime are the work of the group's statements, as in the view ssmr.groups. They
	// are cumulative, but fall when a node restarts or is unreachable. A server of release 0.1.0 sends 0.
	RowsRead, RowsWritten int64
	ExecutionTime         time.Duration
	// CommandsPerSecond is the group's traffic in the last ten seconds or so. Each node counts only its busiest few
	// thousand groups, so the rate of a rarely used group may be 0.
	CommandsPerSecond float64
	Pinned            bool // a user moved the group manually, so the policy cannot move it
	// Regions divides CommandsPerSecond by the region of the node that the client was connected to. It omits nodes
	// without a region. A partition's region is its label "region".
	Regions map[string]float64
	// InCooldown is true if the group moved too recently for the policy to move it again (move_cooldown). A move that
	// locks have prevented also counts.
	InCooldown bool
}

// Sample describes one transaction, or one statement outside a transaction.
type Sample struct {
	// Groups holds the distinct placement groups that the transaction accessed, as indexes into Balance.Groups, in
	// the order of their first access. It is never empty.
	Groups []int
	// OtherPartitions holds the distinct partitions of everything else that the transaction accessed: rows without
	// a placement group, groups of another name, global index entries, and groups that Balance.Groups omits. The
	// transaction needs these partitions wherever Groups are.
	OtherPartitions []uint32
	// Weight is the number of transactions that the sample stands for. It is at least 1.
	Weight float64
}

// Move asks the server to move a placement group to another partition.
type Move struct {
	Group     int // index into Balance.Groups
	Partition uint32
	Reason    string // human-readable explanation, kept in the placement history
}

// DefaultMovesPerSecond limits the moves of a plugin's Rebalance if the table sets no move_limit.
const DefaultMovesPerSecond = 200

// Throttled is an optional interface of a built-in Rebalancer that needs a move budget even if the table sets none.
type Throttled interface {
	// DefaultBudget returns the limits that apply in place of those that the table leaves at 0.
	DefaultBudget() Budget
}

// Budget limits how quickly placement groups are moved. A zero field means no limit.
type Budget struct {
	MovesPerSecond int64         // move_limit
	BytesPerSecond int64         // move_bytes_limit
	Cooldown       time.Duration // move_cooldown
}
