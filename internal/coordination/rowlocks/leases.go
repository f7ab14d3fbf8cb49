package rowlocks

import (
	"time"

	"github.com/ssmr/ssmr/internal/lib/elapsed"
	"github.com/ssmr/ssmr/internal/object"
)

const (
	// LeaseMargin is the minimum time between the end of a lease on its holder's node, and the grant of a conflicting lock.
	LeaseMargin = 2 * time.Second
	// ConfirmationLifetime is how long a table relies on a transaction's leases. The rest of the margin is for applying the commit.
	ConfirmationLifetime = LeaseMargin * 3 / 4
)

// LeaseHolder is a Reclaimer whose transaction also holds locks under its node's leases.
type LeaseHolder interface {
	// HasLeases reports whether those leases have lasted until now. It is called while the transaction runs, and must not wait.
	HasLeases() bool
}

// ConfirmLeases records that a transaction still had its leases at or after the given time.
func (t *Table) ConfirmLeases(id object.TransactionID, at time.Time) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if o := t.owners[id]; o != nil && at.After(o.confirmed) {
		o.confirmed = at
	}
}

// LeasesConfirmed reports whether a commit of the transaction may be proposed without asking its node.
func (t *Table) LeasesConfirmed(id object.TransactionID) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	o := t.owners[id]
	return o != nil && elapsed.Since(o.confirmed) < ConfirmationLifetime
}
