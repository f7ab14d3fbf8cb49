package locking

import "context"

// SessionLease is the lease of a session's advisory locks. See advisory.Holder.
type SessionLease interface {
	HasLease() bool
}

// leases records the leases under which a transaction holds locks outside the partitions. The lock grants of its commit stand for
// these locks too. See "Leased locks" in package rowlocks. Rows.mu is held to change it.
type leases struct {
	hasTables  bool
	node       uint64       // the node's lease number at the first request for a table lock, if hasTables
	lockTables bool         // the client has asked for a table lock
	session    SessionLease // nil without advisory locks
}

// noteTableLock must precede each request for a table lock.
func (l *Rows) noteTableLock() {
	if l.leases.hasTables || l.mgr.deps.Lease == nil {
		return
	}
	number := l.mgr.deps.Lease.LeaseNumber()
	l.mu.Lock()
	defer l.mu.Unlock()
	l.leases.hasTables, l.leases.node = true, number
}

// noteExplicitTableLock records that the client relies on a table lock.
func (l *Rows) noteExplicitTableLock() {
	l.clientRelies = true
	l.mu.Lock()
	defer l.mu.Unlock()
	l.leases.lockTables = true
}

// DependOn makes the commit fail if the session loses its advisory locks.
func (l *Rows) DependOn(lease SessionLease) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.leases.session = lease
}

// HasExplicitLeases reports whether the client has asked for a table lock or an advisory lock.
func (l *Rows) HasExplicitLeases() bool { return l.leases.lockTables || l.leases.session != nil }

// HasLeases implements rowlocks.LeaseHolder. Any goroutine may call it.
func (l *Rows) HasLeases() bool {
	l.mu.Lock()
	held := l.leases
	l.mu.Unlock()
	hasTables := !held.hasTables || l.mgr.deps.Lease.IsCurrentLease(held.node)
	return hasTables && (held.session == nil || held.session.HasLease())
}

// VerifyLeases fails the transaction if another one may have been granted a lock that conflicts with its table locks or advisory
// locks. It sends no request while the node has its lease.
func (l *Rows) VerifyLeases(ctx context.Context) error {
	if !l.HasLeases() {
		return l.lose()
	}
	// A node without a lease still grants weak locks. The attempt to get one reveals whether it has missed a claim.
	if l.leases.hasTables {
		if restored := l.mgr.deps.Lease.RestoreLease(ctx); !restored && l.leases.lockTables || !l.HasLeases() {
			return l.lose()
		}
	}
	return nil
}
