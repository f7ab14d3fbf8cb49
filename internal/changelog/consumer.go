package changelog

import (
	"time"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/hlc"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
)

const (
	// MaxConsumers limits the consumers of a cluster.
	MaxConsumers = 256
	// LeaseTime is how long a holder keeps a consumer without renewing its lease. Another holder can take over afterwards.
	LeaseTime = 5 * time.Second
	// TemporaryTime is how long a temporary consumer exists without a renewal.
	TemporaryTime = 30 * time.Second
)

// Kind says who reads through a consumer. Each kind has its own names. The values are stored.
type Kind string

// The kinds of consumers.
const (
	Slot    Kind = "replication slot"
	Archive Kind = "archive"
	Rewrite Kind = "online rewrite"
)

// Consumer is the oracle's record of a reader of the change log.
type Consumer struct {
	Kind Kind   `json:"kind"`
	Name string `json:"name"`
	// Database and Plugin describe a replication slot. Database is 0 for the initial database. The oracle drops a consumer
	// whose database has been dropped.
	Database object.OID `json:"database,omitempty"`
	Plugin   string     `json:"plugin,omitempty"`
	// Temporary makes the oracle drop the consumer when its holder releases it or disappears.
	Temporary bool `json:"temporary,omitempty"`
	// Task describes the work of a Rewrite, so that another holder can take it over. Only package rewrite decodes it.
	Task string `json:"task,omitempty"`

	// Start is the first position. It tells consumers with the same name apart. It is 0 until all partitions record their changes.
	Start hlc.Timestamp `json:"start,omitempty"`
	// Position is the timestamp up to which the consumer has confirmed all transactions.
	Position hlc.Timestamp `json:"position,omitempty"`
	// Lost is the reason why the changes after Position have been discarded, or "". It is final.
	Lost string `json:"lost,omitempty"`

	// Holder is zero if the consumer was released. Renewed is the time of the holder's last request.
	Holder  Holder        `json:"holder,omitzero"`
	Renewed hlc.Timestamp `json:"renewed,omitempty"`
	// HeldBack names what the holder's reader has been waiting for, or is "".
	HeldBack string `json:"held_back,omitempty"`
}

// Holder identifies the reader that has a consumer's lease.
type Holder struct {
	Node object.NodeID `json:"node"`
	PID  int32         `json:"pid,omitempty"` // of the session; 0 for background work
	// Token is random, and is set by Log.
	Token uint64 `json:"token"`
}

// Active reports whether the consumer has a holder whose lease is valid at the given time.
func (c *Consumer) Active(now hlc.Timestamp) bool {
	return c.Holder.Token != 0 && now.Sub(c.Renewed) < LeaseTime
}

// Covers reports whether the consumer reads the changes of the tables that have the given catalog.Table.Database.
func (c *Consumer) Covers(database object.OID) bool {
	return database == 0 || c.Kind == Archive || catalog.DatabaseOrInitial(c.Database) == database
}

// Lag returns how far the consumer's position is behind the given time. ok is false if it is starting or lost.
func (c *Consumer) Lag(now hlc.Timestamp) (lag time.Duration, ok bool) {
	return max(now.Sub(c.Position), 0), c.Start != 0 && c.Lost == ""
}

// Action is the kind of a Request. The values are stored.
type Action string

// The actions on a consumer.
const (
	ActionCreate     Action = "create"  // also takes the lease
	ActionAcquire    Action = "acquire" // takes the lease
	ActionRenew      Action = "renew"   // stores Position, HeldBack and Task
	ActionRelease    Action = "release" // stores Position
	ActionDrop       Action = "drop"
	ActionInvalidate Action = "invalidate" // stores Lost, unless the consumer has passed Position
	// ActionReset stores Lost in every consumer that has a position, and restarts the change log. It follows a loss of data.
	ActionReset Action = "reset"
)

// Request asks the oracle to change the consumer with the given kind and name. It is idempotent.
type Request struct {
	Action   Action   `json:"action"`
	Consumer Consumer `json:"consumer"`
}

// Status describes the change log of the cluster.
type Status struct {
	Consumers []Consumer `json:"consumers"` // sorted by kind and name
	// Bytes is the approximate size of one copy of all records. It is measured every few seconds.
	Bytes  int64  `json:"bytes"`
	Limits Limits `json:"limits"`
	// Now is the oracle's time of the answer.
	Now hlc.Timestamp `json:"now"`
}

// Limits bounds the change log. The oracle invalidates the consumers that need more.
type Limits struct {
	Bytes int64         `json:"bytes"`
	Age   time.Duration `json:"age"`
	// FullestNode is the node whose free space has lowered Bytes below the setting, or "".
	FullestNode object.NodeID `json:"fullest_node,omitempty"`
}

// ErrLost returns the error for a consumer whose Lost field is set.
func (c *Consumer) ErrLost() *pgerror.Error {
	return pgerror.New(pgerror.ObjectNotInPrerequisiteState, "can no longer get changes from %s \"%s\"", c.Kind, c.Name).
		WithDetail("The changes after %s were discarded, because %s.", c.Position, c.Lost).
		WithHint("Drop the %s, create it again, and copy the data again.", c.Kind)
}
