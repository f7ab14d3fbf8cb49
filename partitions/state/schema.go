package state

import (
	"encoding/binary"
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/index"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/partitions/state/indexes"
	"github.com/ssmr/ssmr/partitions/state/objects"
	"github.com/ssmr/ssmr/partitions/state/schema"
	"github.com/ssmr/ssmr/partitions/state/stored"
)

// MaySpanRegions reports whether the rows of a table may require different regions. It returns true if the partition does
// not know the table.
func (m *Machine) MaySpanRegions(id object.TableID) bool {
	v := m.PublishedSchema.Load()
	return v != nil && (v.Tables.Get(id) == nil || v.Tables.Get(id).Desc.Rules.RegionKey != 0)
}

// installTable stores a table descriptor if it is newer than the current one. A reference table's copy table gets the
// same version in the same step.
func (x *applyContext) installTable(b *command.InstallTable) (*command.Result, error) {
	desc := b.Table
	live := x.m.live
	if live.Dropped.Has(desc.ID.Original()) {
		return &command.Result{Rejection: &command.Rejection{Reason: command.SchemaOld}}, nil
	}
	if old := live.Tables.Get(desc.ID); old != nil && old.Desc.Version >= desc.Version {
		return &command.Result{}, nil
	}
	if x.m.handsOverSchema() {
		return &command.Result{Rejection: &command.Rejection{Reason: command.Busy}}, nil
	}
	x.flush()
	t, err := schema.NewTable(desc)
	if err == nil {
		x.value, err = command.EncodeTable(desc)
	}
	if err != nil {
		return &command.Result{Err: pgerror.New(pgerror.InternalError, "descriptor of table %q: %v", desc.Name, err)}, nil
	}
	t.Partition = x.m.partition
	x.key = stored.AppendTableKey(x.key[:0], stored.PrefixTables, desc.ID)
	x.batch.Set(x.key, x.value)
	if old := live.Tables.Get(desc.ID); old != nil {
		indexes.CarryOver(x.batch, old, t)
	}
	if b.BuildsIfEmpty && x.m.sizes.byTable[desc.ID].Objects == 0 && !x.m.transactions.loadsInPlace(desc.ID) {
		x.markIndexesBuilt(t)
	}
	x.m.mutableSchemaMaps().SetTable(desc.ID, t)
	x.skipGroupCount(desc)
	x.m.arrivals = true
	x.m.Changes.ChangedTable(x.index, desc.ID)
	if desc.Placement.Replicated {
		return x.installTable(&command.InstallTable{Table: desc.CopyTable(), BuildsIfEmpty: b.BuildsIfEmpty})
	}
	return &command.Result{}, nil
}

// markIndexesBuilt has the effect of a BuildIndex for each local index of t whose build has not begun. t must have no rows,
// and must not be published yet. Like PendingIndexBuilds, it postpones an index whose other parts are still being built.
func (x *applyContext) markIndexesBuilt(t *schema.Table) {
	for i := range t.Desc.Indexes {
		id := t.Desc.Indexes[i].OID
		begun := slices.ContainsFunc(t.Indexes, func(n *index.Index) bool { return n.OID == id })
		if !begun && !t.Desc.Indexes[i].Building && slices.Contains(t.Unbuilt, id) && t.MaintainIndex(id) {
			t.MarkIndexBuilt(id)
			x.batch.Set(stored.AppendIndexKey(nil, stored.PrefixIndexes, t.Desc.ID, id), []byte{stored.IndexBuilt})
		}
	}
}

// dropTable deletes a table and its data with bounded work, regardless of its size. The table's rows in
// outgoing markers are deleted later, together with their moves. A reference table's copy table is dropped too.
func (x *applyContext) dropTable(b *command.DropTable) (*command.Result, error) {
	live := x.m.live
	if live.Dropped.Has(b.Table) {
		return &command.Result{}, nil
	}
	if x.m.handsOverSchema() {
		return &command.Result{Rejection: &command.Rejection{Reason: command.Busy}}, nil
	}
	if copies := b.Table.Copies(); copies != b.Table && live.Tables.Get(copies) != nil {
		if _, err := x.dropTable(&command.DropTable{Table: copies}); err != nil {
			return nil, err
		}
	}
	x.flush()
	size := x.m.sizes.byTable[b.Table]
	prefixes := []byte{objects.Prefix, stored.PrefixMarkers}
	if x.m.hasRowSummaries[b.Table] {
		prefixes = append(prefixes, stored.PrefixRowSummaries)
	}
	if t := live.Tables.Get(b.Table); t != nil && stored.HasGroupSizes(t.Desc) && x.m.groupSizes.upto != "" {
		x.saveGroupSizes()
		prefixes = append(prefixes, stored.PrefixGroupSizes)
	}
	if t := live.Tables.Get(b.Table); t != nil && len(t.Indexes) > 0 {
		prefixes = append(prefixes, stored.PrefixIndexEntries)
		if len(t.Loading) > 0 {
			prefixes = append(prefixes, stored.PrefixWrittenEntries)
		}
		for _, n := range t.Indexes {
			x.batch.Delete(stored.AppendIndexKey(nil, stored.PrefixIndexes, b.Table, n.OID))
		}
	}
	for _, prefix := range prefixes {
		if err := x.deleteTableRange(prefix, b.Table, size.Objects); err != nil {
			return nil, err
		}
	}
	delete(x.m.hasRowSummaries, b.Table)
	x.batch.Delete(stored.AppendTableKey(nil, stored.PrefixTables, b.Table))
	x.batch.Set(stored.AppendTableKey(nil, stored.PrefixDropped, b.Table), nil)
	x.adjustSize(b.Table, stored.Size{}.Minus(size))
	v := x.m.mutableSchemaMaps()
	v.SetTable(b.Table, nil)
	v.Dropped.Add(b.Table)
	x.dropCopies(b.Table)
	x.m.arrivals = true
	x.m.Changes.ChangedTable(x.index, b.Table)
	return &command.Result{Affected: size.Objects}, nil
}

