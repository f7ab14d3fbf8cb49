package partitions

import (
	"context"
	"errors"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/coordination/rowlocks"
	"github.com/ssmr/ssmr/internal/lib/backoff"
	"github.com/ssmr/ssmr/internal/lib/wire"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
)

// distributedDeadlockDelay is how long a lock request waits before its node checks for a deadlock across Raft
// groups. The leader checks for a deadlock within its own Raft group earlier.
const distributedDeadlockDelay = 100 * time.Millisecond

// yieldingDeadlockDelay replaces distributedDeadlockDelay for a yielding transaction. A transaction yields if it
// loses no work by restarting, and it then makes itself the victim of any deadlock that it finds.
const yieldingDeadlockDelay = 5 * time.Millisecond

// lockOwnerRegistry tracks the open transactions of this node's sessions, and the partitions in which each may hold
// row locks.
type lockOwnerRegistry struct {
	mu         sync.Mutex // guards the fields below
	locked     map[uint64]map[object.PartitionID]struct{}
	reclaimers map[uint64]rowlocks.Reclaimer
}

func (c *Client) nextTransaction() object.TransactionID {
	return object.TransactionID{Node: c.node, Incarnation: c.cfg.Incarnation, Sequence: c.sequence.Add(1)}
}

// NewTransaction returns a new ID for a session's transaction, to be used as the owner of row locks. The caller
// must call Unlock to release them.
func (c *Client) NewTransaction() object.TransactionID { return c.newOwner(0) }

// NewRestartableTransaction is like NewTransaction, for a transaction that loses deadlocks against the others. It counts as
// younger than all of them.
func (c *Client) NewRestartableTransaction() object.TransactionID {
	return c.newOwner(rowlocks.RestartableBit)
}

// seniorBit, if set in a transaction's sequence number, makes it count as older than all transactions without the
// bit. It therefore wins deadlocks against them.
const seniorBit = 1 << 63

func (c *Client) newOwner(bits uint64) object.TransactionID {
	id := c.nextTransaction()
	id.Sequence |= bits
	c.lockOwners.mu.Lock()
	defer c.lockOwners.mu.Unlock()
	c.lockOwners.locked[id.Sequence] = nil
	return id
}

// Unlock releases all row locks of a session's transaction. It does not block.
func (c *Client) Unlock(owner object.TransactionID) {
	locked := c.lockOwners.take(owner)
	c.lockOwners.mu.Lock()
	delete(c.lockOwners.locked, owner.Sequence)
	delete(c.lockOwners.reclaimers, owner.Sequence)
	c.lockOwners.mu.Unlock()
	for p := range locked {
		if c.service == nil || c.service.unlock(p, owner, nil) != nil {
			c.queueCleanup(c.Leader(p), closeTimeout, 0, func(context.Context) (retry bool) {
				c.UnlockObjects(p, owner, nil) // if this fails, the leader's recovery releases them
				return false
			})
		}
	}
}

// take returns the partitions in which owner may hold locks, and clears that set.
func (s *lockOwnerRegistry) take(owner object.TransactionID) map[object.PartitionID]struct{} {
	s.mu.Lock()
	defer s.mu.Unlock()
	locked, known := s.locked[owner.Sequence]
	if known {
		s.locked[owner.Sequence] = nil
	}
	return locked
}

// unlock asks the known leaders of the given partitions to release the locks of owner. It does not retry, because
// owner may be about to lock the same objects again.
func (c *Client) unlock(owner object.TransactionID, in map[object.PartitionID]struct{}) {
	for p := range in {
		if c.service != nil && c.service.unlock(p, owner, nil) == nil {
			continue
		}
		if leader := c.Leader(p); leader != "" && leader != c.node { // otherwise the leader's recovery releases them
			c.queueCleanup(leader, closeTimeout, 0, func(ctx context.Context) (retry bool) {
				_, _ = c.call(ctx, leader, methodUnlock, appendTransaction(partitionRequest(p), owner))
				return false
			})
		}
	}
}

