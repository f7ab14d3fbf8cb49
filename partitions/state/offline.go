package state

import (
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/replication"
	"github.com/ssmr/ssmr/internal/storage"
	"github.com/ssmr/ssmr/partitions/state/objects"
	"github.com/ssmr/ssmr/partitions/state/stored"
	"github.com/ssmr/ssmr/partitions/state/writes"
)

// Offline changes the state of a partition outside its log. Package server/ssmr-server/recovery uses it to make partitions agree
// after their Raft groups have lost different numbers of log entries. The partition must have no other replica.
type Offline struct {
	m     *Machine
	space *storage.Space
	entry replication.Entry
}

// OpenOffline opens the state of a partition. All changes are attributed to the given log entry, which must be newer
// than the state.
func OpenOffline(partition object.PartitionID, space *storage.Space, entry replication.Entry) (*Offline, error) {
	o := &Offline{m: New(partition, Limits{}, Events{}), space: space, entry: entry}
	return o, o.m.Open(space)
}

// edit runs f like a command, and commits its changes.
func (o *Offline) edit(f func(x *applyContext) error) error {
	b := o.space.NewBatch()
	defer b.Close()
	o.m.BeginEntry(o.entry, b)
	x := &o.m.applyCtx
	x.begin()
	if err := f(x); err != nil {
		return x.wrapError(err)
	}
	o.m.FinishEntry()
	if err := b.Commit(storage.NoSync); err != nil {
		return err
	}
	o.m.Committed(o.entry.Index)
	return nil
}

// Transactions returns the transactions that are preparing, prepared, committed or aborted.
func (o *Offline) Transactions() (list []stored.Transaction) {
	for _, t := range o.m.transactions.byID {
		list = append(list, t.Transaction)
	}
	return list
}

// Finalize commits or aborts a transaction completely, and runs the commands that waited for its locks.
func (o *Offline) Finalize(id object.TransactionID, commit bool) (err error) {
	body := &command.Finalize{Abort: []object.TransactionID{id}}
	if commit {
		body.Commit, body.Abort = body.Abort, nil
	}
	for more := true; more && err == nil; {
		err = o.edit(func(x *applyContext) error {
			result, err := x.finalize(body, object.CommandID{})
			if err != nil {
				return err
			}
			more = len(result.Rest) > 0
			return x.runUnblockedCommands()
		})
	}
	return err
}

// TableDamage lists the tables of the catalog whose rows in one partition do not belong to their descriptors, because
// only the oracle or only the partition remembers a schema change.
type TableDamage struct {
	// Altered lists the tables whose rows may have been written for another version of the descriptor.
	Altered []object.TableID
	// Emptied lists the tables whose rows are gone. The change has dropped them, or has replaced them with new tables.
	Emptied []object.TableID
}

