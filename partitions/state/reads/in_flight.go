package reads

import (
	"sync/atomic"

	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/partitions/state/stored"
)

// InFlightSet is an immutable summary of the open transactions and moves in a state. It avoids reading them from
// the store, where skipping the tombstones of earlier ones takes milliseconds.
type InFlightSet struct {
	Transactions []InFlightTransaction // unordered
	Unlisted     bool                  // there are too many transactions to list, so read them from the store
	Moves        bool                  // some moves have departed and are not cleaned up yet
}

func (u *InFlightSet) idle() bool { return len(u.Transactions) == 0 && !u.Unlisted && !u.Moves }

// InFlightTransaction holds the facts about a transaction that readers of a pinned state need.
type InFlightTransaction struct {
	command.PinnedTransaction
	staged, partial bool
}

// NewInFlightTransaction builds an InFlightTransaction from a transaction record. t.Participants must not be
// modified afterwards.
func NewInFlightTransaction(t *stored.Transaction) InFlightTransaction {
	return InFlightTransaction{
		PinnedTransaction: command.PinnedTransaction{ID: t.ID, State: t.State, Participants: t.Participants},
		staged:            t.Staged > 0 || len(t.HiddenLoads()) > 0, partial: t.PartlyApplied(),
	}
}

// inFlightTracker provides Partition.Pin with the open transactions and moves. While a log entry is being published,
// the published InFlightSet may not match the store. Pin can then rely only on the field named none, which covers
// the common case that nothing is in flight.
type inFlightTracker struct {
	published atomic.Pointer[InFlightSet]
	none      atomic.Bool   // nothing was in flight at the last commit, and nothing was added since
	added     atomic.Uint64 // number of calls of add
}

// add must be called before committing a batch that contains a new transaction or move.
func (u *inFlightTracker) add() {
	u.added.Add(1)
	u.none.Store(false)
}

// committed is called after each commit. now is nil if nothing has changed.
func (u *inFlightTracker) committed(now *InFlightSet) {
	if now != nil {
		u.published.Store(now)
		u.none.Store(now.idle())
	}
}
