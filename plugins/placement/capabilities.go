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
	// ReadColumns names the columns that the policy reads. Primary key columns must be listed too if the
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
