package partitions

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/internal/testhooks/inject"
	"github.com/ssmr/ssmr/internal/transport"
	"github.com/ssmr/ssmr/partitions/state/reads"
)

// snapshotTimeout is how long taking a snapshot is retried.
const snapshotTimeout = 10 * time.Second

// Snapshot is a consistent view of several partitions at one instant. It is safe for concurrent use.
type Snapshot struct {
	c *Client
	*sharedSnapshot
	unreadable map[object.PartitionID][]object.TableID // the tables of undecided changes
	once       sync.Once
	keepAlive  snapshotKeepAlive
}

// snapshotPartition is one partition of a snapshot. It holds the pinned state, plus the prepared transactions and
// outgoing moves whose objects are visible there.
type snapshotPartition struct {
	pinned    *command.PinnedSnapshot
	local     *reads.PinnedState // set instead of pinned.Pin if the snapshot owns a state on this node
	undecided undecidedChanges
	include   []object.TransactionID
	outgoing  []object.LocationVersion
	states    map[object.TransactionID]command.TransactionState // see stateOf
}

// Snapshot pins the state of the partitions at one instant during the call. The snapshot includes every write that
// was acknowledged before the call. The caller must close it. If no consistent instant is found within 10 s, the
// error is 40001. If a partition has no leader, it is 57P03.
//
// If tables are given, only those and the copies of reference tables may be read. Transactions and moves on other tables
// then add no partitions to the snapshot.
func (c *Client) Snapshot(ctx context.Context, parts []object.PartitionID, tables ...object.TableID) (*Snapshot, error) {
	return c.snapshot(ctx, parts, tables, true)
}

// LeaderSnapshot is like Snapshot, but never pins a follower. Statements that are delegated to the leader can then read it.
func (c *Client) LeaderSnapshot(ctx context.Context, parts []object.PartitionID) (*Snapshot, error) {
	return c.snapshot(ctx, parts, nil, false)
}

func (c *Client) snapshot(ctx context.Context, parts []object.PartitionID, tables []object.TableID, mayFollow bool) (*Snapshot, error) {
	if len(parts) == 0 {
		return &Snapshot{c: c, sharedSnapshot: &sharedSnapshot{}}, nil
	}
	c.counters.snapshots.Add(1)
	for {
		wanted := slices.Compact(slices.Sorted(slices.Values(parts)))
		s, err := c.snapshotOfRaftGroup(ctx, wanted, mayFollow)
		if s == nil && err == nil {
			s, err = c.snapshotBatcher.share(ctx, c, wanted, func() (*sharedSnapshot, error) { return c.pinWithHolds(ctx, wanted) })
		}
		if err != nil {
			return nil, err
		}
		more := s.missingPartitions(ctx, tables)
		if len(more) == 0 {
			return s, nil
		}
		s.Close()
		c.counters.snapshotsAgain.Add(1)
		parts = append(more, wanted...)
	}
}

// pinWithHolds runs rounds until all partitions are pinned at the same instant.
func (c *Client) pinWithHolds(ctx context.Context, wanted []object.PartitionID) (*sharedSnapshot, error) {
	c.counters.snapshotsHeld.Add(1)
	return c.runPinRounds(ctx, wanted, func(*pinRound, int) {})
}

// runPinRounds runs rounds until one succeeds. adjust may change each round before it runs, and gets the number of earlier ones.
func (c *Client) runPinRounds(ctx context.Context, wanted []object.PartitionID, adjust func(g *pinRound, attempt int)) (*sharedSnapshot, error) {
	since := c.cfg.Clock.Now()
	r := retryState{c: c}
	routes := make(map[object.PartitionID]*leaderRouter)
	for attempt, expired := 0, 0; ; attempt++ {
		round := c.newPinRound(wanted, routes, expired)
		adjust(round, attempt)
		if s, err := round.run(ctx, routes); s != nil || err != nil {
			return s, err
		}
		if len(round.failed) == 0 {
			expired++
		}
		c.counters.snapshotsAgain.Add(1)
		if now := c.cfg.Clock.Now(); now.Sub(since) > max(snapshotTimeout, c.cfg.LeaderTimeout) {
			for _, r := range routes {
				if !r.since.IsZero() && now.Sub(r.since) > snapshotTimeout/2 {
					return nil, r.noResponse(ctx, errLeaderTimeout)
				}
			}
			return nil, pgerror.New(pgerror.SerializationFailure, "could not obtain a consistent snapshot of all partitions").
				WithHint("The statement changed nothing and can be retried.")
		}
		if !r.pause(ctx) {
			return nil, c.notExecuted(ctx, wanted[0])
		}
	}
}

// Layout returns the newest partition to which one of the snapshot's partitions had given hash slots, or 0. A snapshot
// of all partitions is incomplete if the caller did not know that partition.
func (s *Snapshot) Layout() (newest object.PartitionID) {
	for _, part := range s.parts {
		newest = max(newest, part.pinned.Layout)
	}
	return newest
}

