package rowlocks

import (
	"slices"

	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/coordination/deadlock"
	"github.com/ssmr/ssmr/internal/object"
)

// waitEdge is an edge e in the wait-for graph, between the waiting requests e.from and e.to. If e.by is set, e.from
// waits for a lock that the transaction e.by holds, and e.to is a request of that transaction. Otherwise e.from is
// queued behind e.to.
type waitEdge struct {
	from *Request
	by   *lockOwner // nil if the edge is only due to queue order
	to   *Request
}

// Deadlock returns the wait cycle for which r was canceled, or nil. Call it after r.Ready is closed.
func (r *Request) Deadlock() []deadlock.Wait { return r.deadlock }

// DetectDeadlock checks whether the waiting request r is part of a wait cycle. It first tries to break the cycle by
// letting a request skip ahead of earlier waiters. If that is impossible, it cancels a request with deadlock.RestartableBit,
// or else r. It returns the cycle if r was canceled, and otherwise nil.
func (t *Table) DetectDeadlock(r *Request) []deadlock.Wait {
	t.mu.Lock()
	defer t.mu.Unlock()
	for r.state == isWaiting && t.mayHaveCycle(r) {
		cycle := t.findCycle(r)
		if cycle == nil {
			return nil
		}
		if t.breakCycleByReordering(cycle) {
			continue
		}
		out := make([]deadlock.Wait, len(cycle))
		for i, e := range cycle {
			out[i] = deadlock.Wait{Waiter: e.from.Owner, Holder: e.by.id}
		}
		victim := cycle[max(0, slices.IndexFunc(out, func(w deadlock.Wait) bool { return w.Waiter.Sequence&deadlock.RestartableBit != 0 }))].from
		victim.deadlock = out
		t.cancel(victim)
	}
	return r.deadlock
}

// breakCycleByReordering finds the first request in the cycle that only waits behind another waiter, and lets it
// skip the queue. It returns false if there is no such request.
func (t *Table) breakCycleByReordering(cycle []waitEdge) bool {
	for _, e := range cycle {
		if e.by != nil {
			continue
		}
		e.from.skipsQueue = true
		if !t.blocked(e.from) {
			t.dequeue(e.from)
			t.grant(e.from)
			e.from.end(isGranted)
		}
		return true
	}
	return false
}

// findCycle returns a path in the wait-for graph from r back to r, or nil if there is none.
func (t *Table) findCycle(r *Request) []waitEdge {
	seen := make(map[*Request]bool)
	var way []waitEdge
	var search func(from *Request) bool
	search = func(from *Request) (found bool) {
		if seen[from] {
			return false
		}
		seen[from] = true
		follow := func(e waitEdge) bool {
			way = append(way, e)
			if e.to == r || search(e.to) {
				return true
			}
			way = way[:len(way)-1]
			return false
		}
		t.blockers(from, func(b blocker) bool {
			switch {
			case b.waiting != nil:
				found = follow(waitEdge{from: from, to: b.waiting})
			case b.by != nil:
				for _, next := range b.by.waiting {
					if found = follow(waitEdge{from: from, by: b.by, to: next}); found {
						break
					}
				}
			}
			return !found
		})
		return found
	}
	if !search(r) {
		return nil
	}
	return way
}

// Waits returns the edges of the wait-for graph between transactions. It includes waits behind transactions that
// are themselves only queued.
func (t *Table) Waits() []deadlock.Wait {
	t.mu.Lock()
	defer t.mu.Unlock()
	var out []deadlock.Wait
	for _, r := range t.waiting {
		if r.by == nil {
			continue
		}
		for _, id := range t.waitsOf(r) {
			out = append(out, deadlock.Wait{Waiter: r.Owner, Holder: id})
		}
	}
	return out
}

// maxWaitsFor limits the number of blocking transactions that are listed for one request. Holders are listed first.
// Omitting queued waiters loses little, because waiters for the same object wait for the same holders.
const maxWaitsFor = 64

// waitsOf lists the transactions that a request waits for.
func (t *Table) waitsOf(r *Request) (out []object.TransactionID) {
	seen := map[*Request]bool{r: true}
	listed := make(map[*lockOwner]bool)
	var visit func(*Request)
	visit = func(r *Request) {
		t.blockers(r, func(b blocker) bool {
			by := b.by
			if b.waiting != nil {
				by = b.waiting.by
				if by == nil && !b.waiting.TimesOut && !seen[b.waiting] {
					seen[b.waiting] = true
					visit(b.waiting)
				}
			}
			if by != nil && !listed[by] {
				listed[by] = true
				out = append(out, by.id)
			}
			return len(out) < maxWaitsFor
		})
	}
	visit(r)
	return out
}

// LockInfo describes a lock that is held or waited for.
type LockInfo struct {
	Owner     object.TransactionID // zero for a waiting command
	Partition object.PartitionID
	ID        object.ID    // empty for a range lock
	Span      command.Span // only set if ID is empty
	Mode      command.RowLockMode
	Waiting   bool
	// Session and WaitsFor are set if the request waits and has named its session.
	Session  uint32
	WaitsFor []object.TransactionID
}

// List returns the waiting requests and the locks that transactions hold, up to limit elements in total.
func (t *Table) List(limit int) []LockInfo {
	t.mu.Lock()
	defer t.mu.Unlock()
	var out []LockInfo
	add := func(h LockInfo) {
		if len(out) < limit {
			out = append(out, h)
		}
	}
	request := func(r *Request, waiting bool) {
		l := LockInfo{Owner: r.Owner, Partition: r.Partition, Mode: r.Mode, Waiting: waiting}
		if waiting && r.Session != 0 {
			l.Session, l.WaitsFor = r.Session, t.waitsOf(r)
		}
		if waiting {
			for _, l.ID = range r.IDs {
				add(l)
			}
		}
		l.ID = ""
		for _, l.Span = range r.Spans {
			add(l)
		}
	}
	for _, r := range t.waiting {
		request(r, true)
	}
	for _, o := range t.owners {
		for _, r := range o.ranges {
			request(r, false)
		}
		for _, id := range o.objects {
			if len(out) == limit {
				return out
			}
			for _, h := range t.object(id).holds {
				if h.by == o {
					add(LockInfo{Owner: o.id, Partition: h.in, ID: id, Mode: h.mode})
				}
			}
		}
	}
	return out
}

// OwnerInfo describes a transaction that holds or waits for locks.
type OwnerInfo struct {
	ID      object.TransactionID
	Waiting bool // it waits for a lock in the partition passed to Owners
}

// Owners returns the transactions that currently hold or wait for locks and that have requested a lock in the given
// partition. Unlike List, it has no limit, so a transaction with many locks cannot crowd out the others.
func (t *Table) Owners(in object.PartitionID) []OwnerInfo {
	t.mu.Lock()
	defer t.mu.Unlock()
	var out []OwnerInfo
	for _, o := range t.owners {
		if slices.Contains(o.asked, in) {
			waits := slices.ContainsFunc(o.waiting, func(r *Request) bool { return r.Partition == in })
			out = append(out, OwnerInfo{o.id, waits})
		}
	}
	return out
}

// OwnersOutside returns the transactions that have requested locks in none of the given partitions. A split leaves them
// in the tables of both Raft groups.
func (t *Table) OwnersOutside(partitions []object.PartitionID) (out []OwnerInfo) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, o := range t.owners {
		if !slices.ContainsFunc(o.asked, func(p object.PartitionID) bool { return slices.Contains(partitions, p) }) {
			out = append(out, OwnerInfo{ID: o.id})
		}
	}
	return out
}
