package reads

import (
	"sync/atomic"

	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/partitions/state/stored"
)

// Underway is what a state has of transactions and moves. It is never changed. In the store they lie among the deleted keys of
// all earlier ones, and to pass these takes milliseconds.
type Underway struct {
	Transactions []Transaction // in no order
	Unlisted     bool          // there are too many of them: the store has them
	Moves        bool          // some have departed, and are not settled
}

func (u *Underway) idle() bool { return len(u.Transactions) == 0 && !u.Unlisted && !u.Moves }

// Transaction is what readers of a pinned state need to know of one.
type Transaction struct {
	command.PinnedTransaction
	staged, partial bool
}

// NewTransaction takes that from its record. The participants must not change any more.
func NewTransaction(t *stored.Transaction) Transaction {
	return Transaction{
		PinnedTransaction: command.PinnedTransaction{ID: t.ID, State: t.State, Participants: t.Participants},
		staged:            t.Staged > 0 || len(t.Loads) > 0, partial: t.Partial(),
	}
}

// underway tells who pins the state what is under way. While an entry is being shown it only knows whether there is nothing, as
// most often.
type underway struct {
	shown atomic.Pointer[Underway]
	none  atomic.Bool   // the last commit left nothing, and nothing was added since
	added atomic.Uint64 // counts them up
}

// add is called before the batch that has a new one is committed.
func (u *underway) add() {
	u.added.Add(1)
	u.none.Store(false)
}

// committed is called behind each commit; with nil where all is as it was.
func (u *underway) committed(now *Underway) {
	if now != nil {
		u.shown.Store(now)
		u.none.Store(now.idle())
	}
}