// Includes reports whether the snapshot covers partition p.
func (s *Snapshot) Includes(p object.PartitionID) bool {
	return s.parts[p] != nil
}

func (s *Snapshot) view(p object.PartitionID, table object.TableID, v *command.StateView) error {
	if p == 1 && inject.Now(inject.SnapshotLost) { // once per scan, however many partitions it reads
		return errPinLost()
	}
	if s.keepAlive.tooOld() {
		return errSnapshotTooOld()
	}
	if tables := s.unreadable[p]; slices.Contains(tables, table) || len(tables) > 0 && v.Checks != nil {
		return errPinLost()
	}
	part := s.parts[p]
	if part == nil {
		return pgerror.New(pgerror.InternalError, "partition %d is not part of the snapshot", p)
	}
	v.Pin, v.Include, v.Outgoing = part.pinned.Pin, part.include, part.outgoing
	return nil
}

// ViewOf returns the view with which any node can read partition p of the snapshot, until Close. It returns false if there is
// none, for example because the pinned state is private to this node.
func (s *Snapshot) ViewOf(p object.PartitionID) (v command.StateView, ok bool) {
	if part := s.parts[p]; part == nil || part.local != nil || len(s.unreadable[p]) > 0 {
		return v, false
	}
	err := s.view(p, 0, &v)
	return v, err == nil
}

// Read is like Client.Read, but reads from the snapshot. If the pinned state was lost, the error is 40001.
func (s *Snapshot) Read(ctx context.Context, p object.PartitionID, r *command.Read) (*command.ReadChunk, error) {
	q := *r
	q.MaxStaleness = 0
	if err := s.view(p, q.Table, &q.View); err != nil {
		return nil, err
	}
	if here := s.parts[p].local; here != nil {
		return s.c.holdCursor(s.c.service.readState(ctx, p, here, &q))
	}
	return s.c.ReadPinned(ctx, p, &q)
}

// ReadPinned is like Snapshot.Read, for a request that has the view from Snapshot.ViewOf.
func (c *Client) ReadPinned(ctx context.Context, p object.PartitionID, q *command.Read) (*command.ReadChunk, error) {
	if q.View.Pin.Node == c.node && c.service != nil {
		return c.holdCursor(c.service.readPinned(ctx, p, q))
	}
	answer, err := c.call(ctx, q.View.Pin.Node, methodRead, command.AppendRead(ctx, partitionRequest(p), q))
	if err != nil {
		return nil, asPinLost(ctx, err)
	}
	return c.holdCursor(command.DecodeChunk(answer))
}

// Evaluate is like Client.Evaluate, but uses the snapshot.
func (s *Snapshot) Evaluate(ctx context.Context, p object.PartitionID, e *command.EvaluateRequest) (*command.EvaluateResult, error) {
	q := *e
	if !validWrite(q.Write) {
		return nil, errMalformed
	}
	if err := s.view(p, q.Write.Table, &q.View); err != nil {
		return nil, err
	}
	if here := s.parts[p].local; here != nil {
		return s.c.service.evaluateState(ctx, p, here, &q)
	}
	return s.c.EvaluatePinned(ctx, p, &q)
}

// EvaluatePinned is like Snapshot.Evaluate, for a request that has the view from Snapshot.ViewOf.
func (c *Client) EvaluatePinned(ctx context.Context, p object.PartitionID, q *command.EvaluateRequest) (*command.EvaluateResult, error) {
	if q.View.Pin.Node == c.node && c.service != nil {
		return c.service.evaluatePinned(ctx, p, q)
	}
	answer, err := c.call(ctx, q.View.Pin.Node, methodEvaluate, command.AppendEvaluateRequest(ctx, partitionRequest(p), q))
	if err != nil {
		return nil, asPinLost(ctx, err)
	}
	return command.DecodeEvaluateResult(answer)
}

// asPinLost reports a failed RPC to the node that holds a pinned state as the loss of that state. Errors returned
// by the partition itself are left unchanged.
func asPinLost(ctx context.Context, err error) error {
	if ctx.Err() != nil || pgerror.As(err) != nil {
		return err
	}
	if _, ok := errors.AsType[*transport.RemoteError](err); ok {
		return err
	}
	return errors.Join(errPinLost(), err)
}

// Close releases the snapshot without blocking. Open cursors remain valid.
func (s *Snapshot) Close() {
	s.once.Do(func() {
		s.keepAlive.end()
		if s.users.Add(-1) == 0 {
			s.unpin(s.c)
		}
	})
}

// unpin releases the pinned states on all nodes.
func (s *sharedSnapshot) unpin(c *Client) {
	if s.claim != nil {
		s.claim.Stop()
	}
	for _, part := range s.parts {
		if part.local != nil {
			part.local.Close()
		} else {
			c.unpinLater(part.pinned.Pin)
		}
	}
}
