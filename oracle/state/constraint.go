package state

import (
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/format"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
)

// registerConstraints assigns OIDs to the new indexes and foreign keys of d, and table ids to global indexes that
// need new storage. It also fences the tables that the new foreign keys reference, so that no statement changes
// their rows without knowing about the foreign key. Job j later publishes those tables together with d.
func (t *applyContext) registerConstraints(j *SchemaJob, d *catalog.Table) {
	d.Indexes, d.ForeignKeys = slices.Clone(d.Indexes), slices.Clone(d.ForeignKeys) // copy, because the command may be applied again
	for i := range d.Indexes {
		x := &d.Indexes[i]
		if x.OID == 0 {
			x.OID = t.newOID()
		}
		if x.NeedsEntryTable() && x.Entries == 0 {
			x.Entries = object.TableID(t.newOID())
		}
	}
	var added []*catalog.ForeignKey
	for i := range d.ForeignKeys {
		k := &d.ForeignKeys[i]
		if k.OID != 0 {
			continue
		}
		added = append(added, k)
		if k.OID = t.newOID(); k.Parent == 0 || k.Parent == d.OID {
			k.Parent = d.OID
			d.Referrers = withOID(d.Referrers, d.OID)
			continue
		}
		if parent := t.TableByOID(k.Parent); !parent.Fenced {
			next := *parent
			next.Referrers = withOID(parent.Referrers, d.OID)
			keeps := catalog.NoAccess
			if t.cluster.Has(format.TableLockModes) {
				keeps = catalog.ReadAccess
			}
			j.Parents = append(j.Parents, t.fence(&next, keeps))
		}
	}
	d.ResolveFollowedKey()
	for _, k := range added {
		parent := d
		if k.Parent != d.OID {
			parent = t.TableByOID(k.Parent)
		}
		k.Colocated = t.cluster.Has(format.ColocatedKeys) && d.CanColocate(k, parent)
	}
}

func withOID(list []object.OID, id object.OID) []object.OID {
	if at, exists := slices.BinarySearch(list, id); !exists {
		return slices.Insert(slices.Clone(list), at, id)
	}
	return list
}

// checkConstraints rejects new indexes whose names are taken, and new foreign keys whose referenced table or unique
// key no longer exists. It reports busy if a referenced table is being changed.
func (t *applyContext) checkConstraints(d *catalog.Table) (err *pgerror.Error, busy bool) {
	for i := range d.Indexes {
		if x := &d.Indexes[i]; x.OID == 0 && t.indexNameTaken(d, x.Name) {
			return pgerror.New(pgerror.DuplicateTable, "relation \"%s\" already exists", x.Name), false
		}
	}
	for i := range d.ForeignKeys {
		k := &d.ForeignKeys[i]
		if k.OID != 0 || k.Parent == 0 || k.Parent == d.OID {
			continue
		}
		parent := t.TableByOID(k.Parent)
		if parent != nil && parent.Fenced {
			return nil, true
		}
		if parent != nil {
			if _, unique := parent.UniqueKey(k.ParentColumns); unique {
				continue
			}
		}
		return pgerror.New(pgerror.SerializationFailure, "table referenced by foreign key \"%s\" was changed by another statement", k.Name), false
	}
	return nil, false
}

// indexNameTaken reports whether a table has the name that d wants for a new index, or another table has an index with
// that name. The indexes of primary keys do not count.
func (s *state) indexNameTaken(d *catalog.Table, index string) bool {
	name := catalog.QualifiedName{Schema: d.Schema, Name: index}
	return s.tableNamed(name) != nil || slices.ContainsFunc(s.TablesWithIndex(name), func(other *catalog.Table) bool {
		return other.ID != d.ID && slices.ContainsFunc(other.Indexes, func(x catalog.Index) bool { return x.Name == index })
	})
}

// publishParents unfences and publishes the tables referenced by the new foreign keys of a job's table.
func (t *applyContext) publishParents(j *SchemaJob) {
	j.Parents = slices.Clone(j.Parents) // the driver may be reading a copy of the job
	for i, d := range j.Parents {
		public := *d
		public.Version, public.Fenced = object.SchemaVersion(t.tick()), false
		t.setTable(&public)
		j.Parents[i] = &public
	}
}

// withoutKeysTo returns new descriptors for the tables that remain after a drop and reference a dropped table. The
// descriptors lack those foreign keys, and still have their old versions.
func (s *state) withoutKeysTo(drop []catalog.TableRef) (children []*catalog.Table) {
	dropped := make(map[object.OID]bool, len(drop))
	var referrers []object.OID
	for _, ref := range drop {
		if d := s.Tables.Get(ref.ID); d != nil && !dropped[d.OID] {
			dropped[d.OID], referrers = true, append(referrers, d.Referrers...)
		}
	}
	slices.Sort(referrers)
	toDropped := func(k catalog.ForeignKey) bool { return dropped[k.Parent] }
	for _, id := range slices.Compact(referrers) {
		if d := s.TableByOID(id); d != nil && !dropped[id] && slices.ContainsFunc(d.ForeignKeys, toDropped) {
			next := *d
			next.ForeignKeys = slices.DeleteFunc(slices.Clone(d.ForeignKeys), toDropped)
			children = append(children, &next)
		}
	}
	return children
}

// emptyIndexes assigns new, empty index entry tables to the global indexes of a truncated table.
func (t *applyContext) emptyIndexes(d *catalog.Table) {
	d.Indexes = slices.Clone(d.Indexes)
	for i := range d.Indexes {
		if x := &d.Indexes[i]; x.Entries != 0 {
			x.Entries = object.TableID(t.newOID())
		}
	}
}
