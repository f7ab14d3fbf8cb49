package txn

import (
	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/lib/persistent"
	"github.com/ssmr/ssmr/internal/object"
)

// pinnedDescriptors lets a transaction keep reading its snapshot after a schema change that does not wait for readers. The
// snapshot has neither the new descriptor nor a new index, so statements are planned with the old descriptor.
type pinnedDescriptors struct {
	used map[object.TableID]*catalog.Table // the descriptors with which the snapshot was first read
	// overlaid is the catalog latest, with the old descriptors.
	latest, overlaid *catalog.Snapshot
	outdated         bool // used has grown since overlaid was computed
	unpinned         bool // the transaction has needed a new descriptor
}

// pinDescriptors records the descriptors of a statement that reads the transaction's snapshot.
func (t *Transaction) pinDescriptors(tables []*catalog.Table) {
	if t.Reads.snapshot == nil {
		return
	}
	p := &t.Schema.pinned
	if p.used == nil {
		p.used = make(map[object.TableID]*catalog.Table)
	}
	for _, table := range tables {
		if p.used[table.ID] == nil {
			p.used[table.ID], p.outdated = table, true
		}
	}
}

// catalog returns latest, with the descriptors of the snapshot for the tables that they can still read.
func (p *pinnedDescriptors) catalog(s *Snapshot, latest *catalog.Snapshot) *catalog.Snapshot {
	if s == nil || p.unpinned {
		return latest
	}
	if p.latest == latest && !p.outdated {
		return p.overlaid
	}
	p.latest, p.overlaid, p.outdated = latest, latest, false
	for _, old := range p.used {
		p.overlay(old)
	}
	if s.catalog != nil {
		for old := range persistent.Diff(s.catalog.Tables, latest.Tables) {
			if old != nil && p.used[old.ID] == nil && !old.Blocks(catalog.ReadAccess) {
				p.overlay(old)
			}
		}
	}
	return p.overlaid
}

func (p *pinnedDescriptors) overlay(old *catalog.Table) {
	if now := p.latest.Tables.Get(old.ID); now == nil || now.Version == old.Version || now.Allows(old.Version) == catalog.NoAccess {
		return
	}
	if p.overlaid == p.latest {
		p.overlaid = new(*p.latest)
	}
	open := *old
	open.Fenced, open.Holder = false, object.TransactionID{}
	p.overlaid.PutTable(&open)
}

// hidesChange reports whether a write to a table could miss an index, a trigger or a foreign key because of the old
// descriptors.
func (p *pinnedDescriptors) hidesChange(table *catalog.Table) bool {
	if !p.active() {
		return false
	}
	now := p.latest.Tables.Get(table.ID)
	return now == nil || now.Allows(table.Version) < catalog.WriteAccess || len(p.latest.ReferencingKeys(now)) != len(p.overlaid.ReferencingKeys(table))
}

func (p *pinnedDescriptors) active() bool { return !p.unpinned && p.overlaid != p.latest }

// unpin switches to the latest descriptors for good if any old one is in use, and reports whether it did.
func (p *pinnedDescriptors) unpin() bool {
	active := p.active()
	p.unpinned = p.unpinned || active
	return active
}
