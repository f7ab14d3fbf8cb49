package oracle

import (
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/object"
)

// assignability classifies whether an id without a directory entry can be assigned to the requested partition.
type placing int

const (
	free        placing = iota // the id can be assigned
	noTable                    // the table does not exist
	fenced                     // the table is fenced by a schema change
	noPartition                // the partition does not exist
	static                     // the table is static, so the id belongs at its home
	barred                     // the table's placement rules exclude the partition
)

// descriptorForAssign returns the descriptor that governs assignments for a table id or placement group id. A
// descriptor from the prepared catalog transaction takes precedence over the catalog, because that transaction
// creates objects while it commits.
func (s *state) assignable(id object.TableID) *catalog.Table {
	if s.prepared != nil {
		for _, t := range s.prepared.Prepared.Delta.Tables {
			switch id {
			case t.ID:
				return t
			case t.Placement.Group.ID:
				return groupsAlone(t)
			}
		}
	}
	if t := s.placed(id); t != nil {
		return t
	}
	if s.isPrivate(object.OID(id)) {
		return &catalog.Table{ID: id} // only the creating transaction knows this id, and it checks the rules itself
	}
	return nil
}

func (t *tx) placing(item *catalog.Assignment) placing {
	table := t.assignable(item.ID.Table())
	switch {
	case table == nil || t.inGroup(item.ID):
		return noTable
	case table.Fenced && table.Holder.IsZero():
		return fenced
	case item.Partition == 0 || t.partition(item.Partition) == nil:
		return noPartition
	case table.Placement.Static:
		return static
	case !t.allowed(table, item.Partition):
		return barred
	}
	return free
}

// assign assigns locations to ids that have none; the first assignment wins. A location below the version floor
// gets a new version at the same partition, because the partition rejects creates that carry the old version. No id
// is assigned to a partition that the placement rules exclude.
func (t *tx) assign(c *assign) []assigned {
	answers := make([]assigned, len(c.items))
	var version object.LocationVersion
	next := func() object.LocationVersion {
		if version == 0 {
			version = object.LocationVersion(t.tick())
		}
		return version
	}
	for from, to := range runs(c.items) {
		news := t.claim(c.items[from:to])
		for i := from; i < to; i++ {
			answers[i] = t.assignOne(c, &c.items[i], news, next)
		}
	}
	return answers
}

// assignOne assigns one item. isNew means that the id is known to have no directory entry. next returns the
// location version that the whole command shares.
func (t *tx) assignOne(c *assign, item *catalog.Assignment, isNew bool, next func() object.LocationVersion) assigned {
	placing := t.placing(item)
	if placing == noTable {
		return assigned{}
	}
	var stands object.Location
	if !isNew {
		stands = t.entry(item.ID)
	}
	switch {
	case placing == fenced, !stands.IsZero() && t.leaves(item.ID):
		return assigned{location: stands, busy: true}
	case !stands.IsZero() && stands.Version < t.Floor:
		r := t.residence(item.ID)
		r.Version = next()
		t.setResidence(item.ID, &r)
		return assigned{location: r.Location}
	case !stands.IsZero(), placing == noPartition:
		return assigned{location: stands}
	case placing == static:
		return assigned{location: object.Location{Partition: t.home(item.ID)}}
	case placing == barred:
		return assigned{barred: true}
	}
	return assigned{location: t.firstLocation(c, item, next())}
}

// mayDepart reports whether an in-flight batch may remove id from its current location. Copy and discard batches do
// not. The batch that switches a placement group over is created later, so its version is newer than any assigned
// now.
func (t *tx) leaves(id object.ID) bool {
	b := t.busyIn(id)
	return b != nil && b.step == moveStep
}

// firstLocation creates the directory entry of an id and returns its location.
func (t *tx) firstLocation(c *assign, item *catalog.Assignment, version object.LocationVersion) object.Location {
	r := residence{Location: object.Location{Partition: item.Partition, Version: version}}
	r.known = c.at != 0 || item.Origin != catalog.Origin{}
	r.newest = catalog.Placed{At: fromMicro(c.at), To: item.Partition, Origin: item.Origin}
	if item.Was != "" && item.Was.Table() == item.ID.Table() {
		t.inherit(item, &r)
	}
	t.setResidence(item.ID, &r)
	return r.Location
}

// inheritHistory copies the placement history of the object's previous id to its new directory entry. If the
// previous id was pinned, the new entry also keeps its partition.
func (t *tx) inherit(item *catalog.Assignment, r *residence) {
	was := t.residence(item.Was)
	if !was.known {
		return
	}
	arrival := r.newest
	if past := t.past(item.Was, &was); len(past) > 0 {
		t.b.Set(t.key(keyPast, item.ID), appendPast(nil, past))
		r.past = true
	}
	r.newest, r.known = was.newest, true
	if was.Partition == item.Partition || was.pinned() && t.allowed(t.assignable(item.ID.Table()), was.Partition) {
		r.Partition = was.Partition
		return
	}
	arrival.From = was.Partition
	t.place(item.ID, r, &arrival)
}

// backfillDirectory creates directory entries for objects at their home partition, because their table is about to
// stop being static.
func (t *tx) adopt(c *adopt) {
	j := t.jobs[c.job]
	if j == nil || j.Phase != phaseAdopt {
		return
	}
	version := object.LocationVersion(t.tick())
	for _, id := range c.ids {
		if id.Table() == j.Table.ID && t.entry(id).IsZero() {
			t.setResidence(id, &residence{Location: object.Location{Partition: c.partition, Version: version}})
		}
	}
}

// purgeDone is the result of purgeDirectory when no entries remain.
const allClean = -1

// purgeDirectory deletes directory entries of the tables that a job has dropped. It returns the index of the table
// to continue with, or purgeDone.
func (t *tx) clean(c *clean) (next int) {
	j := t.jobs[c.job]
	if j == nil || j.Phase != phaseClean {
		return allClean
	}
	left := c.limit
	t.opened = t.opened[:0] // the open page may be deleted below
	for at := c.from; at < len(j.Tables); at++ {
		if c.tables > 0 && at == c.from+c.tables {
			return at
		}
		old := j.Tables[at]
		lower, upper := directoryRange(old.ID)
		it, err := t.b.NewIterator(lower, upper)
		if err != nil {
			t.fail(err)
			return allClean
		}
		var keys [][]byte
		for ok := it.First(); ok && len(keys) < left; ok = it.Next() {
			keys = append(keys, slices.Clone(it.Key()))
		}
		if err := it.Close(); err != nil {
			t.fail(err)
			return allClean
		}
		for _, k := range keys {
			t.b.Delete(k)
		}
		if left -= len(keys); left <= 0 {
			return at
		}
		t.b.DeleteRange(append([]byte{keyPast}, lower[1:]...), append([]byte{keyPast}, upper[1:]...))
	}
	return allClean
}

// raiseFloor raises the version floor to the oldest move whose source has not cleaned up yet, or to a new version
// if there is no such move.
func (t *tx) raiseFloor() object.LocationVersion {
	floor := object.LocationVersion(t.tick())
	for move := range t.batches { // map order does not affect the minimum
		floor = min(floor, move)
	}
	if floor > t.Floor {
		t.Floor = floor
		t.Forgettable = 0
		t.changed = true
	}
	return t.Floor
}
