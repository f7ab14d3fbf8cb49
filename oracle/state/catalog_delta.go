package state

import (
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/format"
	"github.com/ssmr/ssmr/internal/lib/persistent"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/oracle/codec"
)

// CatalogDelta is the difference between two catalog versions, or the full catalog for a node that has no known
// version.
type CatalogDelta struct {
	Version uint64           `json:"version"`
	Base    uint64           `json:"base,omitempty"` // the catalog version that the delta applies to
	Full    bool             `json:"full,omitempty"` // the delta replaces the whole catalog
	Tables  []*catalog.Table `json:"tables,omitempty"`
	Removed []object.TableID `json:"removed,omitempty"`
	Slots   []byte           `json:"slots,omitempty"`   // partitions and slots, encoded by appendCluster
	Cluster *catalog.Cluster `json:"cluster,omitempty"` // nil if unchanged
	// Policies is the complete list of placement policies, or nil if the list is unchanged.
	Policies []catalog.PlacementPolicy `json:"policies,omitzero"`
	Roles    []catalog.Role            `json:"roles,omitzero"`    // complete list; nil if unchanged
	Settings []catalog.Setting         `json:"settings,omitzero"` // complete list; nil if unchanged
	Schemas  []catalog.Schema          `json:"schemas,omitzero"`  // complete list, or nil; see SchemaChanges
	// Entries lists the new and changed catalog entries, and RemovedEntries the deleted ones.
	Entries        []*catalog.Entry `json:"entries,omitempty"`
	RemovedEntries []object.OID     `json:"disowned,omitempty"`
	// Definitions lists the new and changed definitions, and RemovedDefinitions the deleted ones.
	Definitions        []*catalog.Definition `json:"definitions,omitempty"`
	RemovedDefinitions []object.OID          `json:"undefined,omitempty"`
	// ChangedSchemas and RemovedSchemas take the place of Schemas, unless the delta is full. They need format.LargeCatalogs.
	ChangedSchemas []catalog.Schema `json:"changed_schemas,omitempty"`
	RemovedSchemas []object.OID     `json:"removed_schemas,omitempty"`
}

// DiffCatalogs returns the delta that turns old into next. If old is nil, it returns a full delta.
func DiffCatalogs(old, next *catalog.Snapshot) *CatalogDelta {
	d := &CatalogDelta{Version: next.Version, Full: old == nil}
	var base catalog.Objects
	if old != nil {
		d.Base, base = old.Version, old.Objects
	}
	for was, t := range persistent.Diff(base.Tables, next.Tables) {
		if t == nil {
			d.Removed = append(d.Removed, was.ID)
		} else if was == nil || was.Version != t.Version {
			d.Tables = append(d.Tables, t)
		}
	}
	for was, e := range persistent.Diff(base.Entries, next.Entries) {
		if e == nil {
			d.RemovedEntries = append(d.RemovedEntries, was.OID)
		} else if was == nil || was.Version != e.Version {
			d.Entries = append(d.Entries, e)
		}
	}
	for was, x := range persistent.Diff(base.Definitions, next.Definitions) {
		if x == nil {
			d.RemovedDefinitions = append(d.RemovedDefinitions, was.OID)
		} else if was == nil || was.Version != x.Version {
			d.Definitions = append(d.Definitions, x)
		}
	}
	if len(next.Slots) > 0 && (old == nil || len(old.Slots) == 0 || &old.Slots[0] != &next.Slots[0] || &old.Partitions[0] != &next.Partitions[0]) {
		d.Slots = appendCluster(nil, next.Partitions, next.Slots)
	}
	if old == nil || old.Cluster.Revision != next.Cluster.Revision {
		d.Cluster = &next.Cluster
	}
	if old == nil || !slices.EqualFunc(old.Policies, next.Policies, samePolicy) {
		d.Policies = append([]catalog.PlacementPolicy{}, next.Policies...)
	}
	if old == nil || !slices.EqualFunc(old.Roles, next.Roles, sameRole) {
		d.Roles = append([]catalog.Role{}, next.Roles...)
	}
	if old == nil {
		d.Schemas = next.Schemas.Sorted()
	} else {
		d.setSchemas(old.Schemas, next.Schemas, &next.Cluster)
	}
	if old == nil || !slices.Equal(old.Settings, next.Settings) {
		d.Settings = append([]catalog.Setting{}, next.Settings...)
	}
	return d
}