// ResetTables makes the partition's tables agree with the oracle's. tables holds the catalog's descriptors, including
// those of entry tables. inUse reports whether the oracle knows a table, in the catalog or in an unfinished change.
// clock is the newest descriptor version that the oracle remembers.
func (o *Offline) ResetTables(tables []*catalog.Table, inUse func(object.TableID) bool, clock object.SchemaVersion) (damage TableDamage, err error) {
	current := make(map[object.OID]*catalog.Table)
	for _, t := range tables {
		if !t.IndexEntries {
			current[t.OID] = t
		}
	}
	err = o.edit(func(x *applyContext) error {
		return stored.Scan(o.space, stored.PrefixDropped, func(key, _ []byte) error {
			id, err := stored.TableOfKey(key)
			if err == nil && inUse(id.Original()) {
				x.batch.Delete(stored.AppendTableKey(nil, stored.PrefixDropped, id))
				damage.Emptied = append(damage.Emptied, id.Original())
			}
			return err
		})
	})
	if err == nil {
		err = o.m.Open(o.space)
	}
	if err != nil {
		return damage, err
	}
	err = o.edit(func(x *applyContext) error {
		for id, t := range x.m.live.Tables.All() {
			now := current[t.Desc.OID]
			hasRows := now != nil && !t.Desc.IndexEntries && x.m.sizes.byTable[id].Objects > 0
			switch {
			case id == catalog.MessageTableID: // no catalog lists it
			case !inUse(id.Original()):
				if hasRows {
					damage.Emptied = append(damage.Emptied, now.ID)
				}
				if _, err := x.dropTable(&command.DropTable{Table: id}); err != nil {
					return err
				}
			case t.Desc.Version > clock:
				// Make the descriptor older than any other, so that the oracle's replaces it.
				desc, table := *t.Desc, *t
				desc.Version, table.Desc = 0, &desc
				text, err := command.EncodeTable(&desc)
				if err != nil {
					return err
				}
				x.batch.Set(stored.AppendTableKey(nil, stored.PrefixTables, id), text)
				x.m.mutableSchemaMaps().SetTable(id, &table)
				damage.Altered = append(damage.Altered, id.Original())
			case hasRows && now.ID == id && t.Desc.Version < now.Version:
				damage.Altered = append(damage.Altered, id)
			}
		}
		for _, t := range tables {
			if result, err := x.installTable(&command.InstallTable{Table: t}); err != nil {
				return err
			} else if result.Err != nil {
				return result.Err
			}
		}
		return nil
	})
	return damage, err
}

// ArrivalCheck reports whether a move has arrived at its destination.
type ArrivalCheck func(to object.PartitionID, move object.LocationVersion) (bool, error)

// Arrived reports whether a move has arrived at this partition.
func (o *Offline) Arrived(move object.LocationVersion) (bool, error) {
	_, found, err := o.space.Get(nil, stored.AppendVersionKey(nil, stored.PrefixArrivals, move, ""))
	return found || move < o.m.live.Floor, err
}

// UndoDepartures puts back the rows of the moves that have left this partition and have not arrived, if the
// partition still has them in outgoing markers. It returns the directory ids of all such departures that it has a
// record of, whether or not it could undo them.
func (o *Offline) UndoDepartures(arrived ArrivalCheck) (departed []object.ID, err error) {
	err = stored.ReadOutgoing(o.space, func(move object.LocationVersion, to object.PartitionID) error {
		if to == 0 {
			return nil
		}
		if done, err := arrived(to, move); done || err != nil {
			return err
		}
		return o.edit(func(x *applyContext) error { return o.undoDeparture(x, move) })
	})
	if err != nil {
		return nil, err
	}
	err = stored.Scan(o.space, stored.PrefixMarkers, func(key, value []byte) error {
		m, err := stored.DecodeMarker(value)
		if err != nil || m.Location().IsZero() || m.Upto != "" {
			return err
		}
		done, err := arrived(m.To, m.Version)
		if !done {
			departed = append(departed, object.ID(key))
		}
		return err
	})
	return departed, err
}

func (o *Offline) undoDeparture(x *applyContext, move object.LocationVersion) error {
	for _, c := range x.m.copies {
		if c.DepartedBy == move {
			x.dropCopy(c)
		}
	}
	lower, upper := stored.MoveRange(stored.PrefixOutgoing, move)
	return stored.ScanRange(o.space, lower, upper, func(key, value []byte) error {
		id := object.ID(key[9:])
		r, gone, err := stored.DecodeOutgoing(value)
		t := x.m.live.Tables.Get(id.Table())
		if err != nil || !gone || t == nil {
			return err
		}
		m, marked, err := x.Marker(t.Desc.DirectoryID(id))
		if err != nil || !marked || m.Version != move { // it has come back since
			return err
		}
		c, err := x.objectIncludingHidden(id)
		if err == nil && !c.Present {
			x.Put(c, objects.Record{Version: move, Revision: r.Revision, Row: slices.Clone(r.Row)})
		}
		return err
	})
}

// Holding describes a partition's copy of an object or of a placement group.
type Holding struct {
	ID     object.ID // the directory id
	Hidden bool      // an incomplete or abandoned copy of a placement group
	// Version is the location version at which the copy came to this partition. A later copy has a higher one.
	Version object.LocationVersion
}

