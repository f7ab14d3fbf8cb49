package client

import (
	"context"
	"maps"
	"slices"
	"time"

	"github.com/ssmr/ssmr/internal/coordination/rowlocks"
	"github.com/ssmr/ssmr/internal/lib/backoff"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/partitions/rpc"
)

// distributedDeadlockDelay is how long a lock request waits before its node checks for a deadlock across Raft
// groups. The leader checks for a deadlock within its own Raft group earlier.
const distributedDeadlockDelay = 100 * time.Millisecond

// yieldingDeadlockDelay replaces distributedDeadlockDelay for a yielding transaction. A transaction yields if it
// loses no work by restarting, and it then makes itself the victim of any deadlock that it finds.
const yieldingDeadlockDelay = 5 * time.Millisecond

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
		c.Tasks.Go(func() {
			var delay backoff.Exponential
			for watched.Err() == nil {
				if c.multipleRaftGroups() { // may become true during the wait, if the catalog lacked a split
					if e := c.checkDeadlock(watched, owner, yields); e != nil {
						cancel(e)
						return
					}
				}
				select {
				case <-time.After(delay.Next(after, rpc.MaxDeadlockCheckDelay)):
				case <-watched.Done():
				case <-c.Tasks.Context().Done():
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
	return len(list) > 1 && (c.cfg.RaftGroup == nil || !c.SameRaftGroup(list))
}

// checkDeadlock returns an error if the transaction owner is in a wait cycle and is the victim. The victim is
// normally the youngest transaction in the cycle. If the parameter yields is true, owner is the victim regardless of
// its age.
func (c *Client) checkDeadlock(ctx context.Context, owner object.TransactionID, yields bool) *pgerror.Error {
	cycle := findWaitCycle(c.waitsForGraph(ctx), owner)
	if len(cycle) == 0 || !yields && slices.ContainsFunc(cycle, func(w rowlocks.Wait) bool { return isYounger(w.Waiter, owner) }) {
		return nil // no deadlock, or another transaction is the victim
	}
	return rpc.DeadlockError(cycle)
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
	return rpc.DeadlockError(cycle)
}

// waitsForGraph collects the waits-for graph from the leaders of all partitions.
func (c *Client) waitsForGraph(ctx context.Context) map[object.TransactionID][]object.TransactionID {
	ctx, cancel := context.WithTimeout(ctx, rpc.MaxDeadlockCheckDelay)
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

// allPartitions lists all partitions. Without Config.Partitions, it lists those that this node has contacted.
func (c *Client) allPartitions() []object.PartitionID {
	if c.cfg.Partitions != nil {
		return c.cfg.Partitions()
	}
	c.mu.RLock()
	defer c.mu.RUnlock()
	return slices.Collect(maps.Keys(c.clientSessions))
}
