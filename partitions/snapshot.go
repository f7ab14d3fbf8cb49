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
)

// snapshotTimeout is how long taking a snapshot is retried.
const snapshotTimeout = 10 * time.Second

// Snapshot is a consistent view of several partitions at one instant. It is safe for concurrent use.
type Snapshot struct {
	c               *Client
	*sharedSnapshot // has no parts if local is set
	local           *localSnapshot
	once            sync.Once
	keepAlive       snapshotKeepAlive
}

// snapshotPartition is one partition of a snapshot. It holds the pinned state, plus the prepared transactions and
// outgoing moves whose objects are visible there.
type snapshotPartition struct {
	pinned   *command.PinnedSnapshot
	include  []object.TransactionID
	outgoing []object.LocationVersion
	states   map[object.TransactionID]command.TransactionState // state of each transaction in pinned
}

// Snapshot pins the state of the partitions at one instant during the call. The snapshot includes every write that
// was acknowledged before the call. The caller must close it. If no consistent instant is found within 10 s, the
// error is 40001. If a partition has no leader, it is 57P03. Calls for the same partitions that arrive while a
// snapshot is being taken share the next one.
func (c *Client) Snapshot(ctx context.Context, parts []object.PartitionID) (*Snapshot, error) {
	if len(parts) == 0 {
		return &Snapshot{c: c, sharedSnapshot: &sharedSnapshot{}}, nil
	}
	c.counters.snapshots.Add(1)
	wanted := slices.Compact(slices.Sorted(slices.Values(parts)))
	if here := c.tryLocalSnapshot(ctx, wanted); here != nil {
		return &Snapshot{c: c, sharedSnapshot: &sharedSnapshot{}, local: here}, nil
	}
	return c.snapshotBatcher.share(ctx, c, wanted, func() (*sharedSnapshot, error) { return c.pinWithRetry(ctx, wanted) })
}

