package placement

import "context"

// Replacer is an optional ability of a Policy: it is asked again when an object
// changes.
type Replacer interface {
	// ReplaceColumns names the columns of the table whose update makes ssmr ask.
	ReplaceColumns(table Table) []string
	// Replace says where each object of the batch is to live now. The answer 0, or
	// the object's Current, lets it stay. Values are those after the update.
	Replace(ctx context.Context, batch *Batch) ([]Placement, error)
}

// Reader is an optional ability of a Policy: it says which values it looks at, so that no
// others are sent to it. With large rows, that is most of what a question costs.
type Reader interface {
	// ReadColumns names the columns of the table whose values Place and Replace look at,
	// those of the key among them where they do. All others are NULL in a Batch.
	ReadColumns(table Table) []string
}

// Objectwise is an optional ability of a Reader: it claims that the answer of Place about an
// object follows from the table, the hint, the partitions, and what it is told of that object
// (its Home and the values that the policy reads), whatever else is in the Batch and whatever
// was asked before. An answer may then be given again without a call, until what policies are
// told of partitions changes, which is after some seconds. So it is worth most where few
// different values are read, and not the key.
type Objectwise interface {
	Objectwise() bool
}

// Neighbor is an optional ability of a Policy: it places objects by where other groups live.
type Neighbor interface {
	// Near names, for an object of the table, groups that it has to do with. Object.Near says where they are.
	Near(table Table) []Near
}

// Near is the group of a name ("rooms", in the schema of the table) whose key is in columns of the
// object: as many as tell the groups apart, of the same types.
type Near struct {
	Group   string
	Columns []string
}

// Rebalancer is an optional ability of a Policy: it moves groups by what is asked of them.
type Rebalancer interface {
	// Rebalance is called every few seconds, on one node, with the groups that get the most commands. It returns those
	// that are to live elsewhere, the most important first: how many move is bounded by the
	// table's budget (move_limit, move_bytes_limit, move_cooldown).
	Rebalance(ctx context.Context, balance *Balance) ([]Move, error)
}

// Balance is what one call of Rebalance is about: the groups of one name.
type Balance struct {
	Table *Table // the first one that has the groups
	// Partitions are all partitions, in ascending order of their ids. Never empty.
	Partitions []Partition
	// Groups are those that get the most commands, those first.
	Groups []Group
}

// Group is a group of rows that is in use.
type Group struct {
	Key       []string // the values of Table.Group, as PostgreSQL writes them
	Partition uint32   // where it lives
	// Objects and Bytes are what it has in all tables; both are 0 where that was too much to count.
	Objects, Bytes    int64
	CommandsPerSecond float64
	Pinned            bool // a user has moved it by hand: it stays
}

// Move says where a group is to live.
type Move struct {
	Group     int // index of Balance.Groups
	Partition uint32
	Reason    string // in words, for people who ask later
}

// Initializer is an optional ability of a Policy: it takes options of its own, those
// of CREATE PLACEMENT POLICY ... WITH (...) and of the configuration file.
type Initializer interface {
	// Initialize is called once, before all else. An error is an *OptionError where an
	// option is wrong.
	Initialize(options Options) error
}

// Deterministic is an optional ability of a Policy: it claims that the same batch
// always gets the same answer.
type Deterministic interface {
	Deterministic() bool
}
