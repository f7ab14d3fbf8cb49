package tablelocks

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/ssmr/ssmr/internal/coordination/rowlocks"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/lockmode"
	"github.com/ssmr/ssmr/planner/execute/interrupt"
)

// Lock is a lock on one table, sequence or schema.
type Lock struct {
	Table object.TableID
	Mode  lockmode.Mode
}

// OnObject returns a lock on a sequence or a schema. No table has the same ID, because the oracle takes table IDs and OIDs
// from one counter.
func OnObject(oid object.OID, mode lockmode.Mode) Lock { return Lock{object.TableID(oid), mode} }

// Claim notifies a node that a transaction wants or holds locks.
type Claim struct {
	By     object.TransactionID `json:"by"`
	Tables []object.TableID     `json:"tables"`
	// Shuts, if true, blocks conflicting requests. Until Held is set, it does not block a transaction that it is waiting
	// for. The blocked transactions wait until the claim is resent with Shuts unset, or expires because it was not renewed
	// within claimLease.
	Shuts bool `json:"shuts"`
	// Held means that the transaction holds the locks and no longer yields to other transactions.
	Held bool `json:"held,omitempty"`
	// Modes has the mode for each of Tables. It is empty if all are ACCESS EXCLUSIVE.
	Modes []lockmode.Mode `json:"modes,omitempty"`
	// Since is the time at which the transaction began to wait, in Unix nanoseconds. Requests that have waited longer pass
	// the claim. It is 0 while the transaction tries to take the locks, so clocks affect only fairness.
	Since int64 `json:"since,omitempty"`
	// Explicit is set for LOCK TABLE. Such a claim yields only to sessions that hold other locks.
	Explicit bool `json:"explicit,omitempty"`
}

const (
	// NodeLease is how long a node relies on its table locks without contact to the cluster. See Lease.
	NodeLease = 4 * time.Second
	// SilenceLimit is how long the others honor those locks. It also covers a commit that a leader has just accepted.
	SilenceLimit = NodeLease + rowlocks.LeaseMargin

	// A claim expires claimLease after it was last received, which is after the lease of its owner's node has lapsed. Its owner
	// resends it every claimRenewInterval.
	claimLease         = SilenceLimit
	claimRenewInterval = time.Second
)

// Lease tells a node whether it can have missed a claim, or whether its own claims can have expired.
type Lease interface {
	// LeaseNumber returns a number that changes whenever that may have happened. A table lock is valid for as long as the number
	// from before its request is current. The call waits briefly if the process has just been paused.
	LeaseNumber() uint64
	// IsCurrentLease reports whether LeaseNumber would return number. It does not wait.
	IsCurrentLease(number uint64) bool
	// RestoreLease tries to renew a lease that has lapsed, which reveals the missed claims. It returns false if that fails.
	RestoreLease(context.Context) bool
}

// AnnounceFunc passes a claim to Locks.Claim on all nodes, and returns all their results.
type AnnounceFunc func(context.Context, Claim) []object.TransactionID

func newClaim(by object.TransactionID, locks []Lock) Claim {
	c := Claim{By: by}
	for _, l := range locks {
		c.Tables, c.Modes = append(c.Tables, l.Table), append(c.Modes, l.Mode)
	}
	if len(locks) > 0 && slices.Min(c.Modes) == lockmode.AccessExclusive {
		c.Modes = nil
	}
	return c
}

func (c *Claim) locks() lockSet {
	set := make(lockSet, len(c.Tables))
	for i, table := range c.Tables {
		l := Lock{table, lockmode.AccessExclusive}
		if i < len(c.Modes) && c.Modes[i] >= 0 {
			l.Mode = min(l.Mode, c.Modes[i])
		}
		set[l] = 0
	}
	return set
}

// retainedBit is set in the sequence number of Claim.By for the claim of a Retained, so that the transaction's other claims
// do not replace it. It is part of the wire format.
const retainedBit = 1 << 62

func (c *Claim) isRetained() bool { return c.By.Sequence&retainedBit != 0 }

// owner returns the transaction that has made the claim.
func (c *Claim) owner() object.TransactionID {
	id := c.By
	id.Sequence &^= retainedBit
	return id
}

// Retained is a claim that outlasts a statement. It blocks all conflicting requests, even for a lock that the requester
// already holds. The zero value claims nothing.
type Retained struct {
	locks []Lock
	stop  func()
}

// Locks returns the argument of the last Set.
func (r *Retained) Locks() []Lock { return slices.Clip(r.locks) }

// Set replaces the claimed locks, without waiting for other holders. The last call must pass none.
func (r *Retained) Set(by object.TransactionID, locks []Lock, announce AnnounceFunc) {
	if slices.Equal(r.locks, locks) {
		return
	}
	if r.stop != nil {
		r.stop()
	}
	*r = Retained{locks: locks}
	by.Sequence |= retainedBit
	claim := newClaim(by, locks)
	claim.Shuts, claim.Held = true, true
	announce(context.Background(), claim)
	if len(locks) > 0 {
		r.stop = keepRenewing(claim, announce)
	}
}

// keepRenewing resends a claim periodically until stop is called. stop waits for a renewal in flight, which could otherwise
// arrive after the next claim.
func keepRenewing(claim Claim, announce AnnounceFunc) (stop func()) {
	running, cancel := context.WithCancel(context.Background())
	var renewing sync.WaitGroup
	renewing.Go(func() {
		for interrupt.Sleep(running, claimRenewInterval) == nil {
			announce(context.Background(), claim)
		}
	})
	return func() {
		cancel()
		renewing.Wait()
	}
}