// setSchemas records the difference between two sets of schemas, in the form that all nodes of the cluster can read.
func (d *CatalogDelta) setSchemas(before, after catalog.SchemaSet, cluster *catalog.Cluster) {
	changed, removed := catalog.DiffSchemas(before, after)
	if cluster.Has(format.LargeCatalogs) {
		d.ChangedSchemas, d.RemovedSchemas = changed, removed
	} else if len(changed)+len(removed) > 0 {
		d.Schemas = after.Sorted()
	}
}

// SchemaChanges returns the changes that the delta makes to the given schemas, like catalog.DiffSchemas.
func (d *CatalogDelta) SchemaChanges(before catalog.SchemaSet) (changed []catalog.Schema, removed []object.OID) {
	if d.Schemas == nil {
		return d.ChangedSchemas, d.RemovedSchemas
	}
	return catalog.DiffSchemas(before, catalog.NewSchemaSet(d.Schemas...))
}

// Len returns the number of items in the delta's lists.
func (d *CatalogDelta) Len() int {
	return len(d.Tables) + len(d.Removed) + len(d.Entries) + len(d.RemovedEntries) + len(d.Definitions) + len(d.RemovedDefinitions) +
		len(d.Schemas) + len(d.ChangedSchemas) + len(d.RemovedSchemas) + len(d.Policies) + len(d.Roles) + len(d.Settings)
}

// IsEmpty reports whether the delta changes nothing but the catalog version.
func (d *CatalogDelta) IsEmpty() bool {
	return d.Len() == 0 && !d.Full && d.Slots == nil && d.Cluster == nil && d.Policies == nil && d.Roles == nil && d.Settings == nil && d.Schemas == nil
}

// samePolicy reports whether two placement policies are identical. Comparing versions suffices because versions are
// never reused.
func samePolicy(a, b catalog.PlacementPolicy) bool { return a.Name == b.Name && a.Version == b.Version }

func sameRole(a, b catalog.Role) bool { return a.ID == b.ID && a.Version == b.Version }

// Apply returns the catalog that results from applying the delta to old.
func (d *CatalogDelta) Apply(old *catalog.Snapshot) (*catalog.Snapshot, error) {
	next := new(*old)
	if next.Version = d.Version; d.Full {
		next.Objects = catalog.Objects{}
	}
	for _, id := range d.RemovedEntries {
		next.RemoveEntry(id)
	}
	for _, e := range d.Entries {
		next.PutEntry(e)
	}
	for _, id := range d.RemovedDefinitions {
		next.RemoveDefinition(id)
	}
	for _, x := range d.Definitions {
		next.PutDefinition(x)
	}
	for _, id := range d.Removed {
		next.RemoveTable(&catalog.Table{ID: id})
	}
	for _, t := range d.Tables {
		if was := old.Tables.Get(t.ID); was != nil && was.Version == t.Version {
			t = was // plans compare descriptors by identity
		}
		next.PutTable(t)
	}
	if next.GroupedTables != old.GroupedTables {
		next.DeriveGroups(old)
	}
	if d.Cluster != nil {
		next.Cluster = *d.Cluster
	}
	if d.Policies != nil {
		next.Policies = d.Policies
	}
	if d.Roles != nil {
		next.Roles = d.Roles
	}
	next.Schemas.Update(d.SchemaChanges(old.Schemas))
	if d.Settings != nil {
		next.Settings = d.Settings
	}
	if len(d.Slots) > 0 {
		var err error
		if next.Partitions, next.Slots, err = decodeCluster(d.Slots); err != nil {
			return nil, err
		}
	}
	return next, nil
}

// DecodeDelta decodes and validates a JSON-encoded CatalogDelta.
func DecodeDelta(b []byte) (*CatalogDelta, error) {
	d := new(CatalogDelta)
	if err := format.Unmarshal(b, d); err != nil {
		return nil, codec.ErrMalformed
	}
	for _, t := range d.Tables {
		if err := checkTable(t); err != nil {
			return nil, err
		}
	}
	if slices.Contains(d.Entries, nil) || slices.Contains(d.Definitions, nil) {
		return nil, codec.ErrMalformed
	}
	return d, nil
}
