package client

import (
	"cmp"
	"log/slog"
	"time"

	"github.com/ssmr/ssmr/internal/format"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/testhooks/crashpoint"
	"github.com/ssmr/ssmr/partitions/rpc"
)

// Config configures a Client.
type Config struct {
	// Incarnation must increase with every start of the node. Required.
	Incarnation uint64
	// Replicas returns the nodes that hold replicas of a partition, or nil if the partition does not exist.
	// Required. It must be cheap.
	Replicas func(object.PartitionID) []object.NodeID
	// RaftGroup returns the Raft group of a partition, or false if that is unknown. Transactions within one Raft
	// group use a single-entry commit. If RaftGroup is nil, they never do. It must be cheap.
	RaftGroup func(object.PartitionID) (object.RaftGroupID, bool)
	// Partitions lists all partitions, for deadlock detection. If it is nil, only the partitions that this node has
	// contacted are checked.
	Partitions func() []object.PartitionID
	// Has reports whether the cluster has a feature. If it is nil, the cluster has all of them.
	Has func(format.Feature) bool
	// CheckSpace rejects writes before they are sent.
	CheckSpace rpc.SpaceCheck
	// LeaderTimeout is how long a partition may be without a responsive leader before calls to it fail. Calls that
	// had no effect fail with 57P03. It should be longer than an election takes. Default: 10 s.
	LeaderTimeout time.Duration
	// CurrentLeaderTimeout overrides LeaderTimeout for a partition if it is not nil. It is called after each failed
	// attempt.
	CurrentLeaderTimeout func(object.PartitionID) time.Duration
	// GracePeriod limits how long a call continues after its context has ended, to find out whether its command
	// took effect. Default: 2 s.
	GracePeriod time.Duration
	// CursorAge is how long a cursor is renewed after it has returned a chunk. Default: 4 h.
	CursorAge time.Duration
	// Outstanding limits this node's in-flight commands per partition. Further commands wait. Default: 65536.
	Outstanding int
	Logger      *slog.Logger // nil discards the log
	Clock       rpc.Clock    // nil selects the system clock
	// CrashPoints is nil except in tests.
	CrashPoints crashpoint.Hook
}

func (c Config) withDefaults() Config {
	c.LeaderTimeout = cmp.Or(c.LeaderTimeout, 10*time.Second)
	c.GracePeriod = cmp.Or(c.GracePeriod, 2*time.Second)
	c.CursorAge = cmp.Or(c.CursorAge, 4*time.Hour)
	c.Outstanding = cmp.Or(c.Outstanding, 1<<16)
	c.Logger = cmp.Or(c.Logger, slog.New(slog.DiscardHandler))
	if c.Clock == nil {
		c.Clock = rpc.SystemClock{}
	}
	return c
}