// tableBatch executes the leading commands of a batch that succeed without waiting.
func (x *applyContext) tableBatch(b *command.TableBatch, by object.CommandID) (*command.Result, error) {
	done := new(command.Result)
	for _, c := range b.Commands {
		if !x.m.locks.Idle() && x.mustWait(c) {
			break
		}
		x.begin()
		outcome, err := x.execute(c, by)
		if err != nil {
			return nil, err
		}
		if result := outcome.(*command.Result); result.Rejection != nil || result.Err != nil {
			break
		}
		done.Affected++
	}
	return done, nil
}

// maxPointDeletions is the number of keys up to which deleteTableRange deletes them individually.
const maxPointDeletions = 32

// deleteTableRange deletes the keys of a table under one prefix. A range deletion slows all reads until the next flush,
// and requires that the cache is emptied. The keys of a small table are therefore deleted individually, because temporary
// tables and test suites drop hundreds of such tables per second.
func (x *applyContext) deleteTableRange(prefix byte, table object.TableID, rows int64) error {
	lower, upper := stored.TableRange(prefix, table)
	cached := prefix == objects.Prefix || prefix == stored.PrefixMarkers
	if rows <= maxPointDeletions {
		keys, err := x.batch.FirstKeys(lower, upper, maxPointDeletions+1)
		if err != nil {
			return err
		}
		if len(keys) <= maxPointDeletions {
			for _, key := range keys {
				if x.batch.Delete(key); cached {
					x.m.Cache.Write(object.ID(key[1:]), objects.Record{}, false, false)
				}
			}
			return nil
		}
	}
	if x.batch.DeleteRange(lower, upper); cached {
		x.m.Cache.Pause()
	}
	return nil
}

// installSlots replaces the partition's set of hash slots if the new set has a higher version.
func (x *applyContext) installSlots(b *command.InstallSlots) (*command.Result, error) {
	if b.Version <= x.m.live.Slots.Version {
		return &command.Result{}, nil
	}
	slots := *x.m.live.Slots
	slots.Version, slots.Owned = b.Version, catalog.NewSlotSet(b.Slots)
	x.setSlots(slots)
	return &command.Result{}, nil
}

func (x *applyContext) setSlots(slots schema.Slots) {
	x.batch.Set([]byte{stored.PrefixSlots}, slots.Encode())
	x.m.mutableSchema().Slots = &slots
	x.rebuildHiddenSpans() // also keeps readers from combining the old slots with the new state
	x.m.arrivals = true
	x.m.Changes.ChangedAll(x.index)
}

// raiseFloor raises the version floor and deletes the move records and expired markers below it.
func (x *applyContext) raiseFloor(b *command.RaiseVersionFloor) (*command.Result, error) {
	if b.Floor > x.m.live.Floor {
		x.batch.Set([]byte{stored.PrefixFloor}, binary.BigEndian.AppendUint64(nil, uint64(b.Floor)))
		x.m.mutableSchema().Floor = b.Floor
		for _, prefix := range []byte{stored.PrefixMoves, stored.PrefixOutgoing, stored.PrefixArrivals} {
			if prefix == stored.PrefixMoves {
				if err := x.forgetMovesBelow(b.Floor); err != nil {
					return nil, err
				}
			}
			lower, upper := stored.VersionRange(prefix, 0, b.Floor)
			x.batch.DeleteRange(lower, upper)
		}
	}
	forgotten, err := x.purgeExpiredMarkers()
	return &command.Result{Affected: int64(forgotten)}, err
}
