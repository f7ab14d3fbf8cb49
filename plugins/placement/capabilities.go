package placement

import "context"

// Replacer is an optional interface of a Policy that relocates objects after they are updated.
type Replacer interface {
	// ReplaceColumns names the columns to watch. ssmr calls Replace after an update of any of them.
	ReplaceColumns(table Table) []string
	// Replace returns the partition that each object of the batch should now be in. Partition 0, or the object's
	// Current partition, leaves the object in place. The batch holds the column values after the update.
	Replace(ctx context.Context, batch *Batch) ([]Placement, error)
}

// Reader is an optional interface of a Policy that declares which columns the policy reads, so that the server
// sends no others. With large rows, sending the values is most of the cost of a call.
type Reader interface {
	// ReadColumns names the columns that Place and Replace read. Primary key columns must be listed too if the
	// policy reads them. All other columns are NULL in a Batch.
	ReadColumns(table Table) []string
}

// Objectwise is an optional interface that lets the server cache the results of Place. The policy must also
// implement Reader. By returning true, the policy promises that an object's placement depends only on the table, the
// hint, the partitions, the object's Home and the columns that the policy reads. The placement must not depend on
// other objects in the Batch or on earlier calls.
//
// The server discards the cache when the partition statistics change, which happens every few seconds. Caching
// therefore helps most if the policy reads columns with few distinct values, rather than the primary key.
type Objectwise interface {
	Objectwise() bool
}

// Neighbor is an optional interface of a Policy that places objects according to the locations of related placement
// groups.
type Neighbor interface {
	// Near declares which placement groups are related to an object of the table. The server reports the partitions
	// of those groups in Object.Near, in the order of the returned list.
	Near(table Table) []Near
}

// Near describes how to find a placement group that is related to an object, much like a foreign key. Group is a
// group name in the table's schema, such as "rooms". Columns are the object's columns that hold the group's key;
// they must match the key in number and types.
type Near struct {
	Group   string
	Columns []string
}

// Rebalancer is an optional interface of a Policy that moves placement groups according to their traffic.
type Rebalancer interface {
	// Rebalance is called every few seconds, on one node, with the busiest placement groups. It returns the moves
	// that the policy requests. List the most important moves first, because the table's move budget (move_limit,
	// move_bytes_limit, move_cooldown) may not allow all of them.
	Rebalance(ctx context.Context, balance *Balance) ([]Move, error)
}

// Balance is the input of one Rebalance call. It covers the placement groups that share one group name.
type Balance struct {
	Table *Table // the first table that uses this group name
	// Partitions lists all partitions in ascending order of ID. It is never empty.
	Partitions []Partition
	// Groups lists the placement groups that receive the most commands, busiest first.
	Groups []Group
}

// Group describes the location, size and traffic of a placement group that is in use.
type Group struct {
	Key       []string // values of the Table.Group columns, in PostgreSQL's text format
	Partition uint32   // the partition that currently holds the group
	// Objects and Bytes are the group's size across all of its tables. Both are 0 if the group was too large to
	// count.
	Objects, Bytes    int64
	CommandsPerSecond float64
	Pinned            bool // a user moved the group manually, so the policy cannot move it
}

// Move asks the server to move a placement group to another partition.
type Move struct {
	Group     int // index into Balance.Groups
	Partition uint32
	Reason    string // human-readable explanation, kept in the placement history
}

// Initializer is an optional interface of a Policy that accepts policy-wide options. They come from CREATE
// PLACEMENT POLICY ... WITH (...) and from the configuration file.
type Initializer interface {
	// Initialize is called once, before the policy is used for any table. It should return an *OptionError if an
	// option is invalid.
	Initialize(options Options) error
}

// Deterministic is an optional interface of a Policy. By returning true, the policy promises to return the same
// placements whenever it is given the same batch.
type Deterministic interface {
	Deterministic() bool
}