// pinWithRetry retries until all partitions are pinned at the same instant.
func (c *Client) pinWithRetry(ctx context.Context, wanted []object.PartitionID) (*sharedSnapshot, error) {
	since := c.cfg.Clock.Now()
	r := retryState{c: c}
	routes := make(map[object.PartitionID]*leaderRouter)
	for {
		s, more, err := c.pinAll(ctx, wanted, routes)
		if err != nil {
			return nil, err
		}
		if s != nil {
			return s, nil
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
		if len(more) > 0 {
			wanted = slices.Compact(slices.Sorted(slices.Values(append(wanted, more...))))
			continue
		}
		if !r.pause(ctx) {
			return nil, c.notExecuted(ctx, wanted[0])
		}
	}
}

// pinAll makes one attempt to pin the partitions. If it returns neither a snapshot nor an error, the caller must
// retry. The result more then lists any further partitions that the next attempt must pin as well.
func (c *Client) pinAll(ctx context.Context, wanted []object.PartitionID, routes map[object.PartitionID]*leaderRouter) (s *sharedSnapshot, more []object.PartitionID, err error) {
	round := c.newPinRound(wanted, routes)
	failed := round.pin(ctx)
	pinned, valid := round.release(ctx, len(failed) == 0)
	s = &sharedSnapshot{parts: make(map[object.PartitionID]*snapshotPartition, len(wanted))}
	for _, p := range pinned {
		if p != nil {
			s.parts[p.partition] = newSnapshotPartition(p.PinnedSnapshot)
		}
	}
	keep := false
	defer func() {
		if !keep {
			s.unpin(c)
			s = nil
		}
	}()
	for p, cause := range failed {
		if err := routes[p].handleError(ctx, round.node[p], cause); err != nil {
			return s, nil, err
		}
	}
	for _, p := range wanted {
		if failed[p] == nil {
			routes[p].since = time.Time{}
		}
	}
	if len(failed) > 0 || !valid || inject.Now(inject.SnapshotInconsistent) {
		return s, nil, nil
	}
	if more = s.resolvePrepared(); len(more) > 0 {
		return s, more, nil
	}
	if more, err = s.resolveMoves(ctx, c); err != nil || len(more) > 0 {
		if err != nil && ctx.Err() == nil {
			err = nil // the pin was lost, so retry
		}
		return s, more, err
	}
	keep = true
	return s, nil, nil
}

func newSnapshotPartition(p *command.PinnedSnapshot) *snapshotPartition {
	part := &snapshotPartition{pinned: p, states: make(map[object.TransactionID]command.TransactionState, len(p.Transactions))}
	for i := range p.Transactions {
		part.states[p.Transactions[i].ID] = p.Transactions[i].State
	}
	return part
}

// resolvePrepared decides which prepared transactions are visible in the snapshot. A transaction is visible if all
// its participants have prepared or committed it in their pinned states. If some participants are not pinned,
// resolvePrepared cannot decide and returns them, so that the next attempt pins them too.
func (s *sharedSnapshot) resolvePrepared() (more []object.PartitionID) {
	for _, part := range s.parts {
		for i := range part.pinned.Transactions {
			t := &part.pinned.Transactions[i]
			if t.State != command.TransactionPrepared {
				continue
			}
			committed := true
			for _, p := range t.Participants {
				other := s.parts[p]
				if other == nil {
					more = append(more, p)
					continue
				}
				if state := other.states[t.ID]; state != command.TransactionPrepared && state != command.TransactionCommitted {
					committed = false
				}
			}
			if committed {
				part.include = append(part.include, t.ID)
			}
		}
	}
	return more
}

// resolveMoves decides in which partition the objects of each unfinished move are visible. They are visible in the
// destination if its pinned state has them, and otherwise in the source. If some destinations are not pinned,
// resolveMoves cannot decide and returns them, so that the next attempt pins them too.
func (s *sharedSnapshot) resolveMoves(ctx context.Context, c *Client) (more []object.PartitionID, err error) {
	type question struct{ from, to object.PartitionID }
	moves := make(map[question][]object.LocationVersion)
	for p, part := range s.parts {
		for _, m := range part.pinned.Outgoing {
			if s.parts[m.To] == nil {
				more = append(more, m.To)
				continue
			}
			moves[question{p, m.To}] = append(moves[question{p, m.To}], m.Move)
		}
	}
	if len(more) > 0 {
		return more, nil
	}
	for q, list := range moves {
		arrived, err := c.movesArrived(ctx, q.to, s.parts[q.to].pinned.Pin, list)
		if err != nil {
			return nil, err
		}
		from := s.parts[q.from]
		for i, move := range list {
			if !arrived[i] {
				from.outgoing = append(from.outgoing, move)
			}
		}
	}
	for _, part := range s.parts {
		slices.Sort(part.outgoing)
	}
	return nil, nil
}

// Layout returns the newest partition to which one of the snapshot's partitions had given hash slots, or 0. A snapshot
// of all partitions is incomplete if the caller did not know that partition.
func (s *Snapshot) Layout() (newest object.PartitionID) {
	for _, part := range s.parts {
		newest = max(newest, part.pinned.Layout)
	}
	if s.local != nil {
		for _, state := range s.local.states {
			newest = max(newest, state.Layout())
		}
	}
	return newest
}

// Includes reports whether the snapshot covers partition p.
func (s *Snapshot) Includes(p object.PartitionID) bool {
	return s.parts[p] != nil || s.local.stateOf(p) != nil
}

func (s *Snapshot) view(p object.PartitionID, v *command.StateView) error {
	if p == 1 && inject.Now(inject.SnapshotLost) { // once per scan, however many partitions it reads
		return errPinLost()
	}
	if s.keepAlive.tooOld() {
		return errSnapshotTooOld()
	}
	if s.local.stateOf(p) != nil {
		return nil
	}
	part := s.parts[p]
	if part == nil {
		return pgerror.New(pgerror.InternalError, "partition %d is not part of the snapshot", p)
	}
	v.Pin, v.Include, v.Outgoing = part.pinned.Pin, part.include, part.outgoing
	return nil
}

// Read is like Client.Read, but reads from the snapshot. If the pinned state was lost, the error is 40001.
func (s *Snapshot) Read(ctx context.Context, p object.PartitionID, r *command.Read) (*command.ReadChunk, error) {
	q := *r
	q.MaxStaleness = 0
	if err := s.view(p, &q.View); err != nil {
		return nil, err
	}
	if here := s.local.stateOf(p); here != nil {
		return s.c.holdCursor(s.c.service.readState(ctx, p, here, &q))
	}
	if q.View.Pin.Node == s.c.node && s.c.service != nil {
		return s.c.holdCursor(s.c.service.readPinned(ctx, p, &q))
	}
	answer, err := s.c.call(ctx, q.View.Pin.Node, methodRead, command.AppendRead(ctx, partitionRequest(p), &q))
	if err != nil {
		return nil, asPinLost(ctx, err)
	}
	return s.c.holdCursor(command.DecodeChunk(answer))
}

// Evaluate is like Client.Evaluate, but uses the snapshot.
func (s *Snapshot) Evaluate(ctx context.Context, p object.PartitionID, e *command.EvaluateRequest) (*command.EvaluateResult, error) {
	q := *e
	if !validWrite(q.Write) {
		return nil, errMalformed
	}
	if err := s.view(p, &q.View); err != nil {
		return nil, err
	}
	if here := s.local.stateOf(p); here != nil {
		return s.c.service.evaluateState(ctx, p, here, &q)
	}
	if q.View.Pin.Node == s.c.node && s.c.service != nil {
		return s.c.service.evaluatePinned(ctx, p, &q)
	}
	answer, err := s.c.call(ctx, q.View.Pin.Node, methodEvaluate, command.AppendEvaluateRequest(ctx, partitionRequest(p), &q))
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
		if s.local != nil {
			s.local.close()
		} else if s.users.Add(-1) == 0 {
			s.unpin(s.c)
		}
	})
}

// unpin releases the pinned states on all nodes.
func (s *sharedSnapshot) unpin(c *Client) {
	nodes := make(map[object.NodeID][]command.SnapshotPin)
	for _, part := range s.parts {
		pin := part.pinned.Pin
		nodes[pin.Node] = append(nodes[pin.Node], pin)
	}
	for node, list := range nodes {
		c.unpin(node, list)
	}
}
