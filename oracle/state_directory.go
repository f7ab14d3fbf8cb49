package oracle

import (
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/object"
)

// placing is what becomes of an id without an entry that is to be given a location.
type placing int

const (
	free        placing = iota // it is given one
	noTable                    // there is no such table
	fenced                     // its table does not take part now
	noPartition                // there is no such partition
	static                     // its home is where it lives
	barred                     // its table's objects must not get there
)

// assignable returns the descriptor that says where ids of a table, or of a group, may be. That of a
// transaction that is being committed, which creates objects, counts before the catalog's.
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
		return &catalog.Table{ID: id} // only its transaction can ask, and knows its rules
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

// assign gives ids without a location one; the first one wins. An id whose
// location is below the floor gets a new version at the same partition, because
// the partition refuses creates that come with the old one. A partition that must not
// get an object is not given it.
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

// assignOne is assign of one item, which certainly has no entry if it is new. next gives the
// version of the command.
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

// leaves reports whether an id may leave its location with the batch that is under way. A group that is only copied, or discarded,
// does not: the batch that switches it is made later, and has a newer version than any that is given now.
func (t *tx) leaves(id object.ID) bool {
	b := t.busyIn(id)
	return b != nil && b.step == moveStep
}

// firstLocation gives an id its first location.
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

// inherit gives the first entry of an id the history of the id that its object has had, and that one's place where it is pinned.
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

// adopt gives objects that are where the static rule put them entries, because
// their table will not be static any more.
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

// allClean is what clean returns when nothing is left.
const allClean = -1

// clean removes entries of the tables that a job has dropped. It returns the place of the table to go
// on with.
func (t *tx) clean(c *clean) (next int) {
	j := t.jobs[c.job]
	if j == nil || j.Phase != phaseClean {
		return allClean
	}
	left := c.limit
	t.opened = t.opened[:0] // pages go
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

// raiseFloor raises the floor to the oldest move that is not settled, or else
// above everything.
func (t *tx) raiseFloor() object.LocationVersion {
	floor := object.LocationVersion(t.tick())
	for move := range t.batches { // a minimum: the order does not matter
		floor = min(floor, move)
	}
	if floor > t.Floor {
		t.Floor = floor
		t.Forgettable = 0
		t.changed = true
	}
	return t.Floor
}
