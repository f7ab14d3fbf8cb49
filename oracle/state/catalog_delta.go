package state

import (
	"maps"
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/format"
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
	Schemas  []catalog.Schema          `json:"schemas,omitzero"`  // complete list; nil if unchanged
	// Entries lists the new and changed catalog entries, and RemovedEntries the deleted ones.
	Entries        []*catalog.Entry `json:"entries,omitempty"`
	RemovedEntries []object.OID     `json:"disowned,omitempty"`
	// Definitions lists the new and changed definitions, and RemovedDefinitions the deleted ones.
	Definitions        []*catalog.Definition `json:"definitions,omitempty"`
	RemovedDefinitions []object.OID          `json:"undefined,omitempty"`
}

// DiffCatalogs returns the delta that turns old into next. If old is nil, it returns a full delta.
func DiffCatalogs(old, next *catalog.Snapshot) *CatalogDelta {
	d := &CatalogDelta{Version: next.Version, Full: old == nil}
	if old != nil {
		d.Base = old.Version
	}
	for id, t := range next.Tables {
		if old == nil || old.Tables[id] == nil || old.Tables[id].Version != t.Version {
			d.Tables = append(d.Tables, t)
		}
	}
	if old != nil {
		for id := range old.Tables {
			if next.Tables[id] == nil {
				d.Removed = append(d.Removed, id)
			}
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
	if old == nil || !slices.Equal(old.Schemas, next.Schemas) {
		d.Schemas = append([]catalog.Schema{}, next.Schemas...)
	}
	for id, e := range next.Entries {
		if old == nil || old.Entries[id] == nil || old.Entries[id].Version != e.Version {
			d.Entries = append(d.Entries, e)
		}
	}
	if old != nil {
		for id := range old.Entries {
			if next.Entries[id] == nil {
				d.RemovedEntries = append(d.RemovedEntries, id)
			}
		}
	}
	for id, x := range next.Definitions {
		if old == nil || old.Definitions[id] == nil || old.Definitions[id].Version != x.Version {
			d.Definitions = append(d.Definitions, x)
		}
	}
	if old != nil {
		for id := range old.Definitions {
			if next.Definitions[id] == nil {
				d.RemovedDefinitions = append(d.RemovedDefinitions, id)
			}
		}
	}
	if old == nil || !slices.Equal(old.Settings, next.Settings) {
		d.Settings = append([]catalog.Setting{}, next.Settings...)
	}
	return d
}

// samePolicy reports whether two placement policies are identical. Comparing versions suffices because versions are
// never reused.
func samePolicy(a, b catalog.PlacementPolicy) bool { return a.Name == b.Name && a.Version == b.Version }

func sameRole(a, b catalog.Role) bool { return a.ID == b.ID && a.Version == b.Version }

// Apply returns the catalog that results from applying the delta to old.
func (d *CatalogDelta) Apply(old *catalog.Snapshot) (*catalog.Snapshot, error) {
	next := &catalog.Snapshot{
		Version: d.Version, Cluster: old.Cluster, Partitions: old.Partitions, Slots: old.Slots, Policies: old.Policies, Roles: old.Roles, Schemas: old.Schemas, Settings: old.Settings,
		Entries:     make(map[object.OID]*catalog.Entry),
		Definitions: make(map[object.OID]*catalog.Definition), DefinitionOIDs: make(map[catalog.QualifiedName]object.OID),
	}
	tables := make(map[object.TableID]*catalog.Table)
	if !d.Full {
		maps.Copy(tables, old.Tables)
		maps.Copy(next.Entries, old.Entries)
		maps.Copy(next.Definitions, old.Definitions)
	}
	for _, id := range d.RemovedEntries {
		delete(next.Entries, id)
	}
	for _, e := range d.Entries {
		next.Entries[e.OID] = e
	}
	for _, id := range d.RemovedDefinitions {
		delete(next.Definitions, id)
	}
	for _, x := range d.Definitions {
		next.Definitions[x.OID] = x
	}
	for id, x := range next.Definitions {
		next.DefinitionOIDs[x.FullName()] = id
	}
	next.IndexOverloads()
	for _, id := range d.Removed {
		delete(tables, id)
	}
	for _, t := range d.Tables {
		tables[t.ID] = t
		if was := old.Tables[t.ID]; was != nil && was.Version == t.Version {
			tables[t.ID] = was // plans compare descriptors by identity
		}
	}
	next.SetTables(tables)
	next.Groups, next.GroupedEntries = catalog.GroupsOf(next.Tables), catalog.GroupedEntriesOf(next.Tables)
	if d.Cluster != nil {
		next.Cluster = *d.Cluster
	}
	if d.Policies != nil {
		next.Policies = d.Policies
	}
	if d.Roles != nil {
		next.Roles = d.Roles
	}
	if d.Schemas != nil {
		next.Schemas = d.Schemas
	}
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
	return d, nil
}