// Holdings passes everything that the partition stores to the callback. A placement group may be passed several
// times, and the highest version counts.
func (o *Offline) Holdings(each func(Holding) error) error {
	var last Holding
	return stored.Scan(o.space, objects.Prefix, func(key, value []byte) error {
		id := object.ID(key)
		r, err := objects.Decode(value)
		t := o.m.live.Tables.Get(id.Table())
		if err != nil || t == nil || t.Desc.ID.HoldsCopies() { // a copy cannot move
			return err
		}
		h := Holding{ID: t.Desc.DirectoryID(id), Hidden: o.m.hidden.Has(id), Version: r.Version}
		if h.ID == last.ID && h.Version <= last.Version {
			return nil
		}
		last = h
		return each(h)
	})
}

// ForgetMoves deletes all ownership markers and all records of moves, and raises the version floor. Hidden copies
// become visible. The caller must then use SetOwners to give each object one owner.
func (o *Offline) ForgetMoves(floor object.LocationVersion) error {
	err := o.edit(func(x *applyContext) error {
		if _, err := x.raiseFloor(&command.RaiseVersionFloor{Floor: floor}); err != nil {
			return err
		}
		x.flush()
		for _, prefix := range []byte{stored.PrefixMarkers, stored.PrefixExpiries, stored.PrefixCopies, stored.PrefixRewritten} {
			x.batch.DeleteRange([]byte{prefix}, []byte{prefix + 1})
		}
		for id, size := range x.m.sizes.byTable {
			x.adjustSize(id, stored.Size{Markers: -size.Markers})
		}
		return nil
	})
	if err != nil {
		return err
	}
	return o.m.Open(o.space)
}

// IsHome reports whether static placement assigns a directory id to this partition.
func (o *Offline) IsHome(id object.ID) bool {
	t := o.m.live.PlacementTable(id)
	return t != nil && o.m.live.IsHome(t, id)
}

// Owner names the partition that owns a directory id.
type Owner struct {
	ID        object.ID
	Partition object.PartitionID
	// Others lists the other partitions that store a copy.
	Others []object.PartitionID
}

// SetOwners deletes this partition's copies of objects that others own, and writes the markers that a move with the
// given version would have left.
func (o *Offline) SetOwners(owners []Owner, version object.LocationVersion) error {
	for _, owner := range owners {
		if slices.Contains(owner.Others, o.m.partition) {
			if err := o.remove(owner.ID); err != nil {
				return err
			}
		}
	}
	return o.edit(func(x *applyContext) (err error) {
		for _, owner := range owners {
			switch own, home := owner.Partition == o.m.partition, o.IsHome(owner.ID); {
			case home && !own:
				err = x.Mark(owner.ID, stored.Marker{Kind: stored.Forwarding, Version: version, To: owner.Partition})
			case own && !home && x.m.live.Members.Get(owner.ID.Table()) != nil:
				err = x.Mark(owner.ID, stored.Marker{Kind: stored.Vacant, Version: version})
			}
			if err != nil {
				return err
			}
		}
		return nil
	})
}

// remove deletes an object, or all rows of a placement group.
func (o *Offline) remove(id object.ID) (err error) {
	for from := object.ID(""); from != stored.LastID && err == nil; {
		err = o.edit(func(x *applyContext) (err error) {
			rows := []*writes.BufferedObject{{ID: id}}
			budget := x.moveStepBudget(0)
			if x.m.live.Members.Get(id.Table()) == nil {
				from = stored.LastID
			} else if rows, from, err = x.readPlacementGroupRows(id, from, &budget); err != nil {
				return err
			}
			for _, row := range rows {
				c, err := x.Object(row.ID)
				if err == nil {
					err = x.Load(c)
				}
				if err != nil {
					return err
				}
				x.Remove(c)
			}
			return nil
		})
	}
	return err
}
