package state

import (
	"bytes"
	"fmt"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/oracle/codec"
)

// directory reads and changes the directory entries and placement histories while one log entry is applied. It knows
// nothing of the catalog. It keeps one page open, and save must be called at the end of each command.
type directory struct {
	store   *batchWriter
	page    *directoryPage // the open page; nil until one is opened
	pageKey []byte         // storage key of page; empty if no page is open
	dirty   bool           // page has changes that are not yet written to store
	buf     []byte         // scratch buffer for the key of the next page
	value   []byte         // scratch buffer for the encoded page
}

// directoryEntry records the location of an object and how the object got there.
type directoryEntry struct {
	object.Location
	// hasPlacement means that newest is valid. It is false for entries that were backfilled when a table stopped
	// being static.
	hasPlacement bool
	newest       catalog.PlacementEvent // the current placement; also holds the pin flag
	hasHistory   bool                   // earlier placements are stored under keyPlacementHistory
}

func (r *directoryEntry) pinned() bool { return r.hasPlacement && r.newest.Pinned }

// openPage returns the directory page that contains id, and the id's index in it. The page stays open until another
// one is opened. Changes to it are written to the storage batch by the end of the command.
func (d *directory) openPage(id object.ID) (p *directoryPage, at int) {
	d.buf, at = pageOf(d.buf[:0], id)
	if d.page == nil {
		d.page = new(directoryPage)
	} else if bytes.Equal(d.buf, d.pageKey) {
		return d.page, at
	}
	d.save()
	d.pageKey = append(d.pageKey[:0], d.buf...)
	v, _ := d.store.checkRead(d.store.b.Probe(nil, d.pageKey)) // most lookups are for new ids, which have no page
	if err := d.page.decode(v); err != nil {
		d.store.fail(err)
	}
	return d.page, at
}

// save writes the open directory page to the storage batch if it has changed.
func (d *directory) save() {
	switch {
	case !d.dirty:
	case d.page.occupancy() == 0:
		d.store.delete(d.pageKey)
	default:
		d.value = d.page.append(d.value[:0])
		d.store.set(d.pageKey, d.value)
	}
	d.dirty = false
}

// entry returns the directory entry of an id, or a zero entry if there is none.
func (d *directory) entry(id object.ID) directoryEntry {
	p, at := d.openPage(id)
	return p.entries[at]
}

// locationOf returns the location of an id from the directory, or a zero location if it has no entry.
func (d *directory) locationOf(id object.ID) object.Location {
	p, at := d.openPage(id)
	return p.entries[at].Location
}

// set creates or replaces the directory entry of an id. Caches and partitions trust the location with the higher version, so
// set stops the replica if a different location does not have one.
func (d *directory) set(id object.ID, r *directoryEntry) {
	if old := d.locationOf(id); r.Location != old && !old.IsZero() && r.Version <= old.Version {
		d.store.fail(fmt.Errorf("oracle: invariant violated: location %+v of %q replaces %+v", r.Location, string(id), old))
		return
	}
	d.overwrite(id, r)
}

// overwrite is like set, but accepts any version. It is for the repair of a stopped node.
func (d *directory) overwrite(id object.ID, r *directoryEntry) {
	p, at := d.openPage(id)
	p.entries[at], d.dirty = *r, true
}

// remove deletes the directory entry of an id and its placement history.
func (d *directory) remove(id object.ID, r *directoryEntry) {
	p, at := d.openPage(id)
	p.entries[at], d.dirty = directoryEntry{}, true
	if r.hasHistory {
		d.store.delete(d.store.key(keyPlacementHistory, id))
	}
}

// recordPlacement makes p the current placement in r and appends the previous one to the id's history.
func (d *directory) recordPlacement(id object.ID, r *directoryEntry, p *catalog.PlacementEvent) {
	if r.hasPlacement {
		past := append(d.pastPlacements(id, r), r.newest)
		if n := len(past) - MaxPastPlacements; n > 0 {
			past = past[n:]
		}
		d.setPastPlacements(id, r, past)
	}
	r.newest, r.hasPlacement = *p, true
}

// pastPlacements returns the placements of an id before the current one, oldest first.
func (d *directory) pastPlacements(id object.ID, r *directoryEntry) []catalog.PlacementEvent {
	if !r.hasHistory {
		return nil
	}
	v, found := d.store.get(d.store.key(keyPlacementHistory, id))
	if !found {
		return nil
	}
	past, err := codec.DecodePlacements(v)
	if err != nil {
		d.store.fail(err)
	}
	return past
}

// setPastPlacements replaces the placements of an id before the current one.
func (d *directory) setPastPlacements(id object.ID, r *directoryEntry, past []catalog.PlacementEvent) {
	d.store.set(d.store.key(keyPlacementHistory, id), codec.AppendPlacements(nil, past))
	r.hasHistory = true
}

// purge deletes up to limit directory pages of a table and returns how many it deleted. If that is fewer than limit,
// no pages are left, and it also deletes the table's placement histories.
func (d *directory) purge(table object.TableID, limit int) (deleted int, err error) {
	d.pageKey = d.pageKey[:0] // the open page may be deleted below
	lower, upper := directoryRange(table)
	keys, err := d.store.b.FirstKeys(lower, upper, limit)
	if err != nil {
		return 0, err
	}
	for _, k := range keys {
		d.store.delete(k)
	}
	if len(keys) < limit && d.hasKeys(keyPlacementHistory, table) { // a needless range deletion would slow later reads
		d.store.b.DeleteRange(tableRange(keyPlacementHistory, table))
	}
	return len(keys), nil
}

// hasKeys reports whether a table has directory pages or placement histories, as kind selects.
func (d *directory) hasKeys(kind byte, table object.TableID) bool {
	lower, upper := tableRange(kind, table)
	keys, err := d.store.b.FirstKeys(lower, upper, 1)
	if err != nil {
		d.store.fail(err)
	}
	return len(keys) > 0
}

// tableRange returns the storage key range of a table's objects under a prefix byte.
func tableRange(kind byte, table object.TableID) (lower, upper []byte) {
	return append([]byte{kind}, object.NewID(table, nil)...), append([]byte{kind}, object.NewID(table+1, nil)...)
}

// directoryRange returns the storage key range of a table's directory entries.
func directoryRange(table object.TableID) (lower, upper []byte) {
	return tableRange(keyDirectory, table)
}
