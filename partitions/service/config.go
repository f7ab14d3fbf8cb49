package service

import (
	"cmp"
	"log/slog"
	"time"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/resource/memory"
	"github.com/ssmr/ssmr/internal/resource/spill"
	"github.com/ssmr/ssmr/internal/resource/throttle"
	"github.com/ssmr/ssmr/internal/testhooks/crashpoint"
	"github.com/ssmr/ssmr/partitions/rpc"
	"github.com/ssmr/ssmr/partitions/state"
)

// Config configures a Service. Zero values select the defaults.
type Config struct {
	// State limits the work of a single command or read.
	State state.Limits
	// ObjectCacheBytes and ColumnCacheBytes are divided among the node's replicas by their sizes. If both are 0, each
	// replica keeps the limits in State.
	ObjectCacheBytes, ColumnCacheBytes int
	// MaxParked limits the commands and reads per partition that wait for moving objects to arrive. Further ones
	// are rejected with command.NotArrived. Default: 4096.
	MaxParked int
	// ParkedTime is how long a command or read waits for moving objects before it is rejected with command.NotArrived.
	// Default: 1 s.
	ParkedTime time.Duration
	// MaxCursors limits the open cursors on the node. Beyond the limit, a read that needs a cursor fails with
	// 53400. An idle cursor uses a few kilobytes. Default: 131072.
	MaxCursors int
	// Memory is the budget for the buffers of open reads and for writes that are evaluated on the leader. nil means
	// unlimited.
	Memory *memory.Budget
	// Disk holds the temporary files of index builds. If it is nil, they sort only as much as fits into memory.
	Disk *spill.Store
	// CheckSpace stops the work that the leader divides into many commands.
	CheckSpace rpc.SpaceCheck
	// Throttle tells index builds whether to pause.
	Throttle *throttle.Throttle
	// CursorIdle is how long a cursor stays open if its reader's node neither uses nor renews it. Default: 5 minutes.
	CursorIdle time.Duration
	// MaxPins limits the states of one partition that are pinned on the node. Beyond the limit, a snapshot
	// fails with 53400. Default: 4096. The size of Memory limits the states of all partitions together.
	MaxPins int
	// PinIdle is how long an unused pinned state is kept. Default: 1 minute.
	PinIdle time.Duration
	// HoldTime is how long a leader may withhold new writes while the other partitions of a snapshot are
	// being pinned, unless the client asks for more. Default: 50 ms.
	HoldTime time.Duration
	// RecoverAfter is how long a leader waits before it recovers a pending transaction or releases a session's
	// locks. The leader does neither as long as the node that runs the transaction or session confirms that it is
	// still active. Default: 3 s.
	RecoverAfter time.Duration
	// CheckAssign returns an error unless its argument is an encoded oracle command that assigns locations to IDs.
	// Such a command may share a log entry with commands for partitions in the oracle's Raft group (see
	// Coordinator.AssignAndCreate). If CheckAssign is nil, requests from other nodes that contain an oracle command are
	// rejected.
	CheckAssign func(command []byte) error
	// DisableLeaderLocality keeps leadership from moving to the node that sends most commands.
	DisableLeaderLocality bool
	// Unreachable may be nil; see locality.Config.
	Unreachable func() bool
	// Cluster returns the current cluster record. If it is nil, no Raft group has a preferred leader, no node drains, and no
	// locks are reclaimed.
	Cluster func() *catalog.Cluster
	Logger  *slog.Logger // nil discards the log
	Clock   rpc.Clock    // nil selects the system clock
	// CrashPoints is nil except in tests.
	CrashPoints crashpoint.Hook
}

// openMemoryHold opens an account in the node's memory budget. Close it with closeMemoryHold.
func (c *Config) openMemoryHold() memory.Reservation {
	return memory.Reservation{Account: c.Memory.Open()}
}

func closeMemoryHold(h *memory.Reservation) {
	h.Release()
	h.Account.Close()
}

func (c Config) withDefaults() Config {
	c.MaxParked = cmp.Or(c.MaxParked, 4096)
	c.ParkedTime = cmp.Or(c.ParkedTime, time.Second)
	c.MaxCursors = cmp.Or(c.MaxCursors, 1<<17)
	c.CursorIdle = cmp.Or(c.CursorIdle, 5*time.Minute)
	c.MaxPins = cmp.Or(c.MaxPins, DefaultMaxPins)
	c.PinIdle = cmp.Or(c.PinIdle, time.Minute)
	c.HoldTime = cmp.Or(c.HoldTime, rpc.DefaultHoldTime)
	if c.State.ExprCache == nil {
		c.State.ExprCache = state.NewExprCache(c.State.Memory)
	}
	c.RecoverAfter = cmp.Or(c.RecoverAfter, 3*time.Second)
	c.Logger = cmp.Or(c.Logger, slog.New(slog.DiscardHandler))
	if c.Clock == nil {
		c.Clock = rpc.SystemClock{}
	}
	return c
}

// DefaultMaxPins is the default of Config.MaxPins.
const DefaultMaxPins = 4096
