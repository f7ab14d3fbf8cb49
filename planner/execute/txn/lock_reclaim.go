package txn

import (
	"maps"
	"slices"

	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/coordination/rowlocks"
	"github.com/ssmr/ssmr/internal/object"
)

// Reclaim implements rowlocks.Reclaimer. It is the only method that another goroutine calls. A lock must be recorded before its
// grant, so that Reclaim never replaces the grant of a lock that it has not listed.
func (l *RowLocks) Reclaim(c *rowlocks.Checkpoint, grant command.LockGrant) (list []*rowlocks.Request) {
	l.mu.Lock()
	defer l.mu.Unlock()
	admitted := make(map[object.PartitionID]bool)
	for p, old := range l.grants {
		if c.Admits(l.owner, old) {
			admitted[p] = true
			l.grants[p] = grant
		}
	}
	if len(admitted) == 0 {
		return nil
	}
	l.tx.mgr.locksReclaimed.Add(1)

	newRequest := func(lock heldLock) *rowlocks.Request {
		return &rowlocks.Request{Owner: l.owner, Grant: grant, Mode: lock.mode, Partition: lock.in}
	}
	shared := make(map[heldLock]*rowlocks.Request)
	requestFor := func(lock heldLock) *rowlocks.Request {
		if shared[lock] == nil {
			shared[lock] = newRequest(lock)
		}
		return shared[lock]
	}
	for id, held := range l.objects {
		for _, p := range append([]object.PartitionID{held.in}, l.alsoIn[id]...) {
			switch lock := (heldLock{mode: held.mode, in: p}); {
			case !admitted[p]:
			case rowlocks.IsRangeName(id): // only the leader knew the bounds of an escalated range
				r := newRequest(lock)
				r.IDs = []object.ID{id}
				r.Spans = []command.Span{command.TableSpan(rowlocks.TableOf(id))}
				list = append(list, r)
			default:
				r := requestFor(lock)
				r.IDs = append(r.IDs, id)
			}
		}
	}
	for s := range l.spans {
		if admitted[s.in] {
			r := requestFor(heldLock{mode: s.mode, in: s.in})
			r.Spans = append(r.Spans, s.span)
		}
	}
	return slices.AppendSeq(list, maps.Values(shared))
}

// grantIn returns the transaction's lock grant in a partition.
func (l *RowLocks) grantIn(p object.PartitionID) (grant command.LockGrant, ok bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	grant, ok = l.grants[p]
	return grant, ok
}

func (l *RowLocks) hasGrants() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return len(l.grants) > 0
}

// currentGrants returns a copy of l.grants.
func (l *RowLocks) currentGrants() map[object.PartitionID]command.LockGrant {
	l.mu.Lock()
	defer l.mu.Unlock()
	return maps.Clone(l.grants)
}

// swapGrants replaces l.grants and returns true, unless Reclaim has changed them since they were equal to old.
func (l *RowLocks) swapGrants(old, next map[object.PartitionID]command.LockGrant) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	if !maps.Equal(l.grants, old) {
		return false
	}
	l.grants = next
	return true
}
