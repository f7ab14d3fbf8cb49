package reads

import (
	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/storage"
	"github.com/ssmr/ssmr/partitions/state/objects"
	"github.com/ssmr/ssmr/partitions/state/stored"
)

// latestState holds the information, apart from the snapshot, that a read of the latest state needs. Call begin,
// hasIntents and snapshot in that order, under the leader's lease.
type newest struct {
	m     *Partition
	index uint64 // index of a log entry that the snapshot contains
	added uint64 // WriteIntents.Added before the intents were checked
	stale bool   // this is a stale read, which does not check intents
	torn  bool   // the snapshot may contain a partly applied transaction

	hidden *objects.Hidden // the partition's hidden spans when the read began
}

func (n *newest) begin(m *Partition) {
	*n = newest{m: m, added: m.intents.Added(), hidden: m.hidden.Load()}
}

// hasIntents reports whether the read must wait, because its objects have staged changes of a transaction that may
// already have been acknowledged as committed. Events.Arrived signals when to retry.
func (n *newest) hasIntents(targets []command.Target, spans []command.Span) bool {
	return n.m.intents.Cover(targets, spans)
}

// partHasIntents is like hasIntents for a transaction's read set. p may be nil.
func (n *newest) partHasIntents(p *command.Part) bool {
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

// mayBePartial reports whether the store may contain a partly applied transaction. A large transaction is applied
// over several log entries, so this is possible if anything was staged after the intents were checked.
func (n *newest) partial() bool {
	return n.stale && n.m.intents.Count() > 0 || n.m.intents.Added() != n.added
}

// snapshot takes a snapshot and records whether it may contain a partly applied transaction.
func (n *newest) snapshot(space *storage.Space) (*storage.Snapshot, error) {
	n.index = n.m.shown.Load()
	n.torn = n.partial()
	snap, err := space.Snapshot()
	n.torn = n.torn || n.partial()
	return snap, err
}

// visibleState returns the objects that are visible in the snapshot, including the remaining effects of partly
// applied transactions.
func (n *newest) visibleState(snap *storage.Snapshot) (stored.Visible, error) {
	hidden, err := n.m.hiddenIn(snap, n.hidden)
	var partial []object.TransactionID
	if n.torn && err == nil {
		partial, err = stored.ReadPartial(snap)
	}
	return stored.NewVisible(snap, hidden, partial, nil), err
}
