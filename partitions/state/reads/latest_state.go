package reads

import (
	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/storage"
	"github.com/ssmr/ssmr/partitions/state/locks"
	"github.com/ssmr/ssmr/partitions/state/objects"
	"github.com/ssmr/ssmr/partitions/state/stored"
)

// latestState holds the information, apart from the snapshot, that a read of the latest state needs. Call begin,
// hasIntents and snapshot in that order, under the leader's lease.
type latestState struct {
	m     *Partition
	index uint64          // index of a log entry that the snapshot contains
	asOf  objects.Instant // see objects.Store.AsOf
	added uint64          // WriteIntents.Added before the intents were checked
	stale bool            // this is a stale read, which does not check intents
	torn  bool            // the snapshot may contain a partly applied transaction
	// forWrite makes the read wait for all exclusive locks, because its result is meant for the log.
	forWrite bool
	// installing means that the read covers objects of a partly applied transaction.
	installing bool

	hidden *objects.HiddenSpans // the partition's hidden spans when the read began
}

func (n *latestState) begin(m *Partition) {
	*n = latestState{m: m, forWrite: n.forWrite, added: m.intents.Added(), hidden: m.hidden.Load()}
}

// hasIntents reports whether the read must wait, because its objects have staged changes of a transaction that may
// already have been acknowledged as committed. Events.Arrived signals when to retry.
func (n *latestState) hasIntents(targets []command.Target, spans []command.Span) bool {
	return n.m.intents.Overlaps(targets, spans, func(i locks.Intent) bool {
		n.installing = n.installing || i.Phase == locks.Installing
		return i.Phase == locks.Prepared || i.Phase == locks.Deciding || n.forWrite && !i.Sparse
	})
}

// partHasIntents is like hasIntents for a transaction's read set. p may be nil.
func (n *latestState) partHasIntents(p *command.TransactionPart) bool {
	if p == nil || n.m.intents.Count() == 0 {
		return false
	}
	targets := make([]command.Target, len(p.Effects))
	for i := range p.Effects {
		targets[i].ID = p.Effects[i].ID
	}
	if n.hasIntents(targets, nil) {
		return true
	}
	for i := range p.Ranges {
		if n.hasIntents(nil, p.Ranges[i].Spans) {
			return true
		}
	}
	return false
}

// mayBePartial reports whether the store may contain a partly applied transaction, which can happen because a large
// transaction is applied over several log entries. It returns true if the read has met such a transaction, or if any
// transaction was prepared after the read began. For a stale read, which does not check intents, it also returns true if
// any intent exists at all.
func (n *latestState) mayBePartial() bool {
	return n.installing || n.stale && n.m.intents.Count() > 0 || n.m.intents.Added() != n.added
}

// snapshot takes a snapshot and records whether it may contain a partly applied transaction.
func (n *latestState) snapshot(space *storage.Space) (*storage.Snapshot, error) {
	n.index, n.asOf = n.m.publishedIndex.Load(), n.m.Cache.Now()
	n.torn = n.mayBePartial()
	snap, err := space.Snapshot()
	n.torn = n.torn || n.mayBePartial()
	return snap, err
}

// visibleState returns the objects that are visible in the snapshot, including the remaining effects of partly
// applied transactions.
func (n *latestState) visibleState(snap *storage.Snapshot) (stored.VisibleState, error) {
	hidden, err := n.m.hiddenIn(snap, n.hidden)
	var partial []object.TransactionID
	if n.torn && err == nil {
		partial, err = stored.ReadPartlyApplied(snap)
	}
	return stored.NewVisibleState(snap, hidden, partial, nil), err
}

// LargeCommitIn returns a large transaction that is prepared or partly applied and that writes in the spans, or the zero ID.
func (m *Partition) LargeCommitIn(spans []command.Span) (id object.TransactionID, committed bool) {
	m.intents.Overlaps(nil, spans, func(i locks.Intent) bool {
		if committed = i.Phase == locks.Installing; committed || i.Phase == locks.Deciding {
			id = i.Transaction
		}
		return !id.IsZero()
	})
	return id, committed
}
