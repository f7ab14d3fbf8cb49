package oracle

import (
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/pgerror"
)

// relate gives the new indexes and foreign keys of a table their numbers, new places to entries that are made anew, and fences the tables that
// these refer to: nobody may change their rows who does not know of the foreign key. The job publishes
// them with the table.
func (t *tx) relate(j *job, d *catalog.Table) {
	d.Indexes, d.ForeignKeys = slices.Clone(d.Indexes), slices.Clone(d.ForeignKeys) // a command may be applied again
	for i := range d.Indexes {
		x := &d.Indexes[i]
		if x.OID == 0 {
			x.OID = t.newOID()
		}
		if x.Global() && x.Entries == 0 {
			x.Entries = object.TableID(t.newOID())
		}
	}
	for i := range d.ForeignKeys {
		k := &d.ForeignKeys[i]
		if k.OID != 0 {
			continue
		}
		if k.OID = t.newOID(); k.Parent == 0 || k.Parent == d.OID {
			k.Parent = d.OID
			d.Referrers = withOID(d.Referrers, d.OID)
			continue
		}
		if parent := t.tableByOID(k.Parent); !parent.Fenced {
			next := *parent
			next.Referrers = withOID(parent.Referrers, d.OID)
			j.Parents = append(j.Parents, t.fence(&next))
		}
	}
}

func withOID(list []object.OID, id object.OID) []object.OID {
	if at, there := slices.BinarySearch(list, id); !there {
		return slices.Insert(slices.Clone(list), at, id)
	}
	return list
}

func (t *tx) tableByOID(id object.OID) *catalog.Table { return t.tables[t.numbers[id]] }

// relatable refuses new indexes whose names are taken, and foreign keys to what is not as it was; busy
// where a table that they refer to is being changed.
func (t *tx) relatable(d *catalog.Table) (err *pgerror.Error, busy bool) {
	others := t.indexNames(d)
	for i := range d.Indexes {
		if x := &d.Indexes[i]; x.OID == 0 {
			if _, taken := t.names[catalog.Name{Schema: d.Schema, Name: x.Name}]; taken || others[x.Name] {
				return pgerror.New(pgerror.DuplicateTable, "relation \"%s\" already exists", x.Name), false
			}
		}
	}
	for i := range d.ForeignKeys {
		k := &d.ForeignKeys[i]
		if k.OID != 0 || k.Parent == 0 || k.Parent == d.OID {
			continue
		}
		parent := t.tableByOID(k.Parent)
		if parent != nil && parent.Fenced {
			return nil, true
		}
		if parent != nil {
			if _, unique := parent.UniqueKey(k.To); unique {
				continue
			}
		}
		return pgerror.New(pgerror.SerializationFailure, "the table that foreign key \"%s\" refers to was changed by another statement", k.Name), false
	}
	return nil, false
}

// indexNames tells of the names of a table's new indexes whether another table has an index of that name.
func (t *tx) indexNames(table *catalog.Table) map[string]bool {
	taken := make(map[string]bool)
	for i := range table.Indexes {
		if x := &table.Indexes[i]; x.OID == 0 {
			taken[x.Name] = false
		}
	}
	if len(taken) == 0 {
		return nil
	}
	for _, d := range t.tables {
		if d.Schema != table.Schema || d.ID == table.ID {
			continue
		}
		for i := range d.Indexes {
			if _, wanted := taken[d.Indexes[i].Name]; wanted {
				taken[d.Indexes[i].Name] = true
			}
		}
	}
	return taken
}

// publishParents makes the tables public that foreign keys of a job's table refer to.
func (t *tx) publishParents(j *job) {
	for i, d := range j.Parents {
		public := *d
		public.Version, public.Fenced = object.SchemaVersion(t.tick()), false
		t.setTable(&public)
		j.Parents[i] = &public
	}
}

// emptyIndexes gives a table that is emptied new places for the entries of its indexes.
func (t *tx) emptyIndexes(d *catalog.Table) {
	d.Indexes = slices.Clone(d.Indexes)
	for i := range d.Indexes {
		if x := &d.Indexes[i]; x.Entries != 0 {
			x.Entries = object.TableID(t.newOID())
		}
	}
}
