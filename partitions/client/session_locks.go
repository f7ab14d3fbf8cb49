package client

import (
	"context"
	"errors"
	"maps"

	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/coordination/deadlock"
	"github.com/ssmr/ssmr/internal/coordination/rowlocks"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/internal/transport"
	"github.com/ssmr/ssmr/partitions/rpc"
)

// NewTransaction returns a new ID for a session's transaction, to be used as the owner of row locks. The caller
// must call Unlock to release them.
func (c *Client) NewTransaction() object.TransactionID { return c.newOwner(0) }

// NewRestartableTransaction is like NewTransaction, for a transaction that loses deadlocks against the others. It counts as
// younger than all of them.
func (c *Client) NewRestartableTransaction() object.TransactionID {
	return c.newOwner(deadlock.RestartableBit)
}

// NewSeniorTransaction is like NewTransaction, for a transaction that wins deadlocks against the others.
func (c *Client) NewSeniorTransaction() object.TransactionID { return c.newOwner(deadlock.SeniorBit) }

func (c *Client) newOwner(bits uint64) object.TransactionID {
	id := c.Active.NextID()
	id.Sequence |= bits
	c.Active.mu.Lock()
	defer c.Active.mu.Unlock()
	c.Active.locked[id.Sequence] = nil
	return id
}

// Unlock releases all row locks of a session's transaction. It does not block.
func (c *Client) Unlock(owner object.TransactionID) {
	// Forget the transaction before any release. A new leader could otherwise reclaim a lock that its predecessor had
	// already given to another transaction. A leader that misses the release learns of the end by asking this node.
	locked := c.Active.TakeLocks(owner)
	c.Active.mu.Lock()
	delete(c.Active.locked, owner.Sequence)
	delete(c.Active.reclaimers, owner.Sequence)
	c.Active.mu.Unlock()
	for p := range locked {
		if c.local == nil || c.local.Unlock(c.Tasks.Context(), p, owner, nil) != nil {
			c.queueCleanup(c.Leader(p), CleanupAttemptTimeout, 0, func(context.Context) (retry bool) {
				c.UnlockObjects(p, owner, nil) // if this fails, the leader's recovery releases them
				return false
			})
		}
	}
}

// ReleaseLocks asks the known leaders to release the locks of owner, whose commit has been decided. It does not retry.
func (c *Client) ReleaseLocks(owner object.TransactionID) {
	for p := range c.Active.TakeLocks(owner) {
		if c.local != nil && c.local.Unlock(c.Tasks.Context(), p, owner, nil) == nil {
			continue
		}
		if leader := c.Leader(p); leader != "" && leader != c.node { // otherwise the leader's recovery releases them
			c.queueCleanup(leader, CleanupAttemptTimeout, 0, func(ctx context.Context) (retry bool) {
				_ = c.At(leader).Unlock(ctx, p, owner, nil)
				return false
			})
		}
	}
}

// UnlockObjects releases the locks on the given objects while the transaction continues, or all locks if ids is
// nil. It waits up to CleanupAttemptTimeout for the leader's response.
//
// inFlight means that an attempt got no response, even if a later one did. That attempt may still reach the leader at any time,
// so the transaction cannot rely on these locks if it takes them again.
func (c *Client) UnlockObjects(p object.PartitionID, owner object.TransactionID, ids []object.ID) (inFlight bool) {
	if c.delegations.isBorrowed(owner) {
		_ = c.local.Unlock(c.Tasks.Context(), p, owner, ids) // a new leader keeps the locks until the transaction ends; see checkBorrowedLock
		return false
	}
	ctx, cancel := context.WithTimeout(c.Tasks.Context(), CleanupAttemptTimeout)
	defer cancel()
	_, _ = AskLeader(ctx, c, p, func(s rpc.Service) (struct{}, error) {
		err := s.Unlock(ctx, p, owner, ids)
		inFlight = inFlight || errors.Is(err, transport.ErrInterrupted)
		return struct{}{}, err
	})
	return inFlight
}

// TrackLocks records that owner may hold locks in partition p.
func (c *Client) TrackLocks(owner object.TransactionID, p object.PartitionID) error {
	if c.delegations.isBorrowed(owner) {
		return c.delegations.checkBorrowedLock(p)
	}
	s := &c.Active
	s.mu.Lock()
	defer s.mu.Unlock()
	locked, known := s.locked[owner.Sequence]
	if !known || owner.Node != c.node || owner.Incarnation != c.cfg.Incarnation {
		return pgerror.New(pgerror.InternalError, "lock requested for a transaction that is not open on this node")
	}
	if locked == nil {
		locked = make(map[object.PartitionID]struct{})
		s.locked[owner.Sequence] = locked
	}
	locked[p] = struct{}{}
	return nil
}

// UntrackLocks is called after a transaction has committed in one log entry. The leader has already released its
// locks in that Raft group, so Unlock can skip those partitions. If the catalog lacks a split, Unlock skips too many,
// and the leader's recovery releases those locks.
func (c *Client) UntrackLocks(owner object.TransactionID, participants []object.PartitionID) {
	c.Active.mu.Lock()
	defer c.Active.mu.Unlock()
	locked := c.Active.locked[owner.Sequence]
	for _, p := range participants {
		delete(locked, p)
	}
	if len(locked) == 0 || c.cfg.RaftGroup == nil {
		return
	}
	g, _ := c.cfg.RaftGroup(participants[0])
	maps.DeleteFunc(locked, func(p object.PartitionID, _ struct{}) bool {
		other, known := c.cfg.RaftGroup(p)
		return known && other == g
	})
}

// Lock locks objects or key ranges for a session's transaction. The locks live in the memory of the partition's
// leader. If the request allows waiting, Lock waits until ctx ends. A deadlock is reported in the result as 40P01.
// Whatever the result, the transaction may hold locks until Unlock is called.
//
// A request whose first ID is a rowlocks.RangeName is for rowlocks.Table.Escalate, whose result becomes LockResponse.Skipped.
func (c *Client) Lock(ctx context.Context, p object.PartitionID, l *command.LockRequest) (*command.LockResponse, error) {
	return c.LockOrYield(ctx, p, l, false)
}

// LockOrYield is like Lock. If yields is set, the transaction makes itself the victim of any deadlock that it finds.
func (c *Client) LockOrYield(ctx context.Context, p object.PartitionID, l *command.LockRequest, yields bool) (*command.LockResponse, error) {
	// Record the partition before the request. The lock may be granted although the reply is lost, and Unlock must
	// then release it.
	if err := c.TrackLocks(l.Owner, p); err != nil {
		return nil, err
	}
	ctx, watch := c.watchDeadlock(ctx, l.Owner, yields)
	a, err := askReplica(ctx, c, p, true, func(s rpc.Service, _ bool) (*command.LockResponse, error) { return s.Lock(ctx, p, l) })
	if e := watch.Stop(); e != nil && err != nil {
		return &command.LockResponse{Err: e}, nil
	}
	return a, err
}

// SetReclaimer lets an open transaction keep its locks if a leader fails. r is not called after Unlock has returned.
func (c *Client) SetReclaimer(owner object.TransactionID, r rowlocks.Reclaimer) {
	c.Active.mu.Lock()
	defer c.Active.mu.Unlock()
	c.Active.reclaimers[owner.Sequence] = r
}
