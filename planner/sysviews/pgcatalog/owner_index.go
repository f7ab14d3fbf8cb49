package pgcatalog

import (
	"context"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/lib/persistent"
	"github.com/ssmr/ssmr/internal/object"
)

// ownerIndex maps keys to the OIDs of the tables and definitions that have them. It only grows, so it serves many
// snapshots at once, and a new snapshot adds only the descriptors that have changed. An owner may not have the key in
// a given snapshot, so the caller must check.
type ownerIndex[K comparable] struct {
	mu        sync.RWMutex
	indexed   catalog.Objects    // one state of the catalog that is indexed completely
	owners    map[K][]object.OID // sorted
	additions atomic.Int64
}

// cover indexes the tables and definitions of x that differ from those of the last snapshot. keysOf returns the keys of
// one of them, given its OID.
func (o *ownerIndex[K]) cover(ctx context.Context, x *SnapshotIndex, keysOf func(object.OID) []K) error {
	o.mu.RLock()
	indexed := o.indexed
	o.mu.RUnlock()
	var changed []object.OID
	for _, t := range persistent.Diff(indexed.TablesByOID, x.TablesByOID) {
		if t != nil && x.SchemaByID(t.Schema) != nil {
			changed = append(changed, t.OID)
		}
	}
	for _, d := range persistent.Diff(indexed.Definitions, x.Definitions) {
		if d != nil && x.SchemaByID(d.Schema) != nil || x.HasPublication(d) {
			changed = append(changed, d.OID)
		}
	}
	slices.Sort(changed)
	for _, oid := range changed {
		if ctx.Err() != nil {
			return context.Cause(ctx)
		}
		o.add(oid, keysOf(oid))
	}
	o.mu.Lock()
	defer o.mu.Unlock()
	o.indexed = x.Objects
	return nil
}

func (o *ownerIndex[K]) add(owner object.OID, keys []K) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.owners == nil {
		o.owners = make(map[K][]object.OID)
	}
	for _, k := range keys {
		if at, found := slices.BinarySearch(o.owners[k], owner); !found {
			o.owners[k] = slices.Insert(o.owners[k], at, owner)
		}
	}
	o.additions.Add(1)
}

func (o *ownerIndex[K]) find(key K) []object.OID {
	o.mu.RLock()
	defer o.mu.RUnlock()
	return slices.Clone(o.owners[key])
}

// ownerIndexes are the indexes that the snapshots of one database share.
type ownerIndexes struct {
	parts      ownerIndex[partKey] // tables, by their indexes, constraints and other parts
	dependents ownerIndex[uint32]  // tables and definitions, by the objects that they depend on
}

// minObsolete is the number of obsolete descriptors below which ownerIndexes are not worth rebuilding.
const minObsolete = 1024

// mostlyObsolete reports whether most of the indexed descriptors are no longer in s.
func (o *ownerIndexes) mostlyObsolete(s *catalog.Snapshot) bool {
	return max(o.parts.additions.Load(), o.dependents.additions.Load()) > int64(minObsolete+2*(s.Tables.Len()+s.Definitions.Len()))
}

// partKey identifies a part of a table either by its OID, or by the OID of its schema and its name.
type partKey struct {
	oid  uint32
	name string
}

// tablesWith returns the tables that may have a part with the given key, in OID order.
func (x *SnapshotIndex) tablesWith(key partKey) (list []*catalog.Table) {
	parts := &x.owners.parts
	if !x.partsIndexed.Load() {
		_ = parts.cover(context.Background(), x, x.partKeys) // it fails only if it is canceled
		x.partsIndexed.Store(true)
	}
	for _, oid := range parts.find(key) {
		if t := x.table(oid); t != nil {
			list = append(list, t)
		}
	}
	return list
}

func (x *SnapshotIndex) partKeys(owner object.OID) []partKey {
	t := x.table(owner)
	if t == nil {
		return nil
	}
	keys := []partKey{{oid: partOID(t, 0)}}
	add := func(oid uint32, name string) {
		keys = append(keys, partKey{oid: oid}, partKey{uint32(t.Schema), name})
	}
	for _, c := range indexesOf(t) {
		add(c.oid, c.name)
	}
	for oid, name := range constraintsOf(x.Snapshot, t) {
		add(oid, name)
	}
	return keys
}

// dependentsOf returns the OIDs of the tables and definitions that may depend on an object, themselves or through
// one of their parts.
func (s *Source) dependentsOf(ctx context.Context, on uint32) ([]object.OID, error) {
	if !s.dependentsIndexed.Load() {
		if err := s.owners.dependents.cover(ctx, s.SnapshotIndex, s.referencedBy); err != nil {
			return nil, err
		}
		s.dependentsIndexed.Store(true)
	}
	list := s.owners.dependents.find(on)
	if t := s.tableOfObject(on); t != nil { // a foreign key can come to depend on another index without changing itself
		list = append(list, s.owners.dependents.find(uint32(t.OID))...)
	}
	return list, nil
}

// referencedBy returns the OIDs of the objects that a table or a definition depends on.
func (s *Source) referencedBy(owner object.OID) (list []uint32) {
	for _, d := range s.dependenciesOf(owner) {
		list = append(list, d.on)
	}
	return list
}