// UnlockObjects releases the locks on the given objects while the transaction continues, or all locks if ids is
// nil. It waits up to closeTimeout for the leader's response.
func (c *Client) UnlockObjects(p object.PartitionID, owner object.TransactionID, ids []object.ID) {
	if c.delegations.isBorrowed(owner) {
		_ = c.service.unlock(p, owner, ids) // a new leader keeps the locks until the transaction ends; see checkBorrowedLock
		return
	}
	ctx, cancel := context.WithTimeout(c.closingContext, closeTimeout)
	defer cancel()
	request := appendTransaction(partitionRequest(p), owner)
	for _, id := range ids {
		request = wire.AppendBytes(request, id)
	}
	r := leaderRouter{c: c, p: p, l: c.session(p), noSideEffects: true}
	_, _ = callLeader(ctx, &r, func(node object.NodeID) (struct{}, error) {
		if r.isLocal(node) {
			return struct{}{}, c.service.unlock(p, owner, ids)
		}
		_, err := c.call(ctx, node, methodUnlock, request)
		return struct{}{}, err
	})
}

// trackLocks records that owner may hold locks in partition p.
func (c *Client) trackLocks(owner object.TransactionID, p object.PartitionID) error {
	if c.delegations.isBorrowed(owner) {
		return c.delegations.checkBorrowedLock(p)
	}
	s := &c.lockOwners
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

// untrackLocks is called after a transaction has committed in one log entry. The leader has already released its
// locks in that Raft group, so Unlock can skip those partitions. If the catalog lacks a split, Unlock skips too many,
// and the leader's recovery releases those locks.
func (c *Client) untrackLocks(owner object.TransactionID, participants []object.PartitionID) {
	c.lockOwners.mu.Lock()
	defer c.lockOwners.mu.Unlock()
	locked := c.lockOwners.locked[owner.Sequence]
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
	return c.lock(ctx, p, l, false)
}

func (c *Client) lock(ctx context.Context, p object.PartitionID, l *command.LockRequest, yields bool) (*command.LockResponse, error) {
	if err := c.trackLocks(l.Owner, p); err != nil {
		return nil, err
	}
	ctx, stop := c.watchDeadlock(ctx, l.Owner, yields)
	defer stop()
	a, err := sendReadOnly(ctx, c, p, readOnlyRequest[command.LockResponse]{
		method: methodLock,
		local: func(bool) (*command.LockResponse, error) {
			return c.service.lock(ctx, p, l)
		},
		encode:     func(dst []byte) []byte { return command.AppendLockRequest(dst, l) },
		decode:     command.DecodeLockResponse,
		leaderOnly: true,
	})
	if e := deadlockOf(ctx, err); e != nil {
		return &command.LockResponse{Err: e}, nil
	}
	return a, err
}

// watchDeadlock checks periodically for a deadlock across Raft groups, until stop is called. If the transaction
// owner is chosen as the victim, the returned context is canceled, and deadlockOf returns the error. See
// checkDeadlock for the parameter yields.
func (c *Client) watchDeadlock(ctx context.Context, owner object.TransactionID, yields bool) (watched context.Context, stop func()) {
	watched, cancel := context.WithCancelCause(ctx)
	after := distributedDeadlockDelay
	if yields {
		after = yieldingDeadlockDelay
	}
	timer := time.AfterFunc(after, func() {
		c.startBackground(func() {
			var delay backoff.Exponential
			for watched.Err() == nil {
				if c.multipleRaftGroups() { // may become true during the wait, if the catalog lacked a split
					if e := c.checkDeadlock(watched, owner, yields); e != nil {
						cancel(e)
						return
					}
				}
				select {
				case <-time.After(delay.Next(after, maxDeadlockCheckDelay)):
				case <-watched.Done():
				case <-c.closing:
					return
				}
			}
		})
	})
	return watched, func() {
		timer.Stop()
		cancel(nil)
	}
}

// deadlockOf returns the deadlock error that canceled a failed call, or nil if there was no deadlock.
func deadlockOf(ctx context.Context, err error) *pgerror.Error {
	if err == nil {
		return nil
	}
	if e := pgerror.As(context.Cause(ctx)); e != nil && e.Code == pgerror.DeadlockDetected {
		return e
	}
	return nil
}

// multipleRaftGroups reports whether the partitions are spread over several Raft groups.
func (c *Client) multipleRaftGroups() bool {
	list := c.allPartitions()
	return len(list) > 1 && (c.cfg.RaftGroup == nil || !c.sameRaftGroup(list))
}

// checkDeadlock returns an error if the transaction owner is in a wait cycle and is the victim. The victim is
// normally the youngest transaction in the cycle. If the parameter yields is true, owner is the victim regardless of
// its age.
func (c *Client) checkDeadlock(ctx context.Context, owner object.TransactionID, yields bool) *pgerror.Error {
	cycle := findWaitCycle(c.waitsForGraph(ctx), owner)
	if len(cycle) == 0 || !yields && slices.ContainsFunc(cycle, func(w rowlocks.Wait) bool { return isYounger(w.Waiter, owner) }) {
		return nil // no deadlock, or another transaction is the victim
	}
	return errDeadlock(cycle)
}

// CheckDeadlockWith checks for a deadlock on behalf of owner, a transaction that is waiting for something other than
// a partition's locks. The partitions do not know about such waits, so the caller lists all of them in the map
// others, from each waiter to the transactions that it waits for.
//
// The result is a 40P01 error if owner is in a wait cycle and is the victim. Only the waits in that map are
// considered when choosing the victim: it is the youngest transaction that has one of them in the cycle.
func (c *Client) CheckDeadlockWith(ctx context.Context, owner object.TransactionID, others map[object.TransactionID][]object.TransactionID) *pgerror.Error {
	waits := c.waitsForGraph(ctx)
	for waiter, holders := range others {
		waits[waiter] = append(waits[waiter], holders...)
	}
	cycle := findWaitCycle(waits, owner)
	if len(cycle) == 0 || slices.ContainsFunc(cycle, func(w rowlocks.Wait) bool {
		return slices.Contains(others[w.Waiter], w.Holder) && isYounger(w.Waiter, owner)
	}) {
		return nil
	}
	return errDeadlock(cycle)
}

// waitsForGraph collects the waits-for graph from the leaders of all partitions.
func (c *Client) waitsForGraph(ctx context.Context) map[object.TransactionID][]object.TransactionID {
	ctx, cancel := context.WithTimeout(ctx, maxDeadlockCheckDelay)
	defer cancel()
	waits := make(map[object.TransactionID][]object.TransactionID)
	for _, t := range c.Transactions(ctx, c.allPartitions()) {
		if !t.Waiting {
			continue
		}
		owner := t.ID
		if !t.Owner.IsZero() {
			owner = t.Owner
		}
		waits[owner] = append(waits[owner], t.WaitsFor...)
	}
	return waits
}

// findWaitCycle returns a path in the waits-for graph from owner back to itself, or nil if there is none.
func findWaitCycle(waits map[object.TransactionID][]object.TransactionID, owner object.TransactionID) []rowlocks.Wait {
	seen := make(map[object.TransactionID]bool)
	var search func(at object.TransactionID) []rowlocks.Wait
	search = func(at object.TransactionID) []rowlocks.Wait {
		for _, next := range waits[at] {
			step := rowlocks.Wait{Waiter: at, Holder: next}
			if next == owner {
				return []rowlocks.Wait{step}
			}
			if seen[next] {
				continue
			}
			seen[next] = true
			if cycle := search(next); cycle != nil {
				return append([]rowlocks.Wait{step}, cycle...)
			}
		}
		return nil
	}
	return search(owner)
}

func (s *Service) lock(ctx context.Context, p object.PartitionID, l *command.LockRequest) (*command.LockResponse, error) {
	r, err := s.replica(p)
	if err != nil {
		return nil, err
	}
	return r.lock(ctx, l)
}

func (s *Service) handleLock(ctx context.Context, _ object.NodeID, req []byte) ([]byte, error) {
	p, encoded, err := decodePartition(req)
	if err != nil {
		return nil, err
	}
	l, err := command.DecodeLockRequest(encoded)
	if err != nil {
		return nil, err
	}
	out, err := s.lock(ctx, p, l)
	if err != nil {
		return nil, err
	}
	return command.AppendLockResponse(nil, out), nil
}

// unlock releases the locks of owner on ids. If ids is nil, it releases all locks of owner in the partition's Raft
// group. It fails if this node is not the leader.
func (s *Service) unlock(p object.PartitionID, owner object.TransactionID, ids []object.ID) error {
	r, err := s.replica(p)
	if err != nil {
		return err
	}
	table, err := r.rowLocks()
	if err != nil {
		return err
	}
	if ids == nil {
		table.Release(owner)
	} else {
		table.ReleaseObjects(owner, ids)
	}
	return r.group.CheckOwned() // otherwise a child may have copied the locks
}

func (s *Service) handleUnlock(_ context.Context, _ object.NodeID, req []byte) ([]byte, error) {
	in := newWireDecoder(req)
	p, owner := in.partition(), in.transaction()
	var ids []object.ID
	for in.Len() > 0 {
		ids = append(ids, object.ID(in.Bytes()))
	}
	if err := in.Done(); err != nil {
		return nil, err
	}
	return nil, s.unlock(p, owner, ids)
}

// isYounger reports whether transaction a started after b. It compares sequence numbers, which approximate age, and
// breaks ties in the same way on every node.
func isYounger(a, b object.TransactionID) bool {
	if a.Sequence != b.Sequence {
		return a.Sequence^seniorBit > b.Sequence^seniorBit
	}
	if a.Node != b.Node {
		return a.Node > b.Node
	}
	return a.Incarnation > b.Incarnation
}

// allPartitions lists all partitions. Without ClientConfig.Partitions, it lists those that this node has contacted.
func (c *Client) allPartitions() []object.PartitionID {
	if c.cfg.Partitions != nil {
		return c.cfg.Partitions()
	}
	c.mu.RLock()
	defer c.mu.RUnlock()
	return slices.Collect(maps.Keys(c.clientSessions))
}

// Responses to methodCoordinatorStatus, which asks a node whether one of its transactions is still active.
const (
	coordinatorUnaware byte = iota
	coordinatorDeciding
	coordinatorSessionOpen
)

// coordinatorStatus returns whether this node is still deciding the transaction, still has its session open, or
// does not know it.
func (c *Client) coordinatorStatus(id object.TransactionID) byte {
	if id.Node != c.node || id.Incarnation != c.cfg.Incarnation {
		return coordinatorUnaware
	}
	if _, found := c.undecided.Load(id.Sequence); found {
		return coordinatorDeciding
	}
	c.lockOwners.mu.Lock()
	defer c.lockOwners.mu.Unlock()
	if _, found := c.lockOwners.locked[id.Sequence]; found {
		return coordinatorSessionOpen
	}
	return coordinatorUnaware
}

func (c *Client) handleCoordinatorStatus(_ context.Context, _ object.NodeID, req []byte) ([]byte, error) {
	in := newWireDecoder(req)
	answers := make([]byte, 0, 64)
	for range in.Count(1) {
		answers = append(answers, c.coordinatorStatus(in.transaction()))
	}
	return answers, in.Done()
}

var errShortResponse = errors.New("response is too short")
