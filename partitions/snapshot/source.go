package snapshot

import (
	"context"
	"slices"
	"sync/atomic"

	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/hlc"
	"github.com/ssmr/ssmr/internal/lib/backoff"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/resource/retry"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/internal/transport"
	"github.com/ssmr/ssmr/partitions/client"
	"github.com/ssmr/ssmr/partitions/rpc"
	"github.com/ssmr/ssmr/partitions/state/reads"
)

// Source takes the snapshots of one node. It is safe for concurrent use.
type Source struct {
	Counters Counters

	client          *client.Client
	cfg             *client.Config
	local           Local      // nil if the node holds no replicas
	clock           *hlc.Clock // may be nil
	delays          transport.RoundTrips
	snapshotBatcher snapshotBatcher
	unpins          pendingUnpins
	privatePins     atomic.Int64
}

// PrivatePins returns the number of states that open snapshots have borrowed from Local.
func (src *Source) PrivatePins() int { return int(src.privatePins.Load()) }

// Local lends the states of this node's own replicas. Unlike a pin, such a state has no ID, and no other node can read it.
type Local interface {
	PinPrivately(ctx context.Context, parts []object.PartitionID, mayFollow bool) []*reads.PinnedState
	ReadState(context.Context, object.PartitionID, *reads.PinnedState, *command.Read) (*command.ReadChunk, error)
	EvaluateState(context.Context, object.PartitionID, *reads.PinnedState, *command.EvaluateRequest) (*command.EvaluateResult, error)
}

// Counters count the snapshots of a Source since its creation.
type Counters struct {
	Requested atomic.Int64
	Held      atomic.Int64 // snapshots that withheld writes, because they spanned Raft groups
	Retries   atomic.Int64
}

// NewSource creates a source that sends its calls with c, and works until c is closed. local and clock may be nil.
func NewSource(c *client.Client, local Local, clock *hlc.Clock, delays transport.RoundTrips) *Source {
	return &Source{client: c, cfg: c.Config(), local: local, clock: clock, delays: delays}
}

// Snapshot pins the state of the partitions at one instant during the call. The snapshot includes every write that
// was acknowledged before the call. The caller must close it. If the retry budget is used up first, the
// error is 40001. If a partition has no leader, it is 57P03.
//
// If tables are given, only those and the copies of reference tables may be read. Transactions and moves on other tables
// then add no partitions to the snapshot.
func (src *Source) Snapshot(ctx context.Context, parts []object.PartitionID, tables ...object.TableID) (*Snapshot, error) {
	return src.snapshot(ctx, parts, tables, true)
}

// LeaderSnapshot is like Snapshot, but never pins a follower. Statements that are delegated to the leader can then read it.
func (src *Source) LeaderSnapshot(ctx context.Context, parts []object.PartitionID) (*Snapshot, error) {
	return src.snapshot(ctx, parts, nil, false)
}

// TimestampSnapshot is like LeaderSnapshot, but the snapshot has exactly the transactions with timestamps up to at. A reader of
// the change log that starts after at therefore continues it. parts must list all partitions, and Snapshot.Layout tells whether
// it did. TimestampSnapshot takes some tens of milliseconds, and delays no writer.
func (src *Source) TimestampSnapshot(ctx context.Context, parts []object.PartitionID) (s *Snapshot, at hlc.Timestamp, err error) {
	if src.clock.Now() == 0 {
		return nil, 0, pgerror.New(pgerror.ObjectNotInPrerequisiteState, "the clock of this node has not been synchronized")
	}
	src.Counters.Requested.Add(1)
	var last *pinRound
	shared, err := src.runPinRounds(ctx, parts, func(g *pinRound, attempt int) {
		g.when = rpc.PinTime{Wait: (timestampMargin + g.roundTrip) << min(attempt, maxHoldDoublings+1)}
		g.when.At, last = src.clock.Now().Add(g.when.Wait), g
	})
	if err != nil {
		return nil, 0, err
	}
	shared.users.Store(1)
	return &Snapshot{src: src, sharedSnapshot: shared}, last.when.At, nil
}

func (src *Source) snapshot(ctx context.Context, parts []object.PartitionID, tables []object.TableID, mayFollow bool) (*Snapshot, error) {
	if len(parts) == 0 {
		return &Snapshot{src: src, sharedSnapshot: &sharedSnapshot{}}, nil
	}
	src.Counters.Requested.Add(1)
	for {
		wanted := slices.Compact(slices.Sorted(slices.Values(parts)))
		s, err := src.snapshotOfRaftGroup(ctx, wanted, mayFollow)
		if s == nil && err == nil {
			s, err = src.snapshotBatcher.share(ctx, src, wanted, func() (*sharedSnapshot, error) { return src.pinWithHolds(ctx, wanted) })
		}
		if err != nil {
			return nil, err
		}
		more := s.missingPartitions(ctx, tables)
		if len(more) == 0 {
			return s, nil
		}
		// The missing partitions cannot be added, because they would be pinned at a later instant.
		s.Close()
		src.Counters.Retries.Add(1)
		parts = append(more, wanted...)
	}
}

// pinWithHolds runs rounds until all partitions are pinned at the same instant.
func (src *Source) pinWithHolds(ctx context.Context, wanted []object.PartitionID) (*sharedSnapshot, error) {
	src.Counters.Held.Add(1)
	return src.runPinRounds(ctx, wanted, func(*pinRound, int) {})
}

// runPinRounds runs rounds until one succeeds. adjust may change each round before it runs, and gets the number of earlier ones.
func (src *Source) runPinRounds(ctx context.Context, wanted []object.PartitionID, adjust func(g *pinRound, attempt int)) (*sharedSnapshot, error) {
	since := src.cfg.Clock.Now()
	var delay backoff.Exponential
	var loop retry.Loop
	routes := make(map[object.PartitionID]*client.Router)
	for attempt, expired := 0, 0; ; attempt++ {
		round := src.newPinRound(wanted, routes, expired)
		adjust(round, attempt)
		if s, err := round.run(ctx, routes); s != nil || err != nil {
			return s, err
		}
		if len(round.failed) == 0 {
			expired++
		}
		src.Counters.Retries.Add(1)
		awaitsLeader := len(round.failed) > 0 && src.cfg.Clock.Now().Sub(since) <= src.cfg.LeaderTimeout
		if !awaitsLeader && !loop.Retry(ctx, retry.Transient) {
			for _, r := range routes {
				if err := r.CheckLeader(ctx, src.cfg.LeaderTimeout/2); err != nil {
					return nil, err
				}
			}
			return nil, pgerror.New(pgerror.SerializationFailure, "could not obtain a consistent snapshot of all partitions").
				WithHint("The statement changed nothing and can be retried.")
		}
		if !src.client.Tasks.Pause(ctx, &delay) {
			return nil, client.NotExecuted(ctx, wanted[0])
		}
	}
}
