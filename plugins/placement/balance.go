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

// Governor is an optional interface of a Policy that decides the limits of placement groups, and gives them nodes.
type Governor interface {
	// Govern is called like Rebalancer.Rebalance. About once a minute, it also gets the placement groups that are not in
	// use. It returns the terms that placement groups should have now, and the server changes what differs. A group
	// without terms keeps the ones that it has. The server logs and ignores terms that it cannot meet.
	Govern(ctx context.Context, balance *Balance) ([]Terms, error)
}

// Terms holds the limits and the node of one placement group. An operator's statements take precedence.
type Terms struct {
	Group int // index into Balance.Groups
	// SizeLimit is in bytes, and RateLimit in rows read or written per second. 0 selects the default of LIMIT GROUP. Either
	// may be NoLimit.
	SizeLimit, RateLimit int64
	// Node is the name of the node that the group gets for itself, or AnyNode. If it is empty, the group shares a partition.
	Node string
}

const (
	// NoLimit exempts a placement group from a default limit.
	NoLimit = -1
	// AnyNode lets the server choose a node that no other placement group has.
	AnyNode = "*"
)

// Balance is the input of one Rebalance or Govern call. It covers the placement groups that share one group name.
type Balance struct {
	Table *Table // the first table that uses this group name
	// TenantTable is the table that has one row for each placement group, or nil if there is none. Only plugins get it.
	TenantTable *Table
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
	// Terms carries the result of a plugin's Govern to the server. A policy does not use it.
	Terms []Terms
}

// TenantValue returns a column of Groups[group].Row. It is NULL if there is no such row or column.
func (b *Balance) TenantValue(group int, column string) Value {
	if row := b.Groups[group].Row; b.TenantTable != nil {
		if c := b.TenantTable.Column(column); c >= 0 && c < len(row) {
			return row[c]
		}
	}
	return Value{Null: true}
}

// Group describes the location, size and traffic of a placement group that is in use.
type Group struct {
	Key []string // values of the Table.Group columns, in PostgreSQL's text format
	// Row is the group's row in Balance.TenantTable, like Object.Values. It is nil if there is none. It is also nil if the server
	// could not read it, and the server then ignores the group's Terms.
	Row []Value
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
