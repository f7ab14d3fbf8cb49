package rowlocks

import (
	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
)

// BaseShift is the number of low bits of Table.Base that must be zero.
const BaseShift = 40

// maxCheckpointGrants limits Checkpoint.Held. The transactions that do not fit cannot reclaim their locks.
const maxCheckpointGrants = 1 << 14

// Checkpoint says which lock grants a table still honors, for as long as Table.Revocations does not change.
type Checkpoint struct {
	// Last precedes all grants that the table issues after the checkpoint.
	Last command.LockGrant
	// Held has the earlier grants that are valid.
	Held map[object.TransactionID]command.LockGrant
}

// Admits reports whether a transaction may reclaim the locks of a grant. That is never true of locks that a split has copied,
// because only the lost table knew the copies.
func (c *Checkpoint) Admits(owner object.TransactionID, g command.LockGrant) bool {
	if g == (command.LockGrant{}) || IsCopied(g) {
		return false
	}
	sameTable := g.Term == c.Last.Term && g.Number>>BaseShift == c.Last.Number>>BaseShift
	return sameTable && g.Number > c.Last.Number || c.Held[owner] == g
}

// Revocations counts the events that outdate a Checkpoint: a new term, a split, and the removal of locks from a transaction that
// may still be open.
func (t *Table) Revocations() uint64 { return t.revocations.Load() }

// Checkpoint returns a current checkpoint, and the value of Revocations that it reflects.
func (t *Table) Checkpoint() (c *Checkpoint, revocations uint64) {
	t.mu.Lock()
	defer t.mu.Unlock()
	c = &Checkpoint{Last: command.LockGrant{Term: t.term, Number: t.Base + t.tickets}, Held: make(map[object.TransactionID]command.LockGrant)}
	for id, o := range t.owners { // a transaction that only waits has its number already
		if g := t.nextGrantOf(o); !IsCopied(g) && len(c.Held) < maxCheckpointGrants {
			c.Held[id] = g
		}
	}
	return c, t.revocations.Load()
}

// ReclaimedGrant returns the grant of all locks that are reclaimed at the start of a term. No other locks get it.
func (t *Table) ReclaimedGrant(term uint64) command.LockGrant {
	return command.LockGrant{Term: term, Number: t.Base}
}

// Reclaimer is a transaction's own record of its locks.
type Reclaimer interface {
	// Reclaim returns the locks whose grants the checkpoint admits, as requests for Table.Begin. In the same atomic step, it
	// replaces those grants by the given one. It is called while the transaction runs, and must not wait.
	Reclaim(c *Checkpoint, grant command.LockGrant) []*Request
}
