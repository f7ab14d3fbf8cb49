package reads

import (
	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/storage"
	"github.com/ssmr/ssmr/partitions/state/objects"
	"github.com/ssmr/ssmr/partitions/state/stored"
)

// newest is a look at the newest state: what has to be known of it beside a snapshot.
// begin, hasIntents and snapshot are called in this order, under the lease.
type newest struct {
	m     *Partition
	index uint64 // of an entry that the snapshot contains
	added uint64 // of the intents, before they were asked
	stale bool   // the intents were not asked
	torn  bool   // the snapshot may have a part of a transaction

	hidden *objects.Hidden // of the partition, when the look began
}

func (n *newest) begin(m *Partition) {
	*n = newest{m: m, added: m.intents.Added(), hidden: m.hidden.Load()}
}

// hasIntents reports whether the read has to wait, because a transaction that may have been answered as
// committed has staged changes of what it means. Events.Arrived tells when to ask again.
func (n *newest) hasIntents(targets []command.Target, spans []command.Span) bool {
	return n.m.intents.Cover(targets, spans)
}

// partHasIntents is hasIntents for what a transaction has read; nil: nothing.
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

// partial reports whether the store may have a part of a transaction: what has been staged
// since the intents were asked may be carried out in part. A large transaction is, in several
// entries.
func (n *newest) partial() bool {
	return n.stale && n.m.intents.Count() > 0 || n.m.intents.Added() != n.added
}

// snapshot takes the snapshot.
func (n *newest) snapshot(space *storage.Space) (*storage.Snapshot, error) {
	n.index = n.m.shown.Load()
	n.torn = n.partial()
	snap, err := space.Snapshot()
	n.torn = n.torn || n.partial()
	return snap, err
}

// visibleState is what is to be seen in the snapshot.
func (n *newest) visibleState(snap *storage.Snapshot) (stored.Visible, error) {
	hidden, err := n.m.hiddenIn(snap, n.hidden)
	var partial []object.TransactionID
	if n.torn && err == nil {
		partial, err = stored.ReadPartial(snap)
	}
	return stored.NewVisible(snap, hidden, partial, nil), err
}
