package state

import (
	"math"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/replication"
	"github.com/ssmr/ssmr/internal/storage"
)

// Lost log entries may have issued versions and OIDs that partitions or clients still have. SkipIssued skips this
// many of each.
const (
	skippedVersions = 1 << 32
	skippedOIDs     = 1 << 20
)

// Offline changes the oracle's state outside its log, after the log has lost its newest entries. See package
// server/ssmr-server/recovery. The oracle must have no other replica.
type Offline struct {
	*Machine
	entry replication.Entry
}

// OpenOffline opens the oracle's state. All changes are attributed to the given log entry, which must be newer than
// the state.
func OpenOffline(space *storage.Space, entry replication.Entry) (*Offline, error) {
	o := &Offline{Machine: NewMachine(), entry: entry}
	return o, o.Open(space)
}

// edit runs f like a command, and commits its changes.
func (o *Offline) edit(f func(t *applyContext)) error {
	b := o.space.Load().NewBatch()
	defer b.Close()
	o.BeginEntry(o.entry, b)
	t := o.applying
	f(t)
	t.directory.save()
	o.FinishEntry()
	if t.store.err != nil {
		return t.store.err
	}
	if err := b.Commit(storage.NoSync); err != nil {
		return err
	}
	o.Committed(o.entry.Index)
	return nil
}

// SkipIssued advances the logical clock, the OID counter and all sequences past the values that lost log entries
// may have issued. A sequence skips sequenceGap values, but at most a tenth of those that it has left.
func (o *Offline) SkipIssued(sequenceGap int64) error {
	return o.edit(func(t *applyContext) {
		t.Clock, t.catalogChanged = t.peekTick()+skippedVersions, true
		t.NextOID += min(skippedOIDs, (math.MaxUint32-t.NextOID)/10)
		for id, d := range t.Definitions.All() {
			if d.Sequence == nil {
				continue
			}
			_, s := t.sequence(id, d.Sequence.State)
			_, left, _ := d.Sequence.Take(s.SequencePosition, math.MaxInt64)
			if skip := min(sequenceGap, left/10); skip > 0 {
				_, _, s.SequencePosition = d.Sequence.Take(s.SequencePosition, skip)
				t.setSequence(d.Sequence.State, s)
			}
		}
	})
}

// ResetChangeLog invalidates the consumers of the change log. See changelog.ActionReset.
func (o *Offline) ResetChangeLog(reason string) error {
	return o.edit(func(t *applyContext) { t.resetCapture(reason) })
}

// SetCluster replaces the cluster record, and updates the replicas of the partitions.
func (o *Offline) SetCluster(c *catalog.Cluster) error {
	if err := checkCluster(c); err != nil {
		return err
	}
	return o.edit(func(t *applyContext) { t.setCluster(*c) })
}

// SetLayout replaces the partitions, assigns each hash slot to its element of owners, and forgets any slot split.
func (o *Offline) SetLayout(partitions []catalog.Partition, owners []object.PartitionID) error {
	return o.edit(func(t *applyContext) {
		slots, version := make([]object.Location, len(owners)), object.LocationVersion(t.tick())
		for i, p := range owners {
			slots[i] = object.Location{Partition: p, Version: version}
		}
		t.setLayout(partitions, slots)
		t.cluster.Settings.Partitions = max(t.cluster.Settings.Partitions, len(partitions))
		t.setSlotSplit(nil)
	})
}

// Tables returns the descriptors of all tables in the catalog and of their entry tables. inUse reports whether a
// table is among them, or belongs to an unfinished schema change.
func (o *Offline) Tables() (tables []*catalog.Table, inUse func(object.TableID) bool) {
	for t := range o.st.Tables.Values() {
		tables = append(append(tables, t), t.EntryTables(nil)...)
	}
	known := make(map[object.TableID]bool)
	for _, t := range tables {
		known[t.ID] = true
	}
	for _, j := range o.st.jobs {
		for _, t := range append([]*catalog.Table{j.Table}, j.New...) {
			if t == nil {
				continue
			}
			for _, t := range append(t.EntryTables(nil), t) {
				known[t.ID] = true
			}
		}
	}
	return tables, func(id object.TableID) bool { return known[id] || o.st.isClaimedOID(object.OID(id)) }
}

// ForgetMoves abandons all moves and releases in flight. It returns the location version for SetLocations, and a
// new version floor above it.
func (o *Offline) ForgetMoves() (version, floor object.LocationVersion, err error) {
	err = o.edit(func(t *applyContext) {
		for _, kind := range []byte{keyBatch, keyBusy} {
			t.store.b.DeleteRange([]byte{kind}, []byte{kind + 1})
		}
		clear(t.batches)
		t.unfinished = 0
		version, floor = object.LocationVersion(t.tick()), t.raiseFloor()
	})
	return version, floor, err
}

// SetLocations records where objects and placement groups are. Their pins and histories are kept.
func (o *Offline) SetLocations(items []DirectoryItem) error {
	backfilled := make(map[object.TableID]bool) // static tables that are getting an entry for each object
	for _, j := range o.st.jobs {
		if j.Backfill && j.Kind == JobAlter {
			backfilled[j.Table.ID] = true
		}
	}
	return o.edit(func(t *applyContext) {
		for _, item := range items {
			table := t.descriptorForAssign(item.ID.Table())
			if table == nil { // an entry table, whose objects are always at their home
				continue
			}
			r := t.directory.entry(item.ID)
			home := table.Placement.Static && t.slots[table.Slot(item.ID)].Partition == item.Location.Partition
			if home && !r.pinned() && !backfilled[table.ID] {
				continue
			}
			if r.Location = item.Location; r.hasPlacement {
				r.newest.To = r.Partition
			}
			t.directory.overwrite(item.ID, &r)
		}
	})
}

// RemoveLocationsBefore removes the directory entries that are older than version.
func (o *Offline) RemoveLocationsBefore(version object.LocationVersion) error {
	for from := object.ID(""); ; {
		items, next, err := o.ScanDirectory(from, MaxRequestObjects)
		if err != nil {
			return err
		}
		err = o.edit(func(t *applyContext) {
			for _, item := range items {
				if item.Location.Version < version {
					r := t.directory.entry(item.ID)
					t.directory.remove(item.ID, &r)
				}
			}
		})
		if from = next; err != nil || next == "" {
			return err
		}
	}
}
